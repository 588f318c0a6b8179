//! Resolving a lost session by the provider's bill refunds its jobs only once.

use super::job_holds_and_refunds::{opening, settle};
use super::ledger_fixture::*;
use quorate_domain::{Amount, SessionId, WindowId};
use quorate_ledger::*;

/// Grants 200 to a session, which opens a job that holds 60.
fn open_job(fixture: &mut Fixture, session: SessionId) -> JobId {
    fixture.ask(session, 200, 0);
    let command = opening(fixture, (session, 0), 60, 60);
    fixture.apply(command);
    JobId { session, number: 0 }
}

fn resolve_by_bill(fixture: &mut Fixture, session: SessionId, bill: u64) -> Outcome {
    fixture.apply(Command::ExpireSession { session });
    let spent = fixture.ledger.spent_by_bill(session, BUDGET, WindowId::LIFETIME, Amount::new(bill));
    fixture.apply(resolve(session, WindowId::LIFETIME, spent.get()))
}

#[test]
fn the_bill_is_charged_whenever_the_job_settles_and_the_level_rises() {
    // Each letter is a step: level 5 begins, the job settles, or the session is resolved.
    for steps in ["lsrr", "slrr", "srrl", "lrsr", "rrls", "rsrl"] {
        for requests in [0, 100] {
            let (mut fixture, [lost]) = Fixture::with_sessions(10_000);
            let job = open_job(&mut fixture, lost);
            let bill = requests + if steps.find('s') < steps.find('r') { 10 } else { 0 };
            for step in steps.chars() {
                match step {
                    'l' => fixture.ledger.begin_level_5(),
                    's' => drop(settle(&mut fixture, job, 10)),
                    _ => drop(resolve_by_bill(&mut fixture, lost, bill)),
                }
            }
            assert_eq!(fixture.balances(), (requests + 10, 0, 9_990 - requests), "I17: {steps}");
        }
    }
}

#[test]
fn only_level_5_tells_the_refunds_of_sessions_apart() {
    for (has_level_5, used) in [(true, 40), (false, 50)] {
        let (mut fixture, sessions @ [lost, _]) = Fixture::with_sessions(10_000);
        if has_level_5 {
            fixture.ledger.begin_level_5();
        }
        for session in sessions {
            let job = open_job(&mut fixture, session);
            settle(&mut fixture, job, 10);
        }
        let outcomes = [30, 30].map(|bill| resolve_by_bill(&mut fixture, lost, bill));
        assert_eq!((outcomes, fixture.balances().0), ([Outcome::Done, Outcome::Done], used));
    }
}

#[test]
fn the_ends_of_the_range_that_rules_use_charge_the_reports_and_the_whole_grant() {
    for (spent, used) in [(10, 10), (200, 150)] {
        let (mut fixture, [session]) = Fixture::with_sessions(10_000);
        fixture.ledger.begin_level_5();
        let job = open_job(&mut fixture, session);
        settle(&mut fixture, job, 10);
        let range = Rejection::SpentOutOfRange { session, least: Amount::new(10), most: Amount::new(200) };
        assert_eq!(resolve_by_bill(&mut fixture, session, 9), Outcome::Rejected(range));
        fixture.apply(resolve(session, WindowId::LIFETIME, spent));
        assert_eq!(fixture.balances(), (used, 0, 10_000 - used));
    }
}
