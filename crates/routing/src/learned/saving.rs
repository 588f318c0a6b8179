//! Compares the bill of routed conversations with that of the control group.
//!
//! Both are counted from the first turn that the router would move, so they differ only by chance and by the
//! routing. The comparison therefore includes every effect of it: lost caches, longer replies and further steps.
//! Each conversation is scaled by its predicted cost, which removes most of the difference in their sizes.

use quorate_catalog::internal::{Measure, Observations, Sums};

pub(super) const CONTROL_GROUPS: u8 = 20;
/// The fewest control conversations that give an interval.
const CONTROL_MIN: i64 = CONTROL_GROUPS as i64;
/// Student's two-sided 99 % quantile for that many groups.
const T: f64 = 2.861;

/// The two sides of a route's comparison.
pub struct Comparison<'a>(&'a Observations);

/// The saving that the control group shows, in billionths of a dollar. A loss is negative.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Interval {
    /// The lower bound.
    pub low: f64,
    /// The upper bound.
    pub high: f64,
}

impl<'a> Comparison<'a> {
    /// Reads a route's observations.
    #[must_use]
    pub const fn of(observed: &'a Observations) -> Self {
        Self(observed)
    }

    /// Returns the numbers of routed and of control conversations.
    #[must_use]
    pub fn conversations(&self) -> [i64; 2] {
        let count = |sums: &Sums| sums.get(Measure::Predicted).count;
        [count(&self.0.route) + count(&self.0.routed), self.0.control.values().map(count).sum()]
    }

    /// Returns the saving that was estimated request by request.
    #[must_use]
    pub fn estimate(&self) -> i64 {
        [&self.0.route, &self.0.routed].iter().map(|sums| sums.get(Measure::EstimatedSaving).total).sum()
    }

    /// Returns that estimate, which is the more precise figure, unless the control group contradicts it.
    #[must_use]
    pub fn saving(&self) -> f64 {
        let estimate = self.estimate() as f64;
        let contradicting = self.interval().filter(|it| !(it.low..=it.high).contains(&estimate));
        contradicting.map_or(estimate, |it| f64::midpoint(it.low, it.high))
    }

    /// Returns whether routing has clearly raised the bill.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        self.interval().is_some_and(|it| it.high < 0.0)
    }

    /// Returns the bounds of the saving with 99 % confidence, once there are enough control conversations.
    #[must_use]
    pub fn interval(&self) -> Option<Interval> {
        let totals = |sums: &Sums| [Measure::Predicted, Measure::Billed].map(|it| sums.get(it).total as f64);
        let groups = || self.0.control.values().map(totals);
        let [predicted, billed] = groups().fold([0.0; 2], |sum, own| [sum[0] + own[0], sum[1] + own[1]]);
        let n_groups = self.0.control.len() as f64;
        if self.conversations()[1] < CONTROL_MIN || n_groups < 2.0 || predicted <= 0.0 {
            return None;
        }
        let ([routed_predicted, routed_billed], ratio) = (totals(&self.0.routed), billed / predicted);
        // The jackknife, which leaves out each group in turn, allows for a group that has most of the cost.
        let without = |[x, y]: [f64; 2]| (billed - y) / (predicted - x).max(1.0) - ratio;
        let variance =
            groups().map(|group| without(group).powi(2)).sum::<f64>() * (n_groups - 1.0) / n_groups;
        // The routed conversations' own costs at the best target would have varied too.
        let error = T * (variance * routed_predicted * (routed_predicted + predicted)).sqrt();
        // The estimate for the first conversations, which were not compared, may be as far off, or not at all.
        let scale =
            self.conversations()[0] as f64 / self.0.routed.get(Measure::Predicted).count.max(1) as f64;
        let missed = ratio * routed_predicted
            - routed_billed
            - self.0.routed.get(Measure::EstimatedSaving).total as f64;
        let saving = self.estimate() as f64 + scale * missed;
        let error = scale * error + (scale - 1.0) * missed.abs();
        Some(Interval { low: saving - error, high: saving + error })
    }
}
