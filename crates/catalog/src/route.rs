//! Routes: the model names that clients use, and the models behind them.

pub(crate) mod body_field_path;
pub(crate) mod cache_policy;
pub(crate) mod target_conditions;

use crate::{
    CachePolicy, Conditions, Described, FieldPath, Object, ObjectId, PublicHeader, Rejection, guardrail,
};
use quorate_domain::{Name, Span, Tags};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A route as the catalogue keeps it.
pub type Route = Object<RouteSpec>;

/// A route as people write it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
#[schemars(rename = "RouteSpec")]
pub struct RouteSpec {
    /// The model name that clients ask for.
    pub name: Name,
    /// Which target comes first.
    #[serde(default)]
    pub strategy: Strategy,
    /// The models behind the name. After the first choice the others are fallbacks, in this order.
    pub targets: Vec<Target>,
    /// Models for requests that a target does not serve for what they are.
    #[serde(default)]
    pub fallbacks: Fallbacks,
    /// Whether it is for all names that begin with its own and have no route of their own.
    #[serde(default)]
    pub prefix: bool,
    /// When a target has not begun to answer after so long, the next one is asked as well, and the client has whichever answers first.
    #[serde(default, rename = "hedge_ms")]
    pub hedge: Option<Span>,
    /// A model that is tried out with copies of some requests.
    #[serde(default)]
    pub shadow: Option<Shadow>,
    /// Whether the gateway adds prompt cache marks to requests that have none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub auto_cache_marks: bool,
    /// Whether the bodies of its requests and responses are recorded, except those that ask for zero retention.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub record_bodies: bool,
    /// How its responses are cached, if they are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache: Option<CachePolicy>,
    /// The guardrails that screen the requests of all keys.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub guardrails: BTreeSet<Name>,
}

/// A model that is sent copies of requests. Nobody hears its answers, and no client pays for them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Shadow {
    /// The model.
    pub model: Name,
    /// Of how many requests in a hundred.
    pub percent: u8,
}

/// Models for requests that another model refused, by its reason. They are tried in this order, in place of the targets that are left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Fallbacks {
    /// The request was longer than the model's context.
    pub context_window: Vec<Name>,
    /// The provider's policy forbids what it says.
    pub content_policy: Vec<Name>,
    /// A budget of the request does not cover a whole answer of the model: cheaper ones.
    pub budget: Vec<Name>,
}

/// How the first target of a request is chosen, among those that are not cooling down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// The first one, always.
    #[default]
    Ordered,
    /// By lot, in proportion to the weights.
    Weighted,
    /// The one that lately took less time to the first content, of two that are drawn.
    LeastLatency,
    /// The one with the fewest requests in flight from this node, in proportion to the weights.
    LeastBusy,
    /// The one that costs least for the request, by the prices of the models.
    Cheapest,
    /// The same for all requests of a session or an end user, so that they find the provider's cache of their prompts. Users are
    /// spread in proportion to the weights.
    Consistent,
}

/// A model behind a route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Target {
    /// The model.
    pub model: Name,
    /// Its share, where the strategy knows shares. With zero it is only ever a fallback, but under [`Strategy::Ordered`].
    #[serde(default = "one")]
    pub weight: u32,
    /// Only for requests that bear one of these tags. For all, if there are none.
    #[serde(default)]
    pub tags: Tags,
    /// Only for requests with these headers, each of which says one of these values.
    #[serde(default)]
    #[schemars(with = "std::collections::BTreeMap<String, Vec<String>>")]
    pub headers: Conditions<PublicHeader>,
    /// Only for requests with these fields in their bodies, each of which has one of these values.
    #[serde(default)]
    #[schemars(with = "std::collections::BTreeMap<String, Vec<String>>")]
    pub fields: Conditions<FieldPath>,
    /// Up to which difficulty, of 0 to 100, prompts are for it. Harder ones come to it only when no other target answers.
    #[serde(default)]
    pub difficulty_max: Option<u8>,
}

