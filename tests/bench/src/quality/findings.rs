//! Lists what the built-in guardrails find in a tool's result.

use anyhow::{Result, anyhow};
use quorate_catalog::GuardrailSpec;
use quorate_dialect::content::{Filter, rewrite_request};
use quorate_guardrails::{Detector, Placeholders, Rule, Screen, pii_entities};
use serde_json::{Value, json};
use std::sync::Arc;

const EXCERPT_MARGIN_BYTES: usize = 40;

pub(super) struct Finding {
    pub(super) label: String,
    pub(super) value: String,
    /// The value with the text around it.
    pub(super) excerpt: String,
}

/// Runs `pii` with every entity, and `secrets`.
pub(super) struct Finder {
    screen: Screen,
    found: Vec<Finding>,
}

impl Finder {
    pub(super) fn new() -> Result<Self> {
        let rule = |kind: &str, entities: Value| {
            let spec = json!({ "name": kind, "kind": kind, "action": "mask", "entities": entities });
            let spec: GuardrailSpec = serde_json::from_value(spec)?;
            let detector = Arc::new(Detector::new(&spec).map_err(|problem| anyhow!(problem))?);
            anyhow::Ok(Rule { name: spec.name, action: spec.action, detector })
        };
        let rules = vec![rule("pii", pii_entities().collect())?, rule("secrets", json!([]))?];
        Ok(Self { screen: Screen::new(rules, Placeholders::default()), found: Vec::new() })
    }

    /// Screens a text within a request, so that JSON is read value by value as in the gateway.
    pub(super) fn find(&mut self, text: &str) -> Vec<Finding> {
        let request = json!({ "messages": [{ "role": "tool", "content": text }] });
        drop(rewrite_request(&request.to_string().into(), self));
        std::mem::take(&mut self.found)
    }
}

impl Filter for Finder {
    /// The name of the field, and the text so far.
    type State = (Option<String>, String);

    fn begin_value(&mut self, name: &str) -> Self::State {
        (Some(name.to_owned()), String::new())
    }

    fn push(&mut self, (field, text): &mut Self::State, chunk: &str, is_end: bool, out: &mut String) {
        text.push_str(chunk);
        out.push_str(chunk);
        if !is_end {
            return;
        }
        for (range, label) in self.screen.find(field.as_deref(), text) {
            let before = &text
                [text.floor_char_boundary(range.start.saturating_sub(EXCERPT_MARGIN_BYTES))..range.start];
            let after = &text[range.end..text.floor_char_boundary(range.end + EXCERPT_MARGIN_BYTES)];
            let value = text[range].to_owned();
            let excerpt = format!("{} {before}«{value:.60}»{after}", field.as_deref().unwrap_or_default());
            self.found.push(Finding {
                label: label.to_owned(),
                value,
                excerpt: excerpt.split_whitespace().collect::<Vec<_>>().join(" "),
            });
        }
    }
}
