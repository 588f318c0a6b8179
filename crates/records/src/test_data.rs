//! Records, queries and stores for this crate's tests.

use crate::query::{Field, Filter, RecordQuery, SpendQuery, TimeRange};
use crate::record::{Attempt, BudgetCharge, Property, RequestRecord, TokenCounts, Usage};
use crate::store::{Metrics, Settings, Store};
use crate::text::Text;
use prometheus_client::registry::Registry;
use quorate_domain::{Clock, LogTime, MonoTime, NodeId};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// 2026-12-01T00:00:00Z.
pub(crate) const START_MS: u64 = 1_796_083_200_000;

/// A clock that moves only when it is told to.
#[derive(Default)]
pub(crate) struct TestClock(AtomicU64);

impl TestClock {
    pub(crate) fn advance(&self, millis: u64) {
        self.0.fetch_add(millis, Ordering::Relaxed);
    }
}

impl Clock for TestClock {
    fn mono(&self) -> MonoTime {
        MonoTime::from_micros(self.0.load(Ordering::Relaxed) * 1_000)
    }

    fn wall(&self) -> LogTime {
        LogTime::from_millis(START_MS + self.0.load(Ordering::Relaxed))
    }
}

pub(crate) fn time(text: &str) -> LogTime {
    LogTime::from_millis(text.parse::<jiff::Timestamp>().unwrap().as_millisecond().cast_unsigned())
}

pub(crate) fn attempt(model: &'static str, cost_nano_usd: u64) -> Attempt {
    let tokens = TokenCounts { input_tokens: cost_nano_usd, ..TokenCounts::ZERO };
    Attempt {
        provider: "openai".into(),
        route: Some("chat".into()),
        model: Some(model.into()),
        status: Some(200),
        usage: Usage { tokens, total_tokens: cost_nano_usd, cost_nano_usd, ..Usage::default() },
        ..Attempt::default()
    }
}

/// Returns a request that ended `number` milliseconds after the start, and cost as many nano-dollars.
pub(crate) fn record(number: u64) -> RequestRecord {
    let attempt = attempt("gpt", number);
    RequestRecord {
        ended_at: LogTime::from_millis(START_MS + number),
        request_id: Text::copy(&format!("req_{number}")),
        operation: "chat".into(),
        status: 200,
        key: Some(7),
        team: Some(if number.is_multiple_of(2) { "even" } else { "odd" }.into()),
        route: attempt.route.clone(),
        model: attempt.model.clone(),
        properties: vec![Property { name: "feature".into(), value: "search".into() }],
        usage: attempt.usage,
        attempts: vec![attempt],
        charges: vec![BudgetCharge { budget: 3, window_start_ms: START_MS, amount: number, assumed: false }],
        ..RequestRecord::default()
    }
}

pub(crate) fn record_query(limit: usize) -> RecordQuery {
    RecordQuery { filter: Filter::default(), range: TimeRange::ALL, before: None, limit }
}

pub(crate) fn spend_query(group_by: &[Field]) -> SpendQuery {
    SpendQuery {
        filter: Filter::default(),
        range: TimeRange::ALL,
        group_by: group_by.to_vec(),
        interval: None,
        starts: Vec::new(),
    }
}

pub(crate) fn settings() -> Settings {
    Settings { free_bytes_min: 0, free_percent_min: 0, ..Settings::default() }
}

pub(crate) fn open(dir: &Path, node: u64, settings: Settings, clock: &Arc<TestClock>) -> Arc<Store> {
    let metrics = Metrics::register(&mut Registry::default());
    Store::open(dir, NodeId::new(node), settings, Arc::clone(clock) as _, metrics)
}
