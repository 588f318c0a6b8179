//! End-user budgets: copied from a template on first use, changed with it, and evicted when unused.

use super::ledger_fixture::*;
use quorate_domain::{
    BudgetId, EndUserId, LogTime, Name, Period, Refill, SessionId, Subject, Unit, WindowId,
};
use quorate_ledger::*;

const TEMPLATE: BudgetId = BudgetId::new(1);
/// A time just above the minimum age of an unused copy.
const LATER: u64 = 61_000;

fn acme() -> Name {
    "acme".parse().unwrap()
}

fn id(name: &str) -> EndUserId {
    EndUserId::parse(name).unwrap()
}

fn of(name: &str) -> Subject {
    Subject::EndUser(acme(), id(name))
}

fn put(subject: Subject, kind: Kind, limit: u64, expected: Expected) -> PutBudget {
    PutBudget { spec: spec(subject, Unit::Tokens, kind, limit), expected }
}

/// Returns a template with a limit of 10 for up to `end_users_max` end users, and two sessions.
fn fixture(kind: Kind, end_users_max: u32) -> (Fixture, [SessionId; 2]) {
    let mut fixture = Fixture::empty(1_000, Unit::Tokens);
    let put = put(Subject::EndUserDefault(acme()), kind, 10, Expected::Absent);
    fixture.apply(Command::PutTemplate(PutTemplate { put, end_users_max }));
    let sessions = [1, 2].map(|node| fixture.open(node, 1, fresh()));
    (fixture, sessions)
}

fn provision(fixture: &mut Fixture, name: &str) -> Outcome {
    fixture.apply(Command::MeetEndUser(ProvisionEndUser { organisation: acme(), end_user: id(name) }))
}

fn provisioned(fixture: &mut Fixture, name: &str) -> BudgetId {
    assert_eq!(provision(fixture, name), Outcome::Done);
    budget_of(fixture, name).unwrap()
}

fn budget_of(fixture: &Fixture, name: &str) -> Option<BudgetId> {
    fixture.ledger.budgets_of(&of(name)).first().copied()
}

fn balances(fixture: &Fixture, budget: BudgetId) -> (u64, u64, u64) {
    let report = fixture.ledger.report(budget).unwrap();
    (report.used.get(), report.outstanding.get(), report.free.get())
}

/// Requests a grant for one queued request.
fn ask(fixture: &mut Fixture, session: SessionId, budget: BudgetId, need: u64) -> GrantResponse {
    fixture.send(session, GrantRequest { budget, ..queued(&[entry(need, need)]) })
}

fn report(fixture: &mut Fixture, session: SessionId, budget: BudgetId, used: u64, returned: u64) {
    let window = fixture.ledger.budget(budget).unwrap().accounts().next().unwrap().window().id;
    fixture.sync(session, vec![SpendingReport { budget, ..spent(window, used, returned) }], vec![]);
}

#[test]
fn an_end_user_seen_on_two_nodes_gets_one_budget() {
    let (mut fixture, [one, other]) = fixture(Kind::Lifetime, 9);
    let unmet: Vec<_> = fixture.ledger.missing_templates(&acme(), &id("ann")).collect();
    assert_eq!(unmet, [TEMPLATE]);
    let budget = provisioned(&mut fixture, "ann");
    assert_eq!(provisioned(&mut fixture, "ann"), budget);
    assert_eq!(fixture.ledger.missing_templates(&acme(), &id("ann")).count(), 0);
    assert_ne!(provisioned(&mut fixture, "bob"), budget);
    assert_eq!(granted(&ask(&mut fixture, one, budget, 7)), 7);
    ask(&mut fixture, other, budget, 4);
    assert_eq!(balances(&fixture, budget), (0, 7, 3), "the other waits: both spend of the same ten");
    assert_eq!(balances(&fixture, TEMPLATE), (0, 0, 10), "of a template nothing is spent");
}

#[test]
fn an_explicit_budget_overrides_the_template_of_its_unit_and_kind() {
    let (mut fixture, _) = fixture(Kind::Lifetime, 9);
    fixture.apply(Command::PutBudget(put(of("ann"), Kind::Lifetime, 99, Expected::Absent)));
    assert_eq!(fixture.ledger.missing_templates(&acme(), &id("ann")).count(), 0);
    fixture.apply(Command::PutBudget(put(of("bob"), Kind::Fixed(Period::Day), 99, Expected::Absent)));
    assert_eq!(
        fixture.ledger.missing_templates(&acme(), &id("bob")).count(),
        1,
        "another kind is another budget"
    );
    provisioned(&mut fixture, "bob");
    assert_eq!(fixture.ledger.budgets_of(&of("bob")).len(), 2);
}

