//! Grants, reports, restarts and windows.

use super::ledger_fixture::*;
use quorate_domain::{Amount, Period, WindowId};
use quorate_ledger::*;

fn journal(mark: Watermark) -> Evidence {
    Evidence::Intact { generation: 2, marks: vec![mark] }
}

#[test]
fn a_need_is_granted_in_full_and_a_want_up_to_a_fair_share() {
    let (mut fixture, [a, b]) = Fixture::with_sessions(1_000);
    assert_eq!(granted(&fixture.ask(a, 10, 10_000)), 10 + 500);
    assert_eq!(granted(&fixture.ask(b, 10, 10_000)), 10 + 122);
    assert_eq!(fixture.balances(), (0, 642, 358));
}

#[test]
fn needs_and_a_want_together_never_exceed_the_pool() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    let entries = [entry(1, 25), entry(2, 25), entry(3, 25), entry(4, 25)];
    fixture.send(a, GrantRequest { want: Amount::new(1_000), ..queued(&entries) });
    assert_eq!(fixture.balances(), (0, 100, 0));
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().excess, Amount::ZERO);
}

#[test]
fn asking_twice_for_the_same_target_grants_nothing_twice() {
    let (mut fixture, [a]) = Fixture::with_sessions(1_000);
    let ask = GrantRequest { want: Amount::new(100), ..queued(&[entry(1, 10)]) };
    assert_eq!(granted(&fixture.send(a, ask.clone())), 100);
    assert_eq!(granted(&fixture.send(a, ask)), 100);
    assert_eq!(fixture.balances(), (0, 100, 900));
}

#[test]
fn a_need_beyond_the_pool_grants_nothing_and_says_where_the_budget_is() {
    let (mut fixture, [a, b]) = Fixture::with_grant(100, 60);
    fixture.report(a, 20, 0);
    assert_eq!(granted(&fixture.ask(b, 50, 50)), 0);
    let (_, short) =
        fixture.ledger.availability(BUDGET, Amount::new(50), WaitLimit::default(), None).unwrap();
    let (limit, free, held) = (Amount::new(100), Amount::new(40), Amount::new(40));
    let none = Amount::ZERO;
    assert_eq!(
        short,
        Shortage { limit, free, held, in_doubt: none, owed: none, coming: none, refills_in: None }
    );
    assert!(fixture.is_central());
    assert_eq!(fixture.balances(), (20, 40, 40));
}

#[test]
fn an_old_copy_of_a_report_changes_nothing() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    fixture.report(a, 30, 20);
    fixture.report(a, 10, 0);
    assert_eq!(fixture.balances(), (30, 10, 60));
}

#[test]
fn a_session_that_reports_more_than_it_was_granted_is_frozen() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    assert!(matches!(fixture.report(a, 40, 21), Outcome::Rejected(Rejection::Inconsistent { .. })));
    assert_eq!(fixture.report(a, 40, 0), Outcome::Fenced);
    assert_eq!(fixture.balances(), (0, 60, 40));
}

#[test]
fn a_restart_is_charged_up_to_its_watermark_and_the_rest_returns_to_the_pool() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    fixture.report(a, 10, 5);
    let b = fixture.open(1, 2, journal(mark(a, 25, 15)));
    assert!(b > a);
    // G4: the budget loses only the gap between the settlements and the watermark.
    assert_eq!(fixture.balances(), (25, 0, 75));
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().crash_charged.get(), 10);
    assert_eq!(fixture.report(a, 60, 0), Outcome::Fenced);
}

#[test]
fn a_watermark_above_what_is_left_of_the_grant_is_held_to_it() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    fixture.report(a, 10, 40);
    fixture.open(1, 2, journal(mark(a, 50, 50)));
    assert_eq!(fixture.balances(), (20, 0, 80));
}

#[test]
fn overrun_that_only_the_journal_of_a_dead_node_knows_is_counted_once() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    let report = SpendingReport { overrun: Amount::new(5), ..fixture.spent(20, 0) };
    fixture.sync(a, vec![report], vec![]);
    fixture.open(1, 2, journal(Watermark { overrun: Amount::new(12), ..mark(a, 20, 20) }));
    assert_eq!(fixture.balances(), (20, 0, 68));
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().overrun.get(), 12);
}

