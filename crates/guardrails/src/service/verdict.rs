//! A service's verdict on some texts, and the decision that the guardrail's action makes of it.

use crate::findings::Effect;
use crate::placeholders::token_at;
use crate::run_builtin_guardrails::{Replacement, Screen, replace};
use quorate_catalog::{GuardrailAction, GuardrailSpec};
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;

/// Whether content goes to a model or comes from one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// A request.
    Input,
    /// A response.
    Output,
}

/// A `POST` to a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The path below the provider's base URL.
    pub path: String,
    /// The JSON body.
    pub body: Value,
}

/// The request's identity, which a webhook receives.
#[derive(Clone, Debug, Default)]
#[expect(missing_docs, reason = "each is the request record's field of that name")]
pub struct Caller {
    pub request_id: String,
    pub route: String,
    pub key: u64,
    pub key_label: Option<String>,
    pub user: Option<String>,
    pub team: Option<String>,
    pub organisation: Option<String>,
    pub end_user: Option<String>,
}

/// A response does not follow its service's contract.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidResponse;

/// What a service found.
#[derive(Debug, PartialEq, Eq)]
pub struct Verdict(pub(super) Found);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Nothing,
    /// The content is unacceptable as a whole.
    Flagged {
        labels: BTreeSet<String>,
        reason: Option<String>,
    },
    /// For each text, the byte ranges to replace and their labels.
    Spans(Vec<Vec<(Range<usize>, String)>>),
    /// A replacement for each text.
    Rewritten(Vec<String>),
}

/// What happens to the content.
#[derive(Debug, PartialEq, Eq)]
pub enum Decision {
    /// It goes on unchanged.
    Pass,
    /// It goes on with these texts.
    Replace(Vec<String>),
    /// It is stopped, perhaps with the service's reason.
    Block(Option<String>),
}

impl Direction {
    /// Returns its name in records and metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Input => "input",
            Self::Output => "output",
        }
    }
}

impl Verdict {
    /// Applies the guardrail's action, and notes the findings in `screen`. What cannot be masked is blocked.
    pub fn decide(self, spec: &GuardrailSpec, texts: &[String], screen: &mut Screen) -> Decision {
        let mut found = self.0;
        if let Found::Spans(spans) = &mut found {
            spans.iter_mut().zip(texts).for_each(|(spans, text)| around_tokens(spans, text));
        }
        let labels: BTreeSet<_> = match &found {
            Found::Nothing => return Decision::Pass,
            Found::Spans(spans) if spans.iter().all(Vec::is_empty) => return Decision::Pass,
            Found::Spans(spans) => spans.iter().flatten().map(|(_, label)| label.clone()).collect(),
            Found::Flagged { labels, .. } => labels.clone(),
            Found::Rewritten(_) => BTreeSet::new(),
        };
        let decision = match (spec.action, found) {
            (GuardrailAction::Observe, _) | (_, Found::Nothing) => Decision::Pass,
            (_, Found::Flagged { reason, .. }) => Decision::Block(reason),
            (GuardrailAction::Block, _) => Decision::Block(None),
            (_, Found::Rewritten(texts)) => Decision::Replace(texts),
            (action, Found::Spans(spans)) => {
                let replaced = texts.iter().zip(&spans).map(|(text, spans)| {
                    let spans = spans.iter().map(|(range, label)| Replacement {
                        range: range.clone(),
                        label,
                        action,
                    });
                    let mut out = String::new();
                    replace(text, 0..text.len(), spans, &mut screen.placeholders, &mut out);
                    out
                });
                Decision::Replace(replaced.collect())
            }
        };
        let effect =
            if matches!(decision, Decision::Block(_)) { Effect::Blocked } else { Effect::of(spec.action) };
        screen.findings.note(&spec.name, effect, None);
        labels.iter().for_each(|label| screen.findings.note(&spec.name, effect, Some(label)));
        decision
    }
}

/// Sorts spans, and keeps the masks and placeholders of earlier guardrails whole: a span within one is dropped, and
/// one that cuts into one grows.
fn around_tokens(spans: &mut Vec<(Range<usize>, String)>, text: &str) {
    let starts = memchr::memchr_iter(b'[', text.as_bytes());
    let tokens: Vec<_> = starts.filter_map(|start| token_at(text.as_bytes(), start)).collect();
    let token_with =
        |at: usize| tokens.get(tokens.partition_point(|it| it.end <= at)).filter(|it| it.contains(&at));
    spans.retain_mut(|(range, _)| {
        let (first, last) = (token_with(range.start), token_with(range.end - 1));
        *range = first.map_or(range.start, |it| it.start)..last.map_or(range.end, |it| it.end);
        first.is_none() || first != last
    });
    spans.sort_by_key(|(range, _)| (range.start, std::cmp::Reverse(range.end)));
}

/// Turns a service's name for a finding into the label of a mask.
pub(super) fn label(name: &str) -> String {
    let character = |it: char| if it.is_ascii_alphanumeric() { it.to_ascii_uppercase() } else { '_' };
    name.chars().take(40).map(character).collect()
}
