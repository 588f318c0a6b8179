//! Advance grants: made shortly before the next window begins, and counted against that window.

use super::ledger_fixture::*;
use quorate_domain::{Amount, LogTime, Period, SessionId, Span, WindowId};
use quorate_ledger::*;

const MINUTE: u64 = 60_000;
const NEXT: WindowId = WindowId::beginning(LogTime::from_millis(MINUTE));

/// Returns a budget of 100 per minute, ten seconds before the second minute, and two sessions.
fn fixture() -> (Fixture, [SessionId; 2]) {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    fixture.at = MINUTE - 10_000;
    let sessions = [1, 2].map(|node| fixture.open(node, 1, fresh()));
    (fixture, sessions)
}

fn ahead(want: u64) -> GrantRequest {
    GrantRequest { window: Some(NEXT), want: Amount::new(want), ..queued(&[]) }
}

fn granted(answer: &GrantResponse) -> u64 {
    let GrantResponse::Holds { view, .. } = answer else { panic!("{answer:?}") };
    assert_eq!(view.window.id, NEXT);
    view.granted.get()
}

fn next_of(fixture: &Fixture, session: SessionId) -> Holding {
    let account = fixture.ledger.budget(BUDGET).unwrap().account(NEXT).unwrap();
    account.holding(session).cloned().unwrap_or_default()
}

#[test]
fn an_advance_grant_counts_against_the_next_window_only() {
    let (mut fixture, [a, b]) = fixture();
    fixture.ask(a, 80, 0);
    let GrantResponse::Holds { view, valid_for, .. } = fixture.send(a, ahead(40)) else { panic!() };
    assert_eq!((view.granted.get(), valid_for), (40, Span::from_millis(10_000 + MINUTE)));
    assert_eq!(fixture.balances(), (0, 80, 20), "the open window knows nothing of it");
    fixture.at = MINUTE;
    assert_eq!(granted(&fixture.ask(b, 60, 0)), 60);
    assert_eq!(fixture.balances(), (0, 100, 0), "nothing is granted twice or lost");
    let (mine, theirs) = (next_of(&fixture, a), next_of(&fixture, b));
    assert_eq!((mine.granted.get(), theirs.granted.get()), (40, 60));
}

#[test]
fn a_repeated_advance_request_is_granted_once() {
    let (mut fixture, [a, _]) = fixture();
    assert_eq!(granted(&fixture.send(a, ahead(40))), 40);
    assert_eq!(granted(&fixture.send(a, ahead(40))), 40);
}

#[test]
fn a_distant_window_gets_no_advance_grant() {
    let mut early = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    early.at = MINUTE - NEXT_WINDOW_LEAD.millis() - 1;
    let session = early.open(1, 1, fresh());
    let response = early.send(session, ahead(40));
    assert!(
        matches!(response, GrantResponse::WindowOver { current, .. } if current.id != NEXT),
        "{response:?}"
    );
    let (mut fixture, [a, _]) = fixture();
    let after_next = WindowId::beginning(LogTime::from_millis(2 * MINUTE));
    let response = fixture.send(a, GrantRequest { window: Some(after_next), ..ahead(40) });
    assert!(matches!(response, GrantResponse::WindowOver { .. }), "{response:?}");
}

#[test]
fn a_report_opens_a_window_that_has_advance_grants() {
    let (mut fixture, [a, _]) = fixture();
    fixture.send(a, ahead(40));
    fixture.at = MINUTE + 5;
    fixture.sync(a, vec![spent(NEXT, 30, 0)], vec![]);
    assert_eq!(fixture.account().window().id, NEXT);
    assert_eq!(fixture.balances(), (30, 10, 60));
}

#[test]
fn a_crash_before_the_window_begins_is_charged_nothing_whatever_the_evidence() {
    for evidence in [fresh(), Evidence::Old(vec![])] {
        let (mut fixture, [a, _]) = fixture();
        fixture.send(a, ahead(40));
        fixture.open(1, 2, evidence);
        fixture.at = MINUTE;
        let after = fixture.open(3, 1, fresh());
        assert_eq!(granted(&fixture.ask(after, 100, 0)), 100);
    }
}

#[test]
fn a_lost_disk_after_the_window_begins_leaves_the_advance_grant_in_doubt() {
    let (mut fixture, [a, b]) = fixture();
    fixture.send(a, ahead(40));
    fixture.at = MINUTE;
    fixture.open(1, 2, Evidence::Old(vec![]));
    fixture.send(b, queued(&[]));
    let report = fixture.ledger.report(BUDGET).unwrap();
    assert_eq!((report.window.id, report.in_doubt.get(), report.free.get()), (NEXT, 40, 60));
}

#[test]
fn a_lowered_limit_applies_to_the_next_window_and_recalls_its_grants() {
    let (mut fixture, [a, b]) = fixture();
    fixture.send(a, ahead(50));
    fixture.put(30, Kind::Fixed(Period::Minute), Expected::Any);
    fixture.at = MINUTE;
    assert_eq!(granted(&fixture.ask(b, 1, 0)), 0);
    assert!(fixture.is_central(), "what is granted beyond it is called back");
    fixture.sync(a, vec![spent(NEXT, 0, 50)], vec![]);
    assert_eq!((fixture.granted(b), fixture.balances()), (1, (0, 1, 29)));
}

#[test]
fn a_budget_that_is_removed_leaves_nothing_of_its_next_window_with_any_session() {
    let (mut fixture, [a, b]) = fixture();
    fixture.send(a, ahead(40));
    fixture.send(b, ahead(10));
    fixture.apply(Command::ExpireSession { session: b });
    fixture.apply(Command::RemoveBudget { budget: BUDGET, expected: Expected::Any });
    assert!(fixture.ledger.session(a).unwrap().holds.is_empty());
    assert_eq!(fixture.ledger.session(b), None, "nothing of it is in doubt any more");
}
