//! From a history to verdicts. Pure: a check reads what was seen from outside, and asks no node whether it was right.

mod availability_and_recovery;
mod client_request;
mod concurrency_permits;
mod conservation_and_crash_loss;
mod expectations;
mod fault_effects;
mod fault_intervals;
mod findings;
mod idempotency;
mod indexed_history;
mod key_revocation;
mod limit_changes;
mod linearizability_search;
mod linearizable_budgets;
mod linearizable_key_set;
mod linearizable_registers;
mod never_over_budget;
mod no_false_denial;
mod process_survival;
mod run_coverage;
mod session_fencing;
#[cfg(test)]
mod test_history;
mod usage_records;

pub(crate) use expectations::Expectations;
pub(crate) use findings::{Check, Finding, Verdict, faults_of};

use crate::history::History;
use expectations::MILLISECOND;
use indexed_history::Case;

/// Each says nothing if the history has nothing for it.
const CHECKS: [fn(&Case<'_>) -> Option<Finding>; 16] = [
    run_coverage::check,
    never_over_budget::check,
    no_false_denial::check,
    key_revocation::check,
    session_fencing::check,
    conservation_and_crash_loss::crash_loss,
    conservation_and_crash_loss::conservation,
    usage_records::check,
    concurrency_permits::check,
    idempotency::check,
    linearizable_registers::check,
    linearizable_key_set::check,
    linearizable_budgets::check,
    availability_and_recovery::availability,
    availability_and_recovery::recovery,
    process_survival::check,
];

/// Judges a run. What was expected and not seen is a finding, too.
pub(crate) fn judge(history: &History, expectations: &Expectations) -> Vec<Finding> {
    let case = match Case::read(history, expectations) {
        Ok(case) => case,
        Err(error) => {
            // Another run would not explain it.
            return vec![Finding::suspicion(Check::Coverage, format!("this is no history: {error:#}"), 0)];
        }
    };
    let mut findings: Vec<Finding> = CHECKS.iter().filter_map(|check| check(&case)).collect();
    let counts = |finding: &Finding| {
        finding.verdict != Verdict::Unknown
            || finding.check == Check::Coverage
            // It was seen, whoever asked for it.
            || !finding.evidence.is_empty()
            || expectations.checks.is_empty()
            || expectations.checks.contains(&finding.check)
    };
    findings.retain(counts);
    for &check in &expectations.checks {
        if findings.iter().all(|finding| finding.check != check) {
            findings.push(Finding::unknown(check, "the run has nothing to judge it by".to_owned()));
        }
    }
    findings.sort_by_key(|finding| finding.check);
    findings
}

/// A run is as good as its worst check; without any it shows nothing.
pub(crate) fn overall(findings: &[Finding]) -> Verdict {
    findings.iter().map(|finding| finding.verdict).max().unwrap_or(Verdict::Unknown)
}

#[cfg(test)]
mod tests {
    use super::test_history::planned;
    use super::*;
    use crate::history::Kind;
    use crate::history::event_values::{Answer, Span, Unit};
    use expect_test::expect;
    use serde_json::json;

    fn judged(history: &str, checks: &[Check]) -> Vec<(Check, Verdict)> {
        let expectations = Expectations { checks: checks.to_vec(), ..Expectations::default() };
        let history = History::read(history.as_bytes()).expect("events");
        judge(&history, &expectations).iter().map(|finding| (finding.check, finding.verdict)).collect()
    }

    const READ: &str = r#"{"process":1,"type":"invoke","f":"read","value":["x",null],"time":1}
                          {"process":1,"type":"ok","f":"read","value":["x",null],"time":2}"#;

    #[test]
    fn what_was_expected_and_not_seen_makes_a_run_unknown() {
        let valid = [(Check::Coverage, Verdict::Valid), (Check::Registers, Verdict::Valid)];
        assert_eq!(judged(READ, &[]), valid);
        let unseen = [&valid[..], &[(Check::Availability, Verdict::Unknown)]].concat();
        assert_eq!(judged(READ, &[Check::Availability]), unseen);
    }

    #[test]
    fn a_history_that_expects_nothing_must_show_all_that_it_begins() {
        let added = READ.replace("read", "add").replace(r#"["x",null]"#, "1");
        assert_eq!(
            judged(&added, &[]),
            [(Check::Coverage, Verdict::Valid), (Check::KeySet, Verdict::Unknown)]
        );
        assert_eq!(judged(&added, &[Check::Coverage]), [(Check::Coverage, Verdict::Valid)]);
    }

    #[test]
    fn a_history_that_is_none_shows_nothing() {
        let end = READ.lines().nth(1).expect("a line");
        assert_eq!(judged(end, &[Check::Registers]), [(Check::Coverage, Verdict::Unknown)]);
        assert_eq!(judged("", &[]), [(Check::Coverage, Verdict::Unknown)]);
    }

    #[test]
    fn what_was_seen_is_told_though_nobody_asked_for_the_check() {
        let mut script = planned(&[]);
        script.budget("a", Unit::Requests, Span::Lifetime, 1_000);
        script.served("r1", 0..10, &[("a", 1)], 5);
        let code = Some("budget_held".to_owned());
        let answer = Answer { status: Some(429), code, in_doubt: 999, ..Answer::default() };
        script.request("denied", 1_000..1_100, &[("a", 1)], (Kind::Fail, answer));
        script.books("a", 9_000..9_001, 1, |_| ());
        let findings = judge(&History::new(script.events.clone()), &script.expectations);
        let seen = findings.iter().find(|finding| finding.check == Check::NoFalseDenial).expect("a finding");
        assert_eq!((seen.verdict, seen.evidence.len()), (Verdict::Unknown, 1));
    }

    #[test]
    fn one_answer_that_cannot_be_read_is_a_mistake_and_hides_no_other() {
        let mut script = planned(&[]);
        script.budget("a", Unit::Tokens, Span::Lifetime, 100);
        script.served("r1", 0..10, &[("a", 100)], 100);
        script.served("r2", 20..30, &[("a", 100)], 100);
        let books = json!({"budget": "a", "limit": 100, "used": 200, "granted": 0, "free": -100});
        script.call("explain", 9_000..9_001, json!({"budget": "a"}), (Kind::Ok, books));
        expect!["Invalid: I5: what the ledger said of a can be no books"]
            .assert_eq(&script.judged(Check::Conservation));
        expect!["Invalid: G1: 200 of a were billed until 0.021 s, and 100 were allowed"]
            .assert_eq(&script.judged(Check::NeverOver));
    }

    #[test]
    fn a_run_is_as_good_as_its_worst_check() {
        let finding = |verdict| Finding { verdict, ..Finding::valid(Check::Once, String::new()) };
        assert_eq!(overall(&[]), Verdict::Unknown);
        assert_eq!(overall(&[Verdict::Valid, Verdict::Unknown].map(finding)), Verdict::Unknown);
        assert_eq!(
            overall(&[Verdict::Unknown, Verdict::Invalid, Verdict::Valid].map(finding)),
            Verdict::Invalid
        );
    }
}
