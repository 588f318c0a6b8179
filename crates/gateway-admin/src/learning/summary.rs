//! Says in sentences what a learned route does now, and what its operator should know.

use super::route_snapshot::RouteSnapshot;
use super::upkeep::describe;
use crate::responses::CurvePoint;
use quorate_catalog::Fraction;
use quorate_catalog::internal::{Measure, Sum};
use quorate_catalog::learning::LearningTotals;
use quorate_domain::Name;
use quorate_routing::internal::Comparison;
use quorate_routing::learned::CONFIDENCE;

/// A share of fewer observations is not mentioned.
const COUNT_MIN: i64 = 10;
/// Nor is a smaller share.
const SHARE_MIN: f64 = 0.05;
/// From this share on, a cause is said to apply to the whole route.
const NEARLY_ALL: f64 = 0.9;

pub(super) struct Summary<'a> {
    pub(super) snapshot: &'a RouteSnapshot,
    pub(super) has_budget: bool,
    /// The name of the best target.
    pub(super) best: &'a str,
}

impl Summary<'_> {
    pub(super) fn text(&self, expected: Option<&CurvePoint>) -> String {
        let (Self { snapshot, best, .. }, policy) = (self, self.snapshot.route.spec.learning_policy());
        let go = if policy.shadow { "would go" } else { "go" };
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
        if Comparison::of(&snapshot.details.recent).is_loss() {
            return format!(
                "New conversations {go} to {best}, because routed ones have cost more than the control group. The \
                 route tries again later, or when it is trained or a price changes."
            );
        }
        if self.share(Measure::Unfamiliar) >= Some(NEARLY_ALL) {
            return format!("Requests {go} to {best}, because they are unlike the examples.");
        }
        if self.share(Measure::NoSaving) >= Some(NEARLY_ALL) {
            return format!(
                "Requests {go} to {best}, because no other target would lower the bill. {}",
                self.cost_cause()
            );
        }
        let [share, quality, low, confidence] =
            [expected.best_share, expected.quality, expected.quality_low, CONFIDENCE].map(|it| it * 100.0);
        let routed = format!("Of the requests that are like the examples, about {share:.0}% need {best}.");
        if self.checked_share() <= 0.0 {
            return format!(
                "{routed} That kept {quality:.1}% of its quality on the examples, and is not checked on current traffic."
            );
        }
        let scope = if self.share(Measure::Unsampled).is_some() {
            ", for the requests that can be sampled"
        } else {
            ""
        };
        format!(
            "{routed} That keeps {quality:.1}% of its quality, and at least {low:.1}% with {confidence:.0}% confidence{scope}."
        )
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let (best, percent) =
            (self.best, |measure| self.share(measure).map(|share| format!("{:.0}%", share * 100.0)));
        let stopped = self.why_unsampled();
        let unsampled = percent(Measure::Unsampled).filter(|_| stopped.is_none()).map(|share| {
            format!(
                "The quality of {share} of recent requests is not checked. They cannot be sampled, because they have \
                 zero retention, stored context, an unknown field or a tool with side effects, or may not reach every \
                 target and the judge."
            )
        });
        let next = if stopped.is_some() {
            "The route cannot learn them without samples."
        } else {
            "They are sampled first."
        };
        let unfamiliar = percent(Measure::Unfamiliar).map(|share| {
            format!("{share} of recent questions went to {best}, because they were unlike the examples or came from a client that has none. {next}")
        });
        let no_saving = percent(Measure::NoSaving).filter(|_| self.share(Measure::NoSaving) < Some(NEARLY_ALL)).map(|share| {
            format!("{share} of the recent questions that a cheaper target could take would not have cost less there. {}", self.cost_cause())
        });
        let without_usage = self.target_without_usage().map(|name| {
            format!("Most responses of {name} have no usage, so their cost and the saving are not measured.")
        });
        let pinned = self
            .snapshot
            .state
            .is_pinned
            .then(|| "No newer version is fitted until the route is trained again.".to_owned());
        let stopped = stopped
            .map(|it| format!("The route neither learns from traffic nor checks its quality, because {it}."));
        [stopped, unsampled, unfamiliar, no_saving, without_usage, pinned].into_iter().flatten().collect()
    }

    /// Returns the share of recent requests that samples check.
    pub(super) fn checked_share(&self) -> f64 {
        if self.why_unsampled().is_some() { 0.0 } else { 1.0 - self.share(Measure::Unsampled).unwrap_or(0.0) }
    }

    /// Returns why nothing is sampled, if that is so.
    fn why_unsampled(&self) -> Option<String> {
        let (name, policy) = (&self.snapshot.route.spec.name, self.snapshot.route.spec.learning_policy());
        match &policy.judge_route {
            None => Some("learning.judge_route is not set".to_owned()),
            Some(_) if policy.sample_rate == Fraction::percent(0) => {
                Some("learning.sample_rate is 0".to_owned())
            }
            Some(_) if !self.has_budget => Some(format!("there is no budget for learning:{name}")),
            Some(_) => {
                let totals = &self.snapshot.state.totals;
                let is_unpaid =
                    |it: &&String| totals.failures_in_a_row > 0 && it.starts_with(LearningTotals::NO_BUDGET);
                self.snapshot.lasting_failure().or(totals.last_failure.as_ref().filter(is_unpaid)).cloned()
            }
        }
    }

    fn target_without_usage(&self) -> Option<&Name> {
        let targets = &self.snapshot.state.targets;
        self.snapshot
            .with_costs(|costs| (0..targets.len()).find(|it| costs.lacks_usage(*it)))
            .map(|it| &targets[it].name)
    }

    fn cost_cause(&self) -> String {
        if let Some(name) = self.target_without_usage().filter(|it| it.as_str() != self.best) {
            return format!("{name} reports no usage, so it is assumed to write long responses.");
        }
        let targets = &self.snapshot.state.targets;
        let ratios = self
            .snapshot
            .with_costs(|costs| Vec::from_iter((0..targets.len()).map(|it| costs.output_ratio(it))));
        match targets.iter().zip(ratios).find(|(_, ratio)| *ratio >= 1.5) {
            Some((target, ratio)) => format!("{} writes {ratio:.1} times as many tokens.", target.name),
            None => {
                "A lost prompt cache, further tool steps or longer responses would outweigh the lower price."
                    .to_owned()
            }
        }
    }

    /// Returns the recent share of a measure, if it is worth mentioning.
    fn share(&self, measure: Measure) -> Option<f64> {
        let Sum { total, count } = self.snapshot.details.recent.route.get(measure);
        Some(total as f64 / count as f64).filter(|share| count >= COUNT_MIN && *share >= SHARE_MIN)
    }
}
