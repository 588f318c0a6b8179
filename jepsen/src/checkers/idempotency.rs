//! I14: of the requests with one idempotency key at most one is executed, and all are answered alike.

use super::client_request::Sent;
use super::indexed_history::Case;
use super::{Check, Finding};
use std::collections::BTreeMap;

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let mut repeats: BTreeMap<(&str, &str), Vec<&Sent>> = BTreeMap::new();
    for sent in &case.requests {
        if let Some(name) = &sent.call.asked.idempotency {
            repeats.entry((&sent.call.asked.key, name)).or_default().push(sent);
        }
    }
    let (mut n_repeated, mut unbilled) = (0_u64, None);
    for ((_, name), requests) in &repeats {
        // One request that tried several targets is one execution.
        let executed: Vec<_> = requests.iter().filter(|sent| !sent.bills.is_empty()).collect();
        if executed.len() > 1 {
            let what = format!("I14: {} requests with the key {name} were executed", executed.len());
            return Some(Finding::invalid(Check::Once, what, places(&executed)));
        }
        if let Some(sent) = executed.iter().find(|sent| is_sent_too_often(case, sent)) {
            let what = format!("I14: a request with the key {name} was billed {} times", sent.bills.len());
            return Some(Finding::invalid(Check::Once, what, vec![sent.call.place]));
        }
        let answered: Vec<_> = requests.iter().filter(|sent| sent.call.done().is_some()).collect();
        let digest = |sent: &Sent| sent.call.done().and_then(|answer| answer.digest.clone());
        if answered.windows(2).any(|two| digest(two[0]) != digest(two[1])) {
            let what = format!("I14: requests with the key {name} had different answers");
            return Some(Finding::invalid(Check::Once, what, places(&answered)));
        }
        n_repeated += u64::from(answered.len() > 1);
        // Somebody made that answer: how often, only a bill that was read can say.
        unbilled = unbilled.or((!answered.is_empty() && executed.is_empty()).then_some(name));
    }
    match (repeats.is_empty(), unbilled, n_repeated) {
        (true, ..) => None,
        (false, Some(name), _) => {
            let what = format!("requests with the key {name} were answered, and none is on a bill");
            Some(Finding::unknown(Check::Once, what))
        }
        (false, None, 0) => {
            Some(Finding::unknown(Check::Once, "no answer was asked for again and given".to_owned()))
        }
        (false, None, _) => {
            let what = format!(
                "{} keys were executed once at most; {n_repeated} answers were given again",
                repeats.len()
            );
            // A cluster that calls every key another's executes none twice.
            let calm = case.faults.iter().map(|fault| fault.healed.1).max();
            let fresh = repeats.values().filter(|requests| calm <= Some(requests[0].call.began));
            let stuck = case.stuck(Check::Once, "execute", fresh.flatten().map(|sent| &sent.call));
            let finding = stuck.unwrap_or_else(|| Finding::valid(Check::Once, what));
            Some(finding.measured("answers_repeated", n_repeated as f64))
        }
    }
}

/// Another attempt follows only one that failed, as far as its node could see.
fn is_sent_too_often(case: &Case<'_>, sent: &Sent) -> bool {
    let n_finished = sent.bills.iter().filter(|bill| bill.outcome == "finished").count();
    let is_repeated = n_finished > 1 && !case.is_troubled(sent, sent.call.ended());
    is_repeated || sent.bills.len() as u64 > case.expectations.attempts_max
}

fn places(requests: &[&&Sent]) -> Vec<usize> {
    requests.iter().map(|sent| sent.call.place).collect()
}

#[cfg(test)]
mod tests {
    use super::super::test_history::Script;
    use super::*;
    use crate::history::Kind;
    use crate::history::event_values::{Answer, Effect};
    use expect_test::{Expect, expect};

    /// The first request is executed, the second gets an answer with a digest.
    fn repeated(digest: &str) -> Script {
        let answer = |digest: &str| Answer { digest: Some(digest.to_owned()), ..Answer::default() };
        let mut script = Script::new();
        script.idempotency = Some("once");
        script.bill("r1", 1..9, 5);
        script.request("r1", 0..10, &[], (Kind::Ok, answer("x")));
        script.request("r2", 5..20, &[], (Kind::Ok, answer(digest)));
        script
    }

    fn check(script: &Script, expected: &Expect) {
        expected.assert_eq(&script.judged(Check::Once));
    }

    #[test]
    fn an_answer_is_given_again_and_not_made_again() {
        check(
            &repeated("x"),
            &expect!["Valid: 1 keys were executed once at most; 1 answers were given again"],
        );
        check(&repeated("y"), &expect!["Invalid: I14: requests with the key once had different answers"]);
        let mut twice = repeated("x");
        twice.bill("r2", 6..19, 5);
        check(&twice, &expect!["Invalid: I14: 2 requests with the key once were executed"]);
    }

    #[test]
    fn without_its_bill_nobody_knows_how_often_a_request_was_executed() {
        let mut script = repeated("x");
        script.idempotency = Some("other");
        let answer = Answer { digest: Some("z".to_owned()), ..Answer::default() };
        script.request("r3", 0..10, &[], (Kind::Ok, answer));
        check(&script, &expect!["Unknown: requests with the key other were answered, and none is on a bill"]);
        script.bill("r3", 1..9, 5);
        check(&script, &expect!["Valid: 2 keys were executed once at most; 1 answers were given again"]);
    }

    #[test]
    fn one_request_is_sent_again_only_after_a_fault_and_only_so_often() {
        let mut script = repeated("x");
        script.bill("r1", 2..9, 5);
        check(&script, &expect!["Invalid: I14: a request with the key once was billed 2 times"]);
        script.fault("provider", 1..3, &[], Effect::Unserving);
        script.idempotency = Some("fresh");
        script.served("r3", 30..40, &[], 5);
        check(&script, &expect!["Valid: 2 keys were executed once at most; 1 answers were given again"]);
        (0..3).for_each(|_| script.bill("r1", 2..9, 5));
        check(&script, &expect!["Invalid: I14: a request with the key once was billed 5 times"]);
    }

    #[test]
    fn new_keys_are_executed_when_all_faults_are_over() {
        let mut script = repeated("x");
        script.fault("kill", 100..200, &["n1"], Effect::Crashed);
        let again = Answer { digest: Some("x".to_owned()), ..Answer::default() };
        script.request("r3", 300..310, &[], (Kind::Ok, again));
        script.idempotency = Some("fresh");
        script.request("r4", 300..310, &[], (Kind::Fail, Answer { status: Some(409), ..Answer::default() }));
        check(&script, &expect!["Unknown: nobody could execute anything any more after the last fault"]);
    }

    #[test]
    fn another_client_may_use_the_same_key() {
        let mut script = repeated("x");
        script.key = "other";
        script.served("r3", 0..10, &[], 5);
        check(&script, &expect!["Valid: 2 keys were executed once at most; 1 answers were given again"]);
    }
}
