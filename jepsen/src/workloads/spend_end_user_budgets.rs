//! The `end-users` workload: many short-lived end users spend small budgets that are copied from templates.
//!
//! An end user's visit is a few requests to random nodes, so a node rarely holds a grant for one. Some visits
//! begin with concurrent requests, which race to create the budget. Some end users come back later.
//!
//! Each copy is a budget of its own in the history, so the budget checkers judge every end user.

use super::budget_operations::{CreatedBudget, create_budget, lifetime, record_copy};
use super::chat_request::{ChatRequest, Key, RequestShape, create_key, create_route};
use super::{Client, Workload};
use crate::checkers::Check;
use crate::history::Kind;
use crate::history::event_payload_types::{Budget, Unit};
use crate::set_up_test_cluster::Environment;
use anyhow::Result;
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// Each organisation and its templates. A request reserves about 250 tokens, and uses far fewer.
const ORGANISATIONS: [(&str, &[(Unit, u64)]); 3] = [
    ("counted", &[(Unit::Requests, 2)]),
    ("both", &[(Unit::Requests, 3), (Unit::Tokens, 600)]),
    (POOLED, &[(Unit::Tokens, 350)]),
];
/// The organisation whose end users also share a token budget, which must add up to theirs.
const POOLED: &str = "pooled";
const POOL_LIMIT: u64 = 1_000_000_000;
/// The number of end users who are billed before the first fault, which may stop the cluster until the last.
const BEFORE_FAULTS: usize = 200;
/// The share of visits by an end user who has been here before.
const RETURNS: f64 = 0.25;
/// The share of visits that begin with concurrent requests, and their highest number.
const BURSTS: f64 = 0.3;
const BURST_MAX: u64 = 4;
/// The chance that a served end user sends another request. The others leave some budget for a later visit.
const STAYS: f64 = 0.7;
/// The share of requests that the provider answers slowly, so that crashes find some in flight.
const SLOW: f64 = 0.2;
const SLOW_MS: u64 = 200;
const STREAMS: f64 = 0.3;
/// The average pause between two visits of one client.
const PAUSE: Duration = Duration::from_millis(400);
/// The number of clients that read the final balances.
const READERS: u64 = 16;

/// The workload's state.
#[derive(Debug)]
pub(crate) struct EndUsers {
    /// The key of each of the [`ORGANISATIONS`].
    keys: Vec<Key>,
    pool: CreatedBudget,
    seen: Mutex<Vec<Arc<EndUser>>>,
    /// The end users who may have been billed. Only they come back, because an outage turns away so many others.
    billed: Mutex<Vec<Arc<EndUser>>>,
}

/// An end user and the copies that limit them.
#[derive(Debug)]
struct EndUser {
    id: String,
    subject: String,
    key: Key,
    budgets: Vec<Budget>,
}

impl Workload for EndUsers {
    const CHECKS: &'static [Check] = &[
        Check::Coverage,
        Check::NeverOver,
        Check::NoFalseDenial,
        Check::Conservation,
        Check::Budgets,
        Check::EndUsers,
        Check::Recovery,
    ];
    /// Many, because a cold request waits for seconds on a node that is cut off.
    const CLIENTS: u64 = 48;

    async fn prepare(env: &Environment) -> Result<Self> {
        create_route(env).await?;
        let mut keys = Vec::new();
        for (name, templates) in ORGANISATIONS {
            env.admin.create("/apply", &json!({"organisations": [{"name": name}]})).await?;
            for (unit, limit) in templates {
                let template = json!({"subject": format!("end-user:{name}/*"), "unit": unit, "limit": limit});
                env.admin.create("/budgets", &template).await?;
            }
            keys.push(create_key(env, name, json!({"owner": {"organisation": name}})).await?);
        }
        let pool = lifetime(POOLED, Unit::Tokens, POOL_LIMIT, None);
        let pool = create_budget(&env.admin, &env.recorder, &format!("org:{POOLED}"), pool).await?;
        Ok(Self { keys, pool, seen: Mutex::default(), billed: Mutex::default() })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.pause(PAUSE).await;
        let earlier = self.billed.lock().choose(&mut client.rng).cloned();
        if let Some(user) = earlier.filter(|_| client.rng.random_bool(RETURNS)) {
            return user.visit(client).await.map(drop);
        }
        let user = self.new_end_user(client)?;
        if user.visit(client).await?.iter().any(|kind| *kind != Kind::Fail) {
            self.billed.lock().push(user);
        }
        Ok(())
    }

    fn is_warm(&self) -> bool {
        self.billed.lock().len() >= BEFORE_FAULTS
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        try_join_all(client.others(READERS).iter_mut().map(|reader| self.read_balances(reader))).await?;
        client.explain_anywhere(&self.pool).await
    }
}

impl EndUsers {
    /// Invents an end user, and records their budgets in the history.
    fn new_end_user(&self, client: &Client) -> Result<Arc<EndUser>> {
        // The lock also keeps the operations that record budgets from overlapping.
        let mut seen = self.seen.lock();
        let (id, index) = (format!("u{}", seen.len()), seen.len() % ORGANISATIONS.len());
        let (organisation, templates) = ORGANISATIONS[index];
        let subject = format!("end-user:{organisation}/{id}");
        let parent = (organisation == POOLED).then_some(POOLED);
        let copy = |&(unit, limit): &(Unit, u64)| {
            lifetime(&format!("{subject}/{unit:?}").to_lowercase(), unit, limit, parent)
        };
        let budgets: Vec<_> = templates.iter().map(copy).collect();
        budgets.iter().try_for_each(|budget| record_copy(&client.env.recorder, budget))?;
        let user = Arc::new(EndUser { id, subject, key: self.keys[index].clone(), budgets });
        seen.push(Arc::clone(&user));
        Ok(user)
    }

    /// Takes end users off the list and reads their balances, until none is left.
    async fn read_balances(&self, reader: &mut Client) -> Result<()> {
        loop {
            let Some(user) = self.seen.lock().pop() else { return Ok(()) };
            for budget in &user.budgets {
                reader.explain_copy(&user.subject, budget).await?;
            }
        }
    }
}

impl EndUser {
    /// Sends requests until one is not served or the end user leaves, and returns their outcomes.
    async fn visit(&self, client: &mut Client) -> Result<Vec<Kind>> {
        let burst = if client.rng.random_bool(BURSTS) { client.rng.random_range(2..=BURST_MAX) } else { 0 };
        let mut kinds = try_join_all(client.others(burst).iter_mut().map(|other| self.send(other))).await?;
        loop {
            kinds.push(self.send(client).await?);
            if kinds.last() != Some(&Kind::Ok) || !client.rng.random_bool(STAYS) {
                return Ok(kinds);
            }
        }
    }

    /// Sends one request to a random node.
    async fn send(&self, client: &mut Client) -> Result<Kind> {
        let shape = RequestShape {
            prompt_bytes: client.rng.random_range(40..140),
            takes_ms: if client.rng.random_bool(SLOW) { SLOW_MS } else { 0 },
            streams: client.rng.random_bool(STREAMS),
            ..RequestShape::default()
        };
        let mut needs = Vec::new();
        for Budget { budget, unit, part_of, .. } in &self.budgets {
            let need = if *unit == Unit::Tokens { shape.tokens() } else { 1 };
            needs.extend(part_of.iter().chain([budget]).map(|name| (name.clone(), need)));
        }
        let request = ChatRequest { shape, end_user: Some(&self.id), ..ChatRequest::new(&self.key, needs) };
        let node = client.any_node();
        client.chat(node, request).await
    }
}
