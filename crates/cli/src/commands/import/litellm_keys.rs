//! `quorate import litellm-keys`.

use super::litellm_config;
use super::read_litellm_tables::{self, Wanted};
use crate::admin_client::Client;
use crate::commands::apply_and_export_config;
use crate::error::CliError;
use crate::output::{Output, cell, printable, tell};
use crate::support::revocation_output::check_revocation;
use clap::Args;
use quorate_domain::Clock;
use quorate_litellm::Report;
use quorate_litellm::tenants::{Destination, McpServers, Models, translate};
use quorate_node::{SystemClock, environment};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

const TABLES: [&str; 4] = ["organisations", "teams", "users", "keys"];
const EXAMPLES_MAX: usize = 3;

#[derive(Args)]
pub(crate) struct ImportTenants {
    /// LiteLLM's URL, or files with its tables.
    ///
    /// A URL needs the variable LITELLM_MASTER_KEY. The files may be CSV, JSON or JSON lines.
    #[arg(required = true)]
    source: Vec<String>,
    /// LiteLLM's config.yaml, for keys with MCP servers, access groups or aliases of models, and for the
    /// default budget of customers.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Name tenants by their alias or email address.
    ///
    /// By default they keep LiteLLM's ids, which its tools use.
    #[arg(long)]
    name_by_alias: bool,
    /// Replace the settings of the objects that an earlier import created.
    ///
    /// By default, only spend and blocks are updated.
    #[arg(long)]
    overwrite: bool,
    /// Read and translate everything, and write nothing.
    #[arg(long)]
    dry_run: bool,
}

impl ImportTenants {
    pub(super) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let mut config = self.config.as_deref().map(litellm_config::read).transpose()?.unwrap_or_default();
        let servers = match names(client, "/mcp-servers").await {
            // An older release has none.
            Err(CliError::Refused { status: 404, .. }) => BTreeSet::new(),
            servers => servers?,
        };
        let mut tables = read_litellm_tables::read(&self.source, client.http(), Wanted::Tenants).await?;
        quorate_litellm::database::merge_for_keys(&mut config, &tables);
        tables.default_customer_budget =
            config["litellm_settings"]["max_end_user_budget_id"].as_str().map(str::to_owned);
        let destination = Destination {
            models: Models::new(names(client, "/routes").await?, &config),
            guardrails: names(client, "/guardrails").await?,
            mcp_servers: McpServers::new(&servers, &config, &|it| environment(it).ok()),
            names_by_alias: self.name_by_alias,
            now: SystemClock::start().wall(),
        };
        let translated = translate(&tables, &destination);
        let (documents, report) = translated.map_err(|cause| CliError::Document(printable(&cause)))?;
        summarise(&report);
        let mut result: Value = TABLES.iter().map(|table| (*table, count(&documents, table))).collect();
        if self.dry_run {
            tell("dry run: nothing was written");
        } else {
            result["changes"] = json!(write(client, &documents, self.overwrite).await?);
        }
        if !output.is_table() {
            result["report"] = json!(report.0);
        }
        output.show(&result);
        if !tables.has_archive {
            tell(
                "a key that LiteLLM deletes stays valid here until an import includes LiteLLM_DeletedVerificationToken",
            );
        }
        tell(
            "budgets are strict here: a request that could exceed a small remainder is shortened or refused",
        );
        Ok(())
    }
}

/// Applies the documents in order, and returns the number of changes.
async fn write(client: &Client, documents: &[Value], overwrite: bool) -> Result<usize, CliError> {
    let objects = |documents| TABLES.iter().map(|table| count(documents, table)).sum::<usize>();
    let mut n_changes = 0;
    for (index, document) in documents.iter().enumerate() {
        let stopped = |_: &_| {
            tell(&format!(
                "the import stopped after {} objects; running it again resumes it",
                objects(&documents[..index])
            ));
        };
        let done = apply_and_export_config::send(client, &format!("keep_existing={}", !overwrite), document)
            .await
            .inspect_err(stopped)?;
        check_revocation(&done, "a blocked key is disabled".to_owned()).inspect_err(stopped)?;
        n_changes += count(&[done], "changes");
        if index % 10 == 9 || index + 1 == documents.len() {
            tell(&format!("imported {} of {} objects", objects(&documents[..=index]), objects(documents)));
        }
    }
    Ok(n_changes)
}

fn count(documents: &[Value], table: &str) -> usize {
    documents.iter().filter_map(|document| document[table].as_array()).map(Vec::len).sum()
}

async fn names(client: &Client, path: &str) -> Result<BTreeSet<String>, CliError> {
    let list = client.get(path).await?;
    Ok(list["items"].as_array().into_iter().flatten().map(|it| cell(&it["name"])).collect())
}

/// Prints each note once, with the first objects that it is about.
fn summarise(report: &Report) {
    let mut by_note = BTreeMap::<_, Vec<_>>::new();
    for it in &report.0 {
        by_note.entry((it.verdict, &it.note)).or_default().push(it.setting.as_str());
    }
    for ((verdict, note), objects) in by_note {
        let (first, rest) = objects.split_at(objects.len().min(EXAMPLES_MAX));
        let more = if rest.is_empty() {
            String::new()
        } else {
            format!(" and {} more (-o json lists all)", rest.len())
        };
        tell(&printable(&format!("{}  {}{more}: {note}", cell(&json!(verdict)), first.join(", "))));
    }
}
