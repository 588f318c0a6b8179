//! Checks for failures that no response reveals: a process that panics or exits without a cause, and a fault
//! that cannot be healed.

use super::fault_intervals::FaultInterval;
use super::indexed_history::IndexedHistory;
use super::{Check, Finding};
use crate::history::event_payload_types::ProcessEvent;

/// The status of a process that stopped on request.
const STOPPED: &str = "exit status: 0";
/// The prefix of an exit code.
const EXIT: &str = "exit status: ";
/// The exit code of a Rust program after a panic.
const PANIC: i32 = 101;
/// The status of a node that received SIGTERM before it had installed its handler.
const TERMINATED: &str = "signal: 15";
/// The status after SIGKILL. The harness does not record its own kills, so the kernel sent this one, probably
/// for lack of memory.
const KILLED: &str = "signal: 9";

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let invalid = |text, index: usize| Some(Finding::invalid(Check::Survival, text, vec![index]));
    if let Some((index, ProcessEvent { process, how })) = run.fatal_logs.first() {
        return invalid(format!("{process} says: {how}"), *index);
    }
    if let Some((index, ProcessEvent { process, how })) =
        run.ended.iter().find(|(index, ended)| is_unexplained(run, *index, ended))
    {
        return invalid(format!("{process} exited unexpectedly: {how}"), *index);
    }
    if let Some((index, fault)) = run.unhealed.first() {
        let (nemesis, why) = (&fault.nemesis, fault.detail.as_str().unwrap_or_default());
        return invalid(format!("a {nemesis} fault could not be healed: {why}"), *index);
    }
    // Neither case is the cluster's fault. If the provider exited, its bill is lost.
    let lost =
        run.ended.iter().find(|(_, ended)| ended.how.starts_with(KILLED) || !is_node(run, &ended.process));
    if let Some((_, ProcessEvent { process, how })) = lost {
        return Some(Finding::unknown(Check::Survival, format!("{process} ended: {how}")));
    }
    let text = format!("{} node exits, all explained", run.ended.len());
    (!run.faults.is_empty() || !run.plan.nodes.is_empty()).then(|| Finding::valid(Check::Survival, text))
}

/// Returns whether no earlier fault explains an exit.
///
/// A node may exit with a specific code if its disk fails, its clock is wrong or the cluster excludes it. It
/// must never exit because of a fault on another node or in the network.
fn is_unexplained(run: &IndexedHistory<'_>, index: usize, ended: &ProcessEvent) -> bool {
    let (how, is_node) = (ended.how.as_str(), is_node(run, &ended.process));
    let mut earlier = run.faults.iter().filter(|fault| fault.index < index && fault.targets(&ended.process));
    match how.strip_prefix(EXIT).and_then(|code| code.parse().ok()) {
        Some(PANIC) => true,
        _ if how == STOPPED || how.starts_with(TERMINATED) => is_node && !earlier.any(FaultInterval::stops),
        Some(code) => is_node && !earlier.any(|fault| fault.explains(code)),
        None => !how.starts_with(KILLED),
    }
}

fn is_node(run: &IndexedHistory<'_>, process: &str) -> bool {
    run.plan.nodes.iter().any(|node| node == process)
}

#[cfg(test)]
mod tests {
    use super::super::MILLISECOND;
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use crate::history::event_payload_types::{Effect, Plan};
    use expect_test::{Expect, expect};
    use std::ops::Range;

    fn check(ends: &[(&str, &str)], expected: &Expect) {
        let mut history = TestHistory::new();
        history.record("run", "plan", Plan { nodes: vec!["n1".to_owned()], ..Plan::default() });
        history.fault("kill", 0..2, &["n1"], Effect::Crashed);
        for (process, how) in ends {
            let ended = ProcessEvent { process: (*process).to_owned(), how: (*how).to_owned() };
            history.record("run", "ended", ended);
        }
        expected.assert_eq(&history.result(Check::Survival));
    }

