//! The cache settings of a route.

use crate::Fraction;
use quorate_domain::{Name, Span};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const TTL_MAX: Span = Span::from_millis(365 * 86_400_000);
const WAIT_MAX: Span = Span::from_millis(600_000);

/// How the responses of a route are cached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CachePolicy {
    /// How long a response is served from the cache.
    #[serde(rename = "ttl_ms")]
    pub ttl: Span,
    /// The clients that share responses.
    #[serde(default)]
    pub scope: CacheScope,
    /// How long a request waits for an identical one that is in flight.
    #[serde(default = "default_wait", rename = "wait_ms")]
    pub wait: Span,
    /// Whether and how similar questions share a response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub semantic: Option<SemanticPolicy>,
}

/// The clients that share cached responses. A key without such an owner shares with no other key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CacheScope {
    /// The holders of one API key.
    #[default]
    Key,
    /// The keys of one team.
    Team,
    /// The keys of one organisation.
    #[serde(alias = "organization", alias = "org")]
    Organisation,
}

/// The settings of a semantic cache.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SemanticPolicy {
    /// The route that embeds questions.
    pub embedding_route: Name,
    /// The share of requests that may get a wrong response. Excludes `threshold`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_error_rate: Option<Fraction>,
    /// The cosine similarity from which a response is served, in place of a learned rule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold: Option<Fraction>,
    /// The cosine similarity below which a learned rule does not consider a response.
    #[serde(default = "default_similarity_min")]
    pub similarity_min: Fraction,
    /// The route that decides whether two responses agree. Without one, their texts must be equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub judge_route: Option<Name>,
    /// Whether hits are only reported, and every request still goes to a provider.
    #[serde(default)]
    pub shadow: bool,
}

const fn default_wait() -> Span {
    Span::from_millis(20_000)
}

const fn default_similarity_min() -> Fraction {
    Fraction::percent(75)
}

impl CachePolicy {
    pub(crate) fn check(&self) -> Result<(), String> {
        if self.ttl.millis() == 0 || self.ttl > TTL_MAX {
            return Err(format!("cache.ttl_ms must be 1 to {} (a year)", TTL_MAX.millis()));
        }
        if self.wait > WAIT_MAX {
            return Err(format!("cache.wait_ms must be at most {}", WAIT_MAX.millis()));
        }
        match self.semantic.as_ref().map(|it| (it.max_error_rate, it.threshold)) {
            Some((Some(_), Some(_))) => {
                Err("cache.semantic takes max_error_rate or threshold, not both".to_owned())
            }
            Some((Some(rate), None)) if rate == Fraction::percent(0) || rate > Fraction::percent(25) => {
                Err("cache.semantic.max_error_rate must be above 0 and at most 0.25; one percent is 0.01"
                    .to_owned())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the routes that the semantic cache sends content to.
    pub fn helper_routes(&self) -> impl Iterator<Item = &Name> {
        self.semantic.iter().flat_map(|it| [&it.embedding_route].into_iter().chain(&it.judge_route))
    }
}

impl SemanticPolicy {
    /// The error rate of a policy that sets neither a rate nor a threshold.
    pub const DEFAULT_ERROR_RATE: Fraction = Fraction::percent(1);
}
