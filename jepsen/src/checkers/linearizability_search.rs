//! Whether operations that overlapped can be put into one order in which an object could have done them: the search of Wing and Gong, with Lowe's memory of
//! where it has been. It counts steps and not seconds, so that a history has one verdict on every machine.

use std::collections::HashSet;
use std::hash::Hash;

/// An operation on an object, and when it must have taken effect.
#[derive(Clone, Debug)]
pub(crate) struct Timed<O> {
    pub(crate) operation: O,
    pub(crate) began: u64,
    /// `u64::MAX`: maybe never.
    pub(crate) ended: u64,
}

/// What can be done to an object. Two that are equal do the same.
pub(crate) trait SearchOperation: PartialEq {
    /// Whether it leaves every object as it was.
    fn is_read_only(&self) -> bool;
}

/// What a search found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SearchResult {
    /// There is one.
    Found,
    /// There is none: whatever comes before it, this operation fits nowhere.
    Impossible { stuck: usize },
    /// It would take too many steps to know.
    TooLong,
}

/// Looks for an order. `step` says what the object is after an operation, or nothing if it would not have done it so.
pub(crate) fn order<O: SearchOperation, S: Clone + Eq + Hash>(
    operations: &[Timed<O>],
    start: &S,
    step: impl Fn(&S, &O) -> Option<S>,
    steps_max: u64,
) -> SearchResult {
    let mut search = Search::new(operations);
    let mut seen = HashSet::new();
    // How many had an order at best, and what had to come next there.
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

/// Where the search is: what it did last, and what can come next, with what the object is then; the best last.
struct Frame<S> {
    taken: Option<usize>,
    next: Vec<(usize, S)>,
}

/// Operations in the order of their beginnings, those that may never have happened at the end; and which were taken.
struct Search<'a, O> {
    operations: &'a [Timed<O>],
    order: Vec<usize>,
    /// So many must have happened.
    certain: usize,
    taken: OperationSet,
    /// So many of these are not taken yet.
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

    /// Those that must happen and can come next, by when they ended: nothing that is left ended before they began.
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

    /// What is worth trying next. Nothing is lost by what is left out: it could change places with what is tried.
    fn choices<S: Clone + Eq>(&self, state: &S, step: impl Fn(&S, &O) -> Option<S>) -> Vec<(usize, S)> {
        let certain = self.candidates();
        let due = certain.first().map_or(0, |&first| self.at(first).ended);
        let maybe = (self.certain..self.order.len())
            .take_while(|&operation| self.at(operation).began <= due)
            .filter(|&operation| !self.taken.has(operation) && !self.at(operation).operation.is_read_only());
        let mut choices: Vec<(usize, S)> = Vec::new();
        for operation in certain.into_iter().chain(maybe) {
            let candidate = &self.at(operation).operation;
            // Of those that do the same the one that ended first goes first.
            if choices.iter().any(|(other, _)| self.at(*other).operation == *candidate) {
                continue;
            }
            match step(state, candidate) {
                // Who only looks, and sees what it saw, can as well come now.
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

    /// Which of those that are left had to happen first.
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

/// A set of operations, of which nearly all below some number are in it, and nearly none above.
struct OperationSet {
    bits: Vec<u64>,
    /// So many words at the beginning have every bit.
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

    /// The set in few words, however long the history is.
    fn key(&self) -> Box<[u64]> {
        let beyond = self.bits.iter().zip(0_u64..).skip(self.full).filter(|(word, _)| **word != 0);
        let words = beyond.flat_map(|(word, index)| [index, *word]);
        std::iter::once(self.full as u64).chain(words).collect()
    }
}

#[cfg(test)]
mod tests;
