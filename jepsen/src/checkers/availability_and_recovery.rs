//! How well the cluster served while it was broken, and after.

use super::client_request::Sent;
use super::fault_intervals::Struck;
use super::indexed_history::Case;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::Effect;
use std::collections::BTreeSet;

/// A grant is worth at least 64 requests, and a node asks for the next one when a quarter is left.
const GRANTED_MIN: usize = 16;
/// It has asked and been answered within this time, if nothing is broken.
const CLOSE: u64 = 2_000 * MILLISECOND;

/// What a held grant covers is served, by every node that runs and can reach its clients and providers.
pub(super) fn availability(case: &Case<'_>) -> Option<Finding> {
    let silences = silences(case);
    let may_be_silent = |sent: &Sent| {
        let ended = sent.call.heard.unwrap_or(u64::MAX);
        let of_node = silences.iter().filter(|silence| Some(silence.node) == sent.call.node.as_deref());
        of_node.into_iter().any(|silence| silence.from <= ended && sent.call.began <= silence.until)
    };
    let covered = case.requests.iter().filter(|sent| sent.call.asked.covered && !may_be_silent(sent));
    let covered: Vec<_> = covered.collect();
    let is_failure = |sent: &&&Sent| sent.call.done().is_none() && !has_used_up_its_grant(case, sent);
    let Some(sent) = covered.iter().find(is_failure) else {
        let served = covered.iter().filter(|sent| sent.call.done().is_some());
        let is_amid_faults = |sent: &&&Sent| {
            let heard = sent.call.heard.unwrap_or(u64::MAX);
            case.faults.is_empty() || case.faults.iter().any(|fault| fault.touches(sent.call.began, heard))
        };
        let finding = match (served.clone().count(), served.filter(is_amid_faults).count()) {
            (_, 0) => {
                let what = "no request that a grant covered was served while something was broken";
                Finding::unknown(Check::Availability, what.to_owned())
            }
            (served, _) => {
                let what = format!("{served} requests that grants covered were served");
                Finding::valid(Check::Availability, what)
            }
        };
        return (!covered.is_empty()).then_some(finding);
    };
    let (id, node) = (&sent.call.asked.id, sent.call.node.as_deref().unwrap_or_default());
    let what = format!("{id} was not served by {node}, which ran and held a grant for it");
    Some(Finding::invalid(Check::Availability, what, vec![sent.call.place]))
}

/// Whether its node says that no grant is left, and can be believed: it has served as many as it surely held when it could last ask for more.
fn has_used_up_its_grant(case: &Case<'_>, sent: &Sent) -> bool {
    let code = sent.call.refused().and_then(|answer| answer.code.as_deref());
    if code != Some("quota_unavailable") {
        return false;
    }
    let faults = case.cut_off(sent);
    let mut cut_off = sent.call.began;
    // Faults that follow each other closely are one: nobody is granted anything between them.
    let before = |from: u64| {
        let close =
            faults.iter().filter(|(begun, over)| *begun <= from && over.saturating_add(CLOSE) >= from);
        close.map(|(begun, _)| *begun).min().filter(|begun| *begun < from)
    };
    while let Some(earlier) = before(cut_off) {
        cut_off = earlier;
    }
    let same = |other: &&Sent| {
        other.call.node == sent.call.node
            && other.call.asked.key == sent.call.asked.key
            && other.call.done().is_some()
    };
    let since = case.requests.iter().filter(|other| (cut_off..sent.call.began).contains(&other.call.began));
    since.filter(same).count() >= GRANTED_MIN
}

/// When nobody can expect an answer of a node: it is struck, or has not had the time to come back.
struct Silence<'c> {
    node: &'c str,
    from: u64,
    until: u64,
}

fn silences<'c>(case: &'c Case<'_>) -> Vec<Silence<'c>> {
    let nodes: BTreeSet<&str> = case.requests.iter().filter_map(|sent| sent.call.node.as_deref()).collect();
    let recovery = case.expectations.recovery_max_ms * MILLISECOND;
    let silencing = case.faults.iter().filter(|fault| fault.fault.effect != Effect::Hindered);
    let silence = |fault: &Struck, node: &'c str| {
        let healed = fault.healed.1;
        let until = back(case, node, healed).unwrap_or(healed.saturating_add(recovery));
        Silence { node, from: fault.made.0, until }
    };
    let of_fault = |fault: &'c Struck| {
        let struck = nodes.iter().filter(|node| fault.strikes(node));
        struck.map(|node| silence(fault, node)).collect::<Vec<_>>()
    };
    silencing.flat_map(of_fault).collect()
}

/// When a node answered again for the first time after an instant.
fn back(case: &Case<'_>, node: &str, after: u64) -> Option<u64> {
    let later = case.requests.iter().filter(|sent| sent.call.began >= after && sent.is_answered());
    later.filter(|sent| sent.call.node.as_deref() == Some(node)).filter_map(|sent| sent.call.heard).min()
}

