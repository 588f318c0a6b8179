//! Rate limits: only spending refills, and only after a log entry has reported it.

use super::ledger_fixture::*;
use quorate_domain::{Amount, Refill, SessionId, Span, WindowId};
use quorate_ledger::*;

/// Returns a rate limit of 60 that refills one unit per second, and two sessions. Log time is at one second.
fn bucket() -> (Fixture, [SessionId; 2]) {
    let mut fixture = Fixture::with_budget(60, Kind::Bucket(Refill::Minute));
    let sessions = [1, 2].map(|node| fixture.open(node, 1, fresh()));
    (fixture, sessions)
}

fn free(fixture: &Fixture) -> u64 {
    fixture.ledger.budget(BUDGET).unwrap().free_at(fixture.ledger.time()).get()
}

/// Returns [`bucket`] after the first session has spent and reported all of it.
fn empty_bucket() -> (Fixture, [SessionId; 2]) {
    let (mut fixture, [a, b]) = bucket();
    fixture.ask(a, 60, 60);
    fixture.report(a, 60, 0);
    (fixture, [a, b])
}

#[test]
fn spending_refills_at_the_rate_and_outstanding_grants_do_not() {
    let (mut fixture, [a, _]) = bucket();
    fixture.ask(a, 40, 40);
    fixture.report(a, 10, 0);
    fixture.tick(4_000);
    assert_eq!(free(&fixture), 20 + 3, "three seconds passed since the report");
    assert_eq!(fixture.balances(), (7, 30, 23));
    fixture.tick(60_000);
    assert_eq!(
        (free(&fixture), fixture.balances()),
        (30, (0, 30, 30)),
        "ten were spent, and thirty are held"
    );
}

#[test]
fn spending_refills_only_after_it_is_reported() {
    let (mut fixture, [a, _]) = bucket();
    fixture.ask(a, 60, 60);
    fixture.at = 30_000;
    fixture.report(a, 60, 0);
    assert_eq!(free(&fixture), 0, "half a minute has passed, but before the report");
    fixture.tick(31_000);
    assert_eq!(free(&fixture), 1);
}

#[test]
fn a_queued_request_is_served_by_the_first_entry_after_enough_has_refilled() {
    let (mut fixture, [_, b]) = empty_bucket();
    let waiting = queued(&[entry(7, 5)]);
    fixture.send(b, waiting.clone());
    assert!(fixture.is_central() && fixture.served(b).is_empty());
    fixture.at = 5_999;
    fixture.send(b, waiting.clone());
    assert!(fixture.served(b).is_empty());
    fixture.at = 6_000;
    fixture.send(b, waiting);
    assert_eq!(fixture.served(b), [7]);
    assert_eq!(fixture.balances(), (55, 5, 0));
}

#[test]
fn a_request_is_denied_only_if_the_refill_exceeds_its_wait_timeout() {
    let (fixture, _) = empty_bucket();
    let wait = |ms, ahead| WaitLimit { within: Span::from_millis(ms), ahead: Amount::new(ahead) };
    let within = |ms| fixture.ledger.availability(BUDGET, Amount::new(5), wait(ms, 0), None).unwrap();
    assert_eq!(within(5_000).0, Availability::Open);
    let behind =
        |ahead| fixture.ledger.availability(BUDGET, Amount::new(5), wait(8_000, ahead), None).unwrap().0;
    assert_eq!((behind(3), behind(4)), (Availability::Open, Availability::Spent), "others stand before it");
    let (result, shortage) = within(4_999);
    assert_eq!((result, shortage.coming), (Availability::Spent, Amount::new(4)));
    assert_eq!(shortage.refills_in, Some(Span::from_millis(5_000)));
    assert_eq!(fixture.availability(61, None), Availability::TooBig, "the capacity stays sixty");
}

