//! Overspend counts once, from the time of its first report.

use super::ledger_fixture::*;
use quorate_domain::{Amount, Period, Refill, SessionId};
use quorate_ledger::*;

fn reported(total: u64) -> Overspent {
    Overspent { budget: BUDGET, total: Amount::new(total) }
}

fn report_overspend(fixture: &mut Fixture, session: SessionId, total: u64) -> Outcome {
    let message = Sync { overspent: vec![reported(total)], ..fixture.message(session) };
    fixture.apply(Command::Sync(message))
}

fn overspend(fixture: &Fixture) -> u64 {
    fixture.account().overspend().get()
}

#[test]
fn repeated_and_late_overspend_reports_count_once() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let [a, b] = [1, 2].map(|node| fixture.open(node, 1, fresh()));
    report_overspend(&mut fixture, a, 10);
    report_overspend(&mut fixture, a, 25);
    report_overspend(&mut fixture, a, 10);
    report_overspend(&mut fixture, b, 5);
    assert_eq!((overspend(&fixture), fixture.balances()), (30, (0, 0, 70)));
    let report = fixture.ledger.report(BUDGET).unwrap();
    assert_eq!((report.overspend, report.spent_at_most), (Amount::new(30), Amount::new(30)));
}

#[test]
fn it_is_counted_by_node_so_that_a_new_session_adds_only_what_is_new() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let first = fixture.open(1, 1, fresh());
    report_overspend(&mut fixture, first, 10);
    let second = fixture.open(1, 2, fresh());
    assert_eq!(report_overspend(&mut fixture, first, 90), Outcome::Fenced, "the new session tells it");
    report_overspend(&mut fixture, second, 12);
    assert_eq!(overspend(&fixture), 12);
    let known: Vec<_> = fixture.ledger.overspent_by(quorate_domain::NodeId::new(1)).collect();
    assert_eq!(known, [reported(12)]);
}

#[test]
fn grants_above_the_remainder_are_recalled() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let [a, b] = [1, 2].map(|node| fixture.open(node, 1, fresh()));
    fixture.ask(a, 10, 50);
    assert!(!fixture.is_central());
    report_overspend(&mut fixture, b, 90);
    assert!(fixture.is_central(), "a holds fifty of ten that are left");
    assert!(fixture.account().awaits_ack(a));
    fixture.acknowledge(a, 10, 40);
    assert_eq!((overspend(&fixture), fixture.balances()), (90, (10, 0, 0)));
    assert_eq!(fixture.account().excess(Amount::new(100)), Amount::ZERO);
}

#[test]
fn overspend_counts_in_the_window_that_is_open_when_it_is_reported() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    let a = fixture.open_with_grant(10);
    fixture.at = 200_000;
    report_overspend(&mut fixture, a, 30);
    assert_eq!((overspend(&fixture), fixture.balances().2), (30, 70));
    fixture.at = 250_000;
    report_overspend(&mut fixture, a, 30);
    fixture.ask(a, 1, 0);
    assert_eq!(overspend(&fixture), 0, "the next window owes nothing");
}

#[test]
fn overspend_of_a_rate_limit_refills_like_other_spending() {
    let mut fixture = Fixture::with_budget(60, Kind::Bucket(Refill::Minute));
    let a = fixture.open(1, 1, fresh());
    report_overspend(&mut fixture, a, 90);
    let free =
        |fixture: &Fixture| fixture.ledger.budget(BUDGET).unwrap().free_at(fixture.ledger.time()).get();
    assert_eq!(free(&fixture), 0);
    fixture.tick(31_000);
    assert_eq!(free(&fixture), 0, "only the excess of thirty has refilled");
    fixture.tick(41_000);
    assert_eq!(free(&fixture), 10);
}

#[test]
fn overspend_of_a_deleted_budget_is_dropped() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    report_overspend(&mut fixture, a, 10);
    fixture.apply(Command::RemoveBudget { budget: BUDGET, expected: Expected::Any });
    report_overspend(&mut fixture, a, 20);
    assert_eq!(fixture.ledger.overspent_by(quorate_domain::NodeId::new(1)).count(), 0);
}
