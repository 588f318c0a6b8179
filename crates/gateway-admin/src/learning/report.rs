//! The report of what a route has learned, and what that has saved.

use super::route_snapshot::RouteSnapshot;
use super::summary::Summary;
use crate::json_response;
use crate::responses::{CurvePoint, LearningReport, LearningSpend, RouterSummary, TargetUsage};
use quorate_catalog::Fraction;
use quorate_catalog::internal::{Measure, Observations};
use quorate_catalog::learning::{LearningTotals, OperatingPoint, RouterVersion, TargetIdentity};
use quorate_domain::NanoUsd;
use quorate_routing::internal::Comparison;
use quorate_routing::learned::CONFIDENCE;

pub(super) fn report(snapshot: &RouteSnapshot, has_budget: bool) -> LearningReport {
    let (route, state) = (&snapshot.route.spec, &snapshot.state);
    let (policy, floor) = (route.learning_policy(), route.quality_floor().get());
    let router = state.active_version().map(|version| &version.router);
    let best_target = state.targets[snapshot.with_costs(|costs| costs.best)].name.to_string();
    let summary = Summary { snapshot, has_budget, best: &best_target };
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
        summary: summary.text(expected.as_ref()),
        warnings: summary.warnings(),
        checked_share: summary.checked_share(),
        targets: targets(snapshot),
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
        totals: spend(&state.totals, &snapshot.details.total),
    }
}

fn targets(snapshot: &RouteSnapshot) -> Vec<TargetUsage> {
    let has_reads = |index| {
        snapshot.details.recent.targets.get(&index).is_some_and(|it| it.get(Measure::CacheReads).count > 0)
    };
    snapshot.with_costs(|costs| {
        let usage = |(index, target): (usize, &TargetIdentity)| TargetUsage {
            model: target.name.to_string(),
            output_ratio: costs.output_ratio(index),
            cache_hit_rate: has_reads(index).then(|| costs.cache_hit_rate(index)),
        };
        snapshot.state.targets.iter().enumerate().map(usage).collect()
    })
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

fn spend(totals: &LearningTotals, observed: &Observations) -> LearningSpend {
    let signed =
        |nanos: i64| format!("{}{}", if nanos < 0 { "-" } else { "" }, NanoUsd::new(nanos.unsigned_abs()));
    let comparison = Comparison::of(observed);
    // The saving from before level 5 has no control group.
    let with_earlier = |saving: f64| {
        totals.saved_nano_usd.saturating_sub(comparison.estimate()).saturating_add(saving as i64)
    };
    let (saved, interval) = (with_earlier(comparison.saving()), comparison.interval());
    let [routed, control] = comparison.conversations().map(i64::unsigned_abs);
    let [unfamiliar, no_saving, paced] =
        [Measure::Unfamiliar, Measure::NoSaving, Measure::Paced].map(|it| observed.route.get(it));
    LearningSpend {
        requests: totals.requests,
        cheaper_requests: totals.cheaper_requests,
        cost_usd: NanoUsd::new(totals.cost_nano_usd).to_string(),
        saved_usd: signed(saved),
        saved_low_usd: interval.map(|it| signed(with_earlier(it.low))),
        saved_high_usd: interval.map(|it| signed(with_earlier(it.high))),
        routed_conversations: routed,
        control_conversations: control,
        unfamiliar_requests: unfamiliar.total.unsigned_abs(),
        no_saving_requests: no_saving.total.unsigned_abs(),
        paced_requests: paced.count.unsigned_abs(),
        paced_saved_usd: signed(paced.total),
        shadow_saved_usd: signed(totals.shadow_saved_nano_usd),
        learning_cost_usd: NanoUsd::new(totals.learning_nano_usd).to_string(),
        net_saved_usd: signed(saved.saturating_sub_unsigned(totals.learning_nano_usd)),
        samples: totals.samples,
        failed_samples: totals.failed_samples,
        last_failure: totals.last_failure.clone(),
    }
}
