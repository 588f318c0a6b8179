//! `quorate requests`: lists, shows and follows request records.

use crate::admin_client::{Client, escaped};
use crate::error::CliError;
use crate::output::{Column, Output, cell, printable, tell};
use crate::support::readable_values::dollars;
use crate::support::request_record_filter_flags::{Filters, Query, Range, Source, warn_of_missing};
use clap::Subcommand;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

const PAGE_MAX: usize = 1_000;
const TAIL_INTERVAL: Duration = Duration::from_secs(1);
/// The period that each poll covers. Polls overlap, because the records of different nodes arrive out of
/// order.
const TAIL_WINDOW: &str = "15s";
const TAIL_WINDOW_RECORDS_MAX: usize = 10_000;

const COLUMNS: &[Column] = &[
    ("ENDED", "/ended_at"),
    ("REQUEST ID", "/request_id"),
    ("STATUS", "/status"),
    ("REASON", "/failure/summary"),
    ("KEY", "/key"),
    ("TEAM", "/team"),
    ("ROUTE", "/route"),
    ("MODEL", "/model"),
    ("TOOL", "/tool"),
    ("TOKENS", "/total_tokens"),
    ("COST", "/cost_usd"),
    ("MS", "/duration_ms"),
];
const ATTEMPTS: &[Column] = &[
    ("ATTEMPT AT MS", "/start_ms"),
    ("PROVIDER", "/provider"),
    ("MODEL", "/model"),
    ("STATUS", "/status"),
    ("MS", "/duration_ms"),
    ("TOKENS", "/total_tokens"),
    ("COST", "/cost_usd"),
    ("ERROR", "/error"),
    ("PROVIDER'S CODE", "/provider_code"),
];
const GUARDRAILS: &[Column] =
    &[("GUARDRAIL", "/name"), ("STAGE", "/stage"), ("RESULT", "/result"), ("FOUND", "/found")];
const RELATED: &[Column] = &[
    ("SAME ID", "/kind"),
    ("ENDED", "/ended_at"),
    ("STATUS", "/status"),
    ("MODEL", "/model"),
    ("COST", "/cost_usd"),
];
const FEEDBACK: &[Column] =
    &[("FEEDBACK", "/ended_at"), ("SCORE", "/score"), ("NAME", "/name"), ("COMMENT", "/comment")];

#[derive(Subcommand)]
pub(crate) enum RequestsVerb {
    /// List requests, newest first.
    List {
        #[command(flatten)]
        range: Range,
        /// The most requests to list.
        #[arg(long, short = 'n', default_value_t = 20)]
        limit: usize,
        #[command(flatten)]
        filters: Filters,
    },
    /// Show one request: why it failed, its attempts and its feedback.
    Show {
        /// The x-request-id of its response.
        request_id: String,
        /// Also show the provider's error message and the bodies, if they were recorded.
        #[arg(long)]
        bodies: bool,
        #[command(flatten)]
        source: Source,
    },
    /// Print requests as they end, one per line, until Ctrl-C.
    ///
    /// The output starts with the requests of the last 15 seconds.
    Tail {
        #[command(flatten)]
        filters: Filters,
    },
}

impl RequestsVerb {
    pub(crate) async fn run(mut self, client: &Client, output: &Output) -> Result<(), CliError> {
        if let Self::List { filters, .. } | Self::Tail { filters } = &mut self {
            filters.resolve_budgets(client).await?;
        }
        match self {
            Self::List { range, limit, filters } => {
                let (items, last) = fetch(client, &filters.query().within(&range), limit).await?;
                match items.is_empty() && output.is_table() {
                    true => tell("no request matches"),
                    false if output.is_table() => {
                        output.rows(&items.iter().map(for_people).collect(), COLUMNS);
                    }
                    false => output.list(&json!({ "items": items }), COLUMNS),
                }
                if output.is_table() && !last["next_cursor"].is_null() {
                    tell("there are more: raise --limit");
                }
                warn_of_missing(&last);
            }
            Self::Show { request_id, bodies, source } => {
                let path = format!("/requests/{}", escaped(request_id.trim()).replace('/', "%2F"));
                let request =
                    client.get(&source.query().with("bodies", bodies.then_some(true)).at(&path)).await?;
                show(&request, output);
                warn_of_missing(&request);
            }
            Self::Tail { filters } => {
                tail(client, &filters.query().with("from", [TAIL_WINDOW]), output).await?;
            }
        }
        Ok(())
    }
}

/// Returns up to `limit` records, and the last response with the missing nodes of any page.
async fn fetch(client: &Client, query: &Query, limit: usize) -> Result<(Vec<Value>, Value), CliError> {
    let (mut items, mut last) = (Vec::new(), Value::Null);
    loop {
        let page = query
            .clone()
            .with("limit", [PAGE_MAX.min(limit - items.len())])
            .with("cursor", last["next_cursor"].as_str());
        let mut response = client.get(&page.at("/requests")).await?;
        items.extend(response["items"].as_array_mut().map(std::mem::take).unwrap_or_default());
        if last["partial"] == true {
            (response["partial"], response["missing_nodes"]) = (true.into(), last["missing_nodes"].take());
        }
        last = response;
        if items.len() >= limit || last["next_cursor"].is_null() {
            return Ok((items, last));
        }
    }
}