#[test]
fn a_retried_opening_is_the_same_session() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let opening = fixture.opening(1, 7, fresh());
    let opened = [(); 2].map(|()| fixture.apply(Command::OpenSession(opening.clone())));
    assert_eq!(opened[0], opened[1]);
}

/// This happens after a drain that could not close its session. The process has forgotten its spending, but
/// its journal has not.
#[test]
fn a_process_that_opens_another_session_settles_its_last_one_by_the_journal() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    fixture.report(a, 10, 0);
    let again = fixture.open(1, 1, journal(mark(a, 25, 20)));
    assert_ne!(again, a);
    assert_eq!(fixture.balances(), (25, 0, 75));
}

#[test]
fn a_journal_is_trusted_only_if_it_has_reached_the_last_reported_generation() {
    for (generation, is_believed) in [(2, true), (3, false)] {
        let (mut fixture, [a]) = Fixture::with_grant(100, 60);
        fixture.journal = generation;
        fixture.report(a, 10, 0);
        fixture.open(1, 2, journal(mark(a, 30, 10)));
        assert_eq!(fixture.balances(), if is_believed { (30, 0, 70) } else { (10, 50, 40) });
    }
}

#[test]
fn an_old_journal_proves_what_went_beyond_grants_and_nothing_else() {
    for is_rolled_back in [false, true] {
        let (mut fixture, [a]) = Fixture::with_sessions(100);
        fixture.journal = if is_rolled_back { 3 } else { 0 };
        fixture.ask(a, 60, 60);
        fixture.report(a, 10, 0);
        let mark_with_overrun = Watermark { overrun: Amount::new(12), ..mark(a, 20, 20) };
        let evidence =
            if is_rolled_back { journal(mark_with_overrun) } else { Evidence::Old(vec![mark_with_overrun]) };
        fixture.open(1, 2, evidence);
        assert_eq!(fixture.balances(), (10, 50, 28));
        assert_eq!(fixture.ledger.report(BUDGET).unwrap().overrun.get(), 12);
    }
}

#[test]
fn a_lost_or_rolled_back_journal_leaves_its_grants_in_doubt_until_they_are_resolved() {
    for evidence in [Evidence::Old(vec![]), fresh()] {
        let (mut fixture, [a]) = Fixture::with_sessions(100);
        fixture.journal = 2;
        fixture.ask(a, 60, 60);
        fixture.report(a, 10, 0);
        let b = fixture.open(1, 2, evidence);
        assert_eq!(fixture.balances(), (10, 50, 40));
        let (_, short) =
            fixture.ledger.availability(BUDGET, Amount::new(50), WaitLimit::default(), None).unwrap();
        assert_eq!((short.held, short.in_doubt), (Amount::ZERO, Amount::new(50)));
        let resolve = |session, spent| resolve(session, WindowId::LIFETIME, spent);
        assert_eq!(fixture.apply(resolve(b, 0)), Outcome::Rejected(Rejection::SessionAlive(b)));
        for spent in [9, 61] {
            let (least, most) = (Amount::new(10), Amount::new(60));
            let refused = Rejection::SpentOutOfRange { session: a, least, most };
            assert_eq!(fixture.apply(resolve(a, spent)), Outcome::Rejected(refused));
        }
        assert_eq!(fixture.apply(resolve(a, 35)), Outcome::Done);
        assert_eq!(fixture.balances(), (35, 0, 65));
        let resolved = fixture.ledger.clone();
        assert_eq!(fixture.apply(resolve(a, 35)), Outcome::Done, "a retry");
        assert_eq!(fixture.ledger, resolved);
        assert_eq!(fixture.apply(resolve(a, 36)), Outcome::Rejected(Rejection::UnknownSession(a)));
    }
}