#[test]
fn writing_over_a_copy_keeps_its_spending() {
    let (mut fixture, [one, _]) = fixture(Kind::Lifetime, 1);
    let made = provisioned(&mut fixture, "ann");
    ask(&mut fixture, one, made, 6);
    report(&mut fixture, one, made, 6, 0);
    let stored = fixture.apply(Command::PutBudget(put(of("ann"), Kind::Lifetime, 20, Expected::Absent)));
    assert!(matches!(stored, Outcome::BudgetStored { budget, .. } if budget == made), "{stored:?}");
    assert_eq!(balances(&fixture, made), (6, 0, 14));
    fixture.apply(Command::PutBudget(put(Subject::EndUserDefault(acme()), Kind::Lifetime, 3, Expected::Any)));
    assert_eq!(balances(&fixture, made), (6, 0, 14), "the template is nothing to it any more");
    provisioned(&mut fixture, "bob");
    let again = fixture.apply(Command::PutBudget(put(of("ann"), Kind::Lifetime, 30, Expected::Absent)));
    assert_eq!(again, Outcome::Rejected(Rejection::BudgetExists(made)));
}

#[test]
fn a_template_change_applies_to_all_copies_and_recalls_grants() {
    let (mut fixture, [one, _]) = fixture(Kind::Lifetime, 9);
    let [ann, bob] = ["ann", "bob"].map(|name| provisioned(&mut fixture, name));
    ask(&mut fixture, one, ann, 8);
    fixture.apply(Command::PutBudget(put(Subject::EndUserDefault(acme()), Kind::Lifetime, 5, Expected::Any)));
    assert_eq!((balances(&fixture, ann), balances(&fixture, bob)), ((0, 8, 0), (0, 0, 5)));
    assert!(fixture.ledger.budget(ann).unwrap().current().is_central(), "more is granted than it allows");
    assert_eq!(fixture.ledger.template(TEMPLATE).unwrap().end_users_max(), 9);
    fixture.apply(Command::RemoveBudget { budget: TEMPLATE, expected: Expected::Any });
    assert_eq!(fixture.ledger.budgets().count(), 0);
    assert!(fixture.ledger.template(TEMPLATE).is_none() && fixture.ledger.central().is_empty());
    assert!(!fixture.ledger.limits_end_users(&acme()));
}

#[test]
fn a_copy_follows_the_reservation_mode_of_its_template() {
    let kind = Kind::Bucket(Refill::Minute);
    let (mut fixture, _) = fixture(kind.clone(), 9);
    let made = provisioned(&mut fixture, "ann");
    let reserve = |fixture: &Fixture| fixture.ledger.budget(made).unwrap().spec().reserve;
    assert_eq!(reserve(&fixture), Reserve::Bound);
    let mut put = put(Subject::EndUserDefault(acme()), kind, 10, Expected::Any);
    put.spec.reserve = Reserve::Estimate;
    fixture.apply(Command::PutBudget(put));
    assert_eq!(reserve(&fixture), Reserve::Estimate);
    let later = provisioned(&mut fixture, "bob");
    assert_eq!(fixture.ledger.budget(later).unwrap().spec().reserve, Reserve::Estimate);
}

#[test]
fn a_deleted_copy_is_provisioned_afresh() {
    let (mut fixture, [one, _]) = fixture(Kind::Lifetime, 1);
    let first = provisioned(&mut fixture, "ann");
    ask(&mut fixture, one, first, 8);
    fixture.apply(Command::RemoveBudget { budget: first, expected: Expected::Any });
    let second = provisioned(&mut fixture, "ann");
    assert!(second > first);
    assert_eq!(balances(&fixture, second), (0, 0, 10));
}

#[test]
fn there_are_no_more_end_users_than_the_template_allows_until_their_window_is_over() {
    let (mut fixture, [one, other]) = fixture(Kind::Fixed(Period::Minute), 2);
    let [ann, bob] = ["ann", "bob"].map(|name| provisioned(&mut fixture, name));
    let full = Outcome::Rejected(Rejection::TooManyEndUsers { budget: TEMPLATE, most: 2 });
    assert_eq!(provision(&mut fixture, "cid"), full);
    ask(&mut fixture, one, ann, 8);
    report(&mut fixture, one, ann, 3, 0);
    ask(&mut fixture, other, bob, 8);
    report(&mut fixture, other, bob, 8, 0);
    fixture.at += LATER;
    let cid = provisioned(&mut fixture, "cid");
    assert_eq!(
        budget_of(&fixture, "ann"),
        Some(ann),
        "a session that lives holds five of it, of a window that is over"
    );
    assert_eq!(budget_of(&fixture, "bob"), None, "nothing of its window counts any more");
    assert!(fixture.ledger.session(other).unwrap().holds.iter().all(|(budget, _)| *budget != bob));
    assert_eq!(provision(&mut fixture, "dan"), full);
    assert_eq!(budget_of(&fixture, "cid"), Some(cid), "it was made just now");
    report(&mut fixture, one, ann, 3, 5);
    assert_eq!(provision(&mut fixture, "dan"), Outcome::Done);
}