/// From when on a node answered whoever waited, between two instants; `None` if it did not do so to the end.
fn steady(case: &Case<'_>, node: &str, from: u64, until: u64) -> Option<u64> {
    let is_asked = |sent: &&Sent| {
        let is_within = sent.call.began >= from && sent.call.heard.is_some_and(|heard| heard <= until);
        is_within && !sent.call.asked.leaves && sent.call.node.as_deref() == Some(node)
    };
    let (failed, answered): (Vec<_>, Vec<_>) =
        case.requests.iter().filter(is_asked).partition(|sent| !sent.is_answered());
    let last_failure = failed.iter().map(|sent| sent.call.began).max();
    let since = answered.iter().filter(|sent| last_failure.is_none_or(|failure| sent.call.began > failure));
    since.filter_map(|sent| sent.call.heard).min()
}

/// Whenever all faults are over, every node answers again in time.
pub(super) fn recovery(case: &Case<'_>) -> Option<Finding> {
    if case.faults.is_empty() || case.requests.is_empty() {
        return None;
    }
    let most = case.expectations.recovery_max_ms * MILLISECOND;
    let run_ended = case.spans().map(|(_, heard)| heard).max().unwrap_or_default();
    let mut worst = 0;
    let mut finding = Finding::unknown(Check::Recovery, "no quiet followed the last fault".to_owned());
    for calm in calms(case) {
        let next = calm.next.unwrap_or(run_ended);
        let nodes = case.plan.nodes.iter().map(|node| (node, steady(case, node, calm.from, next)));
        let nodes: Vec<_> = nodes.collect();
        let latest = nodes.iter().filter_map(|(_, at)| *at).max().unwrap_or(calm.from) - calm.from;
        let silent = nodes.iter().find(|(_, at)| at.is_none()).map(|(node, _)| *node);
        worst = worst.max(latest);
        if latest > most || silent.is_some() && next.saturating_sub(calm.from) > most {
            let who = silent.map_or("a node", String::as_str);
            let what =
                format!("{who} did not answer within {} s after the end of all faults", most / 1_000_000_000);
            return Some(Finding::invalid(Check::Recovery, what, vec![calm.place]));
        }
        // The last one must be seen to its end; the others can be cut short by the next fault.
        if calm.next.is_none() {
            finding = match silent {
                None => {
                    let worst = worst / MILLISECOND;
                    let what = format!("every node answered {worst} ms after faults at the latest");
                    Finding::valid(Check::Recovery, what)
                }
                Some(node) => {
                    let what = format!("{node} did not answer to the end after the last fault");
                    Finding::suspicion(Check::Recovery, what, calm.place)
                }
            };
        }
    }
    Some(finding.measured("worst_recovery_ms", (worst / MILLISECOND) as f64))
}

/// A time without faults.
struct Calm {
    from: u64,
    /// When the next fault began.
    next: Option<u64>,
    /// The fault that ended last.
    place: usize,
}

fn calms(case: &Case<'_>) -> Vec<Calm> {
    let ends = case.faults.iter().filter(|fault| fault.healed.1 < u64::MAX);
    let calm = |fault: &Struck| {
        let from = fault.healed.1;
        let is_broken = case.faults.iter().any(|other| other.made.0 <= from && other.healed.1 > from);
        let next = case.faults.iter().map(|other| other.made.0).filter(|made| *made > from).min();
        (!is_broken).then_some(Calm { from, next, place: fault.place })
    };
    ends.filter_map(calm).collect()
}

#[cfg(test)]
mod tests {
    use super::super::test_history::{Script, ask, planned};
    use super::*;
    use crate::history::Kind;
    use crate::history::event_values::{Answer, Plan};
    use expect_test::expect;

    #[test]
    fn availability_is_tried_while_something_is_broken() {
        let covered = |began: &[u64]| {
            let mut script = planned(&[]);
            script.covered = true;
            script.fault("cut", 100..9_000, &["n1"], Effect::Hindered);
            for began in began {
                script.served(&format!("r{began}"), *began..began + 5, &[], 5);
            }
            script.judged(Check::Availability)
        };
        expect!["Valid: 2 requests that grants covered were served"].assert_eq(&covered(&[10, 200]));
        expect!["Unknown: no request that a grant covered was served while something was broken"]
            .assert_eq(&covered(&[10, 9_100]));
    }

    #[test]
    fn what_a_grant_covers_is_served_unless_its_node_is_struck() {
        let covered = |node, effect| {
            let mut script = planned(&[]);
            ask(&mut script, &[("n1", 0), ("n1", 100)]);
            script.fault("cut", 20..40, &["n1"], effect);
            (script.node, script.covered) = (node, true);
            script.refused("r1", 50..60, &[], "not_fresh");
            script.judged(Check::Availability)
        };
        expect!["Invalid: r1 was not served by n2, which ran and held a grant for it"]
            .assert_eq(&covered("n2", Effect::Paused));
        expect!["Invalid: r1 was not served by n1, which ran and held a grant for it"]
            .assert_eq(&covered("n1", Effect::Hindered));
        // It had not come back yet.
        expect!["Unknown: the run has nothing to judge it by"].assert_eq(&covered("n1", Effect::Paused));
    }

