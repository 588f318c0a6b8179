//! Checks that the cluster stayed available during faults, and that it recovered afterwards (L2).

use super::fault_intervals::FaultInterval;
use super::indexed_history::IndexedHistory;
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_payload_types::Effect;
use std::collections::BTreeSet;

/// The fewest requests that a node's grant covers. A grant is worth at least 64 requests, and the node asks
/// for the next one when a quarter is left.
const GRANTED_MIN: usize = 16;
/// The time within which a node gets its next grant when there is no fault.
const CLOSE: u64 = 2_000 * MILLISECOND;

/// Checks that every running node that can reach its clients and provider serves the requests that its grants
/// cover.
pub(super) fn availability(run: &IndexedHistory<'_>) -> Option<Finding> {
    let outages = outages(run);
    let may_be_down = |request: &ClientRequest| {
        let ended = request.op.completed.unwrap_or(u64::MAX);
        let of_node = outages.iter().filter(|outage| Some(outage.node) == request.op.node.as_deref());
        of_node.into_iter().any(|outage| outage.from <= ended && request.op.began <= outage.until)
    };
    let covered = run.requests.iter().filter(|request| request.op.input.covered && !may_be_down(request));
    let covered: Vec<_> = covered.collect();
    let is_failure =
        |request: &&&ClientRequest| request.op.done().is_none() && !has_used_up_its_grant(run, request);
    let Some(request) = covered.iter().find(is_failure) else {
        let served = covered.iter().filter(|request| request.op.done().is_some());
        let is_amid_faults = |request: &&&ClientRequest| {
            let completed = request.op.completed.unwrap_or(u64::MAX);
            run.faults.is_empty()
                || run.faults.iter().any(|fault| fault.overlaps(request.op.began, completed))
        };
        let finding = match (served.clone().count(), served.filter(is_amid_faults).count()) {
            (_, 0) => {
                let text = "no covered request was served during a fault";
                Finding::unknown(Check::Availability, text.to_owned())
            }
            (served, _) => {
                let text = format!("{served} covered requests were served");
                Finding::valid(Check::Availability, text)
            }
        };
        return (!covered.is_empty()).then_some(finding);
    };
    let (id, node) = (&request.op.input.id, request.op.node.as_deref().unwrap_or_default());
    let text = format!("{id} was not served by {node} despite a grant");
    Some(Finding::invalid(Check::Availability, text, vec![request.op.index]))
}

/// Returns whether a node credibly says that its grant is used up. It must have served [`GRANTED_MIN`]
/// requests since it could last reach the ledger.
fn has_used_up_its_grant(run: &IndexedHistory<'_>, request: &ClientRequest) -> bool {
    let code = request.op.failure().and_then(|response| response.code.as_deref());
    if code != Some("quota_unavailable") {
        return false;
    }
    let faults = run.cut_off(request);
    let mut cut_off = request.op.began;
    // Merge faults that follow each other closely, because the node may get no grant between them.
    let before = |from: u64| {
        let close =
            faults.iter().filter(|(begun, over)| *begun <= from && over.saturating_add(CLOSE) >= from);
        close.map(|(begun, _)| *begun).min().filter(|begun| *begun < from)
    };
    while let Some(earlier) = before(cut_off) {
        cut_off = earlier;
    }
    let same = |other: &&ClientRequest| {
        other.op.node == request.op.node
            && other.op.input.key == request.op.input.key
            && other.op.done().is_some()
    };
    let since = run.requests.iter().filter(|other| (cut_off..request.op.began).contains(&other.op.began));
    since.filter(same).count() >= GRANTED_MIN
}

/// An interval in which a node need not respond, because a fault disables it or it is still recovering.
struct Outage<'c> {
    node: &'c str,
    from: u64,
    until: u64,
}

fn outages<'c>(run: &'c IndexedHistory<'_>) -> Vec<Outage<'c>> {
    let nodes: BTreeSet<&str> =
        run.requests.iter().filter_map(|request| request.op.node.as_deref()).collect();
    let recovery = run.expectations.recovery_max_ms * MILLISECOND;
    let disabling = run.faults.iter().filter(|fault| fault.fault.effect != Effect::Hindered);
    let outage = |fault: &FaultInterval, node: &'c str| {
        let healed = fault.healed.1;
        let until = first_response(run, node, healed).unwrap_or(healed.saturating_add(recovery));
        Outage { node, from: fault.injected.0, until }
    };
    let of_fault = |fault: &'c FaultInterval| {
        let targeted = nodes.iter().filter(|node| fault.targets(node));
        targeted.map(|node| outage(fault, node)).collect::<Vec<_>>()
    };
    disabling.flat_map(of_fault).collect()
}

/// Returns the time of a node's first answer to a request that was invoked at or after `after`.
fn first_response(run: &IndexedHistory<'_>, node: &str, after: u64) -> Option<u64> {
    let later = run.requests.iter().filter(|request| request.op.began >= after && request.is_answered());
    later
        .filter(|request| request.op.node.as_deref() == Some(node))
        .filter_map(|request| request.op.completed)
        .min()
}

