//! The cache settings of a route.

use crate::Fraction;
use quorate_domain::{Name, Span};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const TTL_MAX: Span = Span::from_millis(365 * 86_400_000);
const WAIT_MAX: Span = Span::from_millis(600_000);

/// The settings of a route's response cache.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CachePolicy {
    /// How long a response is kept in the cache. It must be above 0 and at most a year.
    #[serde(rename = "ttl_ms")]
    pub ttl: Span,
    /// The clients that share cached responses: those of one `key`, one `team` or one `organisation`.
    #[serde(default)]
    pub scope: CacheScope,
    /// How long a request waits for an identical one that is in flight. With 0, it does not wait. The
    /// limit is 600000.
    #[serde(default = "default_wait", rename = "wait_ms")]
    pub wait: Span,
    /// Turns on the semantic cache, in which similar questions share a response. See
    /// `docs/cache.md#semantic-cache`.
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
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    #[schemars(with = "quorate_domain::RouteName")]
    pub embedding_route: Name,
    /// The share of questions that may get a wrong response, written as `0.01` or `"1%"`. It must be above 0
    /// and at most 0.25. The default is 1%.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_error_rate: Option<Fraction>,
    /// A fixed cosine similarity from which a cached response is served. Set it in place of `max_error_rate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold: Option<Fraction>,
    /// The lowest cosine similarity at which the learned rule considers a cached question.
    #[serde(default = "default_similarity_min")]
    pub similarity_min: Fraction,
    /// The route that decides whether two responses agree. Without one, their texts must be equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    #[schemars(with = "Option<quorate_domain::RouteName>")]
    pub judge_route: Option<Name>,
    /// Whether the semantic cache only reports its hits, without serving them.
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
