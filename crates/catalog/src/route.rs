//! Routes: the model names that clients use, and the models behind them.

pub(crate) mod cache_policy;
pub(crate) mod learning_policy;
pub(crate) mod target_conditions;

use crate::{
    CachePolicy, Conditions, FieldPath, Fraction, LearningPolicy, Object, ObjectId, Parameters, PublicHeader,
    Rejection, RequestAttributes, guardrail,
};
use quorate_domain::{Name, Span, Tags};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The longest model name that a prefix route passes on. Bedrock's ARNs are longer than a [`Name`].
const WILDCARD_BYTES_MAX: usize = 256;

/// A stored route.
pub type Route = Object<RouteSpec>;

/// A route is a model name that clients use, together with the models that serve it. See `docs/routing.md`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
#[schemars(rename = "RouteSpec")]
pub struct RouteSpec {
    /// The model name that clients send. It may have spaces and brackets. With `prefix`, the name `*` matches
    /// every model name. Otherwise, in a file, a name such as `claude-*` or `*` stands for one route for each
    /// matching model of the catalogue. Its target is then `PROVIDER/*`.
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    #[schemars(with = "quorate_domain::RouteName")]
    pub name: Name,
    /// The load balancing strategy, which chooses the first target: `ordered`, `weighted`, `least_latency`,
    /// `least_busy`, `cheapest`, `consistent` or `learned`.
    #[serde(default)]
    pub strategy: Strategy,
    /// The 1 to 64 models that serve the route. Each is a model's name or a table. If the first choice fails,
    /// the other targets are its fallbacks.
    pub targets: Vec<Target>,
    /// The models to try when a request is rejected for its length, its content or its cost.
    #[serde(default)]
    pub fallbacks: Fallbacks,
    /// Whether the route serves all model names that start with `name` and have no route of their own.
    #[serde(default)]
    pub prefix: bool,
    /// If a target's response has not started after this long, the gateway also calls the next target. The
    /// client gets the response that starts first. By default, requests are not hedged.
    #[serde(default, rename = "hedge_ms")]
    pub hedge: Option<Span>,
    /// A model that receives copies of some requests, so that you can try it out.
    #[serde(default)]
    pub shadow: Option<Shadow>,
    /// Whether the gateway adds prompt cache marks to requests that have none. The default is `false`. See
    /// `docs/translation.md#prompt-caching`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub auto_cache_marks: bool,
    /// Whether the bodies of the route's requests and responses are recorded. Requests that require zero
    /// retention are exempt. The default is `false`. See `docs/records.md#bodies`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub record_bodies: bool,
    /// Turns on the response cache for the route. See `docs/cache.md`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache: Option<CachePolicy>,
    /// The guardrails that screen all of the route's requests. See `docs/guardrails.md`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub guardrails: BTreeSet<Name>,
    /// The retries within each priority group before the next group is tried, from 0 to 10. They replace
    /// `limits.attempts_max`. See `docs/routing.md#priority-groups`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<u8>,
    /// Whether errors such as a provider's 400 or 404 also move a request to the next priority group. The
    /// default is `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fall_back_on_any_error: bool,
    /// The parameters that are set or removed in each request to the route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters: Option<Box<Parameters>>,
    /// The share of its best target's quality that a `learned` route keeps, written as `0.95` or `"95%"`. That
    /// is also the default. See `docs/learned-routing.md`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quality_min: Option<Fraction>,
    /// How a `learned` route samples its traffic and paces its clients' budgets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learning: Option<Box<LearningPolicy>>,
}

/// A model that receives copies of requests. Its responses are discarded, and no client pays for them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Shadow {
    /// The model that receives the copies.
    pub model: Name,
    /// The percentage of requests to copy, from 1 to 100.
    pub percent: u8,
}

/// The fallback models for each reason of rejection. They are tried in order, in place of the remaining
/// targets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Fallbacks {
    /// The models to try when a prompt is too long for a target.
    pub context_window: Vec<Name>,
    /// The models to try when the provider's content policy rejects a prompt.
    pub content_policy: Vec<Name>,
    /// The cheaper models to try when a budget does not cover a full response.
    pub budget: Vec<Name>,
}

