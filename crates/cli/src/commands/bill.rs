//! `quorate bill`.

mod print_report;
mod read_files;

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output};
use clap::{Args, Subcommand};
use quorate_bills::{BillReport, BillStatus};
use read_files::BillFiles;
use serde_json::json;

const BILLS: &[Column] = &[
    ("NAME", "/name"),
    ("SOURCE", "/source"),
    ("PROVIDERS", "/providers"),
    ("PROJECTS", "/projects"),
    ("TOLERANCE %", "/tolerance_percent"),
    ("TOLERANCE USD", "/tolerance_usd"),
    ("DAILY", "/daily"),
];

/// The commands for vendors' bills.
#[derive(Subcommand)]
pub(crate) enum BillVerb {
    /// List the bills of the node's configuration file.
    List,
    /// Compare bills with the gateway's spend, by day and model.
    ///
    /// The command changes nothing. It exits with 1 if a bill cannot be fetched, with 13 if a difference
    /// exceeds the tolerance, and with 10 if the spend of a node is missing.
    Check(Box<Check>),
}

#[derive(Args)]
pub(crate) struct Check {
    /// A bill of the node's configuration file.
    ///
    /// The default is every bill that has a cost API.
    bill: Option<String>,
    /// The providers that use the vendor's account, in place of the bill's.
    #[arg(long, alias = "providers", value_delimiter = ',')]
    provider: Vec<String>,
    /// The projects or workspaces that count, in place of the bill's.
    #[arg(long, aliases = ["projects", "workspace"], value_delimiter = ',')]
    project: Vec<String>,
    /// The first day in UTC: a date such as 2026-12-01, or an age such as 30d.
    ///
    /// The default is the file's first day, or else six days before the last.
    #[arg(long, alias = "since")]
    from: Option<String>,
    /// The last day.
    ///
    /// The default is the file's last day, or else yesterday.
    #[arg(long, alias = "until")]
    to: Option<String>,
    /// The percentage up to which a model's difference on one day is accepted.
    #[arg(long, value_name = "PERCENT")]
    tolerance_percent: Option<String>,
    /// The amount up to which it is also accepted.
    #[arg(long, value_name = "USD")]
    tolerance_usd: Option<String>,
    /// Also show the rows that agree, and all billed lines.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    files: BillFiles,
}

impl BillVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::List => output.list(&client.get("/bills").await?, BILLS),
            Self::Check(check) => check.run(client, output).await?,
        }
        Ok(())
    }
}

impl Check {
    async fn run(&self, client: &Client, output: &Output) -> Result<(), CliError> {
        if self.files.are_given() && self.bill.is_none() && self.provider.is_empty() {
            return Err(CliError::Usage("--file needs --provider, or the name of a bill".to_owned()));
        }
        let lines = self.files.read()?;
        let request = json!({
            "bill": self.bill,
            "providers": self.provider,
            "projects": self.project,
            "from": self.from,
            "to": self.to,
            "tolerance_percent": self.tolerance_percent,
            "tolerance_usd": self.tolerance_usd,
            "lines": self.files.are_given().then_some(&lines),
            "exported_at": self.files.exported_at(&lines),
        });
        let response = client.post_and_wait("/bills/check", &request).await?;
        output.json_only(&response);
        let reports: Vec<BillReport> = decode(&response["items"])?;
        if output.is_table() {
            reports.iter().for_each(|report| print_report::print(report, self.all, output));
        }
        verdict(&reports)
    }
}

/// Returns the error for the worst status of the reports.
fn verdict(reports: &[BillReport]) -> Result<(), CliError> {
    let outcomes = [
        (BillStatus::Failed, 1, "could not be checked"),
        (BillStatus::Differs, 13, "differs from the gateway's spend"),
        (BillStatus::Partial, 10, "was not compared, because the spend of a node is missing"),
    ];
    for (status, exit, what) in outcomes {
        let matching = reports.iter().filter(|report| report.status == status);
        let sentences: Vec<_> = matching.map(|it| format!("the bill {} {what}", it.bill)).collect();
        if !sentences.is_empty() {
            return Err(CliError::BillCheck(exit, sentences.join("; ")));
        }
    }
    Ok(())
}
