//! Grants in doubt, and their resolution.

use super::ledger_fixture::*;
use quorate_domain::{Amount, LogTime, NodeId, Period, Refill, SessionId, Span, Unit, WindowId};
use quorate_ledger::*;

const HOUR_MS: u64 = 3_600_000;

/// Returns a lifetime budget of 100 with this rule, and a session that was granted 60, reported 10 and died.
fn doubt(auto_resolve: AutoResolve) -> (Fixture, SessionId) {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    rule(&mut fixture, auto_resolve);
    let a = fixture.open_with_grant(60);
    fixture.report(a, 10, 0);
    fixture.at = HOUR_MS;
    fixture.apply(Command::ExpireSession { session: a });
    (fixture, a)
}

fn rule(fixture: &mut Fixture, auto_resolve: AutoResolve) {
    let spec = BudgetSpec { auto_resolve, ..fixture.ledger.budget(BUDGET).unwrap().spec().clone() };
    let put = Command::PutBudget(PutBudget { spec, expected: Expected::Any });
    assert!(matches!(fixture.apply(put), Outcome::BudgetStored { .. }));
}

/// Acts as the leader: advances log time and applies the due resolutions. Returns their number.
fn resolve_due(fixture: &mut Fixture, at: u64) -> usize {
    fixture.tick(at);
    let due: Vec<_> = fixture.ledger.due_resolutions().collect();
    for resolve in &due {
        assert_eq!(fixture.apply(Command::Resolve(resolve.clone())), Outcome::Done);
        let once = fixture.ledger.clone();
        assert_eq!(fixture.apply(Command::Resolve(resolve.clone())), Outcome::Done, "of another leader");
        assert_eq!(fixture.ledger, once);
    }
    due.len()
}

#[test]
fn a_doubt_names_its_session_its_start_and_the_range_of_its_spending() {
    let (fixture, a) = doubt(AutoResolve::Never);
    let doubts: Vec<_> = fixture.ledger.doubts().collect();
    let [Doubt { budget: BUDGET, window: WindowId::LIFETIME, session, node, since, least, most, state }] =
        doubts[..]
    else {
        panic!("{doubts:?}")
    };
    assert_eq!(
        (session, node.get(), since, state),
        (a, 1, LogTime::from_millis(HOUR_MS), SessionState::InDoubt)
    );
    assert_eq!((least, most), (Amount::new(10), Amount::new(60)));
    let report = fixture.ledger.report(BUDGET).unwrap();
    assert_eq!((report.used.get(), report.in_doubt.get(), report.spent_at_most.get()), (10, 50, 60));
    let [holding] = report.holdings[..] else { panic!("{report:?}") };
    assert_eq!(
        (holding.state, holding.since, holding.spent_at_most.get()),
        (HolderState::InDoubt, since, 60)
    );
}

#[test]
fn doubt_is_resolved_by_no_rule_unless_the_budget_has_one() {
    let (mut fixture, _) = doubt(AutoResolve::Never);
    assert_eq!(resolve_due(&mut fixture, 1_000 * HOUR_MS), 0);
    assert_eq!(fixture.balances(), (10, 50, 40));
}

#[test]
fn by_rule_doubt_is_taken_as_spent_when_its_time_has_come_and_once() {
    let after = Span::from_millis(24 * HOUR_MS);
    let (mut fixture, a) = doubt(AutoResolve::AsSpent { after });
    assert_eq!(resolve_due(&mut fixture, 25 * HOUR_MS - 1), 0);
    assert_eq!(resolve_due(&mut fixture, 25 * HOUR_MS), 1);
    assert_eq!(fixture.balances(), (60, 0, 40));
    assert_eq!(resolve_due(&mut fixture, 100 * HOUR_MS), 0);
    let [done] = &fixture.ledger.resolutions(BUDGET)[..] else { panic!("one resolution") };
    assert_eq!((done.session, done.at, done.spent.get()), (a, LogTime::from_millis(25 * HOUR_MS), 60));
    assert_eq!((done.released, &*done.actor), (Amount::ZERO, "rule"));
    assert_eq!(done.reason, "auto_resolve as_spent after 86400000 ms");
    assert!(fixture.ledger.session(a).is_none(), "nothing is kept of it");
}

#[test]
fn by_the_dangerous_rule_what_was_not_reported_comes_back() {
    let after = Span::from_millis(HOUR_MS);
    let (mut fixture, _) = doubt(AutoResolve::AsReportedMayOverspend { after });
    assert_eq!(resolve_due(&mut fixture, 2 * HOUR_MS), 1);
    assert_eq!(fixture.balances(), (10, 0, 90));
    let [done] = &fixture.ledger.resolutions(BUDGET)[..] else { panic!("one resolution") };
    assert_eq!((done.spent.get(), done.released.get()), (10, 50));
    assert_eq!(done.reason, "auto_resolve as_reported_may_overspend after 3600000 ms");
}

