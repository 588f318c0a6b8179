//! A sample of a small state as snapshots store it, with data in every part.

use super::compare_with_frozen_bytes::Samples;
use super::{catalogue_samples, idempotency_samples, ledger_samples, membership_samples};
use crate::codec::{Kind, encode};
use crate::command::{Batch, Command, OpId, Proposal};
use crate::raft_types;
use crate::replicated_state::{Fingerprint, SnapshotState, State};
use bytes::Bytes;
use quorate_catalog::KeyState;
use quorate_domain::{
    Amount, BootId, BudgetId, Calendar, ClusterId, KeyId, LogTime, NodeId, Period, PlaceId, Refill,
    SessionId, Subject, Unit, Weekday, WindowId,
};
use quorate_idempotency::Lookup;
use quorate_ledger::{
    AutoResolve, Budget, BudgetSpec, Command as Ledger, Evidence, Expected, GrantRequest, Kind as BudgetKind,
    OpenSession, Overspent, PutBudget, QueueEntry, Reserve, Resolve, SessionState, SpendingReport, Sync,
    Urgency, Watermark,
};
use std::collections::BTreeMap;

/// Checks the decoded sample by its properties. The commands that produce such a state may change, but its
/// bytes may not.
pub(super) fn check(samples: &mut Samples) {
    let frozen: SnapshotState = samples.read("v1_state", Kind::State, || small().freeze().1.encode());
    let state = restored(28, &frozen);
    check_what_nodes_need(&state, 28);
    check_the_ledger(&state);
    check_the_records(&state);
    assert_eq!(frozen.encode(), encode(Kind::State, &frozen), "below level 3 older releases can read it");
    check_sections(samples, frozen);
}

/// Checks the same state in a cluster at level 3.
fn check_sections(samples: &mut Samples, mut frozen: SnapshotState) {
    let Command::Membership(quorate_membership::Command::Found(mut founding)) = script().remove(0) else {
        panic!("the script begins with the founding")
    };
    founding.profile.levels.max = 3;
    frozen.members = quorate_membership::Membership::default();
    frozen.members.apply(LogTime::from_millis(2_500), quorate_membership::Command::Found(founding));
    let sections: BTreeMap<String, Bytes> = samples.read("v3_state", Kind::StateV2, || frozen.encode());
    let stored = encode(Kind::StateV2, &sections);
    assert_eq!(frozen.encode(), stored);
    assert_eq!(SnapshotState::decode(&stored).unwrap(), frozen);
}

pub(super) fn restored(index: u64, frozen: &SnapshotState) -> State {
    let state = State::default();
    let meta =
        raft_types::SnapshotMeta { last_log_id: Some(log_id(index)), ..raft_types::SnapshotMeta::default() };
    state.restore(&meta, SnapshotState::decode(&frozen.encode()).unwrap());
    state
}

fn check_the_records(state: &State) {
    let records = state.idempotency.read();
    records.validate().unwrap();
    let found = idempotency_samples::names()
        .map(|name| records.lookup(&name, &idempotency_samples::fingerprint(), &|_| true));
    let is_as_written = matches!(found, [Lookup::Kept(answer), Lookup::NotKept, Lookup::Unknown, Lookup::InFlight] if answer.status == 201);
    assert!(is_as_written, "{found:?}");
}

fn check_what_nodes_need(state: &State, index: u64) {
    assert_eq!(state.time(), LogTime::from_millis(2_500 * index));
    let history = state.log_digest().unwrap();
    assert_eq!(history.applied, index);
    assert_ne!(history, Fingerprint { applied: index, ..Fingerprint::default() });
    let members = state.membership.read();
    let addresses: Vec<_> = members.iter().map(|(id, record)| (id.get(), record.address())).collect();
    assert_eq!((members.cluster(), addresses), (Some(ClusterId::new(0xC1)), vec![(1, "10.0.0.4:7001")]));
    drop(members);
    let catalog = state.catalog.read();
    assert!(catalog.foundation().is_some() && catalog.key(KeyId::new(1)).is_some());
    assert_eq!(catalog.digest("a key"), Some(catalogue_samples::digest("a key")));
    let counts = [catalog.providers().len(), catalog.models().len(), catalog.routes().len()];
    let tenants = [catalog.organisations().len(), catalog.teams().len(), catalog.users().len()];
    assert_eq!((counts, tenants), ([1; 3], [1; 3]));
    let states = [17, 18, 19].map(|id| catalog.key(KeyId::new(id)).unwrap().state);
    let is_as_populated =
        matches!(states, [KeyState::Active, KeyState::Rotating { .. }, KeyState::Revoked { .. }]);
    assert!(is_as_populated, "{states:?}");
}

fn check_the_ledger(state: &State) {
    let ledger = state.ledger.read();
    ledger.validate().unwrap();
    let states = ledger.sessions().map(|(id, session)| (id.get(), session.state));
    let expected = [(1, SessionState::InDoubt), (2, SessionState::Frozen), (3, SessionState::Live)];
    assert_eq!(states.collect::<Vec<_>>(), expected);
    let report = ledger.report(BUDGET).unwrap();
    let sums =
        [report.used, report.outstanding, report.in_doubt, report.overrun, report.overspend, report.free];
    assert_eq!(sums.map(Amount::get), [20, 80, 80, 3, 7, 890]);
    assert!(ledger.budget(BUDGET).unwrap().current().is_central());
    assert_eq!(ledger.budgets().count(), 6);
    let ahead = ledger.budget(BY_THE_MINUTE).and_then(Budget::next).unwrap();
    assert_eq!((ahead.window().id, ahead.outstanding().get()), (NEXT_MINUTE, 64));
    let (session, amount) = (SessionId::new(1), Amount::ZERO);
    let (budget, window) = (BY_THE_MINUTE, THIS_MINUTE);
    let mark = Watermark { session, budget, window, spent_bound: amount, settled: amount, overrun: amount };
    assert!(ledger.may_learn_from(NodeId::new(1), &mark), "the journal has not been reported");
    assert_eq!(ledger.budgets().filter_map(|(_, budget)| budget.origin()).count(), 1);
    assert_eq!(ledger.time_zones().count(), 1);
}

