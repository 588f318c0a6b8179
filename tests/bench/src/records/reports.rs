//! Fills stores with 30 days of varied records, and times a report on each.

use crate::clock;
use crate::statistics::median;
use anyhow::{Result, ensure};
use prometheus_client::registry::Registry;
use quorate_domain::{Clock, LogTime, NodeId};
use quorate_node::SystemClock;
use quorate_records::{
    Attempt, BoxFuture, BudgetCharge, ClusterRecords, Field, Filter, Interval, Member, Metrics, Peers,
    RequestRecord, Settings, SpendQuery, Store, Text, TimeRange, TokenCounts, Usage,
};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const SIZES: [u32; 2] = [1_000_000, 10_000_000];
pub(crate) const RANGE_MS: u64 = 30 * 86_400_000;
const KEYS: u64 = 1_000;
pub(crate) const TEAMS: u64 = 50;
const MODELS: u64 = 20;
const MODELS_PER_KEY: u64 = 3;
const KEYS_PER_USER: u64 = 20;
const REPORTS: usize = 9;
/// Fewer than the store's queue holds.
const BATCH: u64 = 16_384;

struct Alone;

impl Peers for Alone {
    fn members(&self) -> Vec<Member> {
        vec![Member { node: 1, is_serving: true }]
    }

    fn removed(&self) -> BTreeSet<u64> {
        BTreeSet::new()
    }

    fn call(&self, _: u64, _: Vec<u8>, _: Duration) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(std::future::ready(Err("there is no other node".to_owned())))
    }
}

pub(super) async fn measure() -> Result<String> {
    let (folder, system) = (tempfile::tempdir()?, Arc::new(SystemClock::start()) as Arc<dyn Clock>);
    let now = system.wall();
    let range = TimeRange { from: LogTime::from_millis(now.millis() - RANGE_MS), to: now };
    let (group_by, interval) = (vec![Field::Model, Field::Team], Some(Interval::Day));
    let mut query = SpendQuery { filter: Filter::default(), range, group_by, interval, starts: Vec::new() };
    ensure!(query.round_range(now).is_ok(), "daily totals cover 30 days");
    let keys: Vec<_> = (0..KEYS).collect();
    let mut stores = SIZES.map(|size| {
        let dir = folder.path().join(size.to_string());
        (fill(&dir, size.into(), &keys, range.from, &system), dir, Vec::new())
    });
    for _ in 0..REPORTS {
        for ((records, _, millis), size) in stores.iter_mut().zip(SIZES) {
            let started = clock::now();
            let report = records.report(&query, Duration::from_secs(10)).await;
            let requests = report.value.total.requests;
            drop(report.value.into_rows());
            millis.push((clock::now() - started).as_secs_f64() * 1_000.0);
            ensure!(
                report.missing.is_empty() && requests == u64::from(size),
                "{requests} of {size} were reported"
            );
        }
    }
    let mut table =
        "| records | bytes per record | 30-day report ms | against the first |\n|---|---|---|---|\n"
            .to_owned();
    let first = median(stores[0].2.clone());
    for ((_, dir, millis), size) in stores.into_iter().zip(SIZES) {
        let (bytes, millis) = (f64::from(u32::try_from(bytes_in(&dir)?)?) / f64::from(size), median(millis));
        writeln!(table, "| {size} | {bytes:.0} | {millis:.0} | {:.2} |", millis / first)?;
    }
    Ok(table)
}

/// Writes records of random keys. A key's team is its position, modulo [`TEAMS`].
pub(crate) fn fill(
    dir: &Path,
    size: u64,
    keys: &[u64],
    from: LogTime,
    clock: &Arc<dyn Clock>,
) -> Arc<ClusterRecords> {
    let metrics = Metrics::register(&mut Registry::default());
    let store = Store::open(dir, NodeId::new(1), Settings::default(), Arc::clone(clock), metrics);
    for number in 0..size {
        store.record(record(number, keys, LogTime::from_millis(from.millis() + number * RANGE_MS / size)));
        if number % BATCH == 0 {
            store.maintain();
        }
    }
    store.flush();
    ClusterRecords::new(store, Arc::new(Alone), None)
}

/// Returns a streamed request with a random id, key, end user, session and usage, charged to three budgets.
fn record(number: u64, keys: &[u64], ended_at: LogTime) -> RequestRecord {
    let random = |field: u8, below: u64| {
        let mut hasher = DefaultHasher::new();
        (number, field).hash(&mut hasher);
        hasher.finish() % below
    };
    let named = |kind: &str, number: u64| Some(Text::copy(&format!("{kind}-{number}")));
    let (key, duration_us) = (random(0, keys.len() as u64), random(1, 20_000_000));
    let (team, model) = (key % TEAMS, (key + random(2, MODELS_PER_KEY)) % MODELS);
    let tokens =
        TokenCounts { input_tokens: random(3, 50_000), output_tokens: random(4, 2_000), ..TokenCounts::ZERO };
    let cost_nano_usd = tokens.input_tokens * 3_000 + tokens.output_tokens * 15_000;
    let usage = Usage {
        tokens,
        total_tokens: tokens.input_tokens + tokens.output_tokens,
        cost_nano_usd,
        ..Usage::default()
    };
    let (provider, route, model) =
        (named("provider", model % 4), named("route", model), named("model", model));
    let charge = |budget| BudgetCharge { budget, amount: cost_nano_usd, ..BudgetCharge::default() };
    let attempt = Attempt {
        route: route.clone(),
        model: model.clone(),
        status: Some(200),
        duration_us,
        usage,
        ..Attempt::default()
    };
    RequestRecord {
        ended_at,
        request_id: Text::copy(&format!("req_{:016x}{:016x}", random(5, u64::MAX), random(6, u64::MAX))),
        operation: "chat".into(),
        stream: true,
        status: 200,
        duration_us,
        first_token_us: Some(random(7, 2_000_000)),
        key: usize::try_from(key).ok().map(|position| keys[position]),
        user: named("user", key % (keys.len() as u64 / KEYS_PER_USER)),
        team: named("team", team),
        end_user: named("customer", random(8, 10_000)),
        session: named("session", number / 10),
        attempts: vec![Attempt { provider: provider.clone().unwrap_or_default(), ..attempt }],
        charges: [0, 1 + team, 1 + TEAMS + key].map(charge).into(),
        route,
        provider,
        model,
        usage,
        ..RequestRecord::default()
    }
}

fn bytes_in(path: &Path) -> Result<u64> {
    if !path.is_dir() {
        return Ok(path.metadata()?.len());
    }
    path.read_dir()?.map(|entry| bytes_in(&entry?.path())).sum()
}
