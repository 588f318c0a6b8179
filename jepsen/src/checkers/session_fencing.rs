//! I4: a session that was declared dead has no effect any more, though its node lives and goes on.
//!
//! What is known of it was agreed on when it died. Every node that knows of its death says the same of it from then on, whoever is asked when.

use super::indexed_history::Case;
use super::{Check, Finding};
use crate::history::event_values::{Holder, Holding};
use std::collections::BTreeMap;

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    if let Some((name, place, session)) = frozen(case) {
        let what = format!("I1: session {session} reported the impossible of {name}, as the ledger says");
        return Some(Finding::invalid(Check::Fencing, what, vec![place]));
    }
    // With the instant at which that was known.
    let mut dead: BTreeMap<(&str, u64), (u64, &Holding)> = BTreeMap::new();
    let mut n_seen_again = 0_u64;
    for (name, budget) in case.budgets.iter().filter(|(_, budget)| budget.counts_for_ever()) {
        let reads = budget.books.iter().filter_map(|read| Some((read, &read.done()?.holdings)));
        for (read, held) in reads.flat_map(|(read, held)| held.iter().map(move |held| (read, held))) {
            let Some(&(since, known)) = dead.get(&(name.as_str(), held.session)) else {
                if held.state == Holder::InDoubt {
                    dead.insert((name, held.session), (read.ended(), held));
                }
                continue;
            };
            // Who asked before the other one had its answer may have been told of an earlier state.
            if held.state == Holder::Other && read.began <= since {
                continue;
            }
            if held.state == Holder::Other {
                let what = format!(
                    "I4: session {} was dead, and lives again: it had used {} of {} of {name}, then {} of {}",
                    held.session, known.used, known.granted, held.used, held.granted
                );
                return Some(Finding::invalid(Check::Fencing, what, vec![read.place]));
            }
            if known != held {
                let Holding { session, used, granted, .. } = held;
                let what = format!(
                    "I4: session {session} is dead, and first had used {} of {} of {name}, then {used} of {granted}",
                    known.used, known.granted
                );
                return Some(Finding::invalid(Check::Fencing, what, vec![read.place]));
            }
            n_seen_again += 1;
        }
    }
    let what = format!("{} grants of dead sessions stayed as they were", dead.len());
    (n_seen_again > 0).then(|| Finding::valid(Check::Fencing, what))
}

/// A session that the ledger believes no more: its budget, where that was said, and its number.
fn frozen<'c>(case: &'c Case<'_>) -> Option<(&'c str, usize, u64)> {
    let reads =
        case.budgets.iter().flat_map(|(name, budget)| budget.books.iter().map(move |read| (name, read)));
    let mut frozen = reads.filter_map(|(name, read)| {
        let held = read.done()?.holdings.iter().find(|held| held.state == Holder::Frozen)?;
        Some((name.as_str(), read.place, held.session))
    });
    frozen.next()
}

#[cfg(test)]
mod tests {
    use super::super::test_history::Script;
    use super::*;
    use crate::history::event_values::{Span, Unit};
    use expect_test::{Expect, expect};

    fn check(reads: &[(Holder, u64)], expected: &Expect) {
        let mut script = Script::new();
        script.budget("b", Unit::Requests, Span::Lifetime, 1_000);
        for (number, (state, used)) in (0..).zip(reads) {
            let (held, time) = (Holding { session: 3, state: *state, used: *used, granted: 64 }, number * 10);
            script.books("b", time..time + 1, *used, |books| books.holdings = vec![held.clone()]);
        }
        expected.assert_eq(&script.judged(Check::Fencing));
    }

    #[test]
    fn the_dead_spend_no_more() {
        use Holder::{InDoubt, Other};
        check(
            &[(Other, 5), (InDoubt, 7), (InDoubt, 7)],
            &expect!["Valid: 1 grants of dead sessions stayed as they were"],
        );
        check(
            &[(InDoubt, 7), (InDoubt, 9)],
            &expect!["Invalid: I4: session 3 is dead, and first had used 7 of 64 of b, then 9 of 64"],
        );
        check(
            &[(InDoubt, 7), (InDoubt, 7), (Other, 40)],
            &expect![
                "Invalid: I4: session 3 was dead, and lives again: it had used 7 of 64 of b, then 40 of 64"
            ],
        );
        check(&[(Other, 7), (Other, 9)], &expect!["Unknown: the run has nothing to judge it by"]);
        check(&[(InDoubt, 7)], &expect!["Unknown: the run has nothing to judge it by"]);
    }

    #[test]
    fn a_session_that_the_ledger_froze_is_a_mistake_in_any_budget() {
        for span in [Span::Lifetime, Span::BucketMs(1_000)] {
            let mut script = Script::new();
            script.budget("b", Unit::Requests, span, 100);
            script.books("b", 10..11, 1, |books| {
                books.holdings = vec![Holding { session: 3, state: Holder::Frozen, used: 1, granted: 65 }];
            });
            expect!["Invalid: I1: session 3 reported the impossible of b, as the ledger says"]
                .assert_eq(&script.judged(Check::Fencing));
        }
    }
}
