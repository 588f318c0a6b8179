//! The report of what a route has learned, and what that has saved.

use super::route_snapshot::RouteSnapshot;
use super::upkeep::describe;
use crate::json_response;
use quorate_catalog::Fraction;
use quorate_catalog::learning::{LearningTotals, ListPrice, OperatingPoint, RouterVersion};
use quorate_domain::NanoUsd;
use quorate_routing::learned::CONFIDENCE;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// The evidence of a learned route.
#[derive(Serialize, JsonSchema)]
pub(crate) struct LearningReport {
    route: String,
    /// `learning`, `active` or `retreated`.
    state: &'static str,
    /// Says what the route does now, and why.
    summary: String,
    warnings: Vec<String>,
    shadow: bool,
    best_target: String,
    quality_min: f64,
    pacing_quality_min: Option<f64>,
    /// The confidence of `quality_low`.
    confidence: f64,
    /// The version in use.
    version: Option<u32>,
    /// Whether a rollback keeps that version in use until the route is trained again.
    pinned: bool,
    examples: usize,
    ratings: usize,
    /// The point of the curve that `quality_min` selects.
    expected: Option<CurvePoint>,
    curve: Vec<CurvePoint>,
    /// The last ten, the latest first.
    versions: Vec<RouterSummary>,
    /// The totals since the route began to learn.
    totals: LearningSpend,
}

/// One setting of a router. Cost and quality are relative to sending every request to the best target.
#[derive(Clone, Serialize, JsonSchema, PartialEq)]
struct CurvePoint {
    best_share: f64,
    cost: f64,
    quality: f64,
    quality_low: f64,
    quality_high: f64,
}

#[derive(Serialize, JsonSchema)]
struct RouterSummary {
    version: u32,
    #[schemars(with = "String")]
    created_at: Value,
    examples: usize,
    /// The ratings that counted.
    ratings: usize,
    expected: Option<CurvePoint>,
    /// Whether it was fitted for the current targets, so that the route can roll back to it.
    usable: bool,
}

#[derive(Serialize, JsonSchema)]
struct LearningSpend {
    requests: u64,
    /// The requests for which a target other than the best was chosen.
    cheaper_requests: u64,
    cost_usd: String,
    /// What the same tokens would have cost in addition at the best target.
    saved_usd: String,
    /// What the router would have saved in shadow mode.
    shadow_saved_usd: String,
    learning_cost_usd: String,
    /// `saved_usd` less `learning_cost_usd`.
    net_saved_usd: String,
    samples: u64,
    failed_samples: u64,
    last_failure: Option<String>,
}

pub(super) fn report(snapshot: &RouteSnapshot, has_budget: bool) -> LearningReport {
    let (route, state) = (&snapshot.route.spec, &snapshot.state);
    let (policy, floor) = (route.learning_policy(), route.quality_floor().get());
    let router = state.active_version().map(|version| &version.router);
    let best =
        router.map_or_else(|| ListPrice::dearest(snapshot.prices.iter().copied()), |router| router.best);
    let best_target = state.targets[best].name.to_string();
    let expected = router.and_then(|router| router.point_for(floor)).map(point);
    let mut curve: Vec<_> = router.iter().flat_map(|router| &router.curve).map(point).collect();
    curve.dedup();
    let describe_version = |RouterVersion { number, at, targets, router }: &RouterVersion| RouterSummary {
        version: *number,
        created_at: json_response::time(*at),
        examples: router.inputs.examples,
        ratings: router.inputs.ratings,
        expected: router.point_for(floor).map(point),
        usable: *targets == state.targets,
    };
    LearningReport {
        route: route.name.to_string(),
        state: match (router, state.retreat) {
            (Some(_), _) => "active",
            (None, Some(_)) => "retreated",
            (None, None) => "learning",
        },
        summary: summary(snapshot, &best_target, expected.as_ref()),
        warnings: warnings(snapshot, has_budget),
        shadow: policy.shadow,
        best_target,
        quality_min: floor,
        pacing_quality_min: policy.pacing_quality_min.map(Fraction::get),
        confidence: CONFIDENCE,
        version: state.active,
        pinned: state.is_pinned,
        examples: state.examples.len(),
        ratings: state.ratings.len(),
        expected,
        curve,
        versions: state.versions.iter().rev().map(|version| describe_version(version)).collect(),
        totals: spend(&state.totals),
    }
}

fn summary(snapshot: &RouteSnapshot, best: &str, expected: Option<&CurvePoint>) -> String {
    let go = if snapshot.route.spec.learning_policy().shadow { "would go" } else { "go" };
    let Some(expected) = expected else {
        let cause = snapshot
            .training()
            .err()
            .map_or_else(|| "a router is being fitted".to_owned(), |it| it.to_string());
        let retreat =
            snapshot.state.retreat.map(|it| format!(" The route has retreated: {}.", describe(it.cause)));
        return format!("All requests {go} to {best}, because {cause}.{}", retreat.unwrap_or_default());
    };
    if expected.best_share >= 1.0 {
        return format!(
            "All requests {go} to {best}, because no cheaper target is known to keep the quality floor."
        );
    }
    let [share, quality, low, confidence] =
        [expected.best_share, expected.quality, expected.quality_low, CONFIDENCE].map(|it| it * 100.0);
    format!(
        "About {share:.0}% of requests {go} to {best}. That keeps {quality:.1}% of its quality, and at least \
         {low:.1}% with {confidence:.0}% confidence."
    )
}

fn warnings(snapshot: &RouteSnapshot, has_budget: bool) -> Vec<String> {
    let (name, policy) = (&snapshot.route.spec.name, snapshot.route.spec.learning_policy());
    let unsampled = match &policy.judge_route {
        None => Some("learning.judge_route is not set".to_owned()),
        Some(_) if policy.sample_rate == Fraction::percent(0) => Some("learning.sample_rate is 0".to_owned()),
        Some(_) if !has_budget => Some(format!("there is no budget for learning:{name}")),
        Some(_) => snapshot.lasting_failure().cloned(),
    };
    let unsampled = unsampled
        .map(|it| format!("The route neither learns from traffic nor checks its quality, because {it}."));
    let pinned = snapshot
        .state
        .is_pinned
        .then(|| "No newer version is fitted until the route is trained again.".to_owned());
    unsampled.into_iter().chain(pinned).collect()
}

fn point(point: &OperatingPoint) -> CurvePoint {
    CurvePoint {
        best_share: point.best_share.get(),
        cost: point.cost.get(),
        quality: point.quality.get(),
        quality_low: point.quality_low.get(),
        quality_high: point.quality_high.get(),
    }
}

fn spend(totals: &LearningTotals) -> LearningSpend {
    let signed =
        |nanos: i64| format!("{}{}", if nanos < 0 { "-" } else { "" }, NanoUsd::new(nanos.unsigned_abs()));
    LearningSpend {
        requests: totals.requests,
        cheaper_requests: totals.cheaper_requests,
        cost_usd: NanoUsd::new(totals.cost_nano_usd).to_string(),
        saved_usd: signed(totals.saved_nano_usd),
        shadow_saved_usd: signed(totals.shadow_saved_nano_usd),
        learning_cost_usd: NanoUsd::new(totals.learning_nano_usd).to_string(),
        net_saved_usd: signed(totals.saved_nano_usd.saturating_sub_unsigned(totals.learning_nano_usd)),
        samples: totals.samples,
        failed_samples: totals.failed_samples,
        last_failure: totals.last_failure.clone(),
    }
}
