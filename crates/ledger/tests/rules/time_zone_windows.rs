//! Budgets whose windows follow a time zone, across clock changes and changes of the zone's rules.

use super::ledger_fixture::*;
use quorate_domain::{
    BudgetId, Calendar, LogTime, Offsets, Period, Subject, TimeZone, Unit, UtcOffset, Weekday, Window,
    WindowId, ZoneName,
};
use quorate_ledger::*;

const HOUR: u64 = 3_600_000;
/// 2026-03-28T23:00Z: midnight in Berlin, from which the day is 23 hours long.
const MIDNIGHT: u64 = 1_774_738_800_000;
/// 2026-03-29T01:00Z.
const SUMMER: u64 = MIDNIGHT + 2 * HOUR;
const NEXT_MIDNIGHT: u64 = MIDNIGHT + 23 * HOUR;

fn berlin() -> ZoneName {
    ZoneName::parse("Europe/Berlin").unwrap()
}

fn daily() -> Kind {
    Kind::windowed(Calendar::new(Period::Day, berlin(), Weekday::Monday))
}

fn zone(edition: &str, offsets: Offsets) -> Command {
    let known_until = LogTime::from_millis(2_000_000_000_000);
    Command::PutTimeZone(TimeZone { name: berlin(), edition: edition.to_owned(), known_until, offsets })
}

const fn hours(hours: i32) -> UtcOffset {
    UtcOffset::from_seconds(hours * 3_600)
}

fn with_summer_time() -> Offsets {
    Offsets::new(hours(1), [(LogTime::from_millis(SUMMER), hours(2))])
}

/// Returns a daily budget in Berlin, an hour before the short day begins.
fn fixture() -> Fixture {
    let mut fixture = Fixture::empty(MIDNIGHT - HOUR, Unit::Tokens);
    assert_eq!(fixture.apply(zone("2026a", with_summer_time())), Outcome::Done);
    assert!(matches!(
        fixture.put(100, daily(), Expected::Absent),
        Outcome::BudgetStored { budget: BUDGET, .. }
    ));
    fixture
}

fn window(start: u64, end: u64) -> Window {
    Window { id: WindowId::beginning(LogTime::from_millis(start)), end: Some(LogTime::from_millis(end)) }
}

#[test]
fn a_day_of_23_hours_starts_the_budget_anew_after_them_and_late_spending_goes_to_its_own_day() {
    let mut fixture = fixture();
    let a = fixture.open(1, 1, fresh());
    fixture.at = MIDNIGHT;
    let GrantResponse::Holds { view, valid_for, .. } = fixture.ask(a, 80, 80) else { panic!() };
    assert_eq!((view.window, valid_for.millis()), (window(MIDNIGHT, NEXT_MIDNIGHT), 23 * HOUR));
    fixture.at = NEXT_MIDNIGHT - 1;
    assert_eq!(granted(&fixture.ask(a, 20, 100)), 100);
    fixture.at = NEXT_MIDNIGHT;
    let over = fixture.send(a, GrantRequest { window: Some(view.window.id), ..queued(&[entry(1, 90)]) });
    assert_eq!(
        over,
        GrantResponse::WindowOver {
            budget: BUDGET,
            current: window(NEXT_MIDNIGHT, NEXT_MIDNIGHT + 24 * HOUR)
        }
    );
    assert_eq!(granted(&fixture.ask(a, 90, 90)), 90);
    fixture.sync(a, vec![spent(view.window.id, 70, 10)], vec![]);
    assert_eq!(fixture.balances(), (0, 90, 10));
    assert_eq!(fixture.ledger.budget(BUDGET).unwrap().account(view.window.id).unwrap().used().get(), 70);
}

