//! Recall and precision of each kind of personal data. A finding is right if it has exactly a labelled value.

use anyhow::{Context, Result, anyhow};
use quorate_catalog::GuardrailSpec;
use quorate_dialect::content::Filter;
use quorate_guardrails::{Detector, Placeholders, Restorer, Rule, Screen};
use serde::Deserialize;
use serde_json::json;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

/// Our labels, with those of the data.
const KINDS: [(&str, &str); 5] = [
    ("CARD", "CREDIT_CARD"),
    ("IBAN", "IBAN_CODE"),
    ("EMAIL", "EMAIL_ADDRESS"),
    ("PHONE", "PHONE_NUMBER"),
    ("IP", "IP_ADDRESS"),
];

#[derive(Deserialize)]
struct Example {
    text: String,
    /// Kind, start and end, in code points.
    spans: Vec<(String, usize, usize)>,
}

pub(super) fn measure(file: &Path) -> Result<String> {
    let text = std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    let examples = text.lines().map(serde_json::from_str).collect::<Result<Vec<Example>, _>>()?;
    let spec: GuardrailSpec =
        serde_json::from_value(json!({ "name": "pii", "kind": "pii", "action": "pseudonymize" }))?;
    let detector = Arc::new(Detector::new(&spec).map_err(|problem| anyhow!(problem))?);
    let rule = Rule { name: spec.name, action: spec.action, detector };
    let mut table = "| kind | labelled | found | recall | precision |\n|---|---|---|---|---|\n".to_owned();
    for (label, kind) in KINDS {
        let (mut n_labelled, mut n_found, mut n_right) = (0_u32, 0_u32, 0_u32);
        for Example { text, spans } in &examples {
            let value = |(_, start, end): &(_, usize, usize)| {
                text.chars().take(*end).skip(*start).collect::<String>()
            };
            let mut labelled: Vec<_> = spans.iter().filter(|span| span.0 == kind).map(value).collect();
            n_labelled += u32::try_from(labelled.len())?;
            for value in found(&rule, label, text) {
                let right = labelled.iter().position(|it| *it == value).map(|at| labelled.swap_remove(at));
                (n_found, n_right) = (n_found + 1, n_right + u32::from(right.is_some()));
            }
        }
        let [recall, precision] = [n_labelled, n_found].map(|all| f64::from(n_right) / f64::from(all));
        writeln!(
            table,
            "| {} | {n_labelled} | {n_found} | {recall:.3} | {precision:.3} |",
            label.to_lowercase()
        )?;
    }
    Ok(table)
}

/// Returns the values that get a placeholder with this label.
fn found(rule: &Rule, label: &str, text: &str) -> Vec<String> {
    let mut screen = Screen::new(vec![rule.clone()], Placeholders::default());
    let replaced = filtered(&mut screen, text);
    let mut restorer = Restorer(&screen.placeholders);
    let prefix = format!("[{label}_");
    let placeholders =
        replaced.match_indices(&prefix).filter_map(|(at, _)| replaced[at..].split_inclusive(']').next());
    placeholders.map(|placeholder| filtered(&mut restorer, placeholder)).collect()
}

fn filtered(filter: &mut impl Filter, text: &str) -> String {
    let mut out = String::new();
    filter.push(&mut Default::default(), text, true, &mut out);
    out
}
