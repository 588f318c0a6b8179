//! Checks that no request fails for lack of a lease or a leader, except in a long outage of its node (L4).
//!
//! Only rejections count, because a client's timeout can have other causes. That hides no outage: a node's wait
//! counts from the start of the outage, so it rejects later requests before their clients give up.

use super::fault_intervals::FaultInterval;
use super::indexed_history::IndexedHistory;
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_payload_types::Effect;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::ops::Range;

/// The errors with which a node gives up waiting.
const CODES: [&str; 3] = ["not_fresh", "not_ready", "quota_unavailable"];
/// The longest outage that is well within the default of `limits.outage_wait_ms`.
const SHORT_MAX: u64 = 9_000 * MILLISECOND;
/// How long an outage may outlast its fault. It allows for TCP's backoff and several elections.
const RECOVERY: u64 = 5_000 * MILLISECOND;

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let mut n_answered = 0;
    for node in &run.plan.nodes {
        let outages = outages(run, node);
        // A request with an idempotency key asks for a shorter wait.
        let waits =
            |it: &&ClientRequest| it.op.node.as_ref() == Some(node) && it.op.input.idempotency.is_none();
        for request in run.requests.iter().filter(waits) {
            let (began, ended) = (request.op.began, request.op.ended());
            let is_long = |it: &Range<u64>| began <= it.end && it.end.min(ended) > it.start + SHORT_MAX;
            let is_unready = |it: &FaultInterval| takes_out(it, node) && overlap(&reach(it), &(began..ended));
            if outages.iter().any(is_long) || run.faults.iter().any(is_unready) {
                continue;
            }
            let code = request.op.failure().and_then(|response| response.code.as_deref());
            if let Some(code) = code.filter(|code| CODES.contains(code)) {
                let text =
                    format!("L4: {} got {code} from {node} without a long outage", request.op.input.id);
                return Some(Finding::invalid(Check::OutageWait, text, vec![request.op.index]));
            }
            let met_fault = run.faults.iter().any(|fault| fault.overlaps(began, ended));
            n_answered += usize::from(met_fault && request.is_answered());
        }
    }
    let text = format!("{n_answered} requests were answered by a majority or through a short outage");
    (n_answered > 0).then(|| Finding::valid(Check::OutageWait, text))
}

/// Returns whether a fault makes a node unready: it stops, drains or is declared dead.
fn takes_out(fault: &FaultInterval, node: &str) -> bool {
    fault.targets(node) && (fault.may_kill() || fault.stops() || fault.fault.effect == Effect::Doubted)
}

/// Returns the time in which a fault may have an effect.
const fn reach(fault: &FaultInterval) -> Range<u64> {
    fault.injected.0..fault.recovered.saturating_add(RECOVERY)
}

const fn overlap(one: &Range<u64>, other: &Range<u64>) -> bool {
    one.start <= other.end && other.start <= one.end
}

/// Returns the times in which a node may be outside a connected majority. Those that overlap are merged.
fn outages(run: &IndexedHistory<'_>, node: &str) -> Vec<Range<u64>> {
    let (nodes, mut outages) = (&run.plan.nodes, Vec::<Range<u64>>::new());
    for fault in run.faults.iter().filter(|fault| !fault.is_provider_fault()) {
        let time = reach(fault);
        let concurrent = run.faults.iter().filter(|it| !it.is_provider_fault() && overlap(&reach(it), &time));
        let all: BTreeSet<_> = concurrent.flat_map(|other| hindered(other, nodes)).collect();
        if hindered(fault, nodes).contains(node) || all.len() * 2 >= nodes.len() {
            match outages.last_mut() {
                Some(last) if overlap(last, &time) => last.end = last.end.max(time.end),
                Some(_) | None => outages.push(time),
            }
        }
    }
    outages
}

