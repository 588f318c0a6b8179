//! What prompt templates, guardrails and the cache have done with a request.

use bytes::Bytes;
use quorate_catalog::Guardrail;
use quorate_dialect::internal::HashedRequest;
use quorate_domain::Name;
use quorate_guardrails::Findings;
use quorate_guardrails::service::Direction;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The part of an exchange that only requests with content features have.
#[derive(Clone, Default)]
pub(crate) struct ContentNotes {
    /// The prompt and its version.
    pub(crate) prompt: Option<(Name, u32)>,
    pub(crate) input_findings: Findings,
    pub(crate) output_findings: Findings,
    pub(crate) cache: Option<CacheStatus>,
    /// The result of comparing a semantic hit with the real response.
    pub(crate) cache_check: Option<&'static str>,
    /// What the cached responses cost when they were produced.
    pub(crate) saved_nano_usd: Option<u64>,
    /// What the semantic cache spent on embedding the question and judging the response.
    pub(crate) cache_cost_nano_usd: u64,
    /// Whether the semantic cache made this request, to embed a question or to judge a response.
    pub(crate) is_for_cache: bool,
    /// Whether a cheaper model or another route responded, or a budget limited tool calls. That is not cached.
    pub(crate) is_substitute: bool,
}

/// The value of `x-quorate-cache`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CacheStatus {
    Hit,
    SemanticHit,
    Miss,
    Bypass,
}

/// A request's instructions to the gateway. Most requests have none unless the cluster has guardrails or prompts.
#[derive(Clone, Default)]
pub(crate) struct Directives {
    /// The body before the gateway's fields were taken out and the prompt was put in.
    pub(crate) original_body: Option<Bytes>,
    /// The guardrails that the client asks for.
    pub(crate) requested: Vec<String>,
    /// All guardrails that apply, by name. The `screen` stage fills it.
    pub(crate) guardrails: Vec<Arc<Guardrail>>,
    /// The screened body, so that recording it need not hash it again.
    pub(crate) hashed: Option<HashedRequest>,
    /// The functions that stand for custom tools, whose calls the client expects as plain text.
    pub(crate) free_text_tools: BTreeSet<String>,
}

impl ContentNotes {
    /// Adds the findings in one of several messages.
    pub(crate) fn add_findings(&mut self, direction: Direction, findings: &Findings) {
        let noted =
            if direction == Direction::Input { &mut self.input_findings } else { &mut self.output_findings };
        for finding in &findings.0 {
            let labels = finding.labels.iter().map(|it| Some(it.as_str())).chain([None]);
            labels.for_each(|label| noted.note(&finding.guardrail, finding.effect, label));
        }
    }
}

impl CacheStatus {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Hit => "hit",
            Self::SemanticHit => "semantic-hit",
            Self::Miss => "miss",
            Self::Bypass => "bypass",
        }
    }

    pub(crate) const fn is_hit(self) -> bool {
        matches!(self, Self::Hit | Self::SemanticHit)
    }
}
