//! Translates load balancing and aliases.

use super::Output;
use super::track_used_settings::Section;
use crate::parse_loose_values::{items, push, set, text};
use crate::report::Verdict::Unsupported;
use quorate_domain::Name;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The highest `order` that is kept as a priority. Fallbacks need the numbers above it.
const ORDER_MAX: u64 = 100;

impl Output {
    pub(super) fn set_balancing(&mut self, router: &mut Section<'_>) {
        let strategy =
            match router.take("routing_strategy", "routes.strategy").as_ref().and_then(Value::as_str) {
                None | Some("simple-shuffle") => "weighted",
                Some("least-busy") => "least_busy",
                Some("latency-based-routing") => "least_latency",
                Some("cost-based-routing") => "cheapest",
                Some(_) => {
                    router.reject(
                        "routing_strategy",
                        "least_busy is used; a model at its rate limit is passed over",
                    );
                    "least_busy"
                }
            };
        for route in self.routes() {
            route["strategy"] = json!(strategy);
            route["targets"] = balanced(items(&route["targets"]), strategy == "weighted");
        }
    }

    /// Returns each alias with the name that it stands for.
    pub(super) fn add_aliases(&mut self, sections: &mut [Section<'_>; 2]) -> BTreeMap<String, String> {
        let mut added = BTreeMap::new();
        for (section, key) in sections.iter_mut().zip(["model_group_alias", "model_alias_map"]) {
            for (alias, target) in
                section.take(key, "a copy of the route").iter().filter_map(Value::as_object).flatten()
            {
                let target = text(target.get("model").unwrap_or(target));
                if self.copy_route(&target, alias) {
                    added.insert(alias.clone(), target);
                } else {
                    section.note(
                        Unsupported,
                        key,
                        format!("{alias} is not a valid name, or {target} was not imported"),
                    );
                }
            }
        }
        added
    }

    /// Returns whether both names are usable.
    pub(super) fn copy_route(&mut self, original: &str, name: &str) -> bool {
        let is_valid = Name::parse_route(name).is_ok() && ![original, name].iter().any(|it| it.contains('*'));
        let Some(mut route) = self.route(original).filter(|_| is_valid).cloned() else { return false };
        route["name"] = json!(name);
        match self.route(name) {
            Some(shadowed) => *shadowed = route,
            None => push(&mut self.0["routes"], route),
        }
        true
    }
}

/// Turns the `order` and `weights` of deployments into the priority and weight of targets.
fn balanced(deployments: &[Value], is_weighted: bool) -> Value {
    // A deployment without an order comes after those with one.
    let order = |it: &Value| it["order"].as_u64().unwrap_or(u64::MAX);
    let orders: BTreeSet<_> = deployments.iter().map(order).collect();
    let targets = deployments.iter().map(|deployment| {
        let mut target = json!({ "model": deployment["model"] });
        // LiteLLM takes the first of weight, rpm and tpm that any of them has.
        let peers = || deployments.iter().filter(|it| is_weighted && order(it) == order(deployment));
        let measure = (0..3).find(|measure| peers().any(|it| it["weights"][measure].as_u64() > Some(0)));
        let weight = measure.map(|it| deployment["weights"][it].as_u64().unwrap_or(0).min(u32::MAX.into()));
        set(&mut target, "weight", weight);
        if orders.last() <= Some(&ORDER_MAX) {
            target["priority"] = json!(order(deployment));
        } else if orders.len() > 1 || weight == Some(0) {
            target["priority"] = json!(orders.range(..order(deployment)).count());
        }
        target
    });
    targets.collect()
}
