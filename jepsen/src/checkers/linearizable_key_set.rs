//! The set of keys behaves as if there were one copy of it: whoever lists it sees all that was added before, nothing that was not, and nobody sees what
//! another one misses and the other way round.

use super::indexed_history::Case;
use super::{Check, Finding};
use crate::history::event_values::{Element, Sought};
use crate::history::operations::Operation;
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};

type Adds<'c> = BTreeMap<Element, &'c Operation<Element, IgnoredAny>>;

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let twice = case.lists.iter().find(|list| list.done().is_some_and(|seen| has_any_twice(seen)));
    if let Some(list) = twice {
        return Some(Finding::invalid(Check::KeySet, "a key was listed twice".to_owned(), vec![list.place]));
    }
    let lists = case.lists.iter().filter_map(|list| Some((list, list.done()?.iter().copied().collect())));
    let mut lists: Vec<(_, BTreeSet<u64>)> = lists.collect();
    let adds: Adds<'_> = case.adds.iter().map(|add| (add.asked, add)).collect();
    let invalid = |what, places| Some(Finding::invalid(Check::KeySet, what, places));
    if let Some((what, places)) = case.finds.iter().find_map(|find| misfound(find, &adds)) {
        return invalid(what, places);
    }
    if lists.is_empty() {
        return (!adds.is_empty()).then(|| Finding::unknown(Check::KeySet, "nobody saw a list".to_owned()));
    }
    for (list, seen) in &lists {
        if let Some(key) = seen.iter().find(|key| !may_be_added(&adds, **key, list.ended())) {
            return invalid(format!("key {key} was listed and never added"), vec![list.place]);
        }
        // Whoever sees a key sees all that were there when it was added.
        let known =
            seen.iter().filter_map(|key| adds.get(key)).map(|add| add.began).fold(list.began, u64::max);
        let missed = |add: &&_| is_done_before(*add, known) && !seen.contains(&add.asked);
        if let Some(add) = case.adds.iter().find(missed) {
            return invalid(
                format!("key {} was added and not listed later", add.asked),
                vec![list.place, add.place],
            );
        }
    }
    lists.sort_by_key(|(list, seen)| (seen.len(), list.began));
    for two in lists.windows(2) {
        let [(smaller, few), (larger, many)] = two else { continue };
        if !few.is_subset(many) {
            let what = "two lists each miss a key that the other one has".to_owned();
            return invalid(what, vec![smaller.place, larger.place]);
        }
    }
    for (list, seen) in &lists {
        let lost =
            lists.iter().find(|(earlier, more)| earlier.ended() < list.began && more.len() > seen.len());
        if let Some((earlier, _)) = lost {
            return invalid("a key was listed, and not later".to_owned(), vec![list.place, earlier.place]);
        }
    }
    let what = format!("{} lists agree on the order in which {} keys were added", lists.len(), adds.len());
    case.stuck(Check::KeySet, "change", &case.adds)
        .or_else(|| case.stuck(Check::KeySet, "list", &case.lists))
        .or(Some(Finding::valid(Check::KeySet, what)))
}

/// What is wrong with what was said of one key, and which operations show it.
fn misfound(find: &Operation<Element, Sought>, adds: &Adds<'_>) -> Option<(String, Vec<usize>)> {
    let &(key, is_there) = find.done()?;
    if is_there {
        let is_phantom = !may_be_added(adds, key, find.ended());
        return is_phantom.then(|| (format!("key {key} was found and never added"), vec![find.place]));
    }
    let add = adds.get(&key).filter(|add| is_done_before(add, find.began))?;
    Some((format!("key {key} was added and not found later"), vec![find.place, add.place]))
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
    use super::super::test_history::Script;
    use super::*;
    use crate::history::Kind;
    use crate::history::event_values::Effect;
    use expect_test::expect;
    use serde_json::json;

    #[test]
    fn a_key_that_was_added_is_found() {
        let found = |when: std::ops::Range<u64>, is_there: bool| {
            let mut script = Script::new();
            script.call("add", 0..10, 1, (Kind::Ok, 1));
            script.call("list", 0..20, json!(null), (Kind::Ok, json!([1])));
            script.call("find", when, 1, (Kind::Ok, (1, is_there)));
            script.judged(Check::KeySet)
        };
        expect!["Valid: 1 lists agree on the order in which 1 keys were added"]
            .assert_eq(&found(11..20, true));
        expect!["Valid: 1 lists agree on the order in which 1 keys were added"]
            .assert_eq(&found(9..20, false));
        expect!["Invalid: key 1 was added and not found later"].assert_eq(&found(11..20, false));
    }

    #[test]
    fn keys_that_are_sought_one_by_one_are_judged_without_a_list() {
        let found = |added: Kind, is_there: bool| {
            let mut script = Script::new();
            script.call("add", 0..10, 1, (added, 1));
            script.call("find", 11..20, 1, (Kind::Ok, (1, is_there)));
            script.judged(Check::KeySet)
        };
        expect!["Invalid: key 1 was added and not found later"].assert_eq(&found(Kind::Ok, false));
        expect!["Invalid: key 1 was found and never added"].assert_eq(&found(Kind::Fail, true));
        expect!["Unknown: nobody saw a list"].assert_eq(&found(Kind::Info, true));
    }

    #[test]
    fn what_nobody_could_read_after_the_faults_may_be_lost() {
        let mut script = Script::new();
        let mut round = |at: u64, read: Kind| {
            script.call("add", at..at + 1, at, (Kind::Ok, at));
            script.call("write", at..at + 1, json!(["x", at]), (Kind::Ok, json!(["x", at])));
            script.call("list", at + 2..at + 3, json!(null), (read, json!([at])));
            script.call("read", at + 2..at + 3, json!(["x", null]), (read, json!(["x", at])));
        };
        round(0, Kind::Ok);
        round(1_000, Kind::Fail);
        script.fault("kill", 100..200, &["n1"], Effect::Crashed);
        expect!["Unknown: nobody could list anything any more after the last fault"]
            .assert_eq(&script.judged(Check::KeySet));
        expect!["Unknown: nobody could read anything any more after the last fault"]
            .assert_eq(&script.judged(Check::Registers));
    }

    #[test]
    fn keys_can_be_added_when_all_faults_are_over() {
        let after = |changes: &[(u64, Kind)]| {
            let mut script = Script::new();
            script.call("add", 0..10, 1, (Kind::Ok, 1));
            script.call("write", 0..10, json!(["x", 0]), (Kind::Ok, json!(["x", 0])));
            script.fault("kill", 100..200, &["n1"], Effect::Crashed);
            for (at, kind) in changes {
                script.call("add", *at..at + 900, at, (*kind, at));
                script.call("write", *at..at + 900, json!(["x", at]), (*kind, json!(["x", at])));
            }
            script.call("list", 90_000..90_009, json!(null), (Kind::Ok, json!([1])));
            script
        };
        expect!["Unknown: nobody tried to change anything after the last fault"]
            .assert_eq(&after(&[]).judged(Check::KeySet));
        expect!["Unknown: nobody could change anything any more after the last fault"]
            .assert_eq(&after(&[(1_000, Kind::Fail)]).judged(Check::KeySet));
        let stuck = after(&[(1_000, Kind::Fail), (30_000, Kind::Info)]);
        expect!["Invalid: nobody could change anything any more after the last fault"]
            .assert_eq(&stuck.judged(Check::KeySet));
        expect!["Invalid: nobody could change anything any more after the last fault"]
            .assert_eq(&stuck.judged(Check::Registers));
    }
}
