//! Registers with compare-and-set: each behaves as if there were one copy of it, whichever nodes are asked.

use super::indexed_history::Case;
use super::linearizability_search::{self, Deed, Order, Timed};
use super::{Check, Finding};
use crate::history::operations::Operation;
use std::collections::BTreeMap;

/// What was done to one register, and what it said.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read(Option<i64>),
    Write(i64),
    Swap { there: i64, instead: i64 },
}

impl Access {
    /// The number that must have been there.
    const fn met(self) -> Option<i64> {
        match self {
            Self::Read(seen) => seen,
            Self::Swap { there, .. } => Some(there),
            Self::Write(_) => None,
        }
    }

    /// The number that is there afterwards, if it was another one before.
    const fn written(self) -> Option<i64> {
        match self {
            Self::Read(_) => None,
            Self::Swap { instead, .. } => Some(instead),
            Self::Write(number) => Some(number),
        }
    }
}

impl Deed for Access {
    fn only_looks(&self) -> bool {
        matches!(self, Self::Read(_))
    }
}

/// What the register has afterwards, if it would have done that.
pub(super) fn step(has: &Option<i64>, access: &Access) -> Option<Option<i64>> {
    match *access {
        Access::Read(seen) => (seen == *has).then_some(*has),
        Access::Write(number) => Some(Some(number)),
        Access::Swap { there, instead } => (*has == Some(there)).then_some(Some(instead)),
    }
}

/// One access, and its place in the history.
pub(super) type Accessed = (Timed<Access>, usize);

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let registers = accesses(case);
    let n_accesses: usize = registers.values().map(Vec::len).sum();
    let mut too_long = Vec::new();
    for (name, accesses) in &registers {
        let timed: Vec<_> = accesses.iter().map(|(timed, _)| timed.clone()).collect();
        match linearizability_search::order(&timed, &None, step, case.expectations.search_steps_max) {
            Order::Found => {}
            Order::TooLong => too_long.push(name.as_str()),
            Order::Impossible { stuck } => {
                let what = format!(
                    "no order explains what register {name} said: {:?} fits nowhere",
                    timed[stuck].operation
                );
                return Some(Finding::invalid(Check::Registers, what, vec![accesses[stuck].1]));
            }
        }
    }
    if !too_long.is_empty() {
        let what = format!("too much overlapped to find an order for {}", too_long.join(", "));
        return Some(Finding::unknown(Check::Registers, what));
    }
    let what = format!("{} registers behaved like one copy each in {n_accesses} operations", registers.len());
    let finding = || {
        case.stuck(Check::Registers, "change", &case.writes)
            .or_else(|| case.stuck(Check::Registers, "read", &case.reads))
            .unwrap_or_else(|| Finding::valid(Check::Registers, what))
    };
    (n_accesses > 0).then(finding)
}

fn accesses(case: &Case<'_>) -> BTreeMap<String, Vec<Accessed>> {
    let reads = case.reads.iter().filter_map(|read| {
        let (name, seen) = read.done()?;
        Some((name, timed(read, Access::Read(*seen))))
    });
    let writes = case.writes.iter().filter(|write| write.may_be_done()).filter_map(|write| {
        let (name, number) = &write.asked;
        Some((name, timed(write, Access::Write((*number)?))))
    });
    let swaps = case.swaps.iter().filter(|swap| swap.may_be_done()).map(|swap| {
        let (name, (there, instead)) = &swap.asked;
        (name, timed(swap, Access::Swap { there: *there, instead: *instead }))
    });
    let mut registers: BTreeMap<String, Vec<Accessed>> = BTreeMap::new();
    for (name, accessed) in reads.chain(writes).chain(swaps) {
        registers.entry(name.clone()).or_default().push(accessed);
    }
    for accesses in registers.values_mut() {
        settle(accesses);
    }
    registers
}

