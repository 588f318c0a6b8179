//! Limits the calls to a judge to what hits have earned, and keeps a failing judge from biasing the checks.

use super::review::{Comparison, Review};

/// The calls that a new index may make before it has any hit. No more than these can be saved up.
const CALLS_MAX: f64 = 400.0;
const CALLS_PER_HIT: f64 = 0.8;
/// An index without hits keeps checking at this rate, so that it notices when the traffic changes.
const CALLS_PER_QUESTION: f64 = 0.03;
/// The remoteness up to which a candidate is checked with the last call. It grows with the calls that are
/// left.
const REACH_MIN: f64 = 0.3;
const REACH_GROWTH: f64 = 2.0;
/// After this many checks that needed no judge, one failure no longer biases them noticeably.
const SUSPENDED_CHECKS: u32 = 200;
/// So many failures in a row are an outage, whose calls are refunded when it ends.
const OUTAGE_CALLS: f64 = 10.0;

/// The state of an index's judge. Without a judge nothing is spent, so every candidate is checked.
pub(super) struct JudgeAccount {
    /// Samples and concurrent checks can make it negative.
    calls_left: f64,
    /// The calls that have failed since the last verdict.
    failed_calls: f64,
    /// The checks that are still to be ignored, unless the judge gives a verdict first.
    suspended_checks: u32,
}

impl JudgeAccount {
    pub(super) const NEW: Self = Self { calls_left: CALLS_MAX, failed_calls: 0.0, suspended_checks: 0 };

    pub(super) fn count_question(&mut self) {
        self.calls_left = CALLS_MAX.min(self.calls_left + CALLS_PER_QUESTION);
    }

    pub(super) fn count_hit(&mut self) {
        self.calls_left += CALLS_PER_HIT;
    }

    /// Returns whether to check a candidate, whose remoteness is 0 for an equal vector and 1 at the lowest
    /// similarity. Scarce calls go to near candidates, since future hits come from where questions are dense.
    pub(super) fn affords(&self, remoteness: f64) -> bool {
        self.calls_left > 0.0 && remoteness <= REACH_MIN + REACH_GROWTH * self.calls_left / CALLS_MAX
    }

    /// Pays for a review, and returns whether the index may learn from it.
    ///
    /// While the judge fails, only equal texts get a verdict. Learning from those alone would make every
    /// candidate look right.
    pub(super) fn settle(&mut self, review: &Review) -> bool {
        self.calls_left -= review.judge_calls() as f64;
        self.suspended_checks = match review.first() {
            Some(Comparison::Failed) => {
                self.failed_calls += 1.0;
                SUSPENDED_CHECKS
            }
            Some(Comparison::Judged(_)) => {
                // An outage must not starve the learning that follows it.
                let failed = std::mem::take(&mut self.failed_calls);
                if failed >= OUTAGE_CALLS {
                    self.calls_left = CALLS_MAX.min(self.calls_left + failed);
                }
                0
            }
            Some(Comparison::Direct(_)) | None => self.suspended_checks.saturating_sub(1),
        };
        self.suspended_checks == 0
    }
}