/// Returns the time after which a node answered every waiting client, among the requests between `from` and
/// `until`. Returns `None` if it answered no request after its last failure.
fn steady_since(run: &IndexedHistory<'_>, node: &str, from: u64, until: u64) -> Option<u64> {
    let is_candidate = |request: &&ClientRequest| {
        let is_within =
            request.op.began >= from && request.op.completed.is_some_and(|completed| completed <= until);
        is_within && !request.op.input.leaves && request.op.node.as_deref() == Some(node)
    };
    let (failed, answered): (Vec<_>, Vec<_>) =
        run.requests.iter().filter(is_candidate).partition(|request| !request.is_answered());
    let last_failure = failed.iter().map(|request| request.op.began).max();
    let since =
        answered.iter().filter(|request| last_failure.is_none_or(|failure| request.op.began > failure));
    since.filter_map(|request| request.op.completed).min()
}

/// Checks that every node answers again in time whenever no fault is active.
pub(super) fn recovery(run: &IndexedHistory<'_>) -> Option<Finding> {
    if run.faults.is_empty() || run.requests.is_empty() {
        return None;
    }
    let most = run.expectations.recovery_max_ms * MILLISECOND;
    let run_ended = run.spans().map(|(_, completed)| completed).max().unwrap_or_default();
    let mut worst = 0;
    let mut finding = Finding::unknown(Check::Recovery, "no quiet period followed the last fault".to_owned());
    for quiet in quiet_periods(run) {
        let next = quiet.next.unwrap_or(run_ended);
        let nodes = run.plan.nodes.iter().map(|node| (node, steady_since(run, node, quiet.from, next)));
        let nodes: Vec<_> = nodes.collect();
        let latest = nodes.iter().filter_map(|(_, at)| *at).max().unwrap_or(quiet.from) - quiet.from;
        let silent = nodes.iter().find(|(_, at)| at.is_none()).map(|(node, _)| *node);
        worst = worst.max(latest);
        if latest > most || silent.is_some() && next.saturating_sub(quiet.from) > most {
            let actor = silent.map_or("a node", String::as_str);
            let text = format!("{actor} did not recover within {} s", most / 1_000_000_000);
            return Some(Finding::invalid(Check::Recovery, text, vec![quiet.index]));
        }
        // The last quiet period must show a recovery. The next fault may cut an earlier one short.
        if quiet.next.is_none() {
            finding = match silent {
                None => {
                    let worst = worst / MILLISECOND;
                    let text = format!("every node recovered within {worst} ms");
                    Finding::valid(Check::Recovery, text)
                }
                Some(node) => {
                    let text = format!("{node} had not recovered when the run ended");
                    Finding::suspicion(Check::Recovery, text, quiet.index)
                }
            };
        }
    }
    Some(finding.measured("worst_recovery_ms", (worst / MILLISECOND) as f64))
}

/// An interval without faults.
struct QuietPeriod {
    from: u64,
    /// The start of the next fault.
    next: Option<u64>,
    /// The history index of the fault that ended last.
    index: usize,
}

fn quiet_periods(run: &IndexedHistory<'_>) -> Vec<QuietPeriod> {
    let ends = run.faults.iter().filter(|fault| fault.healed.1 < u64::MAX);
    let quiet = |fault: &FaultInterval| {
        let from = fault.healed.1;
        let is_broken = run.faults.iter().any(|other| other.injected.0 <= from && other.healed.1 > from);
        let next = run.faults.iter().map(|other| other.injected.0).filter(|injected| *injected > from).min();
        (!is_broken).then_some(QuietPeriod { from, next, index: fault.index })
    };
    ends.filter_map(quiet).collect()
}

#[cfg(test)]
mod tests {
    use super::super::history_builder_for_tests::{TestHistory, planned, serve_at};
    use super::*;
    use crate::history::Kind;
    use crate::history::event_payload_types::{Plan, Response};
    use expect_test::expect;

    #[test]
    fn availability_needs_a_request_during_a_fault() {
        let covered = |began: &[u64]| {
            let mut history = planned(&[]);
            history.covered = true;
            history.fault("cut", 100..9_000, &["n1"], Effect::Hindered);
            for began in began {
                history.served(&format!("r{began}"), *began..began + 5, &[], 5);
            }
            history.result(Check::Availability)
        };
        expect!["Valid: 2 covered requests were served"].assert_eq(&covered(&[10, 200]));
        expect!["Unknown: no covered request was served during a fault"].assert_eq(&covered(&[10, 9_100]));
    }