    #[test]
    fn a_node_without_a_quorum_serves_at_least_what_it_was_granted() {
        let served = |count: u64| {
            let mut script = planned(&[]);
            script.fault("cut", 100..9_000, &["n1"], Effect::Hindered);
            script.covered = true;
            for number in 0..count {
                script.served(&format!("r{number}"), 200 + number..210 + number, &[], 5);
            }
            script.refused("last", 8_000..8_010, &[], "quota_unavailable");
            script.judged(Check::Availability)
        };
        expect!["Valid: 16 requests that grants covered were served"].assert_eq(&served(16));
        expect!["Invalid: last was not served by n1, which ran and held a grant for it"]
            .assert_eq(&served(15));
    }

    #[test]
    fn every_node_answers_again_after_the_last_fault() {
        let asked_after = |began: &[(&'static str, u64)]| {
            let mut script = planned(&[]);
            script.fault("kill", 20..40, &["n1"], Effect::Crashed);
            script.fault("cut", 30..50, &["n2"], Effect::Hindered);
            ask(&mut script, began);
            script.judged(Check::Recovery)
        };
        expect!["Valid: every node answered 60 ms after faults at the latest"]
            .assert_eq(&asked_after(&[("n1", 50), ("n2", 100)]));
        expect!["Unknown: n2 did not answer to the end after the last fault"]
            .assert_eq(&asked_after(&[("n1", 50), ("n2", 49)]));
        expect!["Invalid: a node did not answer within 30 s after the end of all faults"]
            .assert_eq(&asked_after(&[("n1", 50), ("n2", 30_050)]));
        expect!["Invalid: n2 did not answer within 30 s after the end of all faults"]
            .assert_eq(&asked_after(&[("n1", 50), ("n1", 30_050)]));
    }

    #[test]
    fn who_answers_once_and_then_no_more_has_not_recovered() {
        let mut script = planned(&[]);
        script.fault("kill", 20..40, &["n1"], Effect::Crashed);
        ask(&mut script, &[("n1", 50), ("n2", 60), ("n2", 31_000)]);
        script.node = "n1";
        script.lost("r1", 70..10_070, &[]);
        expect!["Invalid: n1 did not answer within 30 s after the end of all faults"]
            .assert_eq(&script.judged(Check::Recovery));
    }

    #[test]
    fn where_nothing_runs_any_more_nobody_has_recovered() {
        let mut script = planned(&[]);
        script.fault("power", 20..40, &["n1"], Effect::Crashed);
        ask(&mut script, &[("n2", 60), ("n2", 31_000)]);
        script.node = "n1";
        for began in [50, 31_000] {
            let nobody = (Kind::Fail, Answer::default());
            script.request(&format!("r{began}"), began..began + 1, &[], nobody);
        }
        expect!["Invalid: n1 did not answer within 30 s after the end of all faults"]
            .assert_eq(&script.judged(Check::Recovery));
    }

    #[test]
    fn who_refuses_everybody_has_not_recovered() {
        let mut script = planned(&[]);
        script.fault("power", 20..40, &[], Effect::Crashed);
        for (number, node) in (0..120).zip(["n1", "n2"].into_iter().cycle()) {
            script.node = node;
            let code = Some("model_not_allowed".to_owned());
            let answer = Answer { status: Some(403), code, ..Answer::default() };
            let at = 1_000 + number * 500;
            script.request(&format!("r{number}"), at..at + 5, &[], (Kind::Fail, answer));
        }
        expect!["Invalid: n1 did not answer within 30 s after the end of all faults"]
            .assert_eq(&script.judged(Check::Recovery));
    }

    #[test]
    fn a_grant_is_used_up_only_where_the_ledger_is_out_of_reach() {
        let told = |nemesis: &str, nodes: &[&str]| {
            let mut script = Script::new();
            let names = ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned).into();
            script.note("run", "plan", Plan { nodes: names, ..Plan::default() });
            script.fault(nemesis, 100..90_000, nodes, Effect::Hindered);
            script.covered = true;
            for number in 0..16 {
                script.served(&format!("r{number}"), 200 + number..210 + number, &[], 5);
            }
            script.refused("last", 50_000..50_010, &[], "quota_unavailable");
            script.judged(Check::Availability)
        };
        expect!["Valid: 16 requests that grants covered were served"]
            .assert_eq(&told("partition", &["n1", "n2"]));
        expect!["Valid: 16 requests that grants covered were served"]
            .assert_eq(&told("partition", &["n2", "n3", "n4"]));
        expect!["Invalid: last was not served by n1, which ran and held a grant for it"]
            .assert_eq(&told("clock", &["n2"]));
        expect!["Invalid: last was not served by n1, which ran and held a grant for it"]
            .assert_eq(&told("provider", &[]));
    }
}
