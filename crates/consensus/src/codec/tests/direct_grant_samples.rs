//! Samples of direct grants and packed budgets.

use super::compare_with_frozen_bytes::Samples;
use super::{snapshot_state_samples, tenancy_samples};
use crate::codec::{Kind, encode};
use crate::command::{self, Command};
use crate::replicated_state::{SnapshotState, State};
use bytes::Bytes;
use quorate_domain::{Amount, BudgetId, EndUserId, SessionId, Span, Unit, WindowId};
use quorate_ledger::{
    AutoResolve, BudgetSpec, Command as Ledger, DirectRequest, DirectResponse, DirectSync, Expected, Outcome,
    PutBudget, Release, Reserve, SpendingReport, Sync,
};
use std::collections::BTreeMap;

const TEMPLATE: BudgetId = BudgetId::new(2);
const ANN: BudgetId = BudgetId::new(3);
const BOB: BudgetId = BudgetId::new(4);
const SESSION: SessionId = SessionId::new(1);
const WINDOW: WindowId = WindowId::LIFETIME;

fn grant(end_user: &str, reports: Vec<SpendingReport>, releases: Vec<Release>) -> Command {
    let new_end_user = Some((EndUserId::parse(end_user).unwrap(), Some("team:search".parse().unwrap())));
    let requests = vec![DirectRequest { budget: TEMPLATE, amount: Amount::new(300), new_end_user }];
    let report =
        Sync { session: SESSION, sequence: 0, generation: 1, reports, asks: vec![], overspent: vec![] };
    Command::Ledger(Ledger::SyncDirectly(Box::new(DirectSync { report, releases, requests })))
}

fn finish_ann_and_grant_bob() -> Command {
    let [used, returned, overrun] = [40, 260, 0].map(Amount::new);
    let report = SpendingReport { budget: ANN, window: WINDOW, used, returned, overrun, heard: None };
    grant("bob", vec![report], vec![Release { budget: ANN, window: WINDOW, version: 2 }])
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    assert_eq!(finish_ann_and_grant_bob().level(), 4);
    vec![("sync_directly", finish_ann_and_grant_bob())]
}

pub(super) fn outcomes() -> Vec<(&'static str, Vec<command::Outcome>)> {
    let granted = DirectResponse::Granted { budget: BOB, window: WINDOW, valid_for: Span::from_millis(9) };
    let responses = vec![granted, DirectResponse::NotGranted, DirectResponse::TooManyEndUsers];
    vec![(
        "synced_directly",
        vec![command::Outcome::Ledger(Outcome::SyncedDirectly { number: 7, responses })],
    )]
}

fn with_end_users() -> State {
    let spec = BudgetSpec {
        subject: "end-user:chat/*".parse().unwrap(),
        unit: Unit::Tokens,
        kind: quorate_ledger::Kind::Lifetime,
        limit: Amount::new(1_000),
        auto_resolve: AutoResolve::Never,
        reserve: Reserve::Bound,
    };
    let put = Command::Ledger(Ledger::PutBudget(PutBudget { spec, expected: Expected::Any }));
    let commands = [put, grant("ann", vec![], vec![]), finish_ann_and_grant_bob()];
    snapshot_state_samples::after(tenancy_samples::founding().chain(commands))
}

pub(super) fn check(samples: &mut Samples) {
    let sections: BTreeMap<String, Bytes> =
        samples.read("v4_state_with_direct_grants", Kind::StateV3, || with_end_users().freeze().1.encode());
    let stored = encode(Kind::StateV3, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);

    let state = snapshot_state_samples::restored(1, &frozen);
    let ledger = state.ledger.read();
    assert_eq!(*ledger, *with_end_users().ledger.read());
    assert_eq!((ledger.packed_budgets().count(), ledger.report(ANN).unwrap().used.get()), (1, 40));
    assert_eq!(ledger.budgets_of(&"end-user:chat/ann".parse().unwrap()), [ANN]);
    assert_eq!(ledger.direct_grants().watermark(SESSION, BOB, WINDOW).unwrap().spent_bound.get(), 300);
}
