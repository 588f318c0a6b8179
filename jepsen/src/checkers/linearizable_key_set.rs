//! Checks that the set of API keys is linearizable.
//!
//! A list must contain every key that was added before it, and no key that was never added. Of any two lists,
//! one must be a subset of the other.

use super::indexed_history::IndexedHistory;
use super::{Check, Finding};
use crate::history::event_payload_types::{Element, FindResult};
use crate::history::pair_invocations_with_completions::Operation;
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};

type Adds<'c> = BTreeMap<Element, &'c Operation<Element, IgnoredAny>>;

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let twice = run.lists.iter().find(|list| list.done().is_some_and(|seen| has_any_twice(seen)));
    if let Some(list) = twice {
        return Some(Finding::invalid(Check::KeySet, "a key was listed twice".to_owned(), vec![list.index]));
    }
    let lists = run.lists.iter().filter_map(|list| Some((list, list.done()?.iter().copied().collect())));
    let mut lists: Vec<(_, BTreeSet<u64>)> = lists.collect();
    let adds: Adds<'_> = run.adds.iter().map(|add| (add.input, add)).collect();
    let invalid = |text, indices| Some(Finding::invalid(Check::KeySet, text, indices));
    if let Some((text, indices)) = run.finds.iter().find_map(|find| wrong_lookup(find, &adds)) {
        return invalid(text, indices);
    }
    if lists.is_empty() {
        return (!adds.is_empty()).then(|| Finding::unknown(Check::KeySet, "no list succeeded".to_owned()));
    }
    for (list, seen) in &lists {
        if let Some(key) = seen.iter().find(|key| !may_be_added(&adds, **key, list.ended())) {
            return invalid(format!("key {key} was listed and never added"), vec![list.index]);
        }
        // A list that contains a key must contain every key that existed when that key was added.
        let known =
            seen.iter().filter_map(|key| adds.get(key)).map(|add| add.began).fold(list.began, u64::max);
        let missed = |add: &&_| is_done_before(*add, known) && !seen.contains(&add.input);
        if let Some(add) = run.adds.iter().find(missed) {
            return invalid(
                format!("key {} was added and not listed later", add.input),
                vec![list.index, add.index],
            );
        }
    }
    lists.sort_by_key(|(list, seen)| (seen.len(), list.began));
    for two in lists.windows(2) {
        let [(smaller, few), (larger, many)] = two else { continue };
        if !few.is_subset(many) {
            let text = "two lists each miss a key that the other one has".to_owned();
            return invalid(text, vec![smaller.index, larger.index]);
        }
    }
    for (list, seen) in &lists {
        let lost =
            lists.iter().find(|(earlier, more)| earlier.ended() < list.began && more.len() > seen.len());
        if let Some((earlier, _)) = lost {
            return invalid("a key was listed, and not later".to_owned(), vec![list.index, earlier.index]);
        }
    }
    let text = format!("{} lists agree on the order of {} adds", lists.len(), adds.len());
    run.stuck(Check::KeySet, "change", &run.adds)
        .or_else(|| run.stuck(Check::KeySet, "list", &run.lists))
        .or(Some(Finding::valid(Check::KeySet, text)))
}

/// Returns a description of a wrong `find` result, and the history indices that show it.
fn wrong_lookup(find: &Operation<Element, FindResult>, adds: &Adds<'_>) -> Option<(String, Vec<usize>)> {
    let &(key, is_present) = find.done()?;
    if is_present {
        let is_phantom = !may_be_added(adds, key, find.ended());
        return is_phantom.then(|| (format!("key {key} was found and never added"), vec![find.index]));
    }
    let add = adds.get(&key).filter(|add| is_done_before(add, find.began))?;
    Some((format!("key {key} was added and not found later"), vec![find.index, add.index]))
}

fn may_be_added(adds: &Adds<'_>, key: Element, by: u64) -> bool {
    adds.get(&key).is_some_and(|add| add.began <= by && add.may_be_done())
}

fn has_any_twice(keys: &[u64]) -> bool {
    keys.iter().collect::<BTreeSet<_>>().len() < keys.len()
}

