//! G3: nobody admits a revoked key for longer than the bound, and nobody at all once the revocation has returned.
//!
//! And nobody is told that a key is unknown which nobody revoked: each was known to all nodes before it was used.
//!
//! What is billed was admitted, at the earliest when it was asked; of a node that stood still then, when it went on. Each attempt is admitted anew, so that where nothing
//! is wrong it was just before it reached its provider.

use super::client_request::Sent;
use super::indexed_history::Case;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::Effect;
use std::collections::BTreeMap;

/// Where nothing is wrong an attempt is at its provider by then.
const ON_ITS_WAY: u64 = 2_000 * MILLISECOND;

/// From when on a key must be admitted nowhere, and what shows it.
type Ends<'c> = BTreeMap<&'c str, (u64, usize)>;

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    if let Some(sent) =
        case.requests.iter().find(|sent| sent.is_told_unknown() && !may_be_revoked(case, sent))
    {
        let (id, key) = (&sent.call.asked.id, &sent.call.asked.key);
        let what = format!("{id} was told that {key} is unknown, which nobody had revoked");
        return Some(Finding::invalid(Check::Revocation, what, vec![sent.call.place]));
    }
    let ends = ends(case);
    if ends.is_empty() {
        return None;
    }
    let mut n_tried = 0;
    let mut latest: u64 = 0;
    for sent in &case.requests {
        let Some((end, place)) = ends.get(sent.call.asked.key.as_str()) else { continue };
        let admitted = earliest_admission(case, sent);
        // Who met nobody, or a node that knows that it may be behind, has not tried the key.
        n_tried += u64::from(sent.is_told_unknown() && admitted > *end);
        if sent.bills.is_empty() && sent.call.done().is_none() {
            continue;
        }
        if admitted > *end {
            let (id, key) = (&sent.call.asked.id, &sent.call.asked.key);
            let late = (admitted - end) / MILLISECOND;
            let what = format!(
                "G3: {id} was admitted with {key} {late} ms after the last instant at which it could be"
            );
            return Some(Finding::invalid(Check::Revocation, what, vec![sent.call.place, *place]));
        }
        let arrived = sent.bills.iter().map(|bill| bill.from).max().unwrap_or_default();
        latest = latest.max(arrived.saturating_sub(*end));
    }
    // A long run has no keys left to revoke: only what was tried in vain counts.
    let stuck = case.stuck(Check::Revocation, "revoke", &case.revocations);
    let finding = if let Some(stuck) = stuck.filter(|stuck| !stuck.evidence.is_empty()) {
        stuck
    } else if n_tried == 0 {
        Finding::unknown(Check::Revocation, "nobody tried a revoked key".to_owned())
    } else {
        let what = format!("{} revoked keys were refused {n_tried} times, and never admitted", ends.len());
        Finding::valid(Check::Revocation, what)
    };
    // Requests that were admitted in time can be on their way for long: this is no violation, but worth a look.
    Some(finding.measured("latest_arrival_ms", (latest / MILLISECOND) as f64))
}

fn ends<'c>(case: &'c Case<'_>) -> Ends<'c> {
    let mut ends = Ends::new();
    let mut add = |key: &'c str, end: (u64, usize)| {
        let known = ends.entry(key).or_insert(end);
        *known = (*known).min(end);
    };
    for revocation in &case.revocations {
        if revocation.done().is_some() {
            add(&revocation.asked.key, (revocation.ended(), revocation.place));
        }
    }
    // Who is refused as unknown has met a node that knows: the revocation is committed, though its own answer may have been lost.
    let bound = case.expectations.revocation_bound_ms * MILLISECOND;
    let bound = bound + bound / 500;
    for refused in case.requests.iter().filter(|sent| sent.is_told_unknown()) {
        add(&refused.call.asked.key, (refused.call.ended().saturating_add(bound), refused.call.place));
    }
    ends
}

/// Whether somebody had begun to revoke its key before it ended.
pub(super) fn may_be_revoked(case: &Case<'_>, sent: &Sent) -> bool {
    case.revocations.iter().any(|revocation| {
        let is_of_key = revocation.asked.key == sent.call.asked.key;
        is_of_key && revocation.may_be_done() && revocation.began < sent.call.ended()
    })
}

/// A node that stands still admits nobody until it goes on.
fn earliest_admission(case: &Case<'_>, sent: &Sent) -> u64 {
    let node = sent.call.node.as_deref().unwrap_or_default();
    let pauses =
        case.faults.iter().filter(|fault| fault.fault.effect == Effect::Paused && fault.strikes(node));
    let stood_still =
        pauses.filter(|pause| pause.made.1 <= sent.call.began && sent.call.began <= pause.healed.0);
    let arrived = sent.bills.iter().map(|bill| bill.from).max();
    let sent_off = arrived.filter(|arrived| !case.is_troubled(sent, *arrived));
    let sent_off = sent_off.map_or(0, |arrived| arrived.saturating_sub(ON_ITS_WAY));
    stood_still.map(|pause| pause.healed.0).fold(sent.call.began.max(sent_off), u64::max)
}

