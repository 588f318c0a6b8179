//! `quorate budget reconcile`.

use crate::admin_client::decode;
use crate::error::CliError;
use crate::output::{Column, Output, printable};
use crate::support::request_record_filter_flags::warn_of_missing;
use quorate_gateway_admin::internal::ReconciledWindow;
use serde_json::{Value, json};

const COLUMNS: &[Column] =
    &[("", "/sign"), ("LINE", "/line"), ("AMOUNT", "/amount"), ("MEANING", "/meaning")];
const LINES: [(&str, &str, &str); 9] = [
    ("", "recorded", "usage that providers reported, by the records"),
    ("+", "assumed", "requests and jobs without usage, charged the most they can have cost"),
    ("+", "held", "what running jobs may cost"),
    ("+", "crash_charged", "what crashed nodes may have spent"),
    ("+", "in_doubt", "what dead sessions hold"),
    ("+", "overspend", "spent without a quorum"),
    ("+", "unrecorded", "charged, but without a record"),
    ("-", "unreported", "recorded, but not reported to the ledger"),
    ("=", "ledger", "what counts against the limit"),
];

/// Prints a budget's lines, for the current window and the earlier ones.
pub(super) fn print(budget: &Value, output: &Output) -> Result<(), CliError> {
    output.json_only(budget);
    let earlier = budget["earlier_windows"].as_array().into_iter().flatten();
    for window in [budget].into_iter().chain(earlier).filter(|_| output.is_table()) {
        let ReconciledWindow { id, subject, unit, window_start, .. } = decode(window)?;
        let since = window_start.map(|start| format!(", from {start}")).unwrap_or_default();
        output.sentence(&format!("budget {id} of {} in {unit}{since}", printable(&subject)), window);
        let rows = LINES.map(|(sign, line, meaning)| json!({ "sign": sign, "line": line, "amount": window[line], "meaning": meaning }));
        output.rows(&json!(rows), COLUMNS);
    }
    warn_of_missing(&decode(budget)?);
    Ok(())
}
