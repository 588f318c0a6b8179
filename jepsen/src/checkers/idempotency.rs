//! Checks I14: at most one request per idempotency key is executed, and all successful ones get the same
//! response.

use super::indexed_history::IndexedHistory;
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding};
use std::collections::BTreeMap;

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let mut repeats: BTreeMap<(&str, &str), Vec<&ClientRequest>> = BTreeMap::new();
    for request in &run.requests {
        if let Some(name) = &request.op.input.idempotency {
            repeats.entry((&request.op.input.key, name)).or_default().push(request);
        }
    }
    let (mut n_repeated, mut unbilled) = (0_u64, None);
    for ((_, name), requests) in &repeats {
        // Several attempts of one request count as one execution.
        let executed: Vec<_> = requests.iter().filter(|request| !request.bills.is_empty()).collect();
        if executed.len() > 1 {
            let text = format!("I14: {} requests with the key {name} were executed", executed.len());
            return Some(Finding::invalid(Check::Once, text, indices(&executed)));
        }
        if let Some(request) = executed.iter().find(|request| is_sent_too_often(run, request)) {
            let text = format!("I14: a request with the key {name} was billed {} times", request.bills.len());
            return Some(Finding::invalid(Check::Once, text, vec![request.op.index]));
        }
        let answered: Vec<_> = requests.iter().filter(|request| request.op.done().is_some()).collect();
        let digest = |request: &ClientRequest| request.op.done().and_then(|response| response.digest.clone());
        if answered.windows(2).any(|two| digest(two[0]) != digest(two[1])) {
            let text = format!("I14: requests with the key {name} got different responses");
            return Some(Finding::invalid(Check::Once, text, indices(&answered)));
        }
        n_repeated += u64::from(answered.len() > 1);
        // Some request generated the response, but only the bill can show how many did.
        unbilled = unbilled.or((!answered.is_empty() && executed.is_empty()).then_some(name));
    }
    match (repeats.is_empty(), unbilled, n_repeated) {
        (true, ..) => None,
        (false, Some(name), _) => {
            let text = format!("requests with the key {name} succeeded, but none was billed");
            Some(Finding::unknown(Check::Once, text))
        }
        (false, None, 0) => Some(Finding::unknown(Check::Once, "no response was replayed".to_owned())),
        (false, None, _) => {
            let text = format!("{} keys ran at most once; {n_repeated} were replayed", repeats.len());
            // A cluster that rejects every key also executes none twice, so new keys must still succeed.
            let quiet = run.faults.iter().map(|fault| fault.healed.1).max();
            let fresh = repeats.values().filter(|requests| quiet <= Some(requests[0].op.began));
            let stuck = run.stuck(Check::Once, "execute", fresh.flatten().map(|request| &request.op));
            let finding = stuck.unwrap_or_else(|| Finding::valid(Check::Once, text));
            Some(finding.measured("answers_repeated", n_repeated as f64))
        }
    }
}

/// Returns whether a request was billed too often. A node retries only an attempt that it saw fail.
fn is_sent_too_often(run: &IndexedHistory<'_>, request: &ClientRequest) -> bool {
    let n_finished = request.bills.iter().filter(|bill| bill.outcome == "finished").count();
    let is_repeated = n_finished > 1 && !run.met_fault(request, request.op.ended());
    is_repeated || request.bills.len() as u64 > run.expectations.attempts_max
}

fn indices(requests: &[&&ClientRequest]) -> Vec<usize> {
    requests.iter().map(|request| request.op.index).collect()
}

#[cfg(test)]
mod tests {
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use crate::history::Kind;
    use crate::history::event_payload_types::{Effect, Response};
    use expect_test::{Expect, expect};

    /// Returns a history in which the first request is executed and the second gets a response with `digest`.
    fn repeated(digest: &str) -> TestHistory {
        let response = |digest: &str| Response { digest: Some(digest.to_owned()), ..Response::default() };
        let mut history = TestHistory::new();
        history.idempotency = Some("once");
        history.bill("r1", 1..9, 5);
        history.request("r1", 0..10, &[], (Kind::Ok, response("x")));
        history.request("r2", 5..20, &[], (Kind::Ok, response(digest)));
        history
    }

    fn check(history: &TestHistory, expected: &Expect) {
        expected.assert_eq(&history.result(Check::Once));
    }

    #[test]
    fn a_response_is_replayed_and_not_generated_again() {
        check(&repeated("x"), &expect!["Valid: 1 keys ran at most once; 1 were replayed"]);
        check(&repeated("y"), &expect!["Invalid: I14: requests with the key once got different responses"]);
        let mut twice = repeated("x");
        twice.bill("r2", 6..19, 5);
        check(&twice, &expect!["Invalid: I14: 2 requests with the key once were executed"]);
    }

    #[test]
    fn without_a_bill_the_number_of_executions_is_unknown() {
        let mut history = repeated("x");
        history.idempotency = Some("other");
        let response = Response { digest: Some("z".to_owned()), ..Response::default() };
        history.request("r3", 0..10, &[], (Kind::Ok, response));
        check(&history, &expect!["Unknown: requests with the key other succeeded, but none was billed"]);
        history.bill("r3", 1..9, 5);
        check(&history, &expect!["Valid: 2 keys ran at most once; 1 were replayed"]);
    }

    #[test]
    fn one_request_is_sent_again_only_after_a_fault_and_only_so_often() {
        let mut history = repeated("x");
        history.bill("r1", 2..9, 5);
        check(&history, &expect!["Invalid: I14: a request with the key once was billed 2 times"]);
        history.fault("provider", 1..3, &[], Effect::Unserving);
        history.idempotency = Some("fresh");
        history.served("r3", 30..40, &[], 5);
        check(&history, &expect!["Valid: 2 keys ran at most once; 1 were replayed"]);
        (0..3).for_each(|_| history.bill("r1", 2..9, 5));
        check(&history, &expect!["Invalid: I14: a request with the key once was billed 5 times"]);
    }

    #[test]
    fn new_keys_are_executed_when_all_faults_are_over() {
        let mut history = repeated("x");
        history.fault("kill", 100..200, &["n1"], Effect::Crashed);
        let again = Response { digest: Some("x".to_owned()), ..Response::default() };
        history.request("r3", 300..310, &[], (Kind::Ok, again));
        history.idempotency = Some("fresh");
        history.request(
            "r4",
            300..310,
            &[],
            (Kind::Fail, Response { status: Some(409), ..Response::default() }),
        );
        check(&history, &expect!["Unknown: every attempt to execute failed after the last fault"]);
    }

    #[test]
    fn another_client_may_use_the_same_key() {
        let mut history = repeated("x");
        history.key = "other";
        history.served("r3", 0..10, &[], 5);
        check(&history, &expect!["Valid: 2 keys ran at most once; 1 were replayed"]);
    }
}
