//! Whether a run did what its plan says, and whether its bills are whole: without that it shows nothing.

use super::client_request::Sent;
use super::fault_intervals::Struck;
use super::indexed_history::{Case, Limited};
use super::key_revocation::may_be_revoked;
use super::{Check, Finding, faults_of};
use crate::history::event_values::Span;
use crate::history::operations::{Operation, Outcome};
use std::collections::BTreeSet;

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let n_answered = case.requests.iter().filter(|sent| sent.is_answered()).count() as u64;
    let n_operations = case.spans().count();
    let made: Vec<_> = case.faults.iter().filter(|fault| fault.was_made()).collect();
    let skipped =
        case.skipped.iter().map(|skipped| format!("{} was skipped: {}", skipped.nemesis, skipped.reason));
    let idle = case.plan.nemeses.iter().filter(|nemesis| is_idle(case, nemesis));
    let idle = idle.map(|nemesis| format!("{nemesis} struck nobody while something ran"));
    // Of several with one idempotency key one is executed.
    let executed = case.requests.iter().filter(|sent| !sent.bills.is_empty()).filter_map(execution);
    let executed: BTreeSet<_> = executed.collect();
    let is_missing = |sent: &&Sent| {
        let is_repeated = execution(sent).is_some_and(|execution| executed.contains(&execution));
        sent.call.done().is_some() && sent.bills.is_empty() && !is_repeated
    };
    let unbilled = case.requests.iter().find(is_missing);
    // Where others are on the bill it was read: that is no gap of the run.
    let is_read = case.requests.iter().any(|sent| !sent.bills.is_empty());
    let seen = case.failures.iter().map(|(place, _)| *place);
    let seen = seen.chain(unbilled.filter(|_| is_read).map(|sent| sent.call.place)).collect();
    let failures =
        case.failures.iter().map(|(_, failed)| format!("{} failed: {}", failed.nemesis, failed.reason));
    let unbilled = unbilled.map(|sent| format!("{} was answered, and is on no bill", sent.call.asked.id));
    let unsent = case.unsent.iter().map(|(_, id)| format!("a provider billed {id}, which nobody sent"));
    let few = (n_answered < case.expectations.requests_min && !case.requests.is_empty())
        .then(|| format!("only {n_answered} requests were answered"));
    let gaps = failures.chain(skipped).chain(idle).chain(unbilled).chain(few);
    let gaps: Vec<String> = gaps.chain(open_windows(case)).chain(never_done(case)).collect();
    let refused = case.requests.iter().find(|sent| is_refused_and_billed(case, sent));
    let finding = if let Some(unsent) = unsent.into_iter().next() {
        Finding::invalid(Check::Coverage, unsent, case.unsent.iter().map(|(place, _)| *place).collect())
    } else if let Some(sent) = refused {
        let what = format!("{} was refused, and is on a bill", sent.call.asked.id);
        Finding::invalid(Check::Coverage, what, vec![sent.call.place])
    } else if n_operations == 0 && gaps.is_empty() {
        Finding::unknown(Check::Coverage, "nobody did anything".to_owned())
    } else if gaps.is_empty() {
        let what = format!("{} faults were made while {n_operations} operations ran", made.len());
        Finding::valid(Check::Coverage, what)
    } else {
        Finding { evidence: seen, ..Finding::unknown(Check::Coverage, gaps.join("; ")) }
    };
    let mut finding = finding
        .measured("operations", n_operations as f64)
        .measured("faults", made.len() as f64)
        .measured("snapshots", case.snapshots.len() as f64);
    for Struck { fault, .. } in made {
        *finding.measured.entry(faults_of(&fault.nemesis, &fault.kind)).or_default() += 1.0;
    }
    let percent = n_answered as f64 * 100.0 / case.requests.len() as f64;
    Some(if case.requests.is_empty() { finding } else { finding.measured("answered_percent", percent) })
}

/// What always fails fits into every order, and shows nothing.
fn never_done(case: &Case<'_>) -> impl Iterator<Item = String> {
    fn always_fails<A, B>(operations: &[Operation<A, B>]) -> bool {
        !operations.is_empty() && operations.iter().all(|operation| operation.done().is_none())
    }
    let failing = [
        ("read", always_fails(&case.reads)),
        ("cas", always_fails(&case.swaps)),
        ("write", always_fails(&case.writes)),
        ("find", always_fails(&case.finds)),
        ("revoke", always_fails(&case.revocations)),
    ];
    failing.into_iter().filter(|(_, fails)| *fails).map(|(f, _)| format!("no {f} was ever done"))
}

/// Budgets that begin anew shall be seen to do so.
fn open_windows(case: &Case<'_>) -> impl Iterator<Item = String> {
    let is_open = |(name, budget): &(&String, &Limited)| {
        let Span::WindowMs(length) = budget.spec.span else { return false };
        let bills = case.limited_by(name).flat_map(|(sent, _)| &sent.bills);
        bills.map(|bill| case.window_at(length, bill.from)).collect::<BTreeSet<_>>().len() < 2
    };
    let open = case.budgets.iter().filter(is_open);
    open.map(|(name, _)| format!("no window of {name} ended while somebody spent it"))
}

