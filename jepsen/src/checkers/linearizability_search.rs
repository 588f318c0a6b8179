//! Searches for an order of overlapping operations that a sequential object could have produced.
//!
//! This is Wing and Gong's algorithm with Lowe's cache of visited states. It limits steps rather than
//! seconds, so that a history gets the same verdict on every machine.

use std::collections::HashSet;
use std::hash::Hash;

/// An operation and the interval in which it took effect.
#[derive(Clone, Debug)]
pub(crate) struct Timed<O> {
    pub(crate) operation: O,
    pub(crate) began: u64,
    /// `u64::MAX` if the operation may never have taken effect.
    pub(crate) ended: u64,
}

/// An operation on a sequential object. Equal operations must have the same effect.
pub(crate) trait SearchOperation: PartialEq {
    /// Returns whether the operation leaves every state unchanged.
    fn is_read_only(&self) -> bool;
}

/// The result of [`order`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SearchResult {
    /// A valid order exists.
    Found,
    /// No order exists. `stuck` is the index of the operation that was due where the search got furthest.
    Impossible { stuck: usize },
    /// The search reached its step limit.
    TooLong,
}

/// Searches for a valid order. `step` returns the state after an operation, or `None` if the operation is
/// impossible in that state.
pub(crate) fn order<O: SearchOperation, S: Clone + Eq + Hash>(
    operations: &[Timed<O>],
    start: &S,
    step: impl Fn(&S, &O) -> Option<S>,
    steps_max: u64,
) -> SearchResult {
    let mut search = Search::new(operations);
    let mut seen = HashSet::new();
    // The greatest depth so far, and the operation that was due there.
    let mut deepest = (0, 0);
    let mut path = vec![Frame { taken: None, next: search.choices(start, &step) }];
    for _ in 0..steps_max {
        if search.left == 0 {
            return SearchResult::Found;
        }
        let depth = path.len();
        let Some(frame) = path.last_mut() else {
            return SearchResult::Impossible { stuck: deepest.1 };
        };
        if depth > deepest.0 {
            deepest = (depth, search.due());
        }
        let Some((operation, state)) = frame.next.pop() else {
            if let Some(taken) = path.pop().and_then(|frame| frame.taken) {
                search.put_back(taken);
            }
            continue;
        };
        search.take(operation);
        if seen.insert((search.taken.key(), state.clone())) {
            let next = search.choices(&state, &step);
            path.push(Frame { taken: Some(operation), next });
        } else {
            search.put_back(operation);
        }
    }
    SearchResult::TooLong
}

/// One level of the search: the operation last taken, and the untried successors with their states. The most
/// promising successor is last.
struct Frame<S> {
    taken: Option<usize>,
    next: Vec<(usize, S)>,
}

/// The state of a search. `order` sorts the operations by invocation, with the indeterminate ones at the end.
struct Search<'a, O> {
    operations: &'a [Timed<O>],
    order: Vec<usize>,
    /// The number of operations that certainly happened.
    certain: usize,
    taken: OperationSet,
    /// The number of certain operations that are not taken yet.
    left: usize,
}

impl<'a, O: SearchOperation> Search<'a, O> {
    fn new(operations: &'a [Timed<O>]) -> Self {
        let mut order: Vec<usize> = (0..operations.len()).collect();
        order.sort_by_key(|&index| (operations[index].ended == u64::MAX, operations[index].began));
        let certain = operations.iter().filter(|operation| operation.ended < u64::MAX).count();
        let taken = OperationSet { bits: vec![0; operations.len().div_ceil(64)], full: 0 };
        Self { operations, order, certain, taken, left: certain }
    }

    fn at(&self, operation: usize) -> &'a Timed<O> {
        &self.operations[self.order[operation]]
    }

    /// Returns the certain operations that can come next, sorted by completion. An operation can come next if
    /// no remaining one completed before it began.
    fn candidates(&self) -> Vec<usize> {
        let mut next = Vec::new();
        let mut due = u64::MAX;
        for operation in self.taken.full * 64..self.certain {
            if self.at(operation).began > due {
                break;
            }
            if !self.taken.has(operation) {
                due = due.min(self.at(operation).ended);
                next.push(operation);
            }
        }
        next.sort_by_key(|&operation| self.at(operation).ended);
        next
    }

    /// Returns the successors worth trying. Each omitted one could swap places with one that is tried, so no
    /// order is missed.
    fn choices<S: Clone + Eq>(&self, state: &S, step: impl Fn(&S, &O) -> Option<S>) -> Vec<(usize, S)> {
        let certain = self.candidates();
        let due = certain.first().map_or(0, |&first| self.at(first).ended);
        let maybe = (self.certain..self.order.len())
            .take_while(|&operation| self.at(operation).began <= due)
            .filter(|&operation| !self.taken.has(operation) && !self.at(operation).operation.is_read_only());
        let mut choices: Vec<(usize, S)> = Vec::new();
        for operation in certain.into_iter().chain(maybe) {
            let candidate = &self.at(operation).operation;
            // Among equal operations, try only the one that completed first.
            if choices.iter().any(|(other, _)| self.at(*other).operation == *candidate) {
                continue;
            }
            match step(state, candidate) {
                // A read-only operation that fits the current state can always go next.
                Some(same) if candidate.is_read_only() && operation < self.certain => {
                    return vec![(operation, same)];
                }
                Some(next) => choices.push((operation, next)),
                None => {}
            }
        }
        choices.reverse();
        choices
    }

    /// Returns the remaining operation that completed first.
    fn due(&self) -> usize {
        self.candidates().first().map_or(0, |&operation| self.order[operation])
    }

    fn take(&mut self, operation: usize) {
        self.taken.flip(operation);
        self.left -= usize::from(operation < self.certain);
    }

    fn put_back(&mut self, operation: usize) {
        self.taken.flip(operation);
        self.left += usize::from(operation < self.certain);
    }
}

/// A bit set of operations, suited to sets that are nearly full up to some point and nearly empty after it.
struct OperationSet {
    bits: Vec<u64>,
    /// The number of leading words in which every bit is set.
    full: usize,
}

impl OperationSet {
    fn has(&self, operation: usize) -> bool {
        self.bits[operation / 64] >> (operation % 64) & 1 == 1
    }

    fn flip(&mut self, operation: usize) {
        self.bits[operation / 64] ^= 1 << (operation % 64);
        self.full = self.full.min(operation / 64);
        while self.bits.get(self.full) == Some(&u64::MAX) {
            self.full += 1;
        }
    }

    /// Returns a compact key for the set, whose size does not grow with the length of the history.
    fn key(&self) -> Box<[u64]> {
        let beyond = self.bits.iter().zip(0_u64..).skip(self.full).filter(|(word, _)| **word != 0);
        let words = beyond.flat_map(|(word, index)| [index, *word]);
        std::iter::once(self.full as u64).chain(words).collect()
    }
}

#[cfg(test)]
mod tests;
