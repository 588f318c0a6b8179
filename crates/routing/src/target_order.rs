//! Which target comes first: what a request knows of each, and what the strategy of its route makes of that.

use crate::session_affinity::Affinity;
use crate::{Breadth, SeededRng, TargetHealth};
use quorate_catalog::{RouteSpec, Strategy, Target};
use quorate_domain::Name;

/// What a request knows of a target before it chooses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetStats {
    /// Whether the prompt is surely too long for it.
    pub is_too_small: bool,
    /// Whether it is left in peace for now.
    pub standing: TargetHealth,
    /// How early the request itself wants it, the least first.
    pub rank: usize,
    /// What the strategy goes by, the less the better: time to the first content, requests in flight, or money. `None` if
    /// nobody knows, or the strategy goes by nothing of the kind.
    pub measure: Option<u64>,
}

/// By what a request chooses.
#[derive(Clone, Copy, Debug)]
pub struct TargetChoice {
    /// How.
    pub strategy: Strategy,
    /// Decide where the strategy does not. Fresh ones for each request.
    pub lots: SeededRng,
    /// With which requests it belongs together, if it says so.
    pub affinity: Option<Affinity>,
    /// How many targets it may go to.
    pub breadth: Breadth,
    /// How hard its prompt seems, as [`difficulty`](crate::difficulty) says.
    pub difficulty: u8,
}

/// Of so many requests one goes to whichever target is drawn, so that one that has become faster is noticed.
const EXPLORE_ONE_IN: u64 = 16;

/// Places in a route, best first.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TargetOrder {
    indices: [u8; RouteSpec::TARGETS_MAX],
    length: usize,
    /// Whether the prompt is surely too long for all of them.
    pub(crate) is_too_small: bool,
}

impl TargetOrder {
    pub(crate) const fn is_empty(&self) -> bool {
        self.length == 0
    }

    pub(crate) fn indices(&self) -> &[u8] {
        &self.indices[..self.length]
    }

    /// Where the models of a list stand in a route.
    pub(crate) fn of_fallbacks<'a>(route: &RouteSpec, models: impl Iterator<Item = &'a Name>) -> Self {
        let index_of =
            |model| (0..).zip(route.models()).find_map(|(index, other)| (other == model).then_some(index));
        Self::of(models.filter_map(index_of))
    }

    /// The same without the places that `is_out` names.
    pub(crate) fn without(&self, is_out: impl Fn(u8) -> bool) -> Self {
        Self::of(self.indices().iter().copied().filter(|index| !is_out(*index)))
    }

    /// These places, and then the others.
    pub(crate) fn then(&self, others: impl Iterator<Item = u8>) -> Self {
        Self::of(self.indices().iter().copied().chain(others))
    }

    /// All places but the first.
    pub(crate) fn but_first(&self) -> Self {
        Self::of(self.indices().iter().copied().skip(1))
    }

    /// The first place alone.
    pub(crate) fn first(&self) -> Self {
        Self::of(self.indices().iter().copied().take(1))
    }

    fn of(indices: impl Iterator<Item = u8>) -> Self {
        let mut order = Self::default();
        for (slot, index) in order.indices.iter_mut().zip(indices) {
            *slot = index;
            order.length += 1;
        }
        order
    }
}

/// A target as it is sorted. Among equals the route's order counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    is_too_small: bool,
    standing: TargetHealth,
    rank: usize,
    /// By how much the prompt is too hard for it.
    excess: u8,
    score: Score,
    index: u8,
}

/// How good a target is by the strategy; the best are the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Score {
    Known(u64),
    Unknown,
    /// Its weight is zero.
    FallbackOnly,
}