impl Target {
    /// A target for all requests, with as large a share as any other.
    #[must_use]
    pub fn new(model: Name) -> Self {
        Self {
            model,
            weight: 1,
            tags: Tags::default(),
            headers: Conditions::default(),
            fields: Conditions::default(),
            difficulty_max: None,
        }
    }

    /// Whether it is for the request: that meets all of its conditions.
    pub fn is_for(&self, request: &impl Described) -> bool {
        let mut tags = self.tags.iter().peekable();
        (tags.peek().is_none() || tags.any(|tag| request.bears(tag)))
            && self.headers.are_met(|name| request.header(name))
            && self.fields.are_met(|path| request.field(path))
    }
}

const fn one() -> u32 {
    1
}

impl RouteSpec {
    /// The most targets of a route: each is one more attempt that a client may have to wait for.
    pub const TARGETS_MAX: usize = 16;

    /// A route to one model and no other.
    #[must_use]
    pub fn to(name: Name, model: Name) -> Self {
        Self {
            name,
            strategy: Strategy::Ordered,
            targets: vec![Target::new(model)],
            fallbacks: Fallbacks::default(),
            prefix: false,
            hedge: None,
            shadow: None,
            auto_cache_marks: false,
            record_bodies: false,
            cache: None,
            guardrails: BTreeSet::new(),
        }
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        let route = || self.name.clone();
        if self.targets.is_empty() || self.targets.len() > Self::TARGETS_MAX {
            return Err(Rejection::TargetCount { route: route(), max: Self::TARGETS_MAX as u64 });
        }
        let mut seen = BTreeSet::new();
        if let Some(twice) = self.targets.iter().find(|target| !seen.insert(&target.model)) {
            return Err(Rejection::TargetTwice { route: route(), model: twice.model.clone() });
        }
        let Fallbacks { context_window, content_policy, budget } = &self.fallbacks;
        for models in [context_window, content_policy, budget] {
            if models.len() > Self::TARGETS_MAX {
                return Err(Rejection::TargetCount { route: route(), max: Self::TARGETS_MAX as u64 });
            }
        }
        if self.strategy != Strategy::Ordered && self.targets.iter().all(|target| target.weight == 0) {
            return Err(Rejection::NoWeight { route: route() });
        }
        if self.shadow.as_ref().is_some_and(|shadow| !(1..=100).contains(&shadow.percent)) {
            return Err(Rejection::ShadowPercent { route: route() });
        }
        let invalid = |problem| Rejection::Invalid { object: ObjectId::Route(route()), problem };
        self.cache.as_ref().map_or(Ok(()), CachePolicy::check).map_err(invalid)
    }

    /// What a client asks for beyond the prefix that the route is for; all of it, if it is for one name. `None` if that cannot be the name of a
    /// model.
    #[must_use]
    pub fn rest_of<'a>(&self, asked: &'a str) -> Option<&'a str> {
        if !self.prefix {
            return Some(asked);
        }
        let rest = asked.strip_prefix(self.name.as_str())?;
        // At some providers it becomes part of an address.
        (Name::parse(rest).is_ok() && !rest.contains("..")).then_some(rest)
    }

    /// All models that its requests can come to: the targets, and then the fallbacks. Their places in this row are what a request
    /// goes by.
    pub fn models(&self) -> impl Iterator<Item = &Name> {
        let Fallbacks { context_window, content_policy, budget } = &self.fallbacks;
        let targets = self.targets.iter().map(|target| &target.model);
        targets.chain(context_window).chain(content_policy).chain(budget)
    }

    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        let shadow = self.shadow.iter().map(|shadow| &shadow.model);
        let helpers = self.cache.iter().flat_map(CachePolicy::helper_routes).cloned().map(ObjectId::Route);
        let models = self.models().chain(shadow).cloned().map(ObjectId::Model);
        models.chain(helpers).chain(guardrail::references(&self.guardrails))
    }
}
