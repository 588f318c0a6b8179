//! Load balancing: sorts a route's targets for one request by health, preference and the route's strategy.

use crate::session_affinity::Affinity;
use crate::{Breadth, SeededRng, TargetStatus};
use quorate_catalog::{RouteSpec, Strategy, Target};
use quorate_domain::Name;

/// The facts about one target that decide its position in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetStats {
    /// Whether the prompt certainly exceeds its context window.
    pub is_too_small: bool,
    /// Its health on this node.
    pub standing: TargetStatus,
    /// Its rank in the request's provider preferences. Lower is better.
    pub rank: usize,
    /// The strategy's metric: time to first content, requests in flight, or cost. Lower is better. It is
    /// `None` if it is unknown, or if the strategy uses no metric.
    pub measure: Option<u64>,
}

impl TargetStats {
    /// On a learned route, the `measure` of the target that the router has chosen.
    pub const CHOSEN: u64 = 0;
    /// The same for the best target. Those with a higher one may be too weak for the prompt.
    pub const BEST: u64 = 1;
}

/// The inputs with which one request orders its targets.
#[derive(Clone, Copy, Debug)]
pub struct TargetChoice {
    /// The load-balancing strategy.
    pub strategy: Strategy,
    /// The source of random choices. Each request has its own.
    pub lots: SeededRng,
    /// The request's session affinity, if it names a session or an end user.
    pub affinity: Option<Affinity>,
    /// How many targets the request may try.
    pub breadth: Breadth,
    /// The prompt's [`difficulty`](crate::difficulty).
    pub difficulty: u8,
}

/// One request in this many goes to a random target, so that a target that has become faster is noticed.
const EXPLORE_ONE_IN: u64 = 16;

/// Indices into [`RouteSpec::models`], the best first.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetOrder {
    indices: [u8; RouteSpec::TARGETS_MAX],
    length: usize,
    /// Whether the prompt certainly exceeds the context window of all of them.
    pub(crate) is_too_small: bool,
}

impl Default for TargetOrder {
    fn default() -> Self {
        Self { indices: [0; RouteSpec::TARGETS_MAX], length: 0, is_too_small: false }
    }
}

impl TargetOrder {
    pub(crate) const fn is_empty(&self) -> bool {
        self.length == 0
    }

    pub(crate) fn indices(&self) -> &[u8] {
        &self.indices[..self.length]
    }

    /// Returns the indices of `models` in the route, in the given order.
    pub(crate) fn of_fallbacks<'a>(route: &RouteSpec, models: impl Iterator<Item = &'a Name>) -> Self {
        let index_of = |model| {
            (0..=u8::MAX).zip(route.models()).find_map(|(index, other)| (other == model).then_some(index))
        };
        Self::of(models.filter_map(index_of))
    }

    /// Returns this order without the indices for which `is_out` is true.
    pub(crate) fn without(&self, is_out: impl Fn(u8) -> bool) -> Self {
        Self::of(self.indices().iter().copied().filter(|index| !is_out(*index)))
    }

    /// Returns this order followed by `others`.
    pub(crate) fn then(&self, others: impl Iterator<Item = u8>) -> Self {
        Self::of(self.indices().iter().copied().chain(others))
    }

    /// Returns this order without its first `count` indices.
    pub(crate) fn skipping(&self, count: usize) -> Self {
        Self::of(self.indices().iter().copied().skip(count))
    }

    /// Returns only the first index.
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

/// The sort key of a target. Fields compare in order, so the route's order breaks ties.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    is_too_small: bool,
    standing: TargetStatus,
    rank: usize,
    /// The amount by which the prompt's difficulty exceeds the target's maximum.
    excess: u8,
    priority: u8,
    score: Score,
    index: u8,
}

/// The strategy's score for a target. Lower is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Score {
    Known(u64),
    Unknown,
    /// The target's weight is zero.
    FallbackOnly,
}

