//! Jobs: a hold is a charge, and its unused part is refunded exactly once.

use super::ledger_fixture::*;
use quorate_domain::{Amount, Period, Refill, SessionId, Span};
use quorate_ledger::*;

/// Returns the opening of a job that holds `hold`, by a session that has spent `used` including that.
pub(crate) fn opening(
    fixture: &mut Fixture,
    (session, number): (SessionId, u64),
    hold: u64,
    used: u64,
) -> Command {
    let report = Sync { sequence: 0, reports: vec![fixture.spent(used, 0)], ..fixture.message(session) };
    let holds =
        vec![Hold { budget: BUDGET, window: fixture.account().window().id, amount: Amount::new(hold) }];
    let (owner, details, lifetime) = (String::new(), String::new(), Span::from_millis(5_000));
    Command::OpenJob(Box::new(OpenJob { number, report, holds, owner, details, lifetime }))
}

/// Grants `hold` to a new session, which opens a job with it. Returns the job and its opening.
fn open_job(fixture: &mut Fixture, hold: u64) -> (JobId, Command) {
    let session = fixture.open(1, 1, fresh());
    fixture.ask(session, hold, 0);
    let command = opening(fixture, (session, 0), hold, hold);
    assert_eq!(fixture.apply(command.clone()), Outcome::Done);
    (JobId { session, number: 0 }, command)
}

pub(crate) fn settle(fixture: &mut Fixture, job: JobId, spent: u64) -> Outcome {
    let spent = vec![(BUDGET, Amount::new(spent))];
    fixture.apply(Command::SettleJob(SettleJob { job, spent, summary: None }))
}

/// Returns the amounts used, held, free and overrun.
fn books(fixture: &Fixture) -> [u64; 4] {
    let report = fixture.ledger.report(BUDGET).unwrap();
    [report.used, report.held, report.free, report.overrun].map(Amount::get)
}

#[test]
fn a_job_is_charged_its_hold_and_then_its_usage() {
    for (spent, settled) in [(0, [0, 0, 100, 0]), (25, [25, 0, 75, 0]), (70, [60, 0, 30, 10])] {
        let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
        let (job, _) = open_job(&mut fixture, 60);
        assert_eq!(books(&fixture), [60, 60, 40, 0], "I16: an accepted job is held");
        assert_eq!(settle(&mut fixture, job, spent), Outcome::Done);
        assert_eq!(books(&fixture), settled);
    }
}

#[test]
fn neither_a_second_settlement_nor_a_late_opening_refunds_again() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let (job, opening) = open_job(&mut fixture, 60);
    fixture.apply(opening.clone());
    settle(&mut fixture, job, 25);
    fixture.apply(opening);
    assert_eq!(settle(&mut fixture, job, 0), Outcome::Rejected(Rejection::UnknownJob(job)));
    assert_eq!(books(&fixture), [25, 0, 75, 0], "I17: a job is refunded once");
}

#[test]
fn a_job_outlives_its_session_which_can_open_no_other() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let (job, _) = open_job(&mut fixture, 60);
    fixture.open(1, 2, Evidence::Old(vec![]));
    let late = opening(&mut fixture, (job.session, 1), 0, 60);
    assert_eq!(fixture.apply(late), Outcome::Fenced);
    settle(&mut fixture, job, 25);
    assert_eq!((books(&fixture), fixture.ledger.jobs().open().count()), ([25, 0, 75, 0], 0));
}

#[test]
fn a_refund_corrects_the_window_of_its_hold_and_no_later_one() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    let (job, _) = open_job(&mut fixture, 60);
    let first = fixture.account().window().id;
    fixture.tick(61_000);
    fixture.ask(job.session, 10, 0);
    fixture.report(job.session, 10, 0);
    settle(&mut fixture, job, 25);
    assert_eq!(books(&fixture), [10, 0, 90, 0]);
    assert_eq!(fixture.ledger.budget(BUDGET).unwrap().account(first).unwrap().used().get(), 25);
}

#[test]
fn a_refund_serves_the_queue() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let (job, _) = open_job(&mut fixture, 90);
    let other = fixture.open(2, 1, fresh());
    fixture.send(other, queued(&[entry(1, 50)]));
    assert_eq!(fixture.granted(other), 0);
    settle(&mut fixture, job, 20);
    assert_eq!(fixture.granted(other), 50);
}

#[test]
fn a_rate_limit_is_never_refunded() {
    let mut fixture = Fixture::with_budget(100, Kind::Bucket(Refill::Minute));
    let (job, _) = open_job(&mut fixture, 60);
    settle(&mut fixture, job, 0);
    assert_eq!(books(&fixture)[..2], [60, 0]);
}

#[test]
fn a_job_is_settled_after_its_budget_is_removed() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let (job, _) = open_job(&mut fixture, 60);
    fixture.apply(Command::RemoveBudget { budget: BUDGET, expected: Expected::Any });
    assert!(fixture.ledger.budget(BUDGET).is_none());
    assert_eq!(settle(&mut fixture, job, 25), Outcome::Done);
}