/// Whether a nemesis struck nobody, and nothing says why. Where others have left it no leader to move and no session to declare dead, their faults were tried.
fn is_idle(case: &Case<'_>, nemesis: &str) -> bool {
    let is_beside_another = |own: &Struck| {
        let mut others =
            case.faults.iter().filter(|other| other.fault.nemesis != nemesis && other.was_made());
        others.any(|other| other.touches(own.made.0, own.healed.1))
    };
    let mut in_vain = case.faults.iter().filter(|own| own.fault.nemesis == nemesis && !own.was_made());
    let is_skipped = case.skipped.iter().any(|skipped| skipped.nemesis == nemesis);
    !is_skipped && !struck_while_busy(case, nemesis) && !in_vain.any(is_beside_another)
}

fn struck_while_busy(case: &Case<'_>, nemesis: &str) -> bool {
    let faults = case.faults.iter().filter(|fault| fault.fault.nemesis == nemesis && fault.was_made());
    let mut spans = case.spans();
    let spans: Vec<_> = spans.by_ref().collect();
    faults.into_iter().any(|fault| spans.iter().any(|(began, heard)| fault.touches(*began, *heard)))
}

/// What is executed once, of a request with an idempotency key: its API key and that name.
fn execution(sent: &Sent) -> Option<(&str, &str)> {
    Some((&sent.call.asked.key, sent.call.asked.idempotency.as_deref()?))
}

/// Whoever is refused costs nothing, unless that was before another attempt: budgets and keys are looked at again then.
fn is_refused_and_billed(case: &Case<'_>, sent: &Sent) -> bool {
    let Outcome::Refused(answer) = &sent.call.outcome else { return false };
    // Whose attempt was finished had its answer, unless that was lost on its way.
    let is_served = sent.bills.iter().any(|bill| bill.outcome == "finished");
    let may_be_earlier = !is_served || case.is_troubled(sent, sent.call.ended());
    let is_denied = may_be_earlier && answer.as_ref().is_some_and(|answer| answer.status == Some(429));
    let is_revoked = sent.is_told_unknown() && may_be_revoked(case, sent);
    !sent.bills.is_empty() && !is_denied && !is_revoked
}

