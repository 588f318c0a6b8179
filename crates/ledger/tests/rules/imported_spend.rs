//! Imported spend raises a budget's used amount, and never lowers it.

use super::ledger_fixture::*;
use quorate_domain::{Amount, Unit};
use quorate_ledger::*;

fn import(fixture: &mut Fixture, spent: u64) {
    let spec = fixture.ledger.report(BUDGET).unwrap().spec;
    assert_eq!(fixture.apply(Command::PutBudgets(vec![(spec, Amount::new(spent))])), Outcome::Done);
}

#[test]
fn a_repeated_import_counts_once_and_keeps_later_spend() {
    let (mut fixture, [session]) = Fixture::with_sessions(100);
    import(&mut fixture, 40);
    import(&mut fixture, 40);
    assert_eq!(fixture.balances(), (40, 0, 60));
    fixture.ask(session, 10, 10);
    fixture.report(session, 10, 0);
    import(&mut fixture, 40);
    assert_eq!(fixture.balances().0, 50);
}

#[test]
fn spend_above_the_limit_recalls_grants_and_leaves_nothing() {
    let (mut fixture, [holder, other]) = Fixture::with_sessions(100);
    fixture.ask(holder, 10, 20);
    assert!(!fixture.is_central());
    import(&mut fixture, 120);
    assert!(fixture.is_central());
    fixture.acknowledge(holder, 0, fixture.granted(holder));
    fixture.ask(other, 1, 1);
    assert_eq!((fixture.granted(other), fixture.balances()), (0, (120, 0, 0)));
}

#[test]
fn permits_take_no_spend() {
    let mut fixture = Fixture::with_unit(10, Unit::Permits, Kind::Lifetime);
    import(&mut fixture, 4);
    assert_eq!(fixture.balances(), (0, 0, 10));
}