#[test]
fn a_lifetime_copy_is_evicted_only_if_it_is_unused() {
    let (mut fixture, [one, other]) = fixture(Kind::Lifetime, 3);
    let [spends, holds, _idle] = ["ann", "bob", "cid"].map(|name| provisioned(&mut fixture, name));
    ask(&mut fixture, one, spends, 1);
    report(&mut fixture, one, spends, 1, 0);
    ask(&mut fixture, other, holds, 1);
    fixture.apply(Command::ExpireSession { session: other });
    fixture.at += LATER;
    provisioned(&mut fixture, "dan");
    let left = ["ann", "bob", "cid"].map(|name| budget_of(&fixture, name));
    assert_eq!(left, [Some(spends), Some(holds), None], "what the dead may have spent counts as spent");
}

#[test]
fn a_rate_limit_copy_is_evicted_once_it_has_refilled() {
    let (mut fixture, [one, _]) = fixture(Kind::Bucket(Refill::Hour), 1);
    let ann = provisioned(&mut fixture, "ann");
    ask(&mut fixture, one, ann, 10);
    report(&mut fixture, one, ann, 10, 0);
    fixture.at += 50 * 60_000;
    assert!(matches!(provision(&mut fixture, "bob"), Outcome::Rejected(_)), "a sixth of it is spent still");
    fixture.at += 10 * 60_000;
    assert_eq!(provision(&mut fixture, "bob"), Outcome::Done);
}

#[test]
fn an_end_user_of_another_organisation_is_another() {
    let (mut fixture, _) = fixture(Kind::Lifetime, 9);
    let other: Name = "umbrella".parse().unwrap();
    assert!(fixture.ledger.limits_end_users(&acme()) && !fixture.ledger.limits_end_users(&other));
    assert_eq!(fixture.ledger.missing_templates(&other, &id("ann")).count(), 0);
    let written = put(Subject::EndUser(other.clone(), id("ann")), Kind::Lifetime, 1, Expected::Absent);
    fixture.apply(Command::PutBudget(written));
    assert!(fixture.ledger.limits_end_users(&other));
}

#[test]
fn a_crash_right_after_provisioning_leaves_the_budget_unused() {
    let (mut fixture, [one, other]) = fixture(Kind::Fixed(Period::Minute), 9);
    let ann = provisioned(&mut fixture, "ann");
    fixture.open(1, 2, fresh());
    let ask_of_the_dead = GrantRequest { budget: ann, ..queued(&[entry(1, 1)]) };
    assert_eq!(fixture.sync(one, vec![], vec![ask_of_the_dead]), Outcome::Fenced);
    let window = fixture.ledger.budget(ann).unwrap().current().window();
    assert_eq!(window.id, WindowId::beginning(LogTime::from_millis(0)));
    assert_eq!(granted(&ask(&mut fixture, other, ann, 10)), 10);
}

#[test]
fn one_team_leaves_slots_of_a_template_for_the_others_and_gets_its_own_back() {
    let (mut fixture, _) = fixture(Kind::Lifetime, 16);
    let provision_for = |fixture: &mut Fixture, team: &str, name: String| {
        let user = ProvisionEndUser { organisation: acme(), end_user: id(&name) };
        fixture.apply(Command::MeetEndUserOf(user, Subject::Team(team.parse().unwrap()))) == Outcome::Done
    };
    let mut fill =
        |team| (0..16).filter(|n| provision_for(&mut fixture, team, format!("{team}-{n}"))).count();
    assert_eq!(["red", "blue"].map(&mut fill), [12, 3]);
    assert!(provision_for(&mut fixture, "red", "red-0".into()), "an end user with a budget needs no slot");

    for name in ["red-0", "red-1", "red-2", "red-3"] {
        let budget = budget_of(&fixture, name).unwrap();
        fixture.apply(Command::RemoveBudget { budget, expected: Expected::Any });
    }
    assert!(provision_for(&mut fixture, "red", "red-15".into()));
}
