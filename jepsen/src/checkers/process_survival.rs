//! What goes wrong without any answer being wrong: a process that falls over by itself, a cluster that cannot be mended.

use super::fault_intervals::Struck;
use super::indexed_history::Case;
use super::{Check, Finding};
use crate::history::event_values::Ended;

/// As it was told to.
const STOPPED: &str = "exit status: 0";
/// Whatever follows is an exit code.
const EXIT: &str = "exit status: ";
/// That of Rust's programs after a panic.
const PANIC: i32 = 101;
/// The same, before the node could listen.
const TOLD_TO_STOP: &str = "signal: 15";
/// Nobody here sends it to a process that ends by itself: this machine has, most likely for want of memory.
const KILLED: &str = "signal: 9";

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let invalid = |what, place: usize| Some(Finding::invalid(Check::Survival, what, vec![place]));
    if let Some((place, Ended { process, how })) = case.mistakes.first() {
        return invalid(format!("{process} says: {how}"), *place);
    }
    if let Some((place, Ended { process, how })) =
        case.ended.iter().find(|(place, ended)| is_a_mistake(case, *place, ended))
    {
        return invalid(format!("{process} ended by itself: {how}"), *place);
    }
    if let Some((place, fault)) = case.unmended.first() {
        let (nemesis, why) = (&fault.nemesis, fault.detail.as_str().unwrap_or_default());
        return invalid(format!("what {nemesis} had done could not be mended: {why}"), *place);
    }
    // Its bill is gone.
    let lost =
        case.ended.iter().find(|(_, ended)| ended.how.starts_with(KILLED) || !is_node(case, &ended.process));
    if let Some((_, Ended { process, how })) = lost {
        return Some(Finding::unknown(Check::Survival, format!("{process} ended: {how}")));
    }
    let what = format!("{} times a node ended by itself, each time as it should", case.ended.len());
    (!case.faults.is_empty() || !case.plan.nodes.is_empty()).then(|| Finding::valid(Check::Survival, what))
}

/// A node stops by itself, with an exit code that says why, when its disk fails, its clock is wrong or its cluster has no place for it: never for what
/// befalls others, or its connections.
fn is_a_mistake(case: &Case<'_>, place: usize, ended: &Ended) -> bool {
    let (how, is_node) = (ended.how.as_str(), is_node(case, &ended.process));
    let mut earlier = case.faults.iter().filter(|fault| fault.place < place && fault.strikes(&ended.process));
    match how.strip_prefix(EXIT).and_then(|code| code.parse().ok()) {
        Some(PANIC) => true,
        _ if how == STOPPED || how.starts_with(TOLD_TO_STOP) => is_node && !earlier.any(Struck::stops),
        Some(code) => is_node && !earlier.any(|fault| fault.explains(code)),
        None => !how.starts_with(KILLED),
    }
}

fn is_node(case: &Case<'_>, process: &str) -> bool {
    case.plan.nodes.iter().any(|node| node == process)
}

#[cfg(test)]
mod tests {
    use super::super::MILLISECOND;
    use super::super::test_history::Script;
    use super::*;
    use crate::history::event_values::{Effect, Plan};
    use expect_test::{Expect, expect};

    fn check(ends: &[(&str, &str)], expected: &Expect) {
        let mut script = Script::new();
        script.note("run", "plan", Plan { nodes: vec!["n1".to_owned()], ..Plan::default() });
        script.fault("kill", 0..2, &["n1"], Effect::Crashed);
        for (process, how) in ends {
            let ended = Ended { process: (*process).to_owned(), how: (*how).to_owned() };
            script.note("run", "ended", ended);
        }
        expected.assert_eq(&script.judged(Check::Survival));
    }

    #[test]
    fn whoever_ends_says_why_by_its_code() {
        check(&[], &expect!["Valid: 0 times a node ended by itself, each time as it should"]);
        check(&[("n1", "exit status: 101")], &expect!["Invalid: n1 ended by itself: exit status: 101"]);
        check(
            &[("n1", "signal: 11 (SIGSEGV)")],
            &expect!["Invalid: n1 ended by itself: signal: 11 (SIGSEGV)"],
        );
        check(&[("n1", "signal: 9 (SIGKILL)")], &expect!["Unknown: n1 ended: signal: 9 (SIGKILL)"]);
        check(&[("provider", "exit status: 0")], &expect!["Unknown: provider ended: exit status: 0"]);
    }

