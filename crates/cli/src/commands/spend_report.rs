//! `quorate spend`: a spend report as a table with a chart, or as a file.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::{Output, tell};
use crate::support::readable_values::dollars;
use crate::support::request_record_filter_flags::{Filters, Range, warn_of_missing};
use clap::Args;
use quorate_domain::NanoUsd;
use serde_json::Value;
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
        let (mut items, mut report) = (Vec::new(), Value::Null);
        while report.is_null() || !report["next_cursor"].is_null() {
            let page = query.clone().with("limit", [PAGE_MAX]).with("cursor", report["next_cursor"].as_str());
            report = client.get(&page.at("/spend")).await?;
            items.extend(report["items"].as_array_mut().map(std::mem::take).unwrap_or_default());
            warn_of_missing(&report);
        }
        warn_of_missing_records(report["missing_records"].as_u64());
        print_notice(report["notice"].as_str());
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

fn print_chart(mut items: Vec<Value>, report: &Value, output: &Output) {
    let highest = items.iter().map(|item| nanos(&item["cost_usd"])).max().unwrap_or(0);
    name_keys(&mut items);
    items.iter_mut().for_each(|item| format_amounts(item, highest));
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let start = items.first().and_then(|item| item.get("start")).map(|_| "start".to_owned());
    let groups = start.into_iter().chain(report["group_by"].as_array().into_iter().flatten().map(text));
    let groups: Vec<_> = groups
        .map(|name| (name.to_uppercase(), format!("/{}", name.replace('~', "~0").replace('/', "~1"))))
        .collect();
    let (total, previous) = (&report["total"], &report["previous"]);
    let has_cache_cost = nanos(&total["cache_cost_usd"]) > 0;
    let has_saved =
        has_cache_cost || total["cache_hits"].as_u64() > Some(0) || nanos(&total["saved_usd"]) > 0;
    let groups = groups.iter().map(|(heading, pointer)| (heading.as_str(), pointer.as_str()));
    let net = has_cache_cost.then_some(("NET SAVED USD", "/net_saved_usd"));
    let cache = CACHE_AMOUNTS.into_iter().filter(|_| has_saved).chain(net);
    let is_marked_up = total["charge_usd"].is_string() && total["charge_usd"] != total["cost_usd"];
    let charge = is_marked_up.then_some(("CHARGE USD", "/charge_usd"));
    let comparison = COMPARISON.into_iter().filter(|_| items.iter().any(|item| item["previous"].is_object()));
    let columns: Vec<_> =
        groups.chain(AMOUNTS).chain(comparison).chain(charge).chain(cache).chain([("", "/bar")]).collect();
    output.rows(&items.into(), &columns);
    let saved =
        if has_saved { format!("; the cache saved {}", dollars(&total["saved_usd"])) } else { String::new() };
    let net = net
        .map(|_| format!(", or {} after embedding and judging", dollars(&total["net_saved_usd"])))
        .unwrap_or_default();
    let charged =
        charge.map(|_| format!("; {} with mark-ups", dollars(&total["charge_usd"]))).unwrap_or_default();
    let assumed = Some(&total["assumed_cost_usd"])
        .filter(|cost| nanos(cost) > 0)
        .map(|cost| format!("; {} of it is assumed, because providers reported no usage", dollars(cost)))
        .unwrap_or_default();
    output.sentence(&format!("{}{assumed}{charged}{saved}{net}", summary(report)), report);
    if previous.is_object() {
        let change = change(nanos(&previous["total"]["cost_usd"]), nanos(&total["cost_usd"]));
        output.sentence(&format!("before: {}; change: {change}", summary(previous)), report);
    }
}

fn summary(report: &Value) -> String {
    let ([from, to], total) =
        (["from", "to"].map(|name| report[name].as_str().unwrap_or_default()), &report["total"]);
    let plural = if total["requests"] == 1 { "" } else { "s" };
    format!("{} for {} request{plural} from {from} to {to}", dollars(&total["cost_usd"]), total["requests"])
}

/// Replaces each key's id with its label. Keys that share a label keep their ids too.
fn name_keys(items: &mut [Value]) {
    let mut ids = BTreeMap::<String, BTreeSet<u64>>::new();
    for (label, id) in items.iter().filter_map(|item| item["key_label"].as_str().zip(item["key"].as_u64())) {
        ids.entry(label.to_owned()).or_default().insert(id);
    }
    for item in items {
        if let Some((label, ids)) = item["key_label"].as_str().and_then(|label| ids.get_key_value(label)) {
            item["key"] =
                if ids.len() == 1 { label.clone() } else { format!("{label} ({})", item["key"]) }.into();
        }
    }
}

/// Adds a row's bar and change, and rounds its dollars.
fn format_amounts(item: &mut Value, highest: u64) {
    let (cost, before) = (nanos(&item["cost_usd"]), nanos(&item["previous"]["cost_usd"]));
    (item["bar"], item["change"]) = (bar(cost, highest).into(), change(before, cost).into());
    for pointer in ["/cost_usd", "/charge_usd", "/saved_usd", "/net_saved_usd", "/previous/cost_usd"] {
        if let Some(amount) = item.pointer_mut(pointer) {
            *amount = dollars(amount).into();
        }
    }
}

fn nanos(dollars: &Value) -> u64 {
    dollars.as_str().and_then(|text| text.parse().ok()).map_or(0, NanoUsd::get)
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