/// The strategy that chooses a request's first target, among those that are not cooling down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// Always chooses the first target.
    #[default]
    Ordered,
    /// Chooses at random, in proportion to the weights.
    Weighted,
    /// Chooses the one of two random targets with the lower recent time to first content.
    LeastLatency,
    /// Chooses the target with the fewest requests in flight from this node, relative to its weight.
    LeastBusy,
    /// Chooses the target whose prices are lowest for the request.
    Cheapest,
    /// Chooses the same target for all requests of a session, an end user or a conversation, so that they hit
    /// the provider's prompt cache. Users are spread in proportion to the weights.
    Consistent,
    /// Chooses the cheapest target with which the route keeps `quality_min`, by what it has learned.
    Learned,
}

/// A model behind a route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Target {
    /// The name of a model, or `PROVIDER/MODEL` for a model from the catalogue.
    pub model: Name,
    /// The target's share of the requests. With 0, the target is only a fallback, unless the strategy is
    /// `ordered`.
    #[serde(default = "one")]
    pub weight: u32,
    /// Limits the target to requests that have one of these tags. An empty list allows all requests.
    #[serde(default)]
    pub tags: Tags,
    /// Limits the target to requests in which each of these headers has one of the listed values.
    #[serde(default)]
    #[schemars(with = "std::collections::BTreeMap<String, Vec<String>>")]
    pub headers: Conditions<PublicHeader>,
    /// Limits the target to requests in which each of these body fields has one of the listed values.
    #[serde(default)]
    #[schemars(with = "std::collections::BTreeMap<String, Vec<String>>")]
    pub fields: Conditions<FieldPath>,
    /// The highest prompt difficulty that the target is meant for, from 0 to 100. Harder prompts go to the
    /// other targets first.
    #[serde(default)]
    pub difficulty_max: Option<u8>,
    /// The target's priority group. The strategy balances among the healthy targets with the lowest number. The
    /// default is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
}

impl Target {
    /// Creates a target with weight 1 and no conditions.
    #[must_use]
    pub fn new(model: Name) -> Self {
        Self {
            model,
            weight: 1,
            tags: Tags::default(),
            headers: Conditions::default(),
            fields: Conditions::default(),
            difficulty_max: None,
            priority: None,
        }
    }