impl Case<'_> {
    /// When each operation began, and when its client heard of it.
    pub(super) fn spans(&self) -> impl Iterator<Item = (u64, u64)> {
        fn span<A, B>(operation: &Operation<A, B>) -> (u64, u64) {
            (operation.began, operation.heard.unwrap_or(operation.began))
        }
        let requests = self.requests.iter().map(|sent| span(&sent.call));
        let registers = self.reads.iter().chain(&self.writes).map(span).chain(self.swaps.iter().map(span));
        let keys =
            self.adds.iter().map(span).chain(self.finds.iter().map(span)).chain(self.lists.iter().map(span));
        requests.chain(registers).chain(keys)
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_history::{Script, ask, planned};
    use super::*;
    use crate::history::Kind;
    use crate::history::event_values::{Answer, Effect, Skipped, Unit};
    use expect_test::{Expect, expect};

    #[test]
    fn a_fault_that_was_not_made_among_requests_is_named() {
        let check = |script: &Script, expected: &Expect| expected.assert_eq(&script.judged(Check::Coverage));
        let mut script = planned(&["kill"]);
        ask(&mut script, &[("n1", 0)]);
        check(&script, &expect!["Unknown: kill struck nobody while something ran"]);
        script.fault("kill", 20..30, &["n1"], Effect::Crashed);
        check(&script, &expect!["Unknown: kill struck nobody while something ran"]);
        ask(&mut script, &[("n2", 15)]);
        check(&script, &expect!["Valid: 1 faults were made while 2 operations ran"]);
        script.note(
            "nemesis",
            "skip",
            Skipped { nemesis: "slow".to_owned(), reason: "no such kernel".to_owned() },
        );
        check(&script, &expect!["Unknown: slow was skipped: no such kernel"]);
        check(&planned(&[]), &expect!["Unknown: nobody did anything"]);
    }

    #[test]
    fn a_fault_that_found_nothing_to_strike_is_not_counted() {
        let mut script = planned(&["leader"]);
        script.in_vain("leader", 0..10);
        ask(&mut script, &[("n1", 0), ("n1", 20)]);
        expect!["Unknown: leader struck nobody while something ran"]
            .assert_eq(&script.judged(Check::Coverage));
        script.fault("leader", 20..30, &[], Effect::Hindered);
        let measured = script.finding(Check::Coverage).measured;
        assert_eq!((measured["faults"], measured[&faults_of("leader", "some")]), (1.0, 1.0));
    }

    #[test]
    fn a_nemesis_to_which_another_one_leaves_nothing_is_no_gap() {
        let mut script = planned(&["leader", "kill"]);
        script.fault("kill", 0..30, &[], Effect::Crashed);
        script.in_vain("leader", 10..20);
        ask(&mut script, &[("n1", 5)]);
        expect!["Valid: 1 faults were made while 1 operations ran"]
            .assert_eq(&script.judged(Check::Coverage));
    }

    #[test]
    fn what_was_tried_and_never_done_shows_nothing() {
        let mut script = planned(&[]);
        let swap = ("x", (1, 2));
        script.call("cas", 0..10, swap, (Kind::Fail, swap));
        script.call("find", 0..10, 1, (Kind::Fail, (1, false)));
        expect!["Unknown: no cas was ever done; no find was ever done"]
            .assert_eq(&script.judged(Check::Coverage));
        script.call("cas", 10..20, swap, (Kind::Ok, swap));
        expect!["Unknown: no find was ever done"].assert_eq(&script.judged(Check::Coverage));
    }

    #[test]
    fn an_answer_that_nobody_billed_means_that_the_bill_is_not_all() {
        let mut script = planned(&[]);
        script.request("r1", 0..10, &[], (Kind::Ok, Answer::default()));
        expect!["Unknown: r1 was answered, and is on no bill"].assert_eq(&script.judged(Check::Coverage));
    }

    #[test]
    fn whoever_is_on_a_bill_was_sent_and_not_refused() {
        let check = |script: &Script, expected: &Expect| expected.assert_eq(&script.judged(Check::Coverage));
        let billed = |code| {
            let mut script = planned(&[]);
            ask(&mut script, &[("n1", 0)]);
            let status = if code == "budget_held" { 429 } else { 503 };
            let answer =
                Answer { status: Some(status), code: Some(str::to_owned(code)), ..Answer::default() };
            script.request("r1", 10..20, &[], (Kind::Fail, answer));
            script.bill("r1", 11..12, 5);
            script.fault("provider", 5..15, &[], Effect::Unserving);
            script
        };
        // Its budget was spent when another attempt was to follow.
        check(&billed("budget_held"), &expect!["Valid: 1 faults were made while 2 operations ran"]);
        check(&billed("not_fresh"), &expect!["Invalid: r1 was refused, and is on a bill"]);
        let mut strange = planned(&[]);
        ask(&mut strange, &[("n1", 0)]);
        strange.bill("r2", 11..12, 5);
        check(&strange, &expect!["Invalid: a provider billed r2, which nobody sent"]);
    }

    #[test]
    fn an_answer_that_is_given_again_is_on_the_bill_of_the_first() {
        let mut script = planned(&[]);
        script.idempotency = Some("once");
        ask(&mut script, &[("n1", 0)]);
        script.request("r1", 10..20, &[], (Kind::Ok, Answer::default()));
        expect!["Valid: 0 faults were made while 2 operations ran"]
            .assert_eq(&script.judged(Check::Coverage));
        script.idempotency = Some("another");
        script.request("r2", 10..20, &[], (Kind::Ok, Answer::default()));
        expect!["Unknown: r2 was answered, and is on no bill"].assert_eq(&script.judged(Check::Coverage));
    }

    #[test]
    fn an_answer_that_no_provider_made_was_seen_once_others_are_on_the_bill() {
        let mut script = planned(&[]);
        script.request("r1", 50..60, &[], (Kind::Ok, Answer::default()));
        assert!(script.finding(Check::Coverage).evidence.is_empty());
        ask(&mut script, &[("n1", 0)]);
        assert!(!script.finding(Check::Coverage).evidence.is_empty());
    }

    #[test]
    fn whose_answer_was_finished_is_not_denied_unless_it_was_lost_on_its_way() {
        let mut script = planned(&[]);
        script.bill("r1", 11..12, 5);
        script.refused("r1", 10..20, &[], "credit_balance_exhausted");
        expect!["Invalid: r1 was refused, and is on a bill"].assert_eq(&script.judged(Check::Coverage));
        script.fault("provider", 5..15, &[], Effect::Unserving);
        expect!["Valid: 1 faults were made while 1 operations ran"]
            .assert_eq(&script.judged(Check::Coverage));
    }

    #[test]
    fn what_the_cluster_did_not_do_is_no_gap_of_the_run() {
        let mut script = planned(&[]);
        ask(&mut script, &[("n1", 0)]);
        let drain = Skipped { nemesis: "membership".to_owned(), reason: "it does not drain".to_owned() };
        script.note("nemesis-membership", "failure", drain);
        let finding = script.finding(Check::Coverage);
        expect!["membership failed: it does not drain"].assert_eq(&finding.what);
        assert!(!finding.evidence.is_empty());
    }

    #[test]
    fn a_window_ends_while_it_is_used() {
        let used = |began: &[u64]| {
            let mut script = planned(&[]);
            script.budget("a", Unit::Requests, Span::WindowMs(1_000), 9);
            for began in began {
                script.served(&format!("r{began}"), *began..began + 5, &[("a", 1)], 5);
            }
            script.judged(Check::Coverage)
        };
        expect!["Unknown: no window of a ended while somebody spent it"].assert_eq(&used(&[10, 900]));
        expect!["Valid: 0 faults were made while 2 operations ran"].assert_eq(&used(&[900, 1_010]));
    }
}
