//! The V1 layout of a route. Only `from_v1` changes when the spec gains a field.

use super::{Layout, frozen_enum, stored_spec};
use crate::{Fallbacks, RouteSpec, Shadow, Strategy, Target};
use quorate_domain::{Name, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

stored_spec!(RouteSpec);
frozen_enum!(StrategyV1 = Strategy { Ordered, Weighted, LeastLatency, LeastBusy, Cheapest, Consistent });

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct RouteSpecV1 {
    strategy: StrategyV1,
    targets: Vec<Target>,
    fallbacks: Fallbacks,
    prefix: bool,
    hedge: Option<Span>,
    shadow: Option<Shadow>,
}

impl Layout for RouteSpec {
    type First = String;
    type Rest = RouteSpecV1;

    fn marker() -> String {
        String::new()
    }

    fn to_v1(&self) -> Option<(String, RouteSpecV1)> {
        let rest = RouteSpecV1 {
            strategy: StrategyV1::of(self.strategy)?,
            targets: self.targets.clone(),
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
            targets: v1.targets,
            fallbacks: v1.fallbacks,
            prefix: v1.prefix,
            hedge: v1.hedge,
            shadow: v1.shadow,
            auto_cache_marks: false,
            record_bodies: false,
            cache: None,
            guardrails: BTreeSet::new(),
        })
    }
}