/// Returns the evidence that the dead session's node sends when it restarts.
fn journal(session: SessionId, overrun: u64) -> Evidence {
    let mark = Watermark { overrun: Amount::new(overrun), ..mark(session, 30, 30) };
    Evidence::Intact { generation: 1, marks: vec![mark] }
}

fn overrun(fixture: &Fixture) -> u64 {
    fixture.account().overrun().get()
}

#[test]
fn journalled_overrun_is_charged_even_after_the_doubt_is_resolved() {
    let (mut fixture, a) = doubt(AutoResolve::AsSpent { after: Span::from_millis(0) });
    assert_eq!(resolve_due(&mut fixture, HOUR_MS), 1);
    let Evidence::Intact { marks, .. } = journal(a, 25) else { unreachable!() };
    assert!(fixture.ledger.may_learn_from(NodeId::new(1), &marks[0]));
    fixture.open(1, 2, journal(a, 25));
    assert_eq!(
        (overrun(&fixture), fixture.balances()),
        (25, (60, 0, 15)),
        "the resolution stands for the grant"
    );
    assert!(!fixture.ledger.may_learn_from(NodeId::new(1), &marks[0]));
    fixture.open(1, 3, journal(a, 25));
    assert_eq!(overrun(&fixture), 25, "a node that crashed while opening sends the same evidence again");
}

#[test]
fn reported_overrun_is_not_charged_again() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    rule(&mut fixture, AutoResolve::AsSpent { after: Span::from_millis(0) });
    let a = fixture.open_with_grant(60);
    let report = SpendingReport { overrun: Amount::new(5), ..fixture.spent(10, 0) };
    fixture.sync(a, vec![report], vec![]);
    fixture.apply(Command::ExpireSession { session: a });
    fixture.open(1, 2, journal(a, 8));
    assert_eq!(overrun(&fixture), 8);
    let at = fixture.at;
    assert_eq!(resolve_due(&mut fixture, at), 1);
    fixture.open(1, 3, journal(a, 12));
    assert_eq!(overrun(&fixture), 12);
}

/// This bounds the ledger's memory.
#[test]
fn unproven_holdings_are_forgotten_with_their_budget_or_window() {
    let (mut fixture, a) = doubt(AutoResolve::AsSpent { after: Span::from_millis(0) });
    resolve_due(&mut fixture, HOUR_MS);
    fixture.apply(Command::RemoveBudget { budget: BUDGET, expected: Expected::Any });
    let Evidence::Intact { marks, .. } = journal(a, 25) else { unreachable!() };
    assert!(!fixture.ledger.may_learn_from(NodeId::new(1), &marks[0]));

    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Hour));
    let a = fixture.open_with_grant(60);
    fixture.apply(Command::ExpireSession { session: a });
    let window = fixture.account().window().id;
    fixture.apply(resolve(a, window, 60));
    let mark = Watermark { window, ..marks[0] };
    assert!(fixture.ledger.may_learn_from(NodeId::new(1), &mark));
    let b = fixture.open(2, 1, fresh());
    for hour in 1..=2 {
        fixture.at = hour * HOUR_MS;
        fixture.ask(b, 1, 0);
    }
    assert!(!fixture.ledger.may_learn_from(NodeId::new(1), &mark), "the window is forgotten");
}

/// In a rate limit that reserves estimates, usage above them must refill before anything is granted.
#[test]
fn a_debt_outlives_the_session_that_made_it() {
    let mut fixture = Fixture::with_budget(60, Kind::Bucket(Refill::Minute));
    let spec =
        BudgetSpec { reserve: Reserve::Estimate, ..fixture.ledger.budget(BUDGET).unwrap().spec().clone() };
    fixture.apply(Command::PutBudget(PutBudget { spec, expected: Expected::Any }));
    let a = fixture.open_with_grant(30);
    fixture.apply(Command::ExpireSession { session: a });
    let at = fixture.at + 60_000;
    assert_eq!(resolve_due(&mut fixture, at), 1, "by rule, one refill later");
    fixture.at += 60_000;
    fixture.open(1, 2, journal(a, 100));
    let debt = |fixture: &Fixture| fixture.ledger.report(BUDGET).unwrap().debt().get();
    assert_eq!((debt(&fixture), fixture.balances().2), (40, 0));
    fixture.at += 40_000;
    fixture.apply(Command::Tick);
    assert_eq!(debt(&fixture), 0);
}

