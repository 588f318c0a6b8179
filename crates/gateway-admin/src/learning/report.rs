//! The report of what a route has learned, and what that has saved.

use super::route_snapshot::RouteSnapshot;
use super::upkeep::describe;
use crate::json_response;
use crate::responses::{CurvePoint, LearningReport, LearningSpend, RouterSummary};
use quorate_catalog::Fraction;
use quorate_catalog::learning::{LearningTotals, ListPrice, OperatingPoint, RouterVersion};
use quorate_domain::NanoUsd;
use quorate_routing::learned::CONFIDENCE;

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
        }
        .to_owned(),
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