/// Returns the nodes that a fault hinders. A partition that leaves a majority fully connected hinders only the rest.
fn hindered<'a>(fault: &FaultInterval, nodes: &'a [String]) -> BTreeSet<&'a str> {
    let links = ["/cut/links", "/flap/links"].into_iter().find_map(|path| fault.fault.detail.pointer(path));
    let links = links.and_then(|links| Vec::<(usize, usize)>::deserialize(links).ok()).unwrap_or_default();
    let is_in_minority = |node: usize| {
        let is_cut = |other: &usize| links.contains(&(node, *other)) || links.contains(&(*other, node));
        (0..nodes.len()).filter(is_cut).count() * 2 >= nodes.len()
    };
    let is_split =
        !links.is_empty() && links.iter().all(|(from, to)| is_in_minority(*from) || is_in_minority(*to));
    let is_hindered =
        |(index, node): &(usize, &str)| if is_split { is_in_minority(*index) } else { fault.targets(node) };
    nodes.iter().map(String::as_str).enumerate().filter(is_hindered).map(|(_, node)| node).collect()
}

#[cfg(test)]
mod tests {
    use super::super::Verdict;
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use crate::history::event_payload_types::Plan;
    use serde_json::json;

    /// Returns a history of three nodes, with a fault from the first second until `healed`.
    fn with_fault(nodes: &[&str], effect: Effect, healed: u64) -> TestHistory {
        let mut history = TestHistory::new();
        let names = ["n1", "n2", "n3"].map(str::to_owned).into();
        history.record("run", "plan", Plan { nodes: names, ..Plan::default() });
        history.fault("some", 1_000..healed, nodes, effect);
        history.served("after", healed + 10..healed + 20, &[], 5);
        history
    }

    /// Returns whether `n1` may reject a request at this time.
    fn may_reject(mut history: TestHistory, at: u64) -> bool {
        history.rejected("r1", at..at + 10, &[], "not_fresh");
        history.verdict(Check::OutageWait) != Verdict::Invalid
    }

    #[test]
    fn a_request_that_waits_through_a_stall_is_valid() {
        let mut history = with_fault(&[], Effect::Paused, 4_000);
        assert_eq!(history.verdict(Check::OutageWait), Verdict::Unknown);
        history.served("r1", 2_000..4_500, &[], 5);
        assert_eq!(history.verdict(Check::OutageWait), Verdict::Valid);
    }

    #[test]
    fn a_node_rejects_only_while_its_outage_is_long() {
        let at = |time| may_reject(with_fault(&["n1"], Effect::Hindered, 20_000), time);
        assert_eq!([500, 9_000, 11_000, 24_000, 26_000].map(at), [false, false, true, true, false]);
    }

    #[test]
    fn faults_in_quick_succession_are_one_outage() {
        let again_at = |time| {
            let mut history = with_fault(&["n1"], Effect::Hindered, 4_000);
            history.fault("other", time..12_000, &["n1"], Effect::Hindered);
            may_reject(history, 11_000)
        };
        assert_eq!([6_000, 10_000].map(again_at), [true, false]);
    }

    #[test]
    fn a_crash_excuses_its_own_node_and_the_loss_of_a_majority() {
        assert!(may_reject(with_fault(&["n1"], Effect::Crashed, 2_000), 2_001));
        assert!(!may_reject(with_fault(&["n2"], Effect::Crashed, 20_000), 15_000));
        assert!(may_reject(with_fault(&["n2", "n3"], Effect::Crashed, 20_000), 15_000));
    }

    #[test]
    fn a_partition_does_not_excuse_its_majority() {
        let cut = |links: &[(usize, usize)]| {
            let mut history = with_fault(&["n1", "n2", "n3"], Effect::Hindered, 20_000);
            for event in history.events.iter_mut().filter(|event| event.f == "break") {
                event.value["detail"] = json!({"cut": {"links": links}});
            }
            may_reject(history, 15_000)
        };
        assert!(!cut(&[(2, 0), (2, 1)]));
        assert!(cut(&[(0, 1), (0, 2)]));
    }
}
