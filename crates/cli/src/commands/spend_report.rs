//! `quorate spend`: a spend report as a table with a chart, or as a file.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Output, tell};
use crate::support::readable_values::dollars;
use crate::support::request_record_filter_flags::{Filters, Range, warn_of_missing};
use clap::Args;
use quorate_domain::NanoUsd;
use quorate_gateway_admin::internal::{self, PreviousPeriod, SpendReport};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

const PAGE_MAX: usize = 10_000;
/// The width of the longest bar, in characters.
const BAR_WIDTH: u128 = 24;
const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
const CACHE_AMOUNTS: [(&str, &str); 2] = [("CACHE HITS", "/cache_hits"), ("SAVED USD", "/saved_usd")];
const COMPARISON: [(&str, &str); 2] = [("USD BEFORE", "/previous/cost_usd"), ("CHANGE", "/change")];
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
    /// Also group by time.
    #[arg(long, value_parser = ["hour", "day", "week", "month"])]
    interval: Option<String>,
    #[command(flatten)]
    range: Range,
    /// Compare with the period before.
    ///
    /// A running period is compared with as many hours of the one before.
    #[arg(long)]
    compare: bool,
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
        let query = query.within(&self.range).with("compare", self.compare.then_some(true));
        if self.format.is_some() {
            let query = query.with("format", &self.format).with("partial", self.partial.then_some(true));
            return copy_to_stdout(client, &query.at("/spend")).await;
        }
        let (mut rows, mut cursor) = (Vec::new(), None::<String>);
        let mut response = loop {
            let page = query.clone().with("limit", [PAGE_MAX]).with("cursor", cursor);
            let mut response = client.get(&page.at("/spend")).await?;
            rows.extend(response["items"].as_array_mut().map(std::mem::take).unwrap_or_default());
            let SpendReport { completeness, next_cursor, .. } = decode(&response)?;
            warn_of_missing(&completeness);
            cursor = next_cursor;
            if cursor.is_none() {
                break response;
            }
        };
        response["items"] = rows.into();
        let report: SpendReport = decode(&response)?;
        warn_of_missing_records(report.missing_records);
        print_notice(report.notice.as_deref());
        if output.is_table() {
            print_chart(response["items"].take(), &report, output);
        } else {
            output.show(&response);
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

fn print_notice(notice: Option<&str>) {
    if let Some(notice) = notice {
        tell(&format!("note: {notice}"));
    }
}

async fn copy_to_stdout(client: &Client, path: &str) -> Result<(), CliError> {
    let mut download = client.download(path).await?;
    warn_of_missing_records(download.number_in("x-quorate-missing-records"));
    print_notice(download.text_in("x-quorate-notice"));
    while let Some(chunk) = download.next_chunk().await? {
        let written = std::io::stdout().write_all(&chunk);
        written.map_err(|cause| CliError::Io { what: "write the report".to_owned(), cause })?;
    }
    Ok(())
}

/// Prints `rows`, which are the JSON of the report's items, and the totals.
fn print_chart(mut rows: Value, report: &SpendReport, output: &Output) {
    let SpendReport { from, to, group_by, total, items, previous, .. } = report;
    let (highest, keys) = (items.iter().map(cost).max().unwrap_or(0), key_names(items));
    for ((row, item), key) in rows.as_array_mut().into_iter().flatten().zip(items).zip(keys) {
        if let Some(key) = key {
            row["key"] = key.into();
        }
        format_amounts(row, item, highest);
    }
    let start = items.first().and_then(|item| item.start.as_ref()).map(|_| "start");
    let groups = start.into_iter().chain(group_by.iter().map(String::as_str));
    let groups: Vec<_> = groups
        .map(|name| (name.to_uppercase(), format!("/{}", name.replace('~', "~0").replace('/', "~1"))))
        .collect();
    let has_cache_cost = nanos(&total.cache_cost_usd) > 0;
    let has_saved = has_cache_cost || total.cache_hits > 0 || nanos(&total.saved_usd) > 0;
    let groups = groups.iter().map(|(heading, pointer)| (heading.as_str(), pointer.as_str()));
    let net = has_cache_cost.then_some(("NET SAVED USD", "/net_saved_usd"));
    let cache = CACHE_AMOUNTS.into_iter().filter(|_| has_saved).chain(net);
    // An older node sends no charge.
    let is_marked_up = !total.charge_usd.is_empty() && total.charge_usd != total.consumption.cost_usd;
    let charge = is_marked_up.then_some(("CHARGE USD", "/charge_usd"));
    let comparison = COMPARISON.into_iter().filter(|_| items.iter().any(|item| item.previous.is_some()));
    let columns: Vec<_> =
        groups.chain(AMOUNTS).chain(comparison).chain(charge).chain(cache).chain([("", "/bar")]).collect();
    output.rows(&rows, &columns);
    let rounded = |amount: &String| dollars(&json!(amount));
    let saved =
        if has_saved { format!("; the cache saved {}", rounded(&total.saved_usd)) } else { String::new() };
    let net = net
        .map(|_| format!(", or {} after embedding and judging", rounded(&total.net_saved_usd)))
        .unwrap_or_default();
    let charged =
        charge.map(|_| format!("; {} with mark-ups", rounded(&total.charge_usd))).unwrap_or_default();
    let assumed = Some(&total.consumption.assumed_cost_usd)
        .filter(|cost| nanos(cost) > 0)
        .map(|cost| format!("; {} of it is assumed, because providers reported no usage", rounded(cost)))
        .unwrap_or_default();
    output.sentence(&format!("{}{assumed}{charged}{saved}{net}", summary(total, from, to)), &Value::Null);
    if let Some(PreviousPeriod { from, to, total: before, .. }) = previous {
        let change = change(cost(before), cost(total));
        output.sentence(&format!("before: {}; change: {change}", summary(before, from, to)), &Value::Null);
    }
}

fn summary(total: &internal::Spend, from: &str, to: &str) -> String {
    let (cost, requests) = (dollars(&json!(total.consumption.cost_usd)), total.requests);
    let plural = if requests == 1 { "" } else { "s" };
    format!("{cost} for {requests} request{plural} from {from} to {to}")
}

/// Returns the label of each item's key. Keys that share a label have their ids too.
fn key_names(items: &[internal::Spend]) -> Vec<Option<String>> {
    let keys: Vec<_> = items
        .iter()
        .map(|it| Some((it.key_label.as_ref()?.as_deref()?, it.groups.get("key")?.as_u64()?)))
        .collect();
    let mut ids = BTreeMap::<&str, BTreeSet<u64>>::new();
    for &(label, id) in keys.iter().flatten() {
        ids.entry(label).or_default().insert(id);
    }
    let name = |(label, id): (&str, u64)| {
        if ids[label].len() == 1 { label.to_owned() } else { format!("{label} ({id})") }
    };
    keys.into_iter().map(|key| key.map(name)).collect()
}

/// Adds a row's bar and change, and rounds its dollars.
fn format_amounts(row: &mut Value, item: &internal::Spend, highest: u64) {
    let before = item.previous.as_ref().map_or(0, |it| nanos(&it.cost_usd));
    (row["bar"], row["change"]) = (bar(cost(item), highest).into(), change(before, cost(item)).into());
    for pointer in ["/cost_usd", "/charge_usd", "/saved_usd", "/net_saved_usd", "/previous/cost_usd"] {
        if let Some(amount) = row.pointer_mut(pointer) {
            *amount = dollars(amount).into();
        }
    }
}

fn cost(spend: &internal::Spend) -> u64 {
    nanos(&spend.consumption.cost_usd)
}

fn nanos(dollars: &str) -> u64 {
    dollars.parse().map_or(0, NanoUsd::get)
}

fn change(before: u64, now: u64) -> String {
    match (before, now) {
        _ if before == now => "0%".to_owned(),
        (0, _) => "new".to_owned(),
        _ => format!("{:+.0}%", (now as f64 / before as f64 - 1.0) * 100.0),
    }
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