    #[test]
    fn a_node_ends_by_itself_only_for_what_befell_it() {
        let ended = |nemesis: &str, nodes: &[&str]| {
            let mut script = Script::new();
            script.note("run", "plan", Plan { nodes: vec!["n1".to_owned()], ..Plan::default() });
            script.fault(nemesis, 0..20, nodes, Effect::Crashed);
            let how = "exit status: 71".to_owned();
            script.note("run", "ended", Ended { process: "n1".to_owned(), how });
            script.judged(Check::Survival)
        };
        expect!["Valid: 1 times a node ended by itself, each time as it should"]
            .assert_eq(&ended("disk", &["n1"]));
        let mistake = expect!["Invalid: n1 ended by itself: exit status: 71"];
        mistake.assert_eq(&ended("disk", &["n2"]));
        mistake.assert_eq(&ended("partition", &["n1"]));
    }

    #[test]
    fn a_node_stops_only_if_it_was_told_to() {
        let stopped = |nemesis: &str, nodes: &[&str], how: &str| {
            let mut script = Script::new();
            script.note("run", "plan", Plan { nodes: vec!["n1".to_owned()], ..Plan::default() });
            script.fault(nemesis, 0..20, nodes, Effect::Crashed);
            script.note("run", "ended", Ended { process: "n1".to_owned(), how: how.to_owned() });
            script.judged(Check::Survival)
        };
        let valid = expect!["Valid: 1 times a node ended by itself, each time as it should"];
        valid.assert_eq(&stopped("restart", &["n1"], "exit status: 0"));
        valid.assert_eq(&stopped("upgrade", &["n1"], "signal: 15 (SIGTERM)"));
        let mistake = expect!["Invalid: n1 ended by itself: exit status: 0"];
        mistake.assert_eq(&stopped("partition", &["n1"], "exit status: 0"));
        mistake.assert_eq(&stopped("restart", &["n2"], "exit status: 0"));
    }

    #[test]
    fn a_panic_that_ends_no_process_is_a_finding() {
        let mut script = Script::new();
        script.fault("kill", 5..20, &["n1"], Effect::Crashed);
        let said = Ended { process: "n2".to_owned(), how: "thread 'x' panicked at y.rs:1:2:".to_owned() };
        script.note("run", "mistake", said);
        expect!["Invalid: n2 says: thread 'x' panicked at y.rs:1:2:"]
            .assert_eq(&script.judged(Check::Survival));
    }

    #[test]
    fn what_cannot_be_mended_is_a_finding() {
        let mut script = Script::new();
        script.unmended("membership", 0..10, "nobody votes");
        expect!["Invalid: what membership had done could not be mended: nobody votes"]
            .assert_eq(&script.judged(Check::Survival));
    }

    #[test]
    fn a_fault_explains_what_comes_after_it_and_is_its_own() {
        let ended = |nemesis: &str, when: std::ops::Range<u64>, how: &str| {
            let mut script = Script::new();
            script.note("run", "plan", Plan { nodes: vec!["n1".to_owned()], ..Plan::default() });
            script.note("run", "ended", Ended { process: "n1".to_owned(), how: how.to_owned() });
            script.fault(nemesis, when, &["n1"], Effect::Crashed);
            // As a node would end 10 s after the run began.
            for event in script.events.iter_mut().filter(|event| event.f == "ended") {
                event.time = 10_000 * MILLISECOND;
            }
            script.judged(Check::Survival)
        };
        expect!["Valid: 1 times a node ended by itself, each time as it should"].assert_eq(&ended(
            "disk",
            1_000..11_000,
            "exit status: 71",
        ));
        expect!["Invalid: n1 ended by itself: exit status: 71"].assert_eq(&ended(
            "disk",
            60_000..61_000,
            "exit status: 71",
        ));
        expect!["Invalid: n1 ended by itself: exit status: 0"].assert_eq(&ended(
            "restart",
            60_000..61_000,
            "exit status: 0",
        ));
        // What was synced is there after a power cut.
        expect!["Invalid: n1 ended by itself: exit status: 72"].assert_eq(&ended(
            "power",
            1_000..5_000,
            "exit status: 72",
        ));
    }
}
