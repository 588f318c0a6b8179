//! `quorate spend`: a spend report as a table with a chart, or as a file.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::{Output, tell};
use crate::support::request_record_filter_flags::{Filters, warn_of_missing};
use clap::Args;
use quorate_domain::NanoUsd;
use serde_json::Value;
use std::io::Write;

const PAGE_MAX: usize = 10_000;
/// The width of the longest bar, in characters.
const BAR_WIDTH: u128 = 24;
const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
const CACHE_AMOUNTS: [(&str, &str); 2] = [("CACHE HITS", "/cache_hits"), ("SAVED USD", "/saved_usd")];
const AMOUNTS: [(&str, &str); 5] = [
    ("REQUESTS", "/requests"),
    ("ERRORS", "/errors"),
    ("INPUT", "/input_tokens"),
    ("OUTPUT", "/output_tokens"),
    ("USD", "/cost_usd"),
];

#[derive(Args)]
pub(crate) struct Spend {
    /// The fields to group by, such as model,team.
    ///
    /// The default is model, or none if --interval is given.
    #[arg(long, alias = "by", value_delimiter = ',')]
    group_by: Vec<String>,
    /// Also group by time, in UTC.
    #[arg(long, value_parser = ["hour", "day", "week", "month"])]
    interval: Option<String>,
    /// The start: a date such as 2026-12-01, an RFC 3339 time, or an age such as 7d.
    ///
    /// The default is 30d.
    #[arg(long, alias = "since")]
    from: Option<String>,
    /// The end.
    ///
    /// A date includes that day.
    #[arg(long, alias = "until")]
    to: Option<String>,
    /// Write CSV, plain or in the FOCUS billing format, to standard output.
    #[arg(long, value_parser = ["csv", "focus"])]
    format: Option<String>,
    /// Write the CSV even if nodes are missing from it.
    #[arg(long, requires = "format")]
    partial: bool,
    #[command(flatten)]
    filters: Filters,
}

impl Spend {
    pub(crate) async fn run(mut self, client: &Client, output: &Output) -> Result<(), CliError> {
        self.filters.resolve_budgets(client).await?;
        if self.group_by.is_empty() && self.interval.is_none() && self.format.as_deref() != Some("focus") {
            self.group_by.push("model".to_owned());
        }
        let query = self.filters.query().with("group_by", &self.group_by).with("interval", &self.interval);
        let query = query.with("from", &self.from).with("to", &self.to);
        if self.format.is_some() {
            let query = query.with("format", &self.format).with("partial", self.partial.then_some(true));
            return copy_to_stdout(client, &query.at("/spend")).await;
        }
        let (mut items, mut report) = (Vec::new(), Value::Null);
        while report.is_null() || !report["next_cursor"].is_null() {
            let page = query.clone().with("limit", [PAGE_MAX]).with("cursor", report["next_cursor"].as_str());
            report = client.get(&page.at("/spend")).await?;
            items.extend(report["items"].as_array_mut().map(std::mem::take).unwrap_or_default());
            warn_of_missing(&report);
        }
        warn_of_missing_records(report["missing_records"].as_u64());
        if output.is_table() {
            print_chart(items, &report, output);
        } else {
            report["items"] = items.into();
            output.show(&report);
        }
        Ok(())
    }
}

fn warn_of_missing_records(count: Option<u64>) {
    if let Some(count @ 1..) = count {
        tell(&format!(
            "warning: the report lacks up to {count} requests, whose records have expired or are lost"
        ));
    }
}

async fn copy_to_stdout(client: &Client, path: &str) -> Result<(), CliError> {
    let mut download = client.download(path).await?;
    warn_of_missing_records(download.number_in("x-quorate-missing-records"));
    while let Some(chunk) = download.next_chunk().await? {
        let written = std::io::stdout().write_all(&chunk);
        written.map_err(|cause| CliError::Io { what: "write the report".to_owned(), cause })?;
    }
    Ok(())
}

fn print_chart(mut items: Vec<Value>, report: &Value, output: &Output) {
    let cost =
        |item: &Value| item["cost_usd"].as_str().and_then(|text| text.parse().ok()).map_or(0, NanoUsd::get);
    let highest = items.iter().map(cost).max().unwrap_or(0);
    items.iter_mut().for_each(|item| item["bar"] = bar(cost(item), highest).into());
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let start = items.first().and_then(|item| item.get("start")).map(|_| "start".to_owned());
    let groups = start.into_iter().chain(report["group_by"].as_array().into_iter().flatten().map(text));
    let groups: Vec<_> = groups
        .map(|name| (name.to_uppercase(), format!("/{}", name.replace('~', "~0").replace('/', "~1"))))
        .collect();
    let (total, from, to) = (&report["total"], text(&report["from"]), text(&report["to"]));
    let has_saved =
        total["cache_hits"].as_u64() > Some(0) || total["saved_usd"].as_str().is_some_and(is_not_zero);
    let groups = groups.iter().map(|(heading, pointer)| (heading.as_str(), pointer.as_str()));
    let cache = CACHE_AMOUNTS.into_iter().filter(|_| has_saved);
    let is_marked_up = total["charge_usd"].is_string() && total["charge_usd"] != total["cost_usd"];
    let charge = is_marked_up.then_some(("CHARGE USD", "/charge_usd"));
    let columns: Vec<_> = groups.chain(AMOUNTS).chain(charge).chain(cache).chain([("", "/bar")]).collect();
    output.rows(&items.into(), &columns);
    let saved =
        if has_saved { format!("; the cache saved ${}", text(&total["saved_usd"])) } else { String::new() };
    let charged =
        charge.map(|_| format!("; ${} with mark-ups", text(&total["charge_usd"]))).unwrap_or_default();
    output.sentence(
        &format!(
            "${} for {} requests from {from} to {to}{charged}{saved}",
            text(&total["cost_usd"]),
            total["requests"]
        ),
        report,
    );
}

fn is_not_zero(dollars: &str) -> bool {
    dollars.parse().is_ok_and(|amount: NanoUsd| amount.get() > 0)
}

/// Draws a cost as a share of the highest. Any cost above zero is visible.
fn bar(cost: u64, highest: u64) -> String {
    let eighths = (u128::from(cost) * BAR_WIDTH * 8).div_ceil(u128::from(highest.max(1))) as usize;
    "█".repeat(eighths / 8) + EIGHTHS[eighths % 8]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_is_proportional_and_never_hides_a_cost() {
        assert_eq!([0, 1, 62_500, 125_000].map(|cost| bar(cost, 1_000_000)), ["", "▏", "█▌", "███"]);
        assert_eq!((bar(u64::MAX, u64::MAX).chars().count(), bar(0, 0)), (24, String::new()));
    }
}
