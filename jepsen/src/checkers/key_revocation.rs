//! Checks G3: no node admits a revoked key after the bound, or after the revocation has returned.
//!
//! The checker also verifies that no node rejects a key that was never revoked. Every node knows each key
//! before clients use it.
//!
//! A billed request was admitted no earlier than its invocation. If its node was paused then, it was admitted
//! no earlier than the resume. A node checks the key again for each attempt, so without a fault the admission
//! shortly precedes the arrival at the provider.

use super::indexed_history::IndexedHistory;
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_payload_types::Effect;
use std::collections::BTreeMap;

/// The longest time from admission to arrival at the provider when there is no fault.
const TRANSIT_MAX: u64 = 2_000 * MILLISECOND;

/// For each key, the time after which no node may admit it, and the history index that proves this.
type Deadlines<'c> = BTreeMap<&'c str, (u64, usize)>;

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    if let Some(request) =
        run.requests.iter().find(|request| request.got_unknown_key() && !may_be_revoked(run, request))
    {
        let (id, key) = (&request.op.input.id, &request.op.input.key);
        let text = format!("{id} was rejected, but {key} was never revoked");
        return Some(Finding::invalid(Check::Revocation, text, vec![request.op.index]));
    }
    let deadlines = deadlines(run);
    if deadlines.is_empty() {
        return None;
    }
    let mut n_tried = 0;
    let mut latest: u64 = 0;
    for request in &run.requests {
        let Some((end, index)) = deadlines.get(request.op.input.key.as_str()) else { continue };
        let admitted = earliest_admission(run, request);
        // A failed connection, or a rejection by a node that knows it may be stale, does not test the key.
        n_tried += u64::from(request.got_unknown_key() && admitted > *end);
        if request.bills.is_empty() && request.op.done().is_none() {
            continue;
        }
        if admitted > *end {
            let (id, key) = (&request.op.input.id, &request.op.input.key);
            let late = (admitted - end) / MILLISECOND;
            let text = format!("G3: {id} was admitted with {key} {late} ms too late");
            return Some(Finding::invalid(Check::Revocation, text, vec![request.op.index, *index]));
        }
        let arrived = request.bills.iter().map(|bill| bill.from).max().unwrap_or_default();
        latest = latest.max(arrived.saturating_sub(*end));
    }
    // A long run may have no keys left to revoke, so only revocations that failed count.
    let stuck = run.stuck(Check::Revocation, "revoke", &run.revocations);
    let finding = if let Some(stuck) = stuck.filter(|stuck| !stuck.evidence.is_empty()) {
        stuck
    } else if n_tried == 0 {
        Finding::unknown(Check::Revocation, "no request tried a revoked key".to_owned())
    } else {
        let text = format!("{} revoked keys were rejected {n_tried} times", deadlines.len());
        Finding::valid(Check::Revocation, text)
    };
    // A request that was admitted in time can arrive much later. That is no violation, but it is worth
    // reporting.
    Some(finding.measured("latest_arrival_ms", (latest / MILLISECOND) as f64))
}

fn deadlines<'c>(run: &'c IndexedHistory<'_>) -> Deadlines<'c> {
    let mut deadlines = Deadlines::new();
    let mut add = |key: &'c str, end: (u64, usize)| {
        let known = deadlines.entry(key).or_insert(end);
        *known = (*known).min(end);
    };
    for revocation in &run.revocations {
        if revocation.done().is_some() {
            add(&revocation.input.key, (revocation.ended(), revocation.index));
        }
    }
    // A rejection of the key proves that the revocation was committed, even if its own response was lost.
    let bound = run.expectations.revocation_bound_ms * MILLISECOND;
    let bound = bound + bound / 500;
    for rejected in run.requests.iter().filter(|request| request.got_unknown_key()) {
        add(&rejected.op.input.key, (rejected.op.ended().saturating_add(bound), rejected.op.index));
    }
    deadlines
}

/// Returns whether a revocation of the request's key may have taken effect before the request ended.
pub(super) fn may_be_revoked(run: &IndexedHistory<'_>, request: &ClientRequest) -> bool {
    run.revocations.iter().any(|revocation| {
        let is_of_key = revocation.input.key == request.op.input.key;
        is_of_key && revocation.may_be_done() && revocation.began < request.op.ended()
    })
}

/// Returns a lower bound on the time of a request's last admission. A paused node admits nothing until it
/// resumes.
fn earliest_admission(run: &IndexedHistory<'_>, request: &ClientRequest) -> u64 {
    let node = request.op.node.as_deref().unwrap_or_default();
    let pauses =
        run.faults.iter().filter(|fault| fault.fault.effect == Effect::Paused && fault.targets(node));
    let paused =
        pauses.filter(|pause| pause.injected.1 <= request.op.began && request.op.began <= pause.healed.0);
    let arrived = request.bills.iter().map(|bill| bill.from).max();
    let sent_off = arrived.filter(|arrived| !run.met_fault(request, *arrived));
    let sent_off = sent_off.map_or(0, |arrived| arrived.saturating_sub(TRANSIT_MAX));
    paused.map(|pause| pause.healed.0).fold(request.op.began.max(sent_off), u64::max)
}

