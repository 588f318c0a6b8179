//! Checks that a run had enough end users for the verdicts on their budgets to mean something.
//!
//! Only end users who were served count. Some of them must have reached their limit, some must have sent
//! their first requests to several nodes at once, and some must have come back after a fault.

use super::indexed_history::IndexedHistory;
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding};
use std::collections::BTreeMap;

/// Each of the three cases needs one in this many of the required end users.
const ONE_IN: u64 = 20;
/// The denials that do not say that a budget is spent.
const UNSPENT_CODES: [&str; 3] = ["budget_held", "budget_in_doubt", "request_exceeds_budget"];

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let mut users: BTreeMap<&str, Vec<&ClientRequest>> = BTreeMap::new();
    for request in &run.requests {
        if let Some(user) = &request.op.input.end_user {
            users.entry(user).or_default().push(request);
        }
    }
    users.retain(|_, requests| first_served(requests).is_some());
    if users.is_empty() {
        return None;
    }
    let count = |holds: &dyn Fn(&[&ClientRequest]) -> bool| users.values().filter(|it| holds(it)).count();
    let (all, some) = (run.expectations.end_users_min, run.expectations.end_users_min.div_ceil(ONE_IN));
    let returns_min = if run.faults.is_empty() { 0 } else { some };
    let counts = [
        (users.len(), all, "end users were served"),
        (count(&reached_limit), some, "reached their limit"),
        (count(&began_concurrently), some, "began on several nodes at once"),
        (count(&|requests| came_back(run, requests)), returns_min, "came back after a fault"),
    ];
    let finding = match counts.iter().find(|(found, least, _)| (*found as u64) < *least) {
        Some((found, least, what)) => {
            Finding::unknown(Check::EndUsers, format!("only {found} {what}, and {least} are required"))
        }
        None => {
            let text = counts.map(|(found, _, what)| format!("{found} {what}")).join(", ");
            Finding::valid(Check::EndUsers, text)
        }
    };
    Some(finding.measured("end_users", users.len() as f64))
}

/// Returns the time of an end user's first complete response.
fn first_served(requests: &[&ClientRequest]) -> Option<u64> {
    requests.iter().filter(|request| request.op.done().is_some()).map(|request| request.op.ended()).min()
}

fn reached_limit(requests: &[&ClientRequest]) -> bool {
    let mut codes = requests.iter().filter_map(|request| request.denied()?.code.as_deref());
    codes.any(|code| !UNSPENT_CODES.contains(&code))
}

fn began_concurrently(requests: &[&ClientRequest]) -> bool {
    let [first, later @ ..] = requests else { return false };
    let races = |other: &&ClientRequest| other.op.began < first.op.ended() && other.op.node != first.op.node;
    first.is_answered() && later.iter().any(|other| other.is_answered() && races(other))
}

/// Returns whether an end user was served before a fault was healed, and got another answer afterwards.
fn came_back(run: &IndexedHistory<'_>, requests: &[&ClientRequest]) -> bool {
    let last = requests.iter().rfind(|request| request.is_answered());
    let Some((served, last)) = first_served(requests).zip(last) else { return false };
    let mut faults = run.faults.iter().filter(|fault| fault.was_injected());
    faults.any(|fault| served <= fault.healed.0 && fault.healed.1 <= last.op.began)
}

#[cfg(test)]
mod tests {
    use super::super::Verdict;
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use crate::history::event_payload_types::{Effect, Span, Unit};
    use expect_test::expect;

    const SPENT: &str = "credit_balance_exhausted";

    /// Adds an end user with a limit of two requests, who is served concurrently on `nodes` and is later denied.
    /// The ledger ends up with `used`.
    fn visit(history: &mut TestHistory, user: &'static str, nodes: &[&'static str], used: u64) {
        history.end_user = Some(user);
        history.budget(user, Unit::Requests, Span::Lifetime, 2);
        for (number, node) in nodes.iter().enumerate() {
            history.node = node;
            history.served(&format!("{user}-{number}"), 0..10, &[(user, 1)], 5);
        }
        history.rejected(&format!("{user}-last"), 100..110, &[(user, 1)], SPENT);
        history.explain(user, 9_000..9_001, used, |_| ());
    }

    #[test]
    fn a_run_needs_enough_end_users_and_some_of_each_case() {
        let mut history = TestHistory::new();
        history.expectations.end_users_min = 2;
        history.fault("kill", 200..300, &["n1"], Effect::Crashed);
        let result = |history: &TestHistory| history.result(Check::EndUsers);
        visit(&mut history, "never-served", &[], 0);
        history.end_user = Some("ann");
        history.served("a1", 0..10, &[], 5);
        expect!["Unknown: only 1 end users were served, and 2 are required"].assert_eq(&result(&history));
        history.end_user = Some("bob");
        history.served("b1", 0..10, &[], 5);
        history.rejected("b2", 20..30, &[], "budget_held");
        expect!["Unknown: only 0 reached their limit, and 1 are required"].assert_eq(&result(&history));
        visit(&mut history, "cat", &["n1", "n1"], 2);
        assert!(result(&history).starts_with("Unknown: only 0 began on several nodes"));
        visit(&mut history, "dan", &["n1", "n2"], 2);
        expect!["Unknown: only 0 came back after a fault, and 1 are required"].assert_eq(&result(&history));
        history.rejected("again", 400..410, &[("dan", 1)], SPENT);
        assert_eq!(history.verdict(Check::EndUsers), Verdict::Valid);
    }

    #[test]
    fn the_budget_checkers_find_one_wronged_end_user_among_others() {
        let result = |check, nodes: &[&'static str], used| {
            let mut history = TestHistory::new();
            visit(&mut history, "ann", &["n1", "n2"], 2);
            visit(&mut history, "bob", nodes, used);
            visit(&mut history, "cat", &["n1", "n2"], 2);
            history.fault("power", 50..60, &["n1"], Effect::Crashed);
            history.result(check)
        };
        for check in [Check::NeverOver, Check::NoFalseDenial, Check::Conservation] {
            assert!(result(check, &["n1", "n2"], 2).starts_with("Valid"), "{check:?}");
        }
        expect!["Invalid: G1: 3 of bob billed by 0.001 s, but only 2 allowed"].assert_eq(&result(
            Check::NeverOver,
            &["n1", "n2", "n3"],
            2,
        ));
        expect!["Invalid: G2: bob-last wrongly got credit_balance_exhausted (bob: 1 needed, 1 left)"]
            .assert_eq(&result(Check::NoFalseDenial, &["n1"], 1));
        // A copy that the cluster has lost reads as unspent.
        expect!["Invalid: I5: bob: 2 billed, but only 0 spent"].assert_eq(&result(
            Check::Conservation,
            &["n1", "n2"],
            0,
        ));
    }
}
