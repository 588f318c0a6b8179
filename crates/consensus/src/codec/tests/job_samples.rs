//! The commands about jobs, the billing fields of providers and tenants, and a snapshot with both.

use super::catalogue_samples::read_provider;
use super::compare_with_frozen_bytes::Samples;
use super::guardrail_and_prompt_samples::{apply, name, read};
use super::{snapshot_state_samples, tenancy_samples};
use crate::codec::{Kind, encode};
use crate::command::{self, Command};
use crate::replicated_state::{SnapshotState, State};
use bytes::Bytes;
use quorate_catalog::{Change, Expected};
use quorate_domain::{Amount, BudgetId, PlaceId, SessionId, Span, Subject, Unit, WindowId};
use quorate_ledger::{
    AutoResolve, BudgetSpec, Command as Ledger, GrantRequest, Hold, JobId, OpenJob, Outcome, PutBudget,
    QueueEntry, Rejection, Reserve, SettleJob, SpendingReport, Sync, Urgency,
};
use serde_json::json;
use std::collections::BTreeMap;

const BUDGET: BudgetId = BudgetId::new(2);
const SESSION: SessionId = SessionId::new(1);
const HOLD: u64 = 300;

const fn job(number: u64) -> JobId {
    JobId { session: SESSION, number }
}

fn sync(sequence: u64, reports: Vec<SpendingReport>, asks: Vec<GrantRequest>) -> Sync {
    Sync { session: SESSION, sequence, generation: 1, reports, asks, overspent: vec![] }
}

fn open(number: u64, used: u64) -> Command {
    let (budget, window, zero) = (BUDGET, WindowId::LIFETIME, Amount::ZERO);
    let spent = SpendingReport {
        budget,
        window,
        used: Amount::new(used),
        returned: zero,
        overrun: zero,
        heard: None,
    };
    Command::Ledger(Ledger::OpenJob(Box::new(OpenJob {
        number,
        report: sync(0, vec![spent], vec![]),
        holds: vec![Hold { budget, window, amount: Amount::new(HOLD) }],
        owner: "owner".to_owned(),
        details: "details".to_owned(),
        lifetime: Span::from_millis(86_400_000),
    })))
}

fn billing_fields() -> Vec<Change> {
    let ocr = json!({ "path": "ocr", "price_max": "0.5", "tokens_max": 900, "units": "usage.pages", "unit_price": "0.001" });
    let provider = json!({ "name": "own", "base_url": "https://api.example.com/v1", "price_factor": "0.8",
        "forward_credential": true, "passthrough": [ocr, { "method": "GET", "path": "videos/*", "price": "0" }] });
    let expected = Expected::Any;
    vec![
        Change::PutProvider { expected, spec: read_provider(provider) },
        Change::PutOrganisation { expected, spec: read(json!({ "name": "beta", "markup": "1.15" })) },
        Change::PutTeam { expected, spec: read(json!({ "name": "ads", "markup": "1.2" })) },
    ]
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let settle =
        SettleJob { job: job(0), spent: vec![(BUDGET, Amount::new(40))], summary: Some("ended".to_owned()) };
    let all = vec![
        ("billing_fields", Command::Catalog(apply(billing_fields()))),
        ("open_job", open(0, HOLD)),
        ("attach_job", Command::Ledger(Ledger::AttachJob { job: job(0), provider_id: "batch_1".to_owned() })),
        ("settle_job", Command::Ledger(Ledger::SettleJob(settle))),
    ];
    assert!(all.iter().all(|(_, command)| command.level() == 4));
    assert!(billing_fields().iter().all(|change| change.level() == 4));
    all
}

pub(super) fn outcomes() -> Vec<(&'static str, Vec<command::Outcome>)> {
    vec![("unknown_job", vec![command::Outcome::Ledger(Outcome::Rejected(Rejection::UnknownJob(job(7))))])]
}

/// Returns a state with one settled job and one open job, whose number leaves a gap.
fn with_jobs(level: u32) -> State {
    let spec = BudgetSpec {
        subject: Subject::Team(name("search")),
        unit: Unit::Tokens,
        kind: quorate_ledger::Kind::Lifetime,
        limit: Amount::new(1_000),
        auto_resolve: AutoResolve::Never,
        reserve: Reserve::Bound,
    };
    let need = Amount::new(2 * HOLD);
    let places = vec![QueueEntry { id: PlaceId::new(1), need, most: need, is_last_call: false }];
    let ask = GrantRequest { budget: BUDGET, window: None, places, want: need, urgency: Urgency::CanWait };
    let put = Ledger::PutBudget(PutBudget { spec, expected: quorate_ledger::Expected::Any });
    let granted = [put, Ledger::Sync(sync(1, vec![], vec![ask]))].map(Command::Ledger);
    let own = commands().into_iter().map(|(_, command)| command);
    snapshot_state_samples::after(
        tenancy_samples::founding_at(level).chain(granted).chain(own).chain([open(2, 2 * HOLD)]),
    )
}

fn check_session_tables(samples: &mut Samples) {
    let sections: BTreeMap<String, Bytes> =
        samples.read("v5_state_with_jobs", Kind::StateV4, || with_jobs(5).freeze().1.encode());
    let stored = encode(Kind::StateV4, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);

    let state = snapshot_state_samples::restored(1, &frozen);
    let ledger = state.ledger.read();
    assert!(ledger.has_level_5());
    assert_eq!(ledger.unbilled(SESSION, BUDGET, WindowId::LIFETIME).get(), 2 * HOLD - 40);
}

pub(super) fn check(samples: &mut Samples) {
    check_session_tables(samples);
    let sections: BTreeMap<String, Bytes> =
        samples.read("v4_state_with_jobs", Kind::StateV3, || with_jobs(4).freeze().1.encode());
    let stored = encode(Kind::StateV3, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);

    let state = snapshot_state_samples::restored(1, &frozen);
    assert!(state.catalog.read().provider("own").unwrap().spec.forward_credential);
    let ledger = state.ledger.read();
    ledger.validate().unwrap();
    let report = ledger.report(BUDGET).unwrap();
    assert_eq!([report.used, report.held, report.free].map(Amount::get), [340, HOLD, 660]);
    assert_eq!(ledger.jobs().settled().next().unwrap().1.provider_id.as_deref(), Some("batch_1"));
}