#[cfg(test)]
mod tests {
    use super::super::test_history::Script;
    use super::*;
    use crate::history::Kind;
    use crate::history::event_values::Answer;
    use expect_test::{Expect, expect};
    use serde_json::json;

    fn check(script: &Script, expected: &Expect) {
        expected.assert_eq(&script.judged(Check::Revocation));
    }

    /// Revoked from 100 to 200; somebody else is refused later.
    fn revoked(kind: Kind) -> Script {
        let mut script = Script::new();
        script.call("revoke", 100..200, json!({"key": "k"}), (kind, json!({"key": "k"})));
        script.refused("late", 9_000..9_001, &[], "invalid_api_key");
        script
    }

    #[test]
    fn nobody_is_admitted_after_a_revocation_has_returned() {
        let mut script = revoked(Kind::Ok);
        script.served("r1", 200..210, &[], 1);
        check(&script, &expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]);
        script.served("r2", 201..210, &[], 1);
        check(
            &script,
            &expect!["Invalid: G3: r2 was admitted with k 1 ms after the last instant at which it could be"],
        );
    }

    #[test]
    fn whoever_is_billed_was_admitted_whatever_its_client_heard() {
        let mut script = revoked(Kind::Ok);
        script.lost("r1", 300..400, &[]);
        check(&script, &expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]);
        script.bill("r1", 301..302, 1);
        check(
            &script,
            &expect![
                "Invalid: G3: r1 was admitted with k 100 ms after the last instant at which it could be"
            ],
        );
    }

    #[test]
    fn a_revocation_without_an_answer_is_bound_by_the_first_who_is_refused() {
        let mut script = revoked(Kind::Info);
        script.refused("r1", 150..300, &[], "invalid_api_key");
        script.served("r2", 2_304..2_310, &[], 1);
        check(&script, &expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]);
        script.served("r3", 2_305..2_310, &[], 1);
        check(
            &script,
            &expect!["Invalid: G3: r3 was admitted with k 1 ms after the last instant at which it could be"],
        );
    }

    #[test]
    fn a_node_that_stood_still_admits_nobody_by_what_it_knew() {
        let mut script = revoked(Kind::Ok);
        script.fault("pause", 50..400, &["n2"], Effect::Paused);
        script.served("r1", 90..500, &[], 1);
        check(&script, &expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]);
        script.node = "n2";
        script.served("r2", 90..500, &[], 1);
        check(
            &script,
            &expect![
                "Invalid: G3: r2 was admitted with k 199 ms after the last instant at which it could be"
            ],
        );
    }

    #[test]
    fn a_key_that_nobody_revoked_is_known_for_ever() {
        let mut script = revoked(Kind::Ok);
        script.refused("r1", 99..101, &[], "invalid_api_key");
        check(&script, &expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]);
        script.key = "other";
        script.refused("r2", 9_000..9_001, &[], "invalid_api_key");
        check(&script, &expect!["Invalid: r2 was told that other is unknown, which nobody had revoked"]);
    }

    #[test]
    fn a_revocation_that_nobody_tries_shows_nothing() {
        let mut script = Script::new();
        script.call("revoke", 100..200, json!({"key": "k"}), (Kind::Ok, json!({"key": "k"})));
        // There is nobody, or nobody who would know.
        script.request("r1", 300..301, &[], (Kind::Fail, Answer::default()));
        script.refused("r2", 300..301, &[], "not_fresh");
        check(&script, &expect!["Unknown: nobody tried a revoked key"]);
    }

    #[test]
    fn each_attempt_is_admitted_anew() {
        let arrived = |when: u64| {
            let mut script = revoked(Kind::Ok);
            script.bill("r1", when..when + 10, 5);
            script.request("r1", 150..when + 20, &[], (Kind::Ok, Answer::default()));
            script
        };
        check(&arrived(2_200), &expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]);
        check(
            &arrived(9_200),
            &expect![
                "Invalid: G3: r1 was admitted with k 7000 ms after the last instant at which it could be"
            ],
        );
        // Its provider did not answer at first.
        let mut troubled = arrived(9_200);
        troubled.fault("provider", 100..9_000, &[], Effect::Unserving);
        check(&troubled, &expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]);
    }

    #[test]
    fn keys_can_be_revoked_when_all_faults_are_over() {
        let mut script = Script::new();
        script.call("revoke", 0..10, json!({"key": "k"}), (Kind::Ok, json!({"key": "k"})));
        let unknown =
            Answer { status: Some(401), code: Some("invalid_api_key".to_owned()), ..Answer::default() };
        script.request("r1", 20..30, &[], (Kind::Fail, unknown));
        script.fault("kill", 100..200, &["n1"], Effect::Crashed);
        expect!["Valid: 1 revoked keys were refused 1 times, and never admitted"]
            .assert_eq(&script.judged(Check::Revocation));
        script.call("revoke", 300..310, json!({"key": "l"}), (Kind::Fail, json!({"key": "l"})));
        expect!["Unknown: nobody could revoke anything any more after the last fault"]
            .assert_eq(&script.judged(Check::Revocation));
    }
}
