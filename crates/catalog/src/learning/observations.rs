//! The sums that nodes report about a learned route's traffic: what its targets cost, and what routing saves.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The comparison of bills loses half of its weight after this many conversations. It needs many.
const COMPARED_CONVERSATIONS: i64 = 5_000;
/// The other sums are halved at these counts, so that they follow a change soon.
const RESPONSES_MAX: i64 = 800;
const SAMPLES_MAX: i64 = 100;
const SHARE_COUNT_MAX: i64 = 200;

/// A quantity that is summed. Each comment names the [`Sum::total`], and then the [`Sum::count`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    /// The output tokens of a target, over the responses that it has served.
    ServedOutput,
    /// The output tokens of a target, over the samples in which all targets reported their usage.
    SampledOutput,
    /// The prompt tokens of a target, over the same samples.
    SampledPrompt,
    /// The tokens that a target read from its cache, over those that it had seen before.
    CacheReads,
    /// The tokens that a target wrote to its cache, over those of long prompts that it did not read from there.
    CacheWrites,
    /// The steps of a target's tool loops, over the questions with tools.
    LoopSteps,
    /// The prompt tokens that those steps repeated, over the same questions.
    LoopRepeats,
    /// The prompt tokens that those steps added, over the same questions.
    LoopAdditions,
    /// The prompt tokens that the best target was needed for later, over those that a cheaper one could take.
    Returns,
    /// The requests that opened a conversation, over all requests.
    Openings,
    /// The requests that were unlike the router's examples, over all questions.
    Unfamiliar,
    /// The requests that no cheaper target would have made cheaper, over those that one was good enough for.
    NoSaving,
    /// The requests that could not be sampled, over those that were drawn for a sample.
    Unsampled,
    /// A target's responses without usage, over all its responses.
    WithoutUsage,
    /// The estimated saving in billionths of a dollar, over the requests that pacing moved.
    Paced,
    /// The estimated saving in billionths of a dollar, over the requests of routed conversations.
    EstimatedSaving,
    /// The best target's predicted cost in billionths of a dollar, over the conversations that joined a group.
    Predicted,
    /// The bill in billionths of a dollar, over the requests of a group's conversations.
    Billed,
}

impl Measure {
    /// In the order of the variants.
    const ALL: [Self; 18] = [
        Self::ServedOutput,
        Self::SampledOutput,
        Self::SampledPrompt,
        Self::CacheReads,
        Self::CacheWrites,
        Self::LoopSteps,
        Self::LoopRepeats,
        Self::LoopAdditions,
        Self::Returns,
        Self::Openings,
        Self::Unfamiliar,
        Self::NoSaving,
        Self::Unsampled,
        Self::WithoutUsage,
        Self::Paced,
        Self::EstimatedSaving,
        Self::Predicted,
        Self::Billed,
    ];
}

/// A total, and the count that it is divided by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sum {
    /// The total.
    pub total: i64,
    /// The count.
    pub count: i64,
}

/// The sums of one target or group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "BTreeMap<Measure, Sum>", into = "BTreeMap<Measure, Sum>")]
pub struct Sums([Sum; Measure::ALL.len()]);

impl Sums {
    /// Returns a sum, which is zero if nothing was added to it.
    #[must_use]
    pub const fn get(&self, measure: Measure) -> Sum {
        self.0[measure as usize]
    }

    /// Adds to a sum.
    pub const fn add(&mut self, measure: Measure, total: i64, count: i64) {
        let sum = &mut self.0[measure as usize];
        *sum = Sum { total: sum.total.saturating_add(total), count: sum.count.saturating_add(count) };
    }

    /// Halves counts, and keeps their means even if they are small.
    fn halve_means(&mut self, is_meant: impl Fn(Measure, Sum) -> bool) {
        for (_, sum) in Measure::ALL.into_iter().zip(&mut self.0).filter(|(it, sum)| is_meant(*it, **sum)) {
            let total = i128::from(sum.total) * i128::from(sum.count / 2) / i128::from(sum.count.max(1));
            *sum = Sum { total: total as i64, count: sum.count / 2 };
        }
    }

    fn halve(&mut self, is_meant: impl Fn(Measure, Sum) -> bool) {
        for (_, sum) in Measure::ALL.into_iter().zip(&mut self.0).filter(|(it, sum)| is_meant(*it, **sum)) {
            *sum = Sum { total: sum.total / 2, count: sum.count / 2 };
        }
    }

    fn merge(&mut self, more: &Self) {
        Measure::ALL
            .into_iter()
            .zip(more.0)
            .for_each(|(measure, sum)| self.add(measure, sum.total, sum.count));
    }
}

impl From<BTreeMap<Measure, Sum>> for Sums {
    fn from(stored: BTreeMap<Measure, Sum>) -> Self {
        Self(Measure::ALL.map(|measure| stored.get(&measure).copied().unwrap_or_default()))
    }
}

impl From<Sums> for BTreeMap<Measure, Sum> {
    fn from(sums: Sums) -> Self {
        Measure::ALL.into_iter().zip(sums.0).filter(|(_, sum)| *sum != Sum::default()).collect()
    }
}

/// The sums of a route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Observations {
    /// Those of the whole route, and of the first conversations that it has moved, which are not compared.
    pub route: Sums,
    /// Those of each target, by its index.
    pub targets: BTreeMap<usize, Sums>,
    /// Those of the conversations that the router has moved.
    pub routed: Sums,
    /// Those of the conversations that it would have moved, in groups whose differences give the interval.
    pub control: BTreeMap<u8, Sums>,
}

impl Observations {
    /// Returns a target's sums for writing.
    pub fn target(&mut self, index: usize) -> &mut Sums {
        self.targets.entry(index).or_default()
    }

    pub(super) fn merge(&mut self, more: &Self) {
        self.route.merge(&more.route);
        self.routed.merge(&more.routed);
        more.targets.iter().for_each(|(index, sums)| self.target(*index).merge(sums));
        more.control.iter().for_each(|(group, sums)| self.control.entry(*group).or_default().merge(sums));
    }

    /// Forgets the comparison of bills, with the conversations from before it.
    pub(super) fn restart_comparison(&mut self) {
        (self.routed, self.control) = Default::default();
        for measure in [Measure::Predicted, Measure::Billed, Measure::EstimatedSaving] {
            self.route.0[measure as usize] = Sum::default();
        }
    }

    /// Halves the sums that have grown large. Those of a target that is no longer used fade with the others, until
    /// the route tries it again.
    pub(super) fn fade(&mut self) {
        use Measure::{NoSaving, Openings, SampledOutput, SampledPrompt, Unfamiliar, Unsampled};
        if self.route.get(Openings).total >= COMPARED_CONVERSATIONS {
            self.route.0[Openings as usize] = Sum::default();
            self.route.halve(|measure, _| !matches!(measure, NoSaving | Unfamiliar | Unsampled));
            self.control.values_mut().chain([&mut self.routed]).for_each(|sums| sums.halve(|_, _| true));
        }
        self.route
            .halve(|it, sum| matches!(it, NoSaving | Unfamiliar | Unsampled) && sum.count > SHARE_COUNT_MAX);
        let responses = self.targets.values().map(|sums| sums.get(Measure::WithoutUsage).count);
        let is_full = responses.fold(0, i64::saturating_add) > RESPONSES_MAX;
        for sums in self.targets.values_mut() {
            sums.halve_means(|it, sum| {
                if matches!(it, SampledOutput | SampledPrompt) { sum.count > SAMPLES_MAX } else { is_full }
            });
        }
    }
}