#[test]
fn spending_by_earlier_requests_also_refills_within_the_wait_timeout() {
    let (fixture, _) = empty_bucket();
    let behind = |ms, ahead, need| {
        let wait = WaitLimit { within: Span::from_millis(ms), ahead: Amount::new(ahead) };
        fixture.ledger.availability(BUDGET, Amount::new(need), wait, None).unwrap().0
    };
    assert_eq!(behind(120_000, 115, 5), Availability::Open, "so long the bucket is filled and emptied twice");
    assert_eq!(behind(120_000, 116, 5), Availability::Spent);
    assert_eq!(behind(119_999, 115, 5), Availability::Spent);
    assert_eq!(behind(0, 115, 5), Availability::Spent, "at its last call nothing more refills");
}

#[test]
fn a_new_limit_changes_the_capacity_but_not_the_past_refill() {
    let (mut fixture, _) = empty_bucket();
    fixture.tick(11_000);
    let set = |fixture: &mut Fixture, limit| fixture.put(limit, Kind::Bucket(Refill::Minute), Expected::Any);
    set(&mut fixture, 120);
    assert_eq!(free(&fixture), 10 + 60);
    set(&mut fixture, 30);
    assert_eq!((free(&fixture), fixture.ledger.report(BUDGET).unwrap().excess.get()), (0, 20));
    fixture.tick(51_000);
    assert_eq!(free(&fixture), 0, "at half a unit a second, only the excess has refilled");
    fixture.tick(111_000);
    assert_eq!((free(&fixture), fixture.balances()), (30, (0, 0, 30)));
}

#[test]
fn a_grant_lasts_half_a_refill_period_and_doubt_ends_after_a_whole_one() {
    let (mut fixture, [a, _]) = bucket();
    let GrantResponse::Holds { valid_for, .. } = fixture.ask(a, 40, 40) else { panic!("it is granted") };
    assert_eq!(valid_for, Span::from_millis(30_000));
    fixture.at = 2_000;
    fixture.apply(Command::ExpireSession { session: a });
    fixture.tick(61_999);
    assert_eq!(fixture.ledger.due_resolutions().count(), 0);
    let manual = resolve(a, WindowId::LIFETIME, 40);
    let early = Outcome::Rejected(Rejection::MaySpendYet { session: a, left_ms: 1 });
    assert_eq!(fixture.apply(manual), early);
    fixture.tick(62_000);
    let due: Vec<_> = fixture.ledger.due_resolutions().collect();
    due.into_iter().for_each(|resolve| assert_eq!(fixture.apply(Command::Resolve(resolve)), Outcome::Done));
    assert_eq!((fixture.balances(), fixture.ledger.doubts().count()), ((40, 0, 20), 0));
    fixture.tick(102_000);
    assert_eq!(fixture.balances(), (0, 0, 60));
}

#[test]
fn a_session_that_ends_while_queued_gets_none_of_the_refill() {
    let end = |session| [Command::CloseSession { session }, Command::ExpireSession { session }];
    for n in 0..2 {
        let (mut fixture, [_, b]) = empty_bucket();
        fixture.send(b, queued(&[entry(7, 5)]));
        fixture.at = 30_000;
        assert_eq!(fixture.apply(end(b)[n].clone()), Outcome::Done);
        assert_eq!((fixture.balances(), fixture.ledger.doubts().count()), ((31, 0, 29), 0));
    }
}

#[test]
fn overrun_refills_too() {
    let (mut fixture, [a, _]) = bucket();
    fixture.ask(a, 60, 60);
    let report = SpendingReport { overrun: Amount::new(30), ..fixture.spent(60, 0) };
    fixture.sync(a, vec![report], vec![]);
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().excess.get(), 30);
    fixture.tick(41_000);
    assert_eq!(free(&fixture), 10);
    fixture.tick(91_000);
    let report = fixture.ledger.report(BUDGET).unwrap();
    assert_eq!((report.used, report.overrun, report.free.get()), (Amount::ZERO, Amount::ZERO, 60));
    assert_eq!(report.leaked.get(), 90);
}