    /// Checks a history in which `n1` exits at `at_ms`, and a fault of `nemesis` targets `node`.
    fn exit(nemesis: &str, node: &str, when: Range<u64>, how: &str, at_ms: u64) -> String {
        let mut history = TestHistory::new();
        history.record("run", "plan", Plan { nodes: vec!["n1".to_owned()], ..Plan::default() });
        history.fault(nemesis, when, &[node], Effect::Crashed);
        history.record("run", "ended", ProcessEvent { process: "n1".to_owned(), how: how.to_owned() });
        history.events.last_mut().expect("the exit").time = at_ms * MILLISECOND;
        history.result(Check::Survival)
    }

    #[test]
    fn the_exit_status_decides_the_verdict() {
        check(&[], &expect!["Valid: 0 node exits, all explained"]);
        check(&[("n1", "exit status: 101")], &expect!["Invalid: n1 exited unexpectedly: exit status: 101"]);
        check(
            &[("n1", "signal: 11 (SIGSEGV)")],
            &expect!["Invalid: n1 exited unexpectedly: signal: 11 (SIGSEGV)"],
        );
        check(&[("n1", "signal: 9 (SIGKILL)")], &expect!["Unknown: n1 ended: signal: 9 (SIGKILL)"]);
        check(&[("provider", "exit status: 0")], &expect!["Unknown: provider ended: exit status: 0"]);
    }

    #[test]
    fn only_a_fault_on_the_node_explains_its_exit() {
        let ended = |nemesis, node| exit(nemesis, node, 0..20, "exit status: 71", 0);
        expect!["Valid: 1 node exits, all explained"].assert_eq(&ended("disk", "n1"));
        let invalid = expect!["Invalid: n1 exited unexpectedly: exit status: 71"];
        invalid.assert_eq(&ended("disk", "n2"));
        invalid.assert_eq(&ended("partition", "n1"));
    }

    #[test]
    fn a_node_stops_only_on_request() {
        let stopped = |nemesis, node, how| exit(nemesis, node, 0..20, how, 0);
        let valid = expect!["Valid: 1 node exits, all explained"];
        valid.assert_eq(&stopped("restart", "n1", "exit status: 0"));
        valid.assert_eq(&stopped("upgrade", "n1", "signal: 15 (SIGTERM)"));
        let invalid = expect!["Invalid: n1 exited unexpectedly: exit status: 0"];
        invalid.assert_eq(&stopped("partition", "n1", "exit status: 0"));
        invalid.assert_eq(&stopped("restart", "n2", "exit status: 0"));
    }

    #[test]
    fn a_panic_that_ends_no_process_is_a_finding() {
        let mut history = TestHistory::new();
        history.fault("kill", 5..20, &["n1"], Effect::Crashed);
        let event =
            ProcessEvent { process: "n2".to_owned(), how: "thread 'x' panicked at y.rs:1:2:".to_owned() };
        history.record("run", "mistake", event);
        expect!["Invalid: n2 says: thread 'x' panicked at y.rs:1:2:"]
            .assert_eq(&history.result(Check::Survival));
    }

    #[test]
    fn a_fault_that_cannot_be_healed_is_a_finding() {
        let mut history = TestHistory::new();
        history.unhealed("membership", 0..10, "no voters");
        expect!["Invalid: a membership fault could not be healed: no voters"]
            .assert_eq(&history.result(Check::Survival));
    }

    #[test]
    fn a_fault_explains_only_later_exits_with_a_matching_code() {
        let ended = |nemesis, when, how| exit(nemesis, "n1", when, how, 10_000);
        let invalid = |code: u8| format!("Invalid: n1 exited unexpectedly: exit status: {code}");
        assert_eq!(ended("disk", 1_000..11_000, "exit status: 71"), "Valid: 1 node exits, all explained");
        assert_eq!(ended("disk", 60_000..61_000, "exit status: 71"), invalid(71));
        assert_eq!(ended("restart", 60_000..61_000, "exit status: 0"), invalid(0));
        // Synced data survives a power cut, so the data directory must not be damaged.
        assert_eq!(ended("power", 1_000..5_000, "exit status: 72"), invalid(72));
    }
}