/// Makes unclear writes certain, as far as others saw of them: each that is left could double what a search has to look at.
pub(super) fn settle(accesses: &mut Vec<Accessed>) {
    // For each number the earliest end of whoever met it, and how many may have written it.
    let mut met: BTreeMap<i64, u64> = BTreeMap::new();
    let mut writers: BTreeMap<i64, u64> = BTreeMap::new();
    for (Timed { operation, ended, .. }, _) in accesses.iter() {
        if let Some(number) = operation.met() {
            met.entry(number).and_modify(|first| *first = (*first).min(*ended)).or_insert(*ended);
        }
        if let Some(number) = operation.written() {
            *writers.entry(number).or_default() += 1;
        }
    }
    accesses.retain_mut(|(access, _)| {
        let unclear = access.operation.written().filter(|_| access.ended == u64::MAX);
        let Some(number) = unclear else { return true };
        // What nobody met can as well not have been there.
        let Some(first) = met.get(&number) else { return false };
        if writers[&number] == 1 {
            access.ended = *first;
        }
        true
    });
}

fn timed<A, B>(operation: &Operation<A, B>, access: Access) -> Accessed {
    (Timed { operation: access, began: operation.began, ended: operation.ended() }, operation.place)
}

#[cfg(test)]
mod tests {
    use super::super::test_history::Script;
    use super::*;
    use crate::history::Kind::{self, Fail, Info, Ok};
    use expect_test::{Expect, expect};
    use serde_json::{Value, json};

    type Call = (&'static str, std::ops::Range<u64>, Value, Kind);

    fn check(calls: &[Call], expected: &Expect) {
        let mut script = Script::new();
        for (f, when, value, kind) in calls {
            script.call(f, when.clone(), value, (*kind, value));
        }
        expected.assert_eq(&script.judged(Check::Registers));
    }

    #[test]
    fn a_read_sees_the_latest_write_or_one_that_overlaps() {
        let write = ("write", 0..10, json!(["x", 1]), Ok);
        let swap = ("cas", 20..30, json!(["x", [1, 2]]), Ok);
        let read = |when, seen| ("read", when, json!(["x", seen]), Ok);
        let fine = [write.clone(), swap.clone(), read(25..35, 1), read(25..36, 2), read(36..37, 2)];
        check(&fine, &expect!["Valid: 1 registers behaved like one copy each in 5 operations"]);
        let stale = [write.clone(), swap.clone(), read(31..40, 1)];
        check(
            &stale,
            &expect!["Invalid: no order explains what register x said: Read(Some(1)) fits nowhere"],
        );
        let back = [write, swap, read(21..22, 2), read(23..24, 1)];
        check(&back, &expect!["Invalid: no order explains what register x said: Read(Some(1)) fits nowhere"]);
    }

    #[test]
    fn a_register_that_was_written_is_never_gone() {
        let write = |when| ("write", when, json!(["x", 1]), Ok);
        let read = |when| ("read", when, json!(["x", Value::Null]), Ok);
        check(
            &[write(0..10), read(20..30)],
            &expect!["Invalid: no order explains what register x said: Read(None) fits nowhere"],
        );
        check(
            &[write(0..10), read(9..30)],
            &expect!["Valid: 1 registers behaved like one copy each in 2 operations"],
        );
    }

    #[test]
    fn an_unclear_write_may_take_effect_later_and_a_refused_one_never() {
        let read = |when, seen| ("read", when, json!(["x", seen]), Ok);
        let write = |kind| ("write", 0..10, json!(["x", 1]), kind);
        let late = [write(Info), read(20..30, Value::Null), read(40..50, json!(1))];
        check(&late, &expect!["Valid: 1 registers behaved like one copy each in 3 operations"]);
        check(
            &[write(Fail), read(20..30, json!(1))],
            &expect!["Invalid: no order explains what register x said: Read(Some(1)) fits nowhere"],
        );
    }

    #[test]
    fn of_two_swaps_of_one_number_one_is_refused() {
        let swap = |when, instead, kind| ("cas", when, json!(["x", [1, instead]]), kind);
        let write = ("write", 0..10, json!(["x", 1]), Ok);
        check(
            &[write.clone(), swap(20..30, 2, Ok), swap(20..30, 3, Fail)],
            &expect!["Valid: 1 registers behaved like one copy each in 2 operations"],
        );
        check(
            &[write, swap(20..30, 2, Ok), swap(20..30, 3, Ok)],
            &expect![
                "Invalid: no order explains what register x said: Swap { there: 1, instead: 3 } fits nowhere"
            ],
        );
    }
}