    /// Returns whether the request meets all of the target's conditions.
    pub fn is_for(&self, request: &impl RequestAttributes) -> bool {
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
    /// The most targets of a route, and the most models in each list of its fallbacks.
    pub const TARGETS_MAX: usize = 64;
    /// The same limit below cluster level 4. Replaying an older log must reject the same routes.
    pub(crate) const TARGETS_MAX_AT_LEVEL_3: usize = 16;
    /// The highest value of `retries`.
    pub const RETRIES_MAX: u8 = 10;

    /// Creates a route with a single target.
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
            retries: None,
            fall_back_on_any_error: false,
            quality_min: None,
            learning: None,
            parameters: None,
            auto_cache_marks: false,
            record_bodies: false,
            cache: None,
            guardrails: BTreeSet::new(),
        }
    }

    pub(crate) fn check_target_count(&self, max: usize) -> Result<(), Rejection> {
        let Fallbacks { context_window, content_policy, budget } = &self.fallbacks;
        let lengths = [self.targets.len(), context_window.len(), content_policy.len(), budget.len()];
        if self.targets.is_empty() || lengths.into_iter().any(|length| length > max) {
            return Err(Rejection::TargetCount { route: self.name.clone(), max: max as u64 });
        }
        Ok(())
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        let route = || self.name.clone();
        self.check_target_count(Self::TARGETS_MAX)?;
        let mut seen = BTreeSet::new();
        if let Some(twice) = self.targets.iter().find(|target| !seen.insert(&target.model)) {
            return Err(Rejection::TargetTwice { route: route(), model: twice.model.clone() });
        }
        if self.strategy != Strategy::Ordered && self.targets.iter().all(|target| target.weight == 0) {
            return Err(Rejection::NoWeight { route: route() });
        }
        if self.shadow.as_ref().is_some_and(|shadow| !(1..=100).contains(&shadow.percent)) {
            return Err(Rejection::ShadowPercent { route: route() });
        }
        let invalid = |problem| Rejection::Invalid { object: ObjectId::Route(route()), problem };
        if self.retries > Some(Self::RETRIES_MAX) {
            return Err(invalid(format!("retries may be at most {}", Self::RETRIES_MAX)));
        }
        if self.is_catch_all() && !self.prefix {
            return Err(invalid("the name * needs prefix = true".to_owned()));
        }
        self.parameters.as_deref().map_or(Ok(()), Parameters::check).map_err(invalid)?;
        self.check_learning().map_err(invalid)?;
        self.cache.as_ref().map_or(Ok(()), CachePolicy::check).map_err(invalid)
    }

    /// Returns whether the route learns, if only in shadow mode.
    #[must_use]
    pub fn learns(&self) -> bool {
        self.strategy == Strategy::Learned || self.learning.as_ref().is_some_and(|policy| policy.shadow)
    }

    /// Returns the settings for learning, or their defaults.
    #[must_use]
    pub fn learning_policy(&self) -> &LearningPolicy {
        self.learning.as_deref().unwrap_or(&LearningPolicy::DEFAULT)
    }

    /// Returns `quality_min`, or its default.
    #[must_use]
    pub fn quality_floor(&self) -> Fraction {
        self.quality_min.unwrap_or(Fraction::percent(95))
    }

    /// Returns the targets that a learned route chooses among. The others are its fallbacks.
    pub fn learned_targets(&self) -> impl Iterator<Item = &Target> {
        let first = self.targets.iter().map(|target| target.priority.unwrap_or(0)).min();
        self.targets
            .iter()
            .filter(move |target| target.weight > 0 && Some(target.priority.unwrap_or(0)) == first)
    }

    fn check_learning(&self) -> Result<(), String> {
        self.learning_policy().check(self.quality_floor())?;
        let problem = if !self.learns() {
            return Ok(());
        } else if !(2..=8).contains(&self.learned_targets().count()) {
            "a route that learns needs 2 to 8 targets with a weight in its first priority group"
        } else if self.prefix {
            "a prefix route cannot learn, because each name stands for other models"
        } else if self.strategy == Strategy::Learned
            && self.targets.iter().any(|it| it.difficulty_max.is_some())
        {
            "the strategy learned replaces difficulty_max: remove that from the targets"
        } else {
            return Ok(());
        };
        Err(problem.to_owned())
    }

    /// Returns a requested model name without the route's prefix, or unchanged if this is not a prefix route.
    ///
    /// Returns `None` if the prefix does not match, or the remainder is not a valid model name.
    #[must_use]
    pub fn without_prefix<'a>(&self, requested: &'a str) -> Option<&'a str> {
        if !self.prefix {
            return Some(requested);
        }
        let rest =
            if self.is_catch_all() { requested } else { requested.strip_prefix(self.name.as_str())? };
        // Some providers take the name in a URL path, where it is escaped, and may decode it more than once.
        let is_valid = rest.len() <= WILDCARD_BYTES_MAX
            && rest.contains(char::is_alphanumeric)
            && !rest.contains("..")
            && !rest.contains(|it: char| it.is_control() || it.is_whitespace() || "\"%*?\\".contains(it));
        is_valid.then_some(rest)
    }

    fn is_catch_all(&self) -> bool {
        self.name.as_str() == Name::CATCH_ALL_ROUTE
    }

    /// Returns the models of the targets and then those of the fallbacks. Routing identifies a model by its
    /// index in this sequence.
    pub fn models(&self) -> impl Iterator<Item = &Name> {
        let Fallbacks { context_window, content_policy, budget } = &self.fallbacks;
        let targets = self.targets.iter().map(|target| &target.model);
        targets.chain(context_window).chain(content_policy).chain(budget)
    }

    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        let shadow = self.shadow.iter().map(|shadow| &shadow.model);
        let helpers = self.cache.iter().flat_map(CachePolicy::helper_routes);
        let helpers = helpers.chain(&self.learning_policy().judge_route).cloned().map(ObjectId::Route);
        let models = self.models().chain(shadow).cloned().map(ObjectId::Model);
        models.chain(helpers).chain(guardrail::references(&self.guardrails))
    }
}