#[test]
fn a_rule_that_comes_later_counts_from_the_death_too() {
    let (mut fixture, _) = doubt(AutoResolve::Never);
    fixture.at = 10 * HOUR_MS;
    rule(&mut fixture, AutoResolve::AsSpent { after: Span::from_millis(HOUR_MS) });
    assert_eq!(resolve_due(&mut fixture, 10 * HOUR_MS), 1);
}

#[test]
fn auto_resolve_ignores_permits_and_windowed_budgets() {
    let auto_resolve = AutoResolve::AsSpent { after: Span::from_millis(0) };
    for (unit, kind) in [(Unit::Permits, Kind::Lifetime), (Unit::Tokens, Kind::Fixed(Period::Month))] {
        let mut fixture = Fixture::with_unit(100, unit, kind);
        rule(&mut fixture, auto_resolve);
        let a = fixture.open_with_grant(60);
        fixture.apply(Command::ExpireSession { session: a });
        assert_eq!(resolve_due(&mut fixture, 2_000), 0, "{unit}");
    }
}

#[test]
fn doubt_of_a_window_counts_for_nothing_once_the_window_is_over() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Hour));
    let a = fixture.open_with_grant(60);
    fixture.apply(Command::ExpireSession { session: a });
    assert_eq!(fixture.ledger.doubts().count(), 1);
    fixture.tick(HOUR_MS);
    assert_eq!((fixture.ledger.doubts().count(), fixture.balances()), (0, (0, 0, 100)));
    let [over] = &fixture.ledger.earlier_reports(BUDGET)[..] else { panic!("the window before is shown") };
    assert_eq!((over.in_doubt.get(), over.spent_at_most.get()), (60, 60));
    let late = resolve(a, WindowId::beginning(LogTime::from_millis(0)), 60);
    assert_eq!(fixture.apply(late), Outcome::Rejected(Rejection::NothingHeld(a)));
}

#[test]
fn a_session_that_died_with_everything_accounted_for_leaves_no_doubt() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    fixture.report(a, 20, 40);
    fixture.apply(Command::ExpireSession { session: a });
    assert_eq!((fixture.balances(), fixture.ledger.doubts().count()), ((20, 0, 80), 0));
    assert!(fixture.ledger.session(a).is_none());
}

#[test]
fn the_latest_resolutions_of_a_budget_are_kept_and_no_more() {
    let after = Span::from_millis(0);
    let (mut fixture, _) = doubt(AutoResolve::AsReportedMayOverspend { after });
    for node in 2..40 {
        let session = fixture.open(node, 1, fresh());
        fixture.ask(session, 5, 5);
        fixture.apply(Command::ExpireSession { session });
        resolve_due(&mut fixture, HOUR_MS);
    }
    let kept: Vec<_> = fixture.ledger.resolutions(BUDGET).iter().map(|done| done.node.get()).collect();
    assert_eq!(kept, (24..40).rev().collect::<Vec<_>>());
}

#[test]
fn a_session_that_misses_a_round_is_reported_as_silent() {
    let (mut fixture, [a, b]) = Fixture::with_grant(100, 90);
    fixture.send(b, urgent(&[entry(1, 50)]));
    let overdue = GrantRequest { urgency: Urgency::Overdue(fixture.round()), ..queued(&[entry(1, 50)]) };
    fixture.send(b, overdue);
    let states: Vec<_> =
        fixture.ledger.report(BUDGET).unwrap().holdings.iter().map(|h| (h.session, h.state)).collect();
    assert_eq!(states[0], (a, HolderState::Silent));
}

#[test]
fn nothing_is_resolved_that_is_not_there() {
    let (mut fixture, a) = doubt(AutoResolve::Never);
    let resolve = |session, budget, window| {
        let (actor, reason) = ("ann".to_owned(), "why".to_owned());
        Command::Resolve(Resolve { session, budget, window, spent: Amount::new(10), actor, reason })
    };
    let other = quorate_domain::BudgetId::new(9);
    let refused = [
        (resolve(a, other, WindowId::LIFETIME), Rejection::UnknownBudget(other)),
        (
            resolve(SessionId::new(9), BUDGET, WindowId::LIFETIME),
            Rejection::UnknownSession(SessionId::new(9)),
        ),
        (resolve(a, BUDGET, WindowId::beginning(LogTime::from_millis(7))), Rejection::NothingHeld(a)),
    ];
    for (command, rejection) in refused {
        let before = fixture.ledger.clone();
        assert_eq!(fixture.apply(command), Outcome::Rejected(rejection));
        assert_eq!(fixture.ledger, before);
    }
}
