//! The inputs and outputs of an index. Different releases exchange them, so new fields need defaults.

use super::error_model::Features;
use super::probe::Probe;
use crate::entry::Key;
use quorate_catalog::{CacheOrigin, Fraction};
use quorate_domain::Span;
use serde::{Deserialize, Serialize};

/// When a similar question's response is served.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Rule {
    /// From this similarity on.
    Fixed(Fraction),
    /// While the expected errors stay below a share of all questions.
    Learned {
        /// That share.
        error_rate_max: Fraction,
        /// The similarity below which no question is considered.
        similarity_min: Fraction,
    },
}

/// The nearest earlier question.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Candidate {
    /// The key of its response.
    pub key: Key,
    pub(super) features: Features,
    /// A nearby response of another group, which may turn out to be the same answer.
    #[serde(default)]
    pub(super) rival: Option<Key>,
    /// Whether a verdict against it would be a surprise.
    #[serde(default)]
    pub(super) is_likely: bool,
}

/// What to do with a question.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Advice {
    /// Ask the provider.
    Miss,
    /// Ask the provider, and compare its response with the candidate's.
    Check(Candidate),
    /// The same, for a candidate that would have been served had it not been drawn for a check.
    Sample(Candidate),
    /// Serve the candidate's response.
    Serve(Candidate),
}

/// A question that a provider has answered.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lesson {
    /// The question.
    pub probe: Probe,
    /// The key of its response.
    pub key: Key,
    /// The request that asked it.
    pub origin: CacheOrigin,
    /// How long the response is kept.
    pub ttl: Span,
    /// A hash of the answer's text.
    pub answer: u64,
    /// The candidate, and whether its response was wrong for this question.
    pub checked: Option<(Candidate, bool)>,
    /// A candidate whose response is no longer cached.
    pub evicted: Option<Key>,
}

impl Candidate {
    /// Returns the keys of the responses that a check compares, its own first.
    pub fn keys(&self) -> impl Iterator<Item = Key> + use<> {
        [self.key].into_iter().chain(self.rival)
    }
}
