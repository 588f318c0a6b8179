//! The cache settings of a route, and the purges that invalidate cached responses.

use crate::{ApiKey, Catalog, Fraction, ObjectId};
use quorate_domain::{KeyId, Name, Revision, Span};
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

/// The request that produced a cached response. A later purge of its route or of any owner invalidates it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CacheOrigin {
    revision: Revision,
    route: Name,
    key: KeyId,
    user: Option<Name>,
    team: Option<Name>,
    organisation: Option<Name>,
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

impl Catalog {
    /// Describes a request of this key to this route, as of now.
    #[must_use]
    pub fn cache_origin(&self, key: &ApiKey, route: &Name) -> CacheOrigin {
        let (team, organisation) = self.team_and_organisation(key);
        CacheOrigin {
            revision: self.revision,
            route: route.clone(),
            key: key.id,
            user: key.spec.owner.user.clone(),
            team: team.cloned(),
            organisation: organisation.cloned(),
        }
    }

    /// Returns whether a purge has invalidated the responses of this origin.
    #[must_use]
    pub fn is_purged(&self, origin: &CacheOrigin) -> bool {
        if self.last_purge() <= origin.revision {
            return false;
        }
        let CacheOrigin { revision, route, key, user, team, organisation } = origin.clone();
        let targets = [
            None,
            Some(ObjectId::Route(route)),
            Some(ObjectId::Key(key)),
            user.map(ObjectId::User),
            team.map(ObjectId::Team),
            organisation.map(ObjectId::Organisation),
        ];
        targets.iter().any(|target| self.content.purges.get(target).is_some_and(|at| *at > revision))
    }

    /// Returns the revision of the latest purge.
    #[must_use]
    pub const fn last_purge(&self) -> Revision {
        self.content.last_purge
    }
}
