//! Prints budgets: first what is spent, what remains and the forecast, and then the details.

use crate::output::{Column, Output, cell, is_empty};
use crate::support::convert_and_describe_budget_limit::describe;
use crate::support::readable_values::{dollars, show_settings};
use quorate_domain::NanoUsd;
use serde_json::{Value, json};

const COLUMNS: &[Column] = &[
    ("SUBJECT", "/subject"),
    ("SPENT", "/spent"),
    ("REMAINING", "/remaining"),
    ("FORECAST", "/forecast"),
    ("LIMIT", "/limit"),
    ("INCREASE", "/increase"),
    ("RESETS", "/resets"),
    ("ID", "/id"),
];
const HOLDINGS: &[Column] = &[
    ("NODE", "/node"),
    ("SESSION", "/session"),
    ("STATE", "/state"),
    ("SINCE", "/since"),
    ("GRANTED", "/granted"),
    ("USED", "/used"),
    ("RETURNED", "/returned"),
    ("OUTSTANDING", "/outstanding"),
    ("RESERVED", "/reserved"),
    ("SPENT AT LEAST", "/spent_at_least"),
    ("SPENT AT MOST", "/spent_at_most"),
    ("DOUBT ENDS", "/doubt_ends"),
];
const EARLIER: &[Column] = &[
    ("EARLIER WINDOW", "/window_start"),
    ("UNTIL", "/window_end"),
    ("USED", "/used"),
    ("LEFT IN DOUBT", "/in_doubt"),
    ("SPENT AT MOST", "/spent_at_most"),
];
const RESOLUTIONS: &[Column] = &[
    ("RESOLVED", "/at"),
    ("NODE", "/node"),
    ("SESSION", "/session"),
    ("SPENT", "/spent"),
    ("RELEASED", "/released"),
    ("BY", "/actor"),
    ("REASON", "/reason"),
];

/// Prints the response of `/budgets` or `/usage`.
pub(super) fn list(budgets: &Value, output: &Output) {
    output.list_with(budgets, COLUMNS, |budget| *budget = summary(budget));
}

pub(super) fn show(budget: &Value, output: &Output) {
    output.sentence(&summary_lines(budget), budget);
    if !output.is_table() {
        return;
    }
    let mut details = json!({});
    for name in ["id", "time_zone", "week_starts", "reserve", "made_from", "end_users", "end_users_max"] {
        details[name] = budget[name].clone();
    }
    if budget["auto_resolve"]["rule"] != "never" {
        details["auto_resolve"] = budget["auto_resolve"].clone();
    }
    for (line, field) in [("granted_to_nodes", "granted"), ("overspend", "overspend")] {
        details[line] = json!(amount(budget, &budget[field]).filter(|_| number(&budget[field]) > 0));
    }
    show_settings(&details, output);
}

/// Prints a budget with its grants. Their amounts stay exact, because `budget resolve` needs them.
pub(super) fn explain(budget: &Value, output: &Output) {
    let [id, subject, explanation] = ["id", "subject", "explanation"].map(|name| cell(&budget[name]));
    let details = format!("In exact amounts, budget {id} of {subject}: {explanation}");
    output.sentence(&format!("{}\n{details}", summary_lines(budget)), budget);
    output.rows(&budget["holdings"], HOLDINGS);
    output.rows(&budget["earlier_windows"], EARLIER);
    output.rows(&budget["resolutions"], RESOLUTIONS);
}

fn summary_lines(budget: &Value) -> String {
    let summary = summary(budget);
    let names = ["spent", "remaining", "forecast", "increase", "resets"].into_iter();
    let lines = names.filter(|name| !is_empty(&summary[name]));
    let lines: String = lines.map(|name| format!("{name:<9}  {}\n", cell(&summary[name]))).collect();
    format!("{}: {}\n{lines}", cell(&budget["subject"]), describe(budget))
}

fn summary(budget: &Value) -> Value {
    let (spent, remaining) = balance(budget);
    let (forecast, increase) = (&budget["forecast"], &budget["increase"]);
    let at_end = amount(budget, &forecast["spent_at_end"]);
    let runs_out = time(&forecast["exhausted_at"]).map(|time| format!("runs out {time}"));
    let increase = amount(budget, &increase["amount"]).zip(time(&increase["until"]));
    json!({
        "id": budget.get("id").unwrap_or(&budget["budget"]),
        "subject": budget["subject"],
        "limit": describe(budget),
        "spent": amount(budget, &spent),
        "remaining": amount(budget, &remaining),
        "forecast": at_end.into_iter().chain(runs_out).collect::<Value>(),
        "increase": increase.map(|(amount, until)| format!("{amount} of the limit, until {until}")),
        "resets": time(&budget["window_end_local"]),
    })
}

/// Returns what is spent and what remains. An older server sends neither, so they are derived from the usage.
fn balance(budget: &Value) -> (Value, Value) {
    // Permits are never spent, and only the copies of an end-user template are.
    if budget["unit"] == "permits" || cell(&budget["subject"]).ends_with("/*") {
        return (Value::Null, Value::Null);
    }
    // A rate limit refills, so it keeps no total.
    if !budget["bucket"].is_null() {
        return (Value::Null, budget["remaining"].clone());
    }
    if let Some(spent) = budget.get("spent") {
        return (spent.clone(), budget["remaining"].clone());
    }
    let parts = ["used", "overrun", "overspend"].map(|name| number(&budget[name]));
    let spent = parts.into_iter().fold(0, u64::saturating_add);
    let remaining =
        number(&budget["limit"]).saturating_sub(spent).saturating_sub(number(&budget["in_doubt"]));
    let value = |it| if budget["unit"] == "usd" { json!(NanoUsd::new(it).to_string()) } else { json!(it) };
    (value(spent), value(remaining))
}

/// Reads a count, or dollars as nanodollars.
fn number(amount: &Value) -> u64 {
    let nanos = || Some(quorate_input::number::dollars(amount.as_str()?).ok()?.get());
    amount.as_u64().or_else(nanos).unwrap_or_default()
}

fn amount(budget: &Value, value: &Value) -> Option<String> {
    (!value.is_null()).then(|| if budget["unit"] == "usd" { dollars(value) } else { cell(value) })
}

/// Shortens an RFC 3339 time to the minute, and keeps its offset.
fn time(time: &Value) -> Option<String> {
    let (minute, rest) = time.as_str()?.split_at_checked("2027-01-31T12:00".len())?;
    let offset = rest.find(['+', '-']).map(|at| &rest[at..]).filter(|it| *it != "+00:00");
    Some(format!("{} {}", minute.replace('T', " "), offset.unwrap_or("UTC")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_leads_with_its_balance_whatever_the_release_of_the_server() {
        let mut budget = json!({
            "subject": "team:a", "unit": "usd", "window": "month", "limit": "25", "used": "6.4312", "free": "8.27",
        });
        assert_eq!(summary_lines(&budget), "team:a: $25 per month\nspent      $6.43\nremaining  $18.57\n");
        (budget["spent"], budget["remaining"]) = (json!("7"), json!("17"));
        budget["forecast"] = json!({ "spent_at_end": "31.004", "exhausted_at": "2027-01-25T08:30:12.5Z" });
        let expected = "$7.00\nremaining  $17.00\nforecast   $31.00, runs out 2027-01-25 08:30 UTC\n";
        assert!(summary_lines(&budget).ends_with(expected));
    }
}
