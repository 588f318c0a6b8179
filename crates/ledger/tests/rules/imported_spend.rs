//! Spend from before an import raises what a budget has used, and never lowers it.

use crate::ledger_fixture::*;
use quorate_domain::{Amount, Unit};
use quorate_ledger::*;

fn import(script: &mut Script, spent: u64) {
    let spec = script.ledger.report(BUDGET).unwrap().spec;
    assert_eq!(script.apply(Command::PutBudgets(vec![(spec, Amount::new(spent))])), Outcome::Done);
}

#[test]
fn a_repeated_import_counts_once_and_keeps_later_spend() {
    let (mut script, [session]) = Script::with_sessions(100);
    import(&mut script, 40);
    import(&mut script, 40);
    assert_eq!(script.shape(), (40, 0, 60));
    script.ask(session, 10, 10);
    script.report(session, 10, 0);
    import(&mut script, 40);
    assert_eq!(script.shape().0, 50);
}

#[test]
fn spend_above_the_limit_recalls_grants_and_leaves_nothing() {
    let (mut script, [holder, other]) = Script::with_sessions(100);
    script.ask(holder, 10, 20);
    assert!(!script.is_central());
    import(&mut script, 120);
    assert!(script.is_central());
    script.answer(holder, 0, script.granted(holder));
    script.ask(other, 1, 1);
    assert_eq!((script.granted(other), script.shape()), (0, (120, 0, 0)));
}

#[test]
fn permits_take_no_spend() {
    let mut script = Script::with_unit(10, Unit::Permits, Kind::Lifetime);
    import(&mut script, 4);
    assert_eq!(script.shape(), (0, 0, 10));
}