#[test]
fn a_session_closes_only_when_it_holds_nothing() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    assert_eq!(
        fixture.apply(Command::CloseSession { session: a }),
        Outcome::Rejected(Rejection::StillHolding(a))
    );
    fixture.report(a, 40, 20);
    assert_eq!(fixture.apply(Command::CloseSession { session: a }), Outcome::Done);
    assert_eq!(fixture.balances(), (40, 0, 60));
    assert_eq!(fixture.ledger.sessions().count(), 0);
}

#[test]
fn an_expired_session_stays_counted_as_spent() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    fixture.apply(Command::ExpireSession { session: a });
    assert_eq!(fixture.balances(), (0, 60, 40));
    assert_eq!(fixture.report(a, 1, 0), Outcome::Fenced);
}

#[test]
fn a_window_starts_anew_by_log_time_and_late_spending_is_charged_to_its_own_window() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    let a = fixture.open(1, 1, fresh());
    let GrantResponse::Holds { view, valid_for, .. } = fixture.ask(a, 80, 80) else { panic!() };
    let first = view.window.id;
    assert_eq!(valid_for.millis(), 59_000);
    fixture.at = 60_000;
    let over = fixture.send(a, GrantRequest { window: Some(first), ..queued(&[entry(1, 90)]) });
    assert!(matches!(over, GrantResponse::WindowOver { current, .. } if current.id != first));
    assert_eq!(granted(&fixture.ask(a, 90, 90)), 90);
    fixture.sync(a, vec![spent(first, 70, 10)], vec![]);
    assert_eq!(fixture.balances(), (0, 90, 10));
    assert_eq!(fixture.ledger.budget(BUDGET).unwrap().account(first).unwrap().used().get(), 70);
}

#[test]
fn finished_windows_are_forgotten_once_they_are_settled() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    let (a, b) = (fixture.open(1, 1, fresh()), fixture.open(2, 1, fresh()));
    fixture.ask(a, 10, 10);
    for minute in 1..100 {
        fixture.at = minute * 60_000;
        fixture.send(b, queued(&[]));
    }
    // The first window is kept because ten tokens are outstanding in it. The latest two are always kept.
    assert_eq!(fixture.ledger.budget(BUDGET).unwrap().accounts().count(), 3);
    fixture.apply(Command::ExpireSession { session: a });
    fixture.send(b, queued(&[]));
    assert_eq!(fixture.ledger.budget(BUDGET).unwrap().accounts().count(), 2, "doubt dies with its window");
    assert!(fixture.ledger.session(a).is_none());
}

#[test]
fn a_report_shows_the_current_window_even_before_its_first_grant() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    fixture.open_with_grant(80);
    fixture.tick(60_000);
    assert_eq!(fixture.balances(), (0, 0, 100));
}

#[test]
fn a_limit_cut_below_the_grants_shows_as_excess_and_grants_nothing_more() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 80);
    fixture.limit(50);
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().excess.get(), 30);
    assert_eq!(granted(&fixture.ask(a, 1, 1)), 80);
    assert_eq!(fixture.balances(), (0, 80, 0));
}

#[test]
fn two_writers_of_one_budget_cannot_overwrite_each_other_unseen() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    assert_eq!(
        fixture.put(5, Kind::Lifetime, Expected::Absent),
        Outcome::Rejected(Rejection::BudgetExists(BUDGET))
    );
    let seen = fixture.ledger.budget(BUDGET).unwrap().revision();
    assert!(matches!(fixture.put(5, Kind::Lifetime, Expected::Revision(seen)), Outcome::BudgetStored { .. }));
    let again = fixture.put(6, Kind::Lifetime, Expected::Revision(seen));
    assert!(matches!(again, Outcome::Rejected(Rejection::RevisionMismatch { .. })));
}

#[test]
fn a_provider_that_bills_beyond_the_reservation_is_charged_to_the_budget() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    let report = SpendingReport { overrun: Amount::new(15), ..fixture.spent(60, 0) };
    fixture.sync(a, vec![report, report], vec![]);
    assert_eq!(fixture.balances(), (60, 0, 25));
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().overrun.get(), 15);
}