impl TargetChoice {
    /// Orders the targets that have an outlook: those that are cooling down after all others, then as the request wants it, then
    /// those that are up to its prompt, then by the strategy. Those that are surely too small for it are left out, unless all are.
    pub(crate) fn order(
        mut self,
        targets: &[Target],
        stats: impl Fn(&Name) -> Option<TargetStats>,
    ) -> TargetOrder {
        let affinity = self.affinity.unwrap_or_else(|| Affinity::from_random(self.lots.draw()));
        let (standing, score) = (TargetHealth::Healthy, Score::Unknown);
        let blank = Candidate { is_too_small: false, standing, rank: 0, excess: 0, score, index: 0 };
        let mut candidates = [blank; RouteSpec::TARGETS_MAX];
        let mut length = 0;
        for (index, target) in (0..).zip(targets).take(RouteSpec::TARGETS_MAX) {
            let Some(TargetStats { is_too_small, standing, rank, measure }) = stats(&target.model) else {
                continue;
            };
            let standing = if self.is_bound_to_first() { TargetHealth::Healthy } else { standing };
            let excess = self.excess(target);
            let score = self.score(target, measure, affinity);
            candidates[length] = Candidate { is_too_small, standing, rank, excess, score, index };
            length += 1;
        }
        candidates[..length].sort_unstable();
        let n_fit = candidates[..length].iter().take_while(|candidate| !candidate.is_too_small).count();
        let candidates = &mut candidates[..if n_fit > 0 { n_fit } else { length }];
        let group = |candidate: &Candidate| (candidate.standing, candidate.rank, candidate.excess);
        let n_first = candidates.iter().take_while(|other| group(other) == group(&candidates[0])).count();
        match self.strategy {
            Strategy::Weighted => self.draw_first(targets, &mut candidates[..n_first]),
            Strategy::LeastLatency => self.draw_two(&mut candidates[..n_first]),
            Strategy::Ordered | Strategy::LeastBusy | Strategy::Cheapest | Strategy::Consistent => {}
        }
        let order = TargetOrder::of(candidates.iter().map(|candidate| candidate.index));
        TargetOrder { is_too_small: n_fit == 0 && length > 0, ..order }
    }

    /// By how much the prompt is too hard for a target.
    pub(crate) fn excess(&self, target: &Target) -> u8 {
        self.difficulty.saturating_sub(target.difficulty_max.unwrap_or(u8::MAX))
    }

    /// Whether the request wants the first of the list, or the cheapest, and no other, however that stands.
    fn is_bound_to_first(&self) -> bool {
        self.breadth == Breadth::One && matches!(self.strategy, Strategy::Ordered | Strategy::Cheapest)
    }

    fn score(&mut self, target: &Target, measure: Option<u64>, affinity: Affinity) -> Score {
        let measure = match self.strategy {
            Strategy::Ordered | Strategy::Weighted => return Score::Known(0),
            Strategy::LeastLatency | Strategy::Cheapest => measure,
            Strategy::LeastBusy => measure.map(|n_in_flight| self.busy(n_in_flight, target.weight.max(1))),
            Strategy::Consistent => Some(affinity.distance(target.model.as_str(), target.weight)),
        };
        if target.weight == 0 { Score::FallbackOnly } else { measure.map_or(Score::Unknown, Score::Known) }
    }

    /// How busy a target would be with one request more. Those that are equally busy are told apart by lot.
    fn busy(&mut self, n_in_flight: u64, weight: u32) -> u64 {
        let load = (n_in_flight.min(u64::from(u32::MAX)) + 1) << 31;
        ((load / u64::from(weight)) & !0xFF) | self.lots.below(0x100)
    }

    /// Puts one of the candidates in front, drawn by weight.
    fn draw_first(&mut self, targets: &[Target], candidates: &mut [Candidate]) {
        let weight = |candidate: &Candidate| u64::from(targets[usize::from(candidate.index)].weight);
        let mut ticket = self.lots.below(candidates.iter().map(weight).sum());
        let drawn = candidates.iter().position(|candidate| {
            let is_drawn = ticket < weight(candidate);
            ticket = ticket.saturating_sub(weight(candidate));
            is_drawn
        });
        if let Some(drawn) = drawn {
            candidates[..=drawn].rotate_right(1);
        }
    }

    /// Puts the better of two that are drawn in front. Were it always the best of all, every node would send everything
    /// there at the same time.
    fn draw_two(&mut self, candidates: &mut [Candidate]) {
        let may_begin = |candidate: &&Candidate| candidate.score != Score::FallbackOnly;
        let n_drawn = candidates.iter().take_while(may_begin).count();
        if n_drawn < 2 {
            return;
        }
        let count = n_drawn as u64;
        let one = self.lots.below(count);
        let other = (one + 1 + self.lots.below(count - 1)) % count;
        let [one, other] = [one, other].map(|drawn| usize::try_from(drawn).unwrap_or(0));
        let either_is_unknown = candidates[one.max(other)].score == Score::Unknown;
        let explores = self.lots.below(EXPLORE_ONE_IN) == 0;
        let first = if either_is_unknown || explores { one } else { one.min(other) };
        candidates[..=first].rotate_right(1);
    }
}

#[cfg(test)]
mod tests;