/// Returns that rate limit in estimate mode, with 60 granted and 90 used.
fn in_debt() -> (Fixture, [SessionId; 2]) {
    let (mut fixture, [a, b]) = bucket();
    let spec =
        BudgetSpec { reserve: Reserve::Estimate, ..fixture.ledger.budget(BUDGET).unwrap().spec().clone() };
    fixture.apply(Command::PutBudget(PutBudget { spec, expected: Expected::Any }));
    fixture.ask(a, 60, 60);
    let report = SpendingReport { overrun: Amount::new(30), ..fixture.spent(60, 0) };
    fixture.sync(a, vec![report], vec![]);
    (fixture, [a, b])
}

#[test]
fn usage_above_an_estimate_is_reported_as_debt_and_not_as_overrun() {
    let (mut fixture, _) = in_debt();
    let shown = |fixture: &Fixture| {
        let report = fixture.ledger.report(BUDGET).unwrap();
        [report.used, report.overrun, report.free, report.debt()].map(Amount::get)
    };
    assert_eq!(shown(&fixture), [90, 0, 0, 30]);
    fixture.tick(11_000);
    assert_eq!(shown(&fixture), [80, 0, 0, 20], "it is never forgiven, and refills like other spending");
    fixture.tick(41_000);
    assert_eq!(shown(&fixture), [50, 0, 10, 0]);
    fixture.ask(SessionId::new(1), 5, 5);
    assert_eq!(shown(&fixture), [50, 0, 5, 0], "what is held is not used");
}

#[test]
fn nothing_is_granted_until_the_debt_has_refilled() {
    let (mut fixture, [_, b]) = in_debt();
    let waiting = queued(&[entry(7, 5)]);
    for at in [1_000, 31_000, 35_999] {
        fixture.at = at;
        fixture.send(b, waiting.clone());
        assert!(fixture.served(b).is_empty(), "at {at}");
    }
    fixture.at = 36_000;
    fixture.send(b, waiting);
    assert_eq!(fixture.served(b), [7]);
    assert_eq!(fixture.account().excess(Amount::new(60 + 35)), Amount::ZERO);
}

#[test]
fn debt_counts_against_the_wait_timeout_and_the_retry_time() {
    let (fixture, _) = in_debt();
    let within = |ms| {
        let wait = WaitLimit { within: Span::from_millis(ms), ahead: Amount::ZERO };
        fixture.ledger.availability(BUDGET, Amount::new(5), wait, None).unwrap()
    };
    assert_eq!(within(35_000).0, Availability::Open);
    let (result, shortage) = within(34_999);
    assert_eq!(
        (result, shortage.owed, shortage.coming),
        (Availability::Spent, Amount::new(30), Amount::new(34))
    );
    assert_eq!(shortage.refills_in, Some(Span::from_millis(35_000)));
}

#[test]
fn debt_is_deducted_from_grants_that_may_return() {
    let (mut fixture, [a, b]) = bucket();
    fixture.ask(a, 40, 40);
    fixture.ask(b, 20, 20);
    let report = SpendingReport { overrun: Amount::new(18), ..fixture.spent(40, 0) };
    fixture.sync(a, vec![report], vec![]);
    assert_eq!(fixture.availability(2, None), Availability::Open, "two of twenty, if all come back");
    assert_eq!(fixture.availability(3, None), Availability::Spent);
    fixture.apply(Command::ExpireSession { session: b });
    assert_eq!(
        (fixture.availability(2, None), fixture.availability(3, None)),
        (Availability::InDoubt, Availability::Spent)
    );
}

#[test]
fn the_cause_is_doubt_if_a_dead_grant_and_the_refill_together_would_be_enough() {
    let (mut fixture, [a, b]) = bucket();
    fixture.ask(a, 20, 20);
    fixture.ask(b, 40, 40);
    let report = fixture.spent(20, 0);
    fixture.sync(a, vec![report], vec![]);
    fixture.apply(Command::ExpireSession { session: b });
    let within = |ms| {
        let wait = WaitLimit { within: Span::from_millis(ms), ahead: Amount::ZERO };
        fixture.ledger.availability(BUDGET, Amount::new(50), wait, None).unwrap().0
    };
    assert_eq!((within(9_000), within(10_000)), (Availability::Spent, Availability::InDoubt));
}
