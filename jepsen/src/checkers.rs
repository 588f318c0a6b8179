//! From a history to verdicts. Pure: a check reads what was seen from outside, and asks no node whether it was right.

mod availability_and_recovery;
mod concurrency_permits;
mod conservation_and_crash_loss;
mod fault_effects;
mod fault_intervals;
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

use crate::history::History;
use indexed_history::Case;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Of a history's clock.
const MILLISECOND: u64 = 1_000_000;

/// What a run was meant to show, and what the cluster was set to. Event `expect` of process `run`, `info`; a history without it is judged by the defaults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Expectations {
    /// These must come to a verdict, or the run is unknown. The others are heard if they do. If none is named, all for which the history has anything.
    pub(crate) checks: Vec<Check>,
    /// `limits.revocation_bound_ms` of the nodes.
    pub(crate) revocation_bound_ms: u64,
    /// By how much the clock of a leader may have been off: of windows and buckets. Without the nemesis `clock` all nodes have the same one, and this is for how long an entry of
    /// the log may be on its way; no promise has a number for that.
    pub(crate) clock_error_ms: u64,
    /// How long after the end of all faults every node has to serve again. L2 has no number for it: this one is chosen.
    pub(crate) recovery_max_ms: u64,
    /// Fewer requests that were answered show nothing.
    pub(crate) requests_min: u64,
    /// How often a node tries a request, at most: each attempt may have been charged.
    pub(crate) attempts_max: u64,
    /// How long an attempt lasts at most: `timeouts.total_ms` of the providers.
    pub(crate) attempt_max_ms: u64,
    /// How many steps one search for an order may take.
    pub(crate) search_steps_max: u64,
}

impl Default for Expectations {
    fn default() -> Self {
        Self {
            checks: Vec::new(),
            revocation_bound_ms: 2_000,
            clock_error_ms: 100,
            recovery_max_ms: 30_000,
            requests_min: 100,
            attempts_max: 4,
            attempt_max_ms: 10_000,
            search_steps_max: 5_000_000,
        }
    }
}

/// What can be judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Check {
    /// The faults of the plan were made while requests ran.
    Coverage,
    /// G1, I12: no budget was ever billed more than its limit.
    NeverOver,
    /// G2: nobody was denied for whom enough was left.
    NoFalseDenial,
    /// G3: no revoked key was admitted for longer than the bound.
    Revocation,
    /// I4: sessions that were declared dead did nothing more.
    Fencing,
    /// G4: crashes made no more unusable than lay between settlements and watermarks.
    CrashLoss,
    /// I5: in the end the ledger's books agree with the bills.
    Conservation,
    /// In the end the records and adjustments agree with the ledger and the bills.
    Records,
    /// I11: never more requests at a time than there are permits.
    Permits,
    /// I14: one execution at most for each idempotency key.
    Once,
    /// Registers behave as if there were one copy of them.
    Registers,
    /// The set of keys does.
    KeySet,
    /// Budgets do: of those that count requests, for ever.
    Budgets,
    /// Requests that a grant covered were served.
    Availability,
    /// After the end of faults every node served again, in time.
    Recovery,
    /// No process fell over a mistake of its own, and what was broken could be mended.
    Survival,
}

impl Check {
    /// As in `summary.json`.
    pub(crate) fn name(self) -> String {
        serde_json::to_value(self).ok().and_then(|name| Some(name.as_str()?.to_owned())).unwrap_or_default()
    }
}

/// What is known of a promise after a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verdict {
    /// It was tried, and was kept.
    Valid,
    /// The run did not show enough.
    Unknown,
    /// It was broken.
    Invalid,
}

impl Verdict {
    /// As people read it.
    pub(crate) const fn word(self) -> &'static str {
        match self {
            Self::Valid => "valid",
            Self::Unknown => "unknown",
            Self::Invalid => "invalid",
        }
    }
}

/// What one check found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Finding {
    pub(crate) check: Check,
    pub(crate) verdict: Verdict,
    /// What was looked at, or what is wrong with it, in a sentence.
    pub(crate) what: String,
    /// Of a violation, or of what may be one: the events that show it, the first one first, by their place in the history.
    pub(crate) evidence: Vec<usize>,
    /// Numbers for tables: their names end in their unit.
    pub(crate) measured: BTreeMap<String, f64>,
}

impl Finding {
    fn valid(check: Check, what: String) -> Self {
        Self { check, verdict: Verdict::Valid, what, evidence: Vec::new(), measured: BTreeMap::new() }
    }

    fn unknown(check: Check, what: String) -> Self {
        Self { verdict: Verdict::Unknown, ..Self::valid(check, what) }
    }

    /// Unknown, though this was seen: another run that does not show it would excuse nothing.
    fn suspicion(check: Check, what: String, place: usize) -> Self {
        Self { evidence: vec![place], ..Self::unknown(check, what) }
    }

    fn invalid(check: Check, what: String, evidence: Vec<usize>) -> Self {
        Self { verdict: Verdict::Invalid, evidence, ..Self::valid(check, what) }
    }

    fn measured(mut self, name: &str, number: f64) -> Self {
        self.measured.insert(name.to_owned(), number);
        self
    }
}

/// The name under which faults of one kind are counted in [`Finding::measured`].
pub(crate) fn faults_of(nemesis: &str, kind: &str) -> String {
    format!("{nemesis}: {kind}")
}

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
