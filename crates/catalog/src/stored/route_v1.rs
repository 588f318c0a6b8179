//! The V1 layout of a route. Only `from_v1` changes when the spec gains a field.

use super::{Layout, frozen_enum, stored_spec};
use crate::{
    CachePolicy, Conditions, Fallbacks, FieldPath, PublicHeader, RouteSpec, Shadow, Strategy, Target,
};
use quorate_domain::{Name, Span, Tags};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

stored_spec!(RouteSpec);
frozen_enum!(StrategyV1 = Strategy { Ordered, Weighted, LeastLatency, LeastBusy, Cheapest, Consistent });

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct RouteSpecV1 {
    strategy: StrategyV1,
    targets: Vec<TargetV1>,
    fallbacks: Fallbacks,
    prefix: bool,
    hedge: Option<Span>,
    shadow: Option<Shadow>,
}

#[derive(Clone, Serialize, Deserialize)]
struct TargetV1 {
    model: Name,
    weight: u32,
    tags: Tags,
    headers: Conditions<PublicHeader>,
    fields: Conditions<FieldPath>,
    difficulty_max: Option<u8>,
}

impl From<Target> for TargetV1 {
    fn from(Target { model, weight, tags, headers, fields, difficulty_max, .. }: Target) -> Self {
        Self { model, weight, tags, headers, fields, difficulty_max }
    }
}

impl From<TargetV1> for Target {
    fn from(TargetV1 { model, weight, tags, headers, fields, difficulty_max }: TargetV1) -> Self {
        Self { weight, tags, headers, fields, difficulty_max, ..Self::new(model) }
    }
}

impl Layout for RouteSpec {
    type First = String;
    type Rest = RouteSpecV1;

    fn marker() -> String {
        String::new()
    }

    fn needs_tenancy(&self) -> bool {
        let mut routes = self.cache.iter().flat_map(CachePolicy::helper_routes).chain([&self.name]);
        self.retries.is_some()
            || self.fall_back_on_any_error
            || self.parameters.is_some()
            || self.strategy == Strategy::Learned
            || self.quality_min.is_some()
            || self.learning.is_some()
            || self.targets.iter().any(|target| target.priority.is_some())
            || routes.any(Name::is_for_routes_only)
    }

    fn to_v1(&self) -> Option<(String, RouteSpecV1)> {
        let rest = RouteSpecV1 {
            strategy: StrategyV1::of(self.strategy)?,
            targets: self.targets.iter().cloned().map(Into::into).collect(),
            fallbacks: self.fallbacks.clone(),
            prefix: self.prefix,
            hedge: self.hedge,
            shadow: self.shadow.clone(),
        };
        Some((self.name.as_str().to_owned(), rest))
    }

    fn from_v1(name: String, v1: RouteSpecV1) -> Option<Self> {
        Some(Self {
            name: Name::parse(&name).ok()?,
            strategy: v1.strategy.into(),
            targets: v1.targets.into_iter().map(Into::into).collect(),
            fallbacks: v1.fallbacks,
            prefix: v1.prefix,
            hedge: v1.hedge,
            shadow: v1.shadow,
            retries: None,
            fall_back_on_any_error: false,
            quality_min: None,
            learning: None,
            parameters: None,
            auto_cache_marks: false,
            record_bodies: false,
            cache: None,
            guardrails: BTreeSet::new(),
        })
    }
}