/// Returns a record or an attempt with its key's label and with rounded numbers.
fn for_people(record: &Value) -> Value {
    let mut shown = record.clone();
    let Some(fields) = shown.as_object_mut() else { return shown };
    let label = fields.remove("key_label").filter(Value::is_string);
    for (name, value) in fields {
        *value = match name.as_str() {
            "key" => label.clone().unwrap_or_else(|| value.take()),
            "attempts" | "related" => value.as_array().into_iter().flatten().map(for_people).collect(),
            _ if name.ends_with("_usd") => json!(dollars(value)),
            _ if name.ends_with("_ms") => json!(value.as_f64().map(|ms| ms.round() as u64)),
            _ => continue,
        };
    }
    if record["api"] == "mcp" {
        reword_mcp(&mut shown);
    }
    // A node of an earlier release sends only the code.
    if record["failure"].is_null() {
        shown["failure"] = json!({ "summary": record["error"] });
    }
    shown
}

/// Names the tool of an MCP request. Its route names the server, and it has neither a model nor tokens.
fn reword_mcp(record: &mut Value) {
    let tool = record["model"].as_str().and_then(|model| model.split_once('/')).map(|(_, tool)| tool);
    record["tool"] = json!(tool.or(record["attempts"][0]["upstream_model"].as_str()));
    for owner in ["", "/attempts/0"] {
        if let Some(Value::Object(fields)) = record.pointer_mut(owner) {
            let unused = ["provider", "vendor", "model", "upstream_model", "total_tokens"];
            fields.retain(|name, _| !unused.contains(&name.as_str()));
        }
    }
}

/// Prints why a request failed, if it did.
fn print_failure(request: &Value, output: &Output) {
    let failure = &request["failure"];
    let Some(summary) = failure["summary"].as_str() else { return };
    let mut lines = vec![printable(summary)];
    lines.extend(failure["limit"]["resets_at"].as_str().map(|at| format!("The limit resets at {at}.")));
    if failure["has_provider_message"] == true {
        lines.push(match (failure["provider_message"].as_str(), request.get("bodies")) {
            (Some(message), _) => format!("The provider said: {}", printable(message)),
            (None, Some(_)) => "The provider's message is no longer available.".to_owned(),
            (None, None) => "Add --bodies to read the provider's message.".to_owned(),
        });
    }
    output.sentence(&(lines.join("\n") + "\n"), failure);
}

fn show(record: &Value, output: &Output) {
    let mut request = for_people(record);
    let (true, Some(fields)) = (output.is_table(), request.as_object_mut()) else {
        return output.show(record);
    };
    print_failure(record, output);
    if let Some(label) = record["key_label"].as_str() {
        fields.insert("key".to_owned(), json!(format!("{label} ({})", record["key"])));
    }
    let [attempts, guardrails, related, feedback, bodies, ..] =
        ["attempts", "guardrails", "related", "feedback", "bodies", "failure", "partial", "missing_nodes"]
            .map(|name| fields.remove(name));
    fields.retain(|name, value| !(value.is_null() || (name.ends_with("_tokens") && *value == 0)));
    output.show(&request);
    for (rows, columns) in
        [(attempts, ATTEMPTS), (guardrails, GUARDRAILS), (related, RELATED), (feedback, FEEDBACK)]
    {
        output.rows(&rows.unwrap_or_default(), columns);
    }
    match bodies {
        None => {}
        Some(Value::Null) if record["failure"]["provider_message"].is_string() => {}
        Some(Value::Null) => {
            tell(
                "no bodies are kept: they need record_bodies on the key or route, a call to a model, and must not have expired",
            );
        }
        Some(bodies) => {
            for part in ["request", "response"] {
                let lines = bodies[part].as_str().unwrap_or("(not text)").lines().map(printable);
                output.sentence(&format!("\n{part}:\n{}", lines.collect::<Vec<_>>().join("\n")), &bodies);
            }
            if bodies["truncated"] == true {
                tell("a body was longer than 1 MiB, and is cut");
            }
        }
    }
}

async fn tail(client: &Client, query: &Query, output: &Output) -> Result<(), CliError> {
    let (mut printed, mut missing) = (BTreeSet::new(), Value::Null);
    loop {
        let (items, last) = fetch(client, query, TAIL_WINDOW_RECORDS_MAX).await?;
        let id = |item: &Value| item["id"].to_string();
        if !last["next_cursor"].is_null() && items.last().is_some_and(|oldest| !printed.contains(&id(oldest)))
        {
            tell("warning: some requests are skipped, as there are too many: add a filter");
        }
        for item in items.iter().rev().filter(|item| !printed.contains(&id(item))) {
            let row = for_people(item);
            let unused = if item["api"] == "mcp" { "MODEL" } else { "TOOL" };
            let cells = COLUMNS
                .iter()
                .filter(|(heading, _)| *heading != unused)
                .map(|(_, pointer)| cell(row.pointer(pointer).unwrap_or(&Value::Null)));
            let line =
                if output.is_table() { cells.collect::<Vec<_>>().join("  ") } else { item.to_string() };
            if writeln!(std::io::stdout(), "{line}").is_err() {
                return Ok(());
            }
        }
        // A partial page lacks records that the next one may have again.
        if last["partial"] != true {
            printed.clear();
        }
        printed.extend(items.iter().map(id));
        if std::mem::replace(&mut missing, last["partial"].clone()) != true {
            warn_of_missing(&last);
        }
        tokio::time::sleep(TAIL_INTERVAL).await;
    }
}