#[cfg(test)]
mod tests {
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use crate::history::Kind;
    use crate::history::event_payload_types::Response;
    use expect_test::{Expect, expect};
    use serde_json::json;

    fn check(history: &TestHistory, expected: &Expect) {
        expected.assert_eq(&history.result(Check::Revocation));
    }

    /// Returns a history in which the key is revoked from 100 to 200 ms, and a request is rejected much
    /// later.
    fn revoked(kind: Kind) -> TestHistory {
        let mut history = TestHistory::new();
        history.op("revoke", 100..200, json!({"key": "k"}), (kind, json!({"key": "k"})));
        history.rejected("late", 9_000..9_001, &[], "invalid_api_key");
        history
    }

    #[test]
    fn no_request_is_admitted_after_a_revocation_has_returned() {
        let mut history = revoked(Kind::Ok);
        history.served("r1", 200..210, &[], 1);
        check(&history, &expect!["Valid: 1 revoked keys were rejected 1 times"]);
        history.served("r2", 201..210, &[], 1);
        check(&history, &expect!["Invalid: G3: r2 was admitted with k 1 ms too late"]);
    }

    #[test]
    fn a_billed_request_counts_as_admitted() {
        let mut history = revoked(Kind::Ok);
        history.lost("r1", 300..400, &[]);
        check(&history, &expect!["Valid: 1 revoked keys were rejected 1 times"]);
        history.bill("r1", 301..302, 1);
        check(&history, &expect!["Invalid: G3: r1 was admitted with k 100 ms too late"]);
    }

    #[test]
    fn the_first_rejection_bounds_a_revocation_with_an_unknown_outcome() {
        let mut history = revoked(Kind::Info);
        history.rejected("r1", 150..300, &[], "invalid_api_key");
        history.served("r2", 2_304..2_310, &[], 1);
        check(&history, &expect!["Valid: 1 revoked keys were rejected 1 times"]);
        history.served("r3", 2_305..2_310, &[], 1);
        check(&history, &expect!["Invalid: G3: r3 was admitted with k 1 ms too late"]);
    }

    #[test]
    fn a_paused_node_may_not_admit_from_stale_state() {
        let mut history = revoked(Kind::Ok);
        history.fault("pause", 50..400, &["n2"], Effect::Paused);
        history.served("r1", 90..500, &[], 1);
        check(&history, &expect!["Valid: 1 revoked keys were rejected 1 times"]);
        history.node = "n2";
        history.served("r2", 90..500, &[], 1);
        check(&history, &expect!["Invalid: G3: r2 was admitted with k 199 ms too late"]);
    }

    #[test]
    fn a_key_that_was_never_revoked_stays_valid() {
        let mut history = revoked(Kind::Ok);
        history.rejected("r1", 99..101, &[], "invalid_api_key");
        check(&history, &expect!["Valid: 1 revoked keys were rejected 1 times"]);
        history.key = "other";
        history.rejected("r2", 9_000..9_001, &[], "invalid_api_key");
        check(&history, &expect!["Invalid: r2 was rejected, but other was never revoked"]);
    }

    #[test]
    fn a_revoked_key_that_is_never_tried_is_unknown() {
        let mut history = TestHistory::new();
        history.op("revoke", 100..200, json!({"key": "k"}), (Kind::Ok, json!({"key": "k"})));
        // The first request cannot connect, and the second reaches a stale node.
        history.request("r1", 300..301, &[], (Kind::Fail, Response::default()));
        history.rejected("r2", 300..301, &[], "not_fresh");
        check(&history, &expect!["Unknown: no request tried a revoked key"]);
    }

    #[test]
    fn each_attempt_is_admitted_separately() {
        let arrived = |when: u64| {
            let mut history = revoked(Kind::Ok);
            history.bill("r1", when..when + 10, 5);
            history.request("r1", 150..when + 20, &[], (Kind::Ok, Response::default()));
            history
        };
        check(&arrived(2_200), &expect!["Valid: 1 revoked keys were rejected 1 times"]);
        check(&arrived(9_200), &expect!["Invalid: G3: r1 was admitted with k 7000 ms too late"]);
        // The provider did not respond at first.
        let mut troubled = arrived(9_200);
        troubled.fault("provider", 100..9_000, &[], Effect::Unserving);
        check(&troubled, &expect!["Valid: 1 revoked keys were rejected 1 times"]);
    }

    #[test]
    fn keys_can_be_revoked_when_all_faults_are_over() {
        let mut history = TestHistory::new();
        history.op("revoke", 0..10, json!({"key": "k"}), (Kind::Ok, json!({"key": "k"})));
        let unknown =
            Response { status: Some(401), code: Some("invalid_api_key".to_owned()), ..Response::default() };
        history.request("r1", 20..30, &[], (Kind::Fail, unknown));
        history.fault("kill", 100..200, &["n1"], Effect::Crashed);
        expect!["Valid: 1 revoked keys were rejected 1 times"].assert_eq(&history.result(Check::Revocation));
        history.op("revoke", 300..310, json!({"key": "l"}), (Kind::Fail, json!({"key": "l"})));
        expect!["Unknown: every attempt to revoke failed after the last fault"]
            .assert_eq(&history.result(Check::Revocation));
    }
}
