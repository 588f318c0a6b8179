//! Decides which comparisons one check makes, and what they amount to.

use super::advice::Candidate;
use crate::entry::Key;
use serde::{Deserialize, Serialize};

/// The result of comparing the provider's response with a cached one. `true` means that they agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Comparison {
    /// The result needed no judge, for example because the texts are equal.
    Direct(bool),
    /// The judge gave this verdict.
    Judged(bool),
    /// The judge failed, or its reply was no verdict.
    Failed,
}

/// The comparisons of one check. The caller alternates [`Self::next_key`] and [`Self::record`], and may stop
/// early.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Review {
    pub(super) candidate: Candidate,
    of_candidate: Vec<Comparison>,
    of_rival: Option<Comparison>,
}

impl Comparison {
    const fn agrees(self) -> Option<bool> {
        match self {
            Self::Direct(agrees) | Self::Judged(agrees) => Some(agrees),
            Self::Failed => None,
        }
    }
}

impl Review {
    /// Starts the check of a candidate.
    #[must_use]
    pub const fn new(candidate: Candidate) -> Self {
        Self { candidate, of_candidate: Vec::new(), of_rival: None }
    }

    /// Returns the key of the cached response to compare next, or `None` if the check is complete.
    #[must_use]
    pub fn next_key(&self) -> Option<Key> {
        if self.is_undecided() {
            return Some(self.candidate.key);
        }
        self.candidate.rival.filter(|_| self.of_rival.is_none() && self.agrees().is_some())
    }

    /// Records the comparison that [`Self::next_key`] asked for.
    pub fn record(&mut self, comparison: Comparison) {
        if self.is_undecided() {
            self.of_candidate.push(comparison);
        } else {
            self.of_rival = Some(comparison);
        }
    }

    /// Returns whether the candidate's response was right, or `None` without a verdict.
    #[must_use]
    pub fn agrees(&self) -> Option<bool> {
        match self.of_candidate[..] {
            [_, Comparison::Judged(true), Comparison::Judged(true)] => Some(true),
            _ => self.of_candidate.first()?.agrees(),
        }
    }

    /// Returns the value for [`Lesson::checked`](super::Lesson::checked). Only a release that knows no
    /// reviews reads it. That release cannot drop a failed check without bias, so the candidate counts as
    /// wrong there.
    #[must_use]
    pub fn checked(&self) -> (Candidate, bool) {
        (self.candidate, self.agrees() != Some(true))
    }

    /// Returns how often the judge was called.
    #[must_use]
    pub fn judge_calls(&self) -> usize {
        let comparisons = self.of_candidate.iter().chain(&self.of_rival);
        comparisons.filter(|it| !matches!(it, Comparison::Direct(_))).count()
    }

    /// Checks whether the candidate needs another comparison. A surprising rejection is decided by two of
    /// three verdicts, or else no hit could ever look safer than the judge's own error rate.
    fn is_undecided(&self) -> bool {
        use Comparison::Judged;
        match self.of_candidate[..] {
            [] => true,
            [Judged(false)] | [Judged(false), Judged(true)] => self.candidate.is_likely,
            _ => false,
        }
    }

    pub(super) fn first(&self) -> Option<Comparison> {
        self.of_candidate.first().copied()
    }

    /// Returns each cached response that has a verdict, and whether it agrees.
    pub(super) fn verdicts(&self) -> impl Iterator<Item = (Key, bool)> {
        let verdicts = [self.agrees(), self.of_rival.and_then(Comparison::agrees)];
        self.candidate.keys().zip(verdicts).filter_map(|(key, agrees)| Some((key, agrees?)))
    }
}
