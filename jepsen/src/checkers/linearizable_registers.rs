//! Checks that compare-and-set registers are linearizable across all nodes.

use super::indexed_history::IndexedHistory;
use super::linearizability_search::{self, SearchOperation, SearchResult, Timed};
use super::{Check, Finding};
use crate::history::pair_invocations_with_completions::Operation;
use std::collections::BTreeMap;

/// An operation on one register, with its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read(Option<i64>),
    Write(i64),
    Swap { expected: i64, new: i64 },
}

impl Access {
    /// Returns the value that the register must have held, if the operation shows one.
    const fn observed(self) -> Option<i64> {
        match self {
            Self::Read(seen) => seen,
            Self::Swap { expected, .. } => Some(expected),
            Self::Write(_) => None,
        }
    }

    /// Returns the value that the operation wrote, if any.
    const fn written(self) -> Option<i64> {
        match self {
            Self::Read(_) => None,
            Self::Swap { new, .. } => Some(new),
            Self::Write(number) => Some(number),
        }
    }
}

impl SearchOperation for Access {
    fn is_read_only(&self) -> bool {
        matches!(self, Self::Read(_))
    }
}

/// Applies an operation and returns the register's new value, or `None` if the operation is impossible.
pub(super) fn step(value: &Option<i64>, access: &Access) -> Option<Option<i64>> {
    match *access {
        Access::Read(seen) => (seen == *value).then_some(*value),
        Access::Write(number) => Some(Some(number)),
        Access::Swap { expected, new } => (*value == Some(expected)).then_some(Some(new)),
    }
}

/// An access and its index in the history.
pub(super) type IndexedAccess = (Timed<Access>, usize);

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let registers = accesses(run);
    let n_accesses: usize = registers.values().map(Vec::len).sum();
    let mut too_long = Vec::new();
    for (name, accesses) in &registers {
        let timed: Vec<_> = accesses.iter().map(|(timed, _)| timed.clone()).collect();
        match linearizability_search::order(&timed, &None, step, run.expectations.search_steps_max) {
            SearchResult::Found => {}
            SearchResult::TooLong => too_long.push(name.as_str()),
            SearchResult::Impossible { stuck } => {
                let text =
                    format!("register {name} is not linearizable: {:?} fits nowhere", timed[stuck].operation);
                return Some(Finding::invalid(Check::Registers, text, vec![accesses[stuck].1]));
            }
        }
    }
    if !too_long.is_empty() {
        let text = format!("the search hit its step limit for {}", too_long.join(", "));
        return Some(Finding::unknown(Check::Registers, text));
    }
    let text = format!("{} registers are linearizable over {n_accesses} operations", registers.len());
    let finding = || {
        run.stuck(Check::Registers, "change", &run.writes)
            .or_else(|| run.stuck(Check::Registers, "read", &run.reads))
            .unwrap_or_else(|| Finding::valid(Check::Registers, text))
    };
    (n_accesses > 0).then(finding)
}

fn accesses(run: &IndexedHistory<'_>) -> BTreeMap<String, Vec<IndexedAccess>> {
    let reads = run.reads.iter().filter_map(|read| {
        let (name, seen) = read.done()?;
        Some((name, timed(read, Access::Read(*seen))))
    });
    let writes = run.writes.iter().filter(|write| write.may_be_done()).filter_map(|write| {
        let (name, number) = &write.input;
        Some((name, timed(write, Access::Write((*number)?))))
    });
    let swaps = run.swaps.iter().filter(|swap| swap.may_be_done()).map(|swap| {
        let (name, (expected, new)) = &swap.input;
        (name, timed(swap, Access::Swap { expected: *expected, new: *new }))
    });
    let mut registers: BTreeMap<String, Vec<IndexedAccess>> = BTreeMap::new();
    for (name, accessed) in reads.chain(writes).chain(swaps) {
        registers.entry(name.clone()).or_default().push(accessed);
    }
    for accesses in registers.values_mut() {
        settle(accesses);
    }
    registers
}

