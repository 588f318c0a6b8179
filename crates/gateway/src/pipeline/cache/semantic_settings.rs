//! Describes the settings on which a semantic index depends, so that it outlives changes of all others.
//!
//! The lists name the fields that do not matter. A change of a field that is added later starts a new index.

use quorate_catalog::{Catalog, Route, SemanticPolicy, Target};
use quorate_domain::Name;
use serde_json::{Value, json};

/// The targets, the fallbacks and the cache's scope are described separately.
const UNRELATED_IN_ROUTE: [&str; 10] = [
    "auto_cache_marks",
    "cache",
    "fall_back_on_any_error",
    "fallbacks",
    "hedge_ms",
    "learning",
    "record_bodies",
    "retries",
    "shadow",
    "targets",
];
const UNRELATED_IN_MODEL: [&str; 6] =
    ["completion", "cooldown", "media_tokens_max", "price", "prompt_overhead", "tokenizer"];
const UNRELATED_IN_PROVIDER: [&str; 10] = [
    "background_share",
    "credential",
    "health_check",
    "http1_only",
    "passthrough",
    "price_factor",
    "retry",
    "timeouts",
    "tls",
    "when_client_leaves",
];

/// Returns a text that changes with anything that determines a route's answers, vectors or verdicts.
pub(super) fn describe(catalog: &Catalog, route: &Route, policy: &SemanticPolicy) -> String {
    let [embedding, judge] = [Some(&policy.embedding_route), policy.judge_route.as_ref()]
        .map(|name| catalog.routes().get(name?).map(|route| describe_route(catalog, route)));
    json!([describe_route(catalog, route), embedding, judge]).to_string()
}

fn describe_route(catalog: &Catalog, route: &Route) -> Value {
    let model = |name: &Name| {
        let model = catalog.models().get(name);
        let provider = model.and_then(|model| catalog.providers().get(&model.spec.provider));
        json!([
            model.map(|it| without(json!(it.spec), &UNRELATED_IN_MODEL)),
            provider.map(|it| without(json!(it.spec), &UNRELATED_IN_PROVIDER)),
        ])
    };
    // A weight of zero takes a model out of ordinary use.
    let target = |it: &Target| json!([without(json!(it), &["weight"]), it.weight == 0, model(&it.model)]);
    // The response of a budget fallback is never stored.
    let fallbacks = route.spec.fallbacks.context_window.iter().chain(&route.spec.fallbacks.content_policy);
    let models: Vec<_> = route.spec.targets.iter().map(target).chain(fallbacks.map(model)).collect();
    // The time keeps a route apart from an earlier one of its name.
    json!([route.created_at.millis(), without(json!(route.spec), &UNRELATED_IN_ROUTE), models])
}

fn without(mut spec: Value, unrelated: &[&str]) -> Value {
    if let Some(fields) = spec.as_object_mut() {
        fields.retain(|name, _| !unrelated.contains(&name.as_str()));
    }
    spec
}
