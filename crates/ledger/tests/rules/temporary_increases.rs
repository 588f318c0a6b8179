//! Temporary increases: part of the limit until their time, and never granted beyond it.

use super::ledger_fixture::*;
use quorate_domain::{Amount, LogTime, Period, WindowId};
use quorate_ledger::*;

fn increase(fixture: &mut Fixture, amount: u64, until: u64) {
    let (amount, until) = (Amount::new(amount), LogTime::from_millis(until));
    let outcome = fixture.apply(Command::Increase(Increase { budget: BUDGET, amount, until }));
    assert!(matches!(outcome, Outcome::BudgetStored { .. }), "{outcome:?}");
}

fn limit_at(fixture: &mut Fixture, at: u64) -> u64 {
    fixture.tick(at);
    fixture.ledger.budget(BUDGET).unwrap().spec().limit.get()
}

#[test]
fn an_increase_replaces_the_earlier_one_and_ends_by_log_time() {
    let (mut fixture, []) = Fixture::with_sessions(100);
    increase(&mut fixture, 50, 9_000);
    increase(&mut fixture, 20, 5_000);
    assert_eq!([4_999, 5_000, 9_000].map(|at| limit_at(&mut fixture, at)), [120, 100, 100]);
    assert_eq!(fixture.ledger.increases(), &Increases::default());
}

#[test]
fn grants_beyond_the_old_limit_are_recalled_when_it_ends() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    increase(&mut fixture, 900, 5_000);
    assert_eq!(granted(&fixture.ask(a, 150, 0)), 150);
    assert!(!fixture.is_central());
    limit_at(&mut fixture, 5_000);
    assert!(fixture.is_central());
}

#[test]
fn a_new_limit_is_permanent_and_writing_the_same_one_keeps_the_increase() {
    for (written, afterwards) in [(150, 100), (170, 170)] {
        let (mut fixture, []) = Fixture::with_sessions(100);
        increase(&mut fixture, 50, 5_000);
        fixture.limit(written);
        assert_eq!(limit_at(&mut fixture, 5_000), afterwards);
    }
}

#[test]
fn an_increase_that_ends_with_its_window_is_not_granted_of_the_next() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    fixture.at = 50_000;
    let a = fixture.open(1, 1, fresh());
    increase(&mut fixture, 9_900, 60_000);
    let window = Some(WindowId::beginning(LogTime::from_millis(60_000)));
    assert_eq!(
        granted(&fixture.send(a, GrantRequest { window, want: Amount::new(5_000), ..queued(&[]) })),
        50
    );
}