#[test]
fn other_rules_begin_where_the_open_window_ends_without_gap_or_overlap() {
    let mut fixture = fixture();
    let a = fixture.open(1, 1, fresh());
    fixture.at = MIDNIGHT;
    fixture.ask(a, 10, 10);
    // Summer time is abolished, so midnight is an hour later than the stored window's end.
    fixture.apply(zone("2026b", Offsets::new(hours(1), [])));
    assert_eq!(fixture.account().window(), window(MIDNIGHT, NEXT_MIDNIGHT));
    fixture.at = NEXT_MIDNIGHT;
    fixture.ask(a, 10, 10);
    assert_eq!(fixture.account().window(), window(NEXT_MIDNIGHT, NEXT_MIDNIGHT + HOUR));
    // Summer time is restored, so the current day began an hour ago.
    fixture.apply(zone("2026c", with_summer_time()));
    fixture.at = NEXT_MIDNIGHT + HOUR;
    fixture.ask(a, 10, 10);
    assert_eq!(fixture.account().window(), window(NEXT_MIDNIGHT + HOUR, NEXT_MIDNIGHT + 24 * HOUR));
    fixture.at = NEXT_MIDNIGHT + 24 * HOUR;
    assert_eq!(
        fixture.ledger.report(BUDGET).unwrap().window,
        window(NEXT_MIDNIGHT + HOUR, NEXT_MIDNIGHT + 24 * HOUR)
    );
    fixture.apply(Command::Tick);
    let report = fixture.ledger.report(BUDGET).unwrap();
    assert_eq!(report.window, window(NEXT_MIDNIGHT + 24 * HOUR, NEXT_MIDNIGHT + 48 * HOUR));
    assert_eq!(report.offset_at_end, hours(2));
}

#[test]
fn an_older_database_overrules_no_newer_one() {
    let mut fixture = fixture();
    fixture.apply(zone("2025z", Offsets::UTC));
    assert_eq!(fixture.ledger.time_zone(&berlin()).unwrap().edition, "2026a");
    assert_eq!(fixture.ledger.time_zones().count(), 1);
}

#[test]
fn a_budget_in_an_unknown_zone_is_rejected_and_changes_nothing() {
    let mut fixture = Fixture::with_budget(100, Kind::Lifetime);
    let before = fixture.ledger.clone();
    let refused = fixture.put(5, daily(), Expected::Absent);
    assert_eq!(refused, Outcome::Rejected(Rejection::UnknownTimeZone(berlin())));
    assert_eq!(fixture.ledger, before);
}

#[test]
fn the_same_windows_are_the_same_budget() {
    let utc = Kind::windowed(Calendar::new(Period::Day, ZoneName::utc(), Weekday::Sunday));
    assert_eq!(utc, Kind::Fixed(Period::Day));
    let mut fixture = Fixture::with_budget(100, utc);
    let again = fixture.put(5, Kind::Fixed(Period::Day), Expected::Absent);
    assert_eq!(again, Outcome::Rejected(Rejection::BudgetExists(BUDGET)));
    let sundays = Kind::windowed(Calendar::new(Period::Week, ZoneName::utc(), Weekday::Sunday));
    assert_ne!(sundays, Kind::Fixed(Period::Week));
}

#[test]
fn midnight_changes_none_of_a_hundred_thousand_budgets_until_a_grant_is_requested() {
    let mut fixture = fixture();
    let a = fixture.open(1, 1, fresh());
    for user in 0..100_000_u64 {
        let subject = Subject::User(format!("user-{user}").parse().unwrap());
        let spec = spec(subject, Unit::Tokens, daily(), 100);
        let put = Command::PutBudget(PutBudget { spec, expected: Expected::Absent });
        fixture.ledger.apply(LogTime::from_millis(fixture.at), put);
    }
    let at_first: Vec<_> = fixture.ledger.budgets().map(|(id, budget)| (id, budget.clone())).collect();
    assert_eq!(at_first.len(), 100_001);
    fixture.at = MIDNIGHT;
    fixture.ledger.apply(LogTime::from_millis(fixture.at), Command::Tick);
    let after_midnight = fixture.ledger.budgets().map(|(id, budget)| (id, budget.clone()));
    assert!(after_midnight.eq(at_first.iter().cloned()), "a tick rolls no window");

    // One entry may request many budgets. It rolls those and no others.
    let asks = (2..1_002).map(|id| GrantRequest { budget: BudgetId::new(id), ..queued(&[]) }).collect();
    let Outcome::Synced { answers } = fixture.sync(a, vec![], asks) else { panic!() };
    assert_eq!(answers.len(), 1_000);
    let rolled = fixture.ledger.budgets().filter(|(_, budget)| budget.accounts().count() == 2);
    assert_eq!(rolled.map(|(id, _)| id.get()).collect::<Vec<_>>(), (2..1_002).collect::<Vec<_>>());
}