const BUDGET: BudgetId = BudgetId::new(1);
const BY_THE_MINUTE: BudgetId = BudgetId::new(4);
const THIS_MINUTE: WindowId = WindowId::beginning(LogTime::from_millis(0));
const NEXT_MINUTE: WindowId = WindowId::beginning(LogTime::from_millis(60_000));

fn log_id(index: u64) -> raft_types::LogId {
    raft_types::LogId::new(raft_types::LeaderId { term: 7, node_id: 3 }, index)
}

/// Returns the state after [`script`]. The sample is this state as the release that froze it computed it.
fn small() -> State {
    after(script())
}

pub(super) fn after(commands: impl IntoIterator<Item = Command>) -> State {
    let state = State::default();
    for (index, command) in (1..).zip(commands) {
        let origin = Some(OpId { boot: BootId::new(0xB007), sequence: index });
        let proposals = vec![Proposal { origin, command }].into();
        let at = LogTime::from_millis(2_500 * index);
        state.apply(log_id(index), &Batch { at, proposals });
    }
    state
}

fn script() -> Vec<Command> {
    let before = [
        Command::Membership(membership_samples::founding()),
        Command::Catalog(quorate_catalog::Command::Found(catalogue_samples::founding())),
        Command::Catalog(catalogue_samples::populate()),
    ];
    let ledger = [puts(), openings(), spending()].concat();
    before
        .into_iter()
        .chain(ledger.into_iter().map(Command::Ledger))
        .chain(idempotency_samples::script())
        .collect()
}

fn puts() -> Vec<Ledger> {
    let zone = ledger_samples::berlin();
    let calendar = Calendar::new(Period::Day, zone.name.clone(), Weekday::Monday);
    let put = |kind| {
        let (subject, limit) = (Subject::User("ann".parse().unwrap()), Amount::new(1_000));
        let (auto_resolve, reserve) = (AutoResolve::Never, Reserve::Bound);
        let spec = BudgetSpec { subject, unit: Unit::Tokens, kind, limit, auto_resolve, reserve };
        Ledger::PutBudget(PutBudget { spec, expected: Expected::Absent })
    };
    let minute = BudgetKind::Fixed(Period::Minute);
    let kinds = [BudgetKind::Lifetime, BudgetKind::Bucket(Refill::Hour), BudgetKind::Local(calendar), minute];
    let of_end_users = [Ledger::PutBudget(ledger_samples::default()), ledger_samples::meet()];
    [Ledger::PutTimeZone(zone)].into_iter().chain(kinds.map(put)).chain(of_end_users).collect()
}

pub(super) fn openings() -> Vec<Ledger> {
    let open = |node| {
        let (node, boot, previous) = (NodeId::new(node), BootId::new(0xB007 + node), SessionId::default());
        let evidence = Evidence::Intact { generation: 1, marks: vec![] };
        Ledger::OpenSession(OpenSession { node, boot, previous, evidence })
    };
    [1, 2, 3].map(open).into()
}

/// Returns commands in which session 1 expires and part of its doubt is resolved, and session 2 reports an
/// impossible amount. Session 3 needs more than is left, has overspent and requests a grant for the next
/// minute.
fn spending() -> Vec<Ledger> {
    let sync = |session, sequence, reports, asks| {
        Ledger::Sync(Sync {
            session: SessionId::new(session),
            sequence,
            generation: 1,
            reports,
            asks,
            overspent: if session == 3 { overspent() } else { vec![] },
        })
    };
    vec![
        sync(1, 1, vec![], vec![ask(50), GrantRequest { budget: BY_THE_MINUTE, ..ask(5) }]),
        sync(1, 2, vec![spent(20, 3)], vec![]),
        Ledger::ExpireSession { session: SessionId::new(1) },
        Ledger::Resolve(Resolve {
            session: SessionId::new(1),
            budget: BY_THE_MINUTE,
            window: THIS_MINUTE,
            spent: Amount::new(4),
            actor: "key 1".to_owned(),
            reason: "the invoice says so".to_owned(),
        }),
        sync(2, 1, vec![], vec![ask(50)]),
        sync(2, 2, vec![spent(10_000, 0)], vec![]),
        sync(3, 1, vec![], vec![ask(950)]),
        sync(3, 2, vec![], vec![ahead(64)]),
    ]
}

fn overspent() -> Vec<Overspent> {
    vec![Overspent { budget: BUDGET, total: Amount::new(7) }]
}

fn ask(need: u64) -> GrantRequest {
    let need = Amount::new(need);
    let place = QueueEntry { id: PlaceId::new(1), need, most: need, is_last_call: true };
    GrantRequest {
        budget: BUDGET,
        window: None,
        places: vec![place],
        want: Amount::ZERO,
        urgency: Urgency::Proof,
    }
}

fn ahead(want: u64) -> GrantRequest {
    GrantRequest {
        budget: BY_THE_MINUTE,
        window: Some(NEXT_MINUTE),
        places: vec![],
        want: Amount::new(want),
        urgency: Urgency::CanWait,
    }
}

fn spent(used: u64, overrun: u64) -> SpendingReport {
    SpendingReport {
        budget: BUDGET,
        window: WindowId::LIFETIME,
        used: Amount::new(used),
        returned: Amount::ZERO,
        overrun: Amount::new(overrun),
        heard: None,
    }
}
