//! Prints the comparison of one bill for people.

use crate::output::{Column, Output, cell, printable, tell};
use quorate_bills::{BillCause, BillReport, BillStatus, Decimal};
use serde_json::{Value, json};

const AMOUNTS: [Column; 6] = [
    ("DAY", "/day"),
    ("MODEL", "/model"),
    ("BILLED", "/billed/usd"),
    ("CHARGED", "/charged/usd"),
    ("DIFFERENCE", "/difference_usd"),
    ("RUNNING", "/running_difference_usd"),
];
const ASSUMED: [Column; 1] = [("ASSUMED", "/assumed_usd")];
const TOKENS: [Column; 4] = [
    ("BILLED\nTOKENS", "/billed/tokens/total"),
    ("CHARGED\nTOKENS", "/charged/tokens/total"),
    ("BILLED\nUSD/M", "/billed/usd_per_million_tokens"),
    ("CHARGED\nUSD/M", "/charged/usd_per_million_tokens"),
];
const RESULT: [Column; 2] = [("STATUS", "/status"), ("CAUSE", "/causes")];
const ITEMS: [Column; 5] = [
    ("DAY", "/day"),
    ("BILLED AS", "/billed/item"),
    ("USD", "/billed/usd"),
    ("TOKENS", "/billed/tokens"),
    ("USD/M", "/billed/usd_per_million_tokens"),
];

/// Prints a summary, the rows that do not agree, the billed lines of those with another price, and advice.
pub(super) fn print(report: &BillReport, shows_all: bool, output: &Output) {
    let say = |text: &str| output.sentence(text, &Value::Null);
    let BillReport { from, to, billed_usd, charged_usd, .. } = report;
    let (bill, status) = (printable(&report.bill), cell(&json!(report.status)));
    let title = format!("{bill}, {from} to {to}: {status}");
    say(&match &report.error {
        Some(error) => format!("{title}: {}", printable(error)),
        None if report.status == BillStatus::Pending => title,
        None => format!("{title}: billed ${billed_usd}, charged ${charged_usd}"),
    });
    let rows: Vec<_> =
        report.rows.iter().filter(|row| shows_all || row.status != BillStatus::Agrees).collect();
    let has_assumed = rows.iter().any(|row| row.assumed_usd != Decimal::ZERO);
    let has_tokens = rows.iter().any(|row| row.billed.tokens.is_some());
    let optional =
        ASSUMED.into_iter().filter(|_| has_assumed).chain(TOKENS.into_iter().filter(|_| has_tokens));
    let columns: Vec<_> = AMOUNTS.into_iter().chain(optional).chain(RESULT).collect();
    output.rows(&json!(rows), &columns);

    let priced = rows.iter().filter(|row| shows_all || row.causes.contains(&BillCause::Price));
    let items: Vec<_> = priced
        .flat_map(|row| row.items.iter().map(|item| json!({ "day": row.day, "billed": item })))
        .collect();
    if !items.is_empty() {
        say("");
        output.rows(&items.into(), &ITEMS);
    }
    let mut notes: Vec<_> =
        report.causes.iter().map(|(cause, sentence)| printable(&format!("{cause}: {sentence}"))).collect();
    if let Some(day) = report.pending_from {
        notes.push(format!(
            "pending: the vendor has not finished billing the days from {day}, so they do not count"
        ));
    }
    if !notes.is_empty() {
        say(&format!("\n{}\n", notes.join("\n")));
    }
    for warning in &report.warnings {
        tell(&format!("warning: {bill}: {}", printable(warning)));
    }
}