    #[test]
    fn a_covered_request_is_served_unless_its_node_is_down() {
        let covered = |node, effect| {
            let mut history = planned(&[]);
            serve_at(&mut history, &[("n1", 0), ("n1", 100)]);
            history.fault("cut", 20..40, &["n1"], effect);
            (history.node, history.covered) = (node, true);
            history.rejected("r1", 50..60, &[], "not_fresh");
            history.result(Check::Availability)
        };
        expect!["Invalid: r1 was not served by n2 despite a grant"].assert_eq(&covered("n2", Effect::Paused));
        expect!["Invalid: r1 was not served by n1 despite a grant"]
            .assert_eq(&covered("n1", Effect::Hindered));
        // The node had not recovered yet.
        expect!["Unknown: no data for this check"].assert_eq(&covered("n1", Effect::Paused));
    }

    #[test]
    fn a_node_without_a_quorum_serves_at_least_its_grant() {
        let served = |count: u64| {
            let mut history = planned(&[]);
            history.fault("cut", 100..9_000, &["n1"], Effect::Hindered);
            history.covered = true;
            for number in 0..count {
                history.served(&format!("r{number}"), 200 + number..210 + number, &[], 5);
            }
            history.rejected("last", 8_000..8_010, &[], "quota_unavailable");
            history.result(Check::Availability)
        };
        expect!["Valid: 16 covered requests were served"].assert_eq(&served(16));
        expect!["Invalid: last was not served by n1 despite a grant"].assert_eq(&served(15));
    }

    #[test]
    fn every_node_answers_again_after_the_last_fault() {
        let served_at = |began: &[(&'static str, u64)]| {
            let mut history = planned(&[]);
            history.fault("kill", 20..40, &["n1"], Effect::Crashed);
            history.fault("cut", 30..50, &["n2"], Effect::Hindered);
            serve_at(&mut history, began);
            history.result(Check::Recovery)
        };
        expect!["Valid: every node recovered within 60 ms"].assert_eq(&served_at(&[("n1", 50), ("n2", 100)]));
        expect!["Unknown: n2 had not recovered when the run ended"]
            .assert_eq(&served_at(&[("n1", 50), ("n2", 49)]));
        expect!["Invalid: a node did not recover within 30 s"]
            .assert_eq(&served_at(&[("n1", 50), ("n2", 30_050)]));
        expect!["Invalid: n2 did not recover within 30 s"]
            .assert_eq(&served_at(&[("n1", 50), ("n1", 30_050)]));
    }

    #[test]
    fn a_node_that_responds_only_once_has_not_recovered() {
        let mut history = planned(&[]);
        history.fault("kill", 20..40, &["n1"], Effect::Crashed);
        serve_at(&mut history, &[("n1", 50), ("n2", 60), ("n2", 31_000)]);
        history.node = "n1";
        history.lost("r1", 70..10_070, &[]);
        expect!["Invalid: n1 did not recover within 30 s"].assert_eq(&history.result(Check::Recovery));
    }

    #[test]
    fn a_node_that_refuses_connections_has_not_recovered() {
        let mut history = planned(&[]);
        history.fault("power", 20..40, &["n1"], Effect::Crashed);
        serve_at(&mut history, &[("n2", 60), ("n2", 31_000)]);
        history.node = "n1";
        for began in [50, 31_000] {
            let no_connection = (Kind::Fail, Response::default());
            history.request(&format!("r{began}"), began..began + 1, &[], no_connection);
        }
        expect!["Invalid: n1 did not recover within 30 s"].assert_eq(&history.result(Check::Recovery));
    }

    #[test]
    fn a_node_that_rejects_every_request_has_not_recovered() {
        let mut history = planned(&[]);
        history.fault("power", 20..40, &[], Effect::Crashed);
        for (number, node) in (0..120).zip(["n1", "n2"].into_iter().cycle()) {
            history.node = node;
            let code = Some("model_not_allowed".to_owned());
            let response = Response { status: Some(403), code, ..Response::default() };
            let at = 1_000 + number * 500;
            history.request(&format!("r{number}"), at..at + 5, &[], (Kind::Fail, response));
        }
        expect!["Invalid: n1 did not recover within 30 s"].assert_eq(&history.result(Check::Recovery));
    }

    #[test]
    fn a_grant_is_used_up_only_where_the_ledger_is_out_of_reach() {
        let result = |nemesis: &str, nodes: &[&str]| {
            let mut history = TestHistory::new();
            let names = ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned).into();
            history.record("run", "plan", Plan { nodes: names, ..Plan::default() });
            history.fault(nemesis, 100..90_000, nodes, Effect::Hindered);
            history.covered = true;
            for number in 0..16 {
                history.served(&format!("r{number}"), 200 + number..210 + number, &[], 5);
            }
            history.rejected("last", 50_000..50_010, &[], "quota_unavailable");
            history.result(Check::Availability)
        };
        expect!["Valid: 16 covered requests were served"].assert_eq(&result("partition", &["n1", "n2"]));
        expect!["Valid: 16 covered requests were served"]
            .assert_eq(&result("partition", &["n2", "n3", "n4"]));
        expect!["Invalid: last was not served by n1 despite a grant"].assert_eq(&result("clock", &["n2"]));
        expect!["Invalid: last was not served by n1 despite a grant"].assert_eq(&result("provider", &[]));
    }
}