/// Resolves writes with an unknown outcome where other operations allow it. Each one that remains can double
/// the search space.
pub(super) fn settle(accesses: &mut Vec<IndexedAccess>) {
    // For each value, the earliest completion of an operation that observed it, and the number of possible
    // writers.
    let mut observed: BTreeMap<i64, u64> = BTreeMap::new();
    let mut writers: BTreeMap<i64, u64> = BTreeMap::new();
    for (Timed { operation, ended, .. }, _) in accesses.iter() {
        if let Some(number) = operation.observed() {
            observed.entry(number).and_modify(|first| *first = (*first).min(*ended)).or_insert(*ended);
        }
        if let Some(number) = operation.written() {
            *writers.entry(number).or_default() += 1;
        }
    }
    accesses.retain_mut(|(access, _)| {
        let unknown = access.operation.written().filter(|_| access.ended == u64::MAX);
        let Some(number) = unknown else { return true };
        // A write that no operation observed may as well not have happened.
        let Some(first) = observed.get(&number) else { return false };
        if writers[&number] == 1 {
            access.ended = *first;
        }
        true
    });
}

fn timed<A, B>(operation: &Operation<A, B>, access: Access) -> IndexedAccess {
    (Timed { operation: access, began: operation.began, ended: operation.ended() }, operation.index)
}

#[cfg(test)]
mod tests {
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use crate::history::Kind::{self, Fail, Info, Ok};
    use expect_test::{Expect, expect};
    use serde_json::{Value, json};

    type Call = (&'static str, std::ops::Range<u64>, Value, Kind);

    fn check(calls: &[Call], expected: &Expect) {
        let mut history = TestHistory::new();
        for (f, when, value, kind) in calls {
            history.op(f, when.clone(), value, (*kind, value));
        }
        expected.assert_eq(&history.result(Check::Registers));
    }

    #[test]
    fn a_read_sees_the_latest_write_or_one_that_overlaps() {
        let write = ("write", 0..10, json!(["x", 1]), Ok);
        let swap = ("cas", 20..30, json!(["x", [1, 2]]), Ok);
        let read = |when, seen| ("read", when, json!(["x", seen]), Ok);
        let fine = [write.clone(), swap.clone(), read(25..35, 1), read(25..36, 2), read(36..37, 2)];
        check(&fine, &expect!["Valid: 1 registers are linearizable over 5 operations"]);
        let stale = [write.clone(), swap.clone(), read(31..40, 1)];
        check(&stale, &expect!["Invalid: register x is not linearizable: Read(Some(1)) fits nowhere"]);
        let back = [write, swap, read(21..22, 2), read(23..24, 1)];
        check(&back, &expect!["Invalid: register x is not linearizable: Read(Some(1)) fits nowhere"]);
    }

    #[test]
    fn a_register_that_was_written_is_never_gone() {
        let write = |when| ("write", when, json!(["x", 1]), Ok);
        let read = |when| ("read", when, json!(["x", Value::Null]), Ok);
        check(
            &[write(0..10), read(20..30)],
            &expect!["Invalid: register x is not linearizable: Read(None) fits nowhere"],
        );
        check(
            &[write(0..10), read(9..30)],
            &expect!["Valid: 1 registers are linearizable over 2 operations"],
        );
    }

    #[test]
    fn an_unknown_write_may_take_effect_later_and_a_failed_one_never() {
        let read = |when, seen| ("read", when, json!(["x", seen]), Ok);
        let write = |kind| ("write", 0..10, json!(["x", 1]), kind);
        let late = [write(Info), read(20..30, Value::Null), read(40..50, json!(1))];
        check(&late, &expect!["Valid: 1 registers are linearizable over 3 operations"]);
        check(
            &[write(Fail), read(20..30, json!(1))],
            &expect!["Invalid: register x is not linearizable: Read(Some(1)) fits nowhere"],
        );
    }

    #[test]
    fn only_one_of_two_swaps_of_the_same_value_succeeds() {
        let swap = |when, new, kind| ("cas", when, json!(["x", [1, new]]), kind);
        let write = ("write", 0..10, json!(["x", 1]), Ok);
        check(
            &[write.clone(), swap(20..30, 2, Ok), swap(20..30, 3, Fail)],
            &expect!["Valid: 1 registers are linearizable over 2 operations"],
        );
        check(
            &[write, swap(20..30, 2, Ok), swap(20..30, 3, Ok)],
            &expect!["Invalid: register x is not linearizable: Swap { expected: 1, new: 3 } fits nowhere"],
        );
    }
}