fn is_done_before<A, B>(add: &Operation<A, B>, instant: u64) -> bool {
    add.done().is_some() && add.ended() < instant
}

#[cfg(test)]
mod tests {
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use crate::history::Kind;
    use crate::history::event_payload_types::Effect;
    use expect_test::expect;
    use serde_json::json;

    #[test]
    fn a_key_that_was_added_is_found() {
        let found = |when: std::ops::Range<u64>, is_present: bool| {
            let mut history = TestHistory::new();
            history.op("add", 0..10, 1, (Kind::Ok, 1));
            history.op("list", 0..20, json!(null), (Kind::Ok, json!([1])));
            history.op("find", when, 1, (Kind::Ok, (1, is_present)));
            history.result(Check::KeySet)
        };
        expect!["Valid: 1 lists agree on the order of 1 adds"].assert_eq(&found(11..20, true));
        expect!["Valid: 1 lists agree on the order of 1 adds"].assert_eq(&found(9..20, false));
        expect!["Invalid: key 1 was added and not found later"].assert_eq(&found(11..20, false));
    }

    #[test]
    fn single_lookups_are_checked_without_a_list() {
        let found = |added: Kind, is_present: bool| {
            let mut history = TestHistory::new();
            history.op("add", 0..10, 1, (added, 1));
            history.op("find", 11..20, 1, (Kind::Ok, (1, is_present)));
            history.result(Check::KeySet)
        };
        expect!["Invalid: key 1 was added and not found later"].assert_eq(&found(Kind::Ok, false));
        expect!["Invalid: key 1 was found and never added"].assert_eq(&found(Kind::Fail, true));
        expect!["Unknown: no list succeeded"].assert_eq(&found(Kind::Info, true));
    }

    #[test]
    fn failing_reads_after_the_faults_may_hide_a_loss() {
        let mut history = TestHistory::new();
        let mut round = |at: u64, read: Kind| {
            history.op("add", at..at + 1, at, (Kind::Ok, at));
            history.op("write", at..at + 1, json!(["x", at]), (Kind::Ok, json!(["x", at])));
            history.op("list", at + 2..at + 3, json!(null), (read, json!([at])));
            history.op("read", at + 2..at + 3, json!(["x", null]), (read, json!(["x", at])));
        };
        round(0, Kind::Ok);
        round(1_000, Kind::Fail);
        history.fault("kill", 100..200, &["n1"], Effect::Crashed);
        expect!["Unknown: every attempt to list failed after the last fault"]
            .assert_eq(&history.result(Check::KeySet));
        expect!["Unknown: every attempt to read failed after the last fault"]
            .assert_eq(&history.result(Check::Registers));
    }

    #[test]
    fn keys_can_be_added_when_all_faults_are_over() {
        let after = |changes: &[(u64, Kind)]| {
            let mut history = TestHistory::new();
            history.op("add", 0..10, 1, (Kind::Ok, 1));
            history.op("write", 0..10, json!(["x", 0]), (Kind::Ok, json!(["x", 0])));
            history.fault("kill", 100..200, &["n1"], Effect::Crashed);
            for (at, kind) in changes {
                history.op("add", *at..at + 900, at, (*kind, at));
                history.op("write", *at..at + 900, json!(["x", at]), (*kind, json!(["x", at])));
            }
            history.op("list", 90_000..90_009, json!(null), (Kind::Ok, json!([1])));
            history
        };
        expect!["Unknown: no attempt to change after the last fault"]
            .assert_eq(&after(&[]).result(Check::KeySet));
        expect!["Unknown: every attempt to change failed after the last fault"]
            .assert_eq(&after(&[(1_000, Kind::Fail)]).result(Check::KeySet));
        let stuck = after(&[(1_000, Kind::Fail), (30_000, Kind::Info)]);
        expect!["Invalid: every attempt to change failed after the last fault"]
            .assert_eq(&stuck.result(Check::KeySet));
        expect!["Invalid: every attempt to change failed after the last fault"]
            .assert_eq(&stuck.result(Check::Registers));
    }
}