impl TargetChoice {
    /// Orders the targets for which `stats` returns a value: by health, then by the request's preference,
    /// then by fitness for the prompt's difficulty, then by priority, and then by the strategy.
    ///
    /// Targets whose context window is certainly too small are left out, unless all of them are.
    pub(crate) fn order(
        mut self,
        targets: &[Target],
        stats: impl Fn(&Name) -> Option<TargetStats>,
    ) -> TargetOrder {
        let affinity = self.affinity.unwrap_or_else(|| Affinity::from_random(self.lots.draw()));
        let (standing, score) = (TargetStatus::Healthy, Score::Unknown);
        let blank =
            Candidate { is_too_small: false, standing, rank: 0, excess: 0, priority: 0, score, index: 0 };
        // Most routes have few targets, and need no allocation.
        let candidates: &mut [_] =
            if targets.len() <= 8 { &mut [blank; 8] } else { &mut vec![blank; targets.len()] };
        let mut length = 0;
        for (index, target) in (0..).zip(targets).take(RouteSpec::TARGETS_MAX) {
            let Some(TargetStats { is_too_small, standing, rank, measure }) = stats(&target.model) else {
                continue;
            };
            let standing = if self.is_bound_to_first() { TargetStatus::Healthy } else { standing };
            let (excess, priority) = (self.excess(target), target.priority.unwrap_or(0));
            let score = self.score(target, measure, affinity);
            candidates[length] = Candidate { is_too_small, standing, rank, excess, priority, score, index };
            length += 1;
        }
        candidates[..length].sort_unstable();
        let n_fit = candidates[..length].iter().take_while(|candidate| !candidate.is_too_small).count();
        let candidates = &mut candidates[..if n_fit > 0 { n_fit } else { length }];
        let group = |it: &Candidate| (it.standing, it.rank, it.excess, it.priority);
        for equals in candidates.chunk_by_mut(|one, other| group(one) == group(other)) {
            match self.strategy {
                Strategy::Weighted => self.draw_first(targets, equals),
                Strategy::LeastLatency => self.draw_two(equals),
                Strategy::Ordered
                | Strategy::LeastBusy
                | Strategy::Cheapest
                | Strategy::Consistent
                | Strategy::Learned => {}
            }
        }
        let order = TargetOrder::of(candidates.iter().map(|candidate| candidate.index));
        TargetOrder { is_too_small: n_fit == 0 && length > 0, ..order }
    }

    /// Returns whether a target is not meant for this prompt.
    pub(crate) fn is_too_weak(&self, target: &Target, stats: impl Fn(&Name) -> Option<TargetStats>) -> bool {
        let measure = || stats(&target.model)?.measure;
        self.excess(target) > 0 || self.strategy == Strategy::Learned && measure() > Some(TargetStats::BEST)
    }

    /// Returns the amount by which the prompt's difficulty exceeds a target's maximum.
    fn excess(&self, target: &Target) -> u8 {
        self.difficulty.saturating_sub(target.difficulty_max.unwrap_or(u8::MAX))
    }

    /// Returns whether the request accepts only the first or the cheapest target, regardless of its health.
    fn is_bound_to_first(&self) -> bool {
        self.breadth == Breadth::One && matches!(self.strategy, Strategy::Ordered | Strategy::Cheapest)
    }

    fn score(&mut self, target: &Target, measure: Option<u64>, affinity: Affinity) -> Score {
        let measure = match self.strategy {
            Strategy::Ordered | Strategy::Weighted => return Score::Known(0),
            Strategy::LeastLatency | Strategy::Cheapest | Strategy::Learned => measure,
            Strategy::LeastBusy => measure.map(|n_in_flight| self.busy(n_in_flight, target.weight.max(1))),
            Strategy::Consistent => Some(affinity.distance(target.model.as_str(), target.weight)),
        };
        if target.weight == 0 { Score::FallbackOnly } else { measure.map_or(Score::Unknown, Score::Known) }
    }

    /// Returns a target's load per weight with one more request. The low byte is random, to break ties.
    fn busy(&mut self, n_in_flight: u64, weight: u32) -> u64 {
        let load = (n_in_flight.min(u64::from(u32::MAX)) + 1) << 31;
        ((load / u64::from(weight)) & !0xFF) | self.lots.below(0x100)
    }

    /// Moves one candidate to the front, drawn at random by weight.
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

    /// Moves the better of two random candidates to the front (power of two choices). Always taking the best
    /// would make every node send all its requests to one target at the same time.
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
pub(crate) mod tests;
