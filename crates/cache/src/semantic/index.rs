//! Decides about the questions of one partition, in which everything but the last user message is equal.

use super::advice::{Advice, Candidate, Lesson, Rule};
use super::calibration::Calibration;
use super::judge_account::JudgeAccount;
use super::neighbourhood::find_candidate;
use super::probe::Probe;
use super::questions::Questions;
use super::review::{Comparison, Review};
use crate::entry::mix;
use quorate_catalog::CacheOrigin;
use quorate_domain::MonoTime;

/// One hit in this many is checked, so that the model keeps seeing the cases that it trusts.
const CHECK_ONE_IN: u64 = 20;
/// Below this risk, a verdict against the candidate is a surprise.
const LIKELY_RISK_MAX: f64 = 0.3;

/// The questions of a partition, and what has been learned about them.
pub struct Index {
    questions: Questions,
    pub(crate) calibration: Calibration,
    judge: JudgeAccount,
    bytes_max: usize,
    draws: u64,
}

impl Index {
    /// Creates an empty index. The seed decides which hits are checked.
    #[must_use]
    pub fn new(seed: u64, bytes_max: usize) -> Self {
        let (questions, calibration) = Default::default();
        Self { questions, calibration, judge: JudgeAccount::NEW, bytes_max, draws: seed }
    }

    /// Decides about a question, and counts a hit's risk against the allowance.
    pub fn search(&mut self, probe: &Probe, rule: Rule, now: MonoTime) -> Advice {
        let (Rule::Fixed(similarity_min) | Rule::Learned { similarity_min, .. }) = rule;
        let found = find_candidate(&self.questions, probe, similarity_min, now);
        let serve = |candidate| Advice::Serve(Candidate { rival: None, ..candidate });
        let Rule::Learned { error_rate_max, .. } = rule else {
            return found.map_or(Advice::Miss, |(candidate, _)| serve(candidate));
        };
        self.calibration.count_question(error_rate_max.get());
        self.judge.count_question();
        let Some((mut candidate, similarity)) = found else { return Advice::Miss };
        let risk = self.calibration.model.risk(&candidate.features);
        candidate.is_likely = risk < LIKELY_RISK_MAX;
        if !self.calibration.allows(risk) {
            let remoteness = (1.0 - f64::from(similarity)) / (1.0 - similarity_min.get()).max(f64::EPSILON);
            return if self.judge.affords(remoteness) { Advice::Check(candidate) } else { Advice::Miss };
        }
        self.draws = self.draws.wrapping_add(1);
        if mix(self.draws).is_multiple_of(CHECK_ONE_IN) {
            return Advice::Sample(candidate);
        }
        self.calibration.count_hit(risk);
        self.judge.count_hit();
        serve(candidate)
    }

    /// Adds a question, and learns from its check.
    pub fn learn(&mut self, lesson: Lesson, now: MonoTime) {
        self.learn_reviewed(lesson, None, now);
    }

    /// Adds a question, and learns from its review, which takes the place of [`Lesson::checked`].
    pub fn learn_reviewed(&mut self, lesson: Lesson, review: Option<Review>, now: MonoTime) {
        let from_lesson = |(candidate, is_wrong): (Candidate, bool)| {
            let mut review = Review::new(candidate);
            review.record(Comparison::Direct(!is_wrong));
            review
        };
        let mut verdicts = Vec::new();
        if let Some(review) = review.or_else(|| lesson.checked.map(from_lesson))
            && self.judge.settle(&review)
            && let Some(agrees) = review.agrees()
        {
            self.calibration.model.observe(review.candidate.features, !agrees);
            verdicts.extend(review.verdicts());
        }
        self.questions.add(lesson, &verdicts, now);
        self.questions.shrink_to(self.bytes_max.saturating_sub(self.bytes() - self.questions.bytes()));
    }

    /// Removes the questions of these origins.
    pub fn forget(&mut self, is_purged: &dyn Fn(&CacheOrigin) -> bool) {
        self.questions.retain(|item| !is_purged(&item.origin));
    }

    /// Returns its memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.questions.bytes() + self.calibration.model.bytes() + 2 * size_of::<Self>()
    }
}
