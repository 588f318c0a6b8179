//! The detectors on whole texts, the same on streams of every client API, and the external services' contracts.

#![expect(clippy::unwrap_used, reason = "the helpers of tests")]

mod code_and_logs;
mod conversations;
mod detectors;
mod marked_cases;
mod pasted_text;
mod service_parts;
mod services;
mod streams;

use quorate_catalog::GuardrailSpec;
use quorate_dialect::content::Filter;
use quorate_guardrails::{Detector, Placeholders, Rule, Screen};
use serde_json::{Value, json};
use std::sync::Arc;

/// Completes a guardrail with a name, and with the action `mask`.
fn spec(mut fields: Value) -> GuardrailSpec {
    fields["name"] = fields["kind"].clone();
    fields.as_object_mut().unwrap().entry("action").or_insert(json!("mask"));
    serde_json::from_value(fields).unwrap()
}

fn rule(fields: Value) -> Rule {
    let spec = spec(fields);
    Rule { detector: Arc::new(Detector::new(&spec).unwrap()), name: spec.name, action: spec.action }
}

fn screen(rules: &[Rule]) -> Screen {
    Screen::new(rules.to_vec(), Placeholders::default())
}

fn filtered(filter: &mut impl Filter, text: &str) -> String {
    let mut out = String::new();
    filter.push(&mut Default::default(), text, true, &mut out);
    out
}
