//! The `runs` workload: more than 200 agent runs at a time, each with a child key and a small budget.
//!
//! A run sends bursts of parallel calls to random nodes, the first one as soon as it has its key. Some runs
//! delegate to a second child. The runs of one parent have more in their budgets than the parent has. That parent's
//! budget is a user's or a key's copy of a default, which is raised now and then.
//!
//! Other clients make children, use them and revoke them. These children have no budget, because a
//! revocation would delete it before the checker reads its balance.

use super::budget_operations::{lifetime, record_copy};
use super::chat_request::{ChatRequest, Key, RequestShape, create_key, create_mcp_server, create_route};
use super::{Client, Workload};
use crate::admin_client::outcome;
use crate::checkers::Check;
use crate::history::Kind;
use crate::history::event_payload_types::{Budget, Limit, RUN_PREFIX, Revocation, Unit};
use crate::history_recorder::Actor;
use crate::http_client::request;
use crate::prices::{TOOL_CALL, format_dollars};
use crate::set_up_test_cluster::Environment;
use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use hyper::Method;
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// The number of runs in progress, and the number that are billed before the first fault.
const AT_A_TIME: usize = 220;
const BEFORE_FAULTS: usize = 200;
/// The number of bursts after which a run ends, and the most calls in one.
const BURSTS: usize = 6;
const BURST_MAX: u64 = 4;
/// The budgets of runs. A chat request reserves more than half as much as a tool call, and uses far less.
const RUN_LIMITS: [u64; 2] = [2 * TOOL_CALL, 6 * TOOL_CALL];
/// Each organisation, and the members that its default is for.
const DEFAULTS: [(&str, &str); 2] = [("people", "user:*"), ("programs", "key:*")];
const PARENTS: usize = 40;
const RUNS_PER_PARENT: usize = 20;
const PARENT_LIMIT: u64 = 40 * TOOL_CALL;
const RAISE_EVERY: Duration = Duration::from_secs(3);
/// The share of runs that delegate, of tool calls, and of slow responses, which crashes find in flight.
const NESTED: f64 = 0.2;
const TOOL_CALLS: f64 = 0.2;
const SLOW: f64 = 0.3;
const SLOW_MS: u64 = 200;
const PAUSE: Duration = Duration::from_millis(400);
/// Longer than a commit and the revocation bound.
const KEY_TIMEOUT: Duration = Duration::from_secs(15);
/// The number of the client that raises the defaults. The clients after it revoke children.
const RAISER: u64 = 32;
const READERS: u64 = 16;

/// The workload's state.
#[derive(Debug)]
pub(crate) struct Runs {
    /// Those of each of the [`DEFAULTS`] alternate.
    parents: Vec<Key>,
    /// The id and the latest limit of each of the [`DEFAULTS`].
    defaults: Vec<(u64, AtomicU64)>,
    /// The key whose children are revoked.
    revoker: Key,
    n_started: AtomicUsize,
    n_in_progress: AtomicUsize,
    n_billed: AtomicUsize,
    /// The runs between two bursts.
    waiting: Mutex<VecDeque<Run>>,
    /// Each budget whose balance is read at the end, with its subject.
    budgets: Mutex<Vec<(String, Budget)>>,
}

#[derive(Debug)]
struct Run {
    /// The run's key and any child of it, each with the names of the budgets that it spends.
    keys: Vec<(Key, Vec<String>)>,
    n_bursts: usize,
    is_billed: bool,
}

impl Workload for Runs {
    const CHECKS: &'static [Check] = &[
        Check::Coverage,
        Check::NeverOver,
        Check::NoFalseDenial,
        Check::Revocation,
        Check::Conservation,
        Check::Runs,
        Check::Recovery,
    ];
    const CLIENTS: u64 = RAISER + 3;

    async fn prepare(env: &Environment) -> Result<Self> {
        create_route(env).await?;
        create_mcp_server(env).await?;
        let organisations =
            DEFAULTS.map(|(name, _)| json!({"name": name, "delegate": true, "mcp": ["fake"]}));
        env.admin.create("/apply", &json!({"organisations": organisations})).await?;
        let (mut parents, mut defaults, mut budgets) = (Vec::new(), Vec::new(), Vec::new());
        for number in 0..PARENTS {
            // The first parents exist before their default.
            if number == 2 * DEFAULTS.len() {
                for (name, members) in DEFAULTS {
                    let (subject, limit) = (format!("org:{name}/{members}"), format_dollars(PARENT_LIMIT));
                    let default = json!({"subject": subject, "unit": Unit::Usd, "limit": limit});
                    let id = env.admin.create("/budgets", &default).await?["id"].as_u64().unwrap_or_default();
                    defaults.push((id, AtomicU64::new(PARENT_LIMIT)));
                }
            }
            let (key, subject) = create_parent(env, number).await?;
            let copy = lifetime(&key.name, Unit::Usd, PARENT_LIMIT, None);
            record_copy(&env.recorder, &copy)?;
            budgets.push((subject, copy));
            parents.push(key);
        }
        Ok(Self {
            parents,
            defaults,
            revoker: create_key(env, "revoker", json!({"delegate": true})).await?,
            n_started: AtomicUsize::new(0),
            n_in_progress: AtomicUsize::new(0),
            n_billed: AtomicUsize::new(0),
            waiting: Mutex::default(),
            budgets: Mutex::new(budgets),
        })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        if client.number == RAISER {
            return self.raise_default(client).await;
        }
        client.pause(PAUSE).await;
        if client.number > RAISER {
            return self.use_and_revoke_child(client).await;
        }
        let one_more = |count| (count < AT_A_TIME).then_some(count + 1);
        let is_new = self.n_in_progress.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).is_ok();
        let run = if is_new { self.start_run(client).await? } else { self.waiting.lock().pop_front() };
        let Some(mut run) = run else {
            self.n_in_progress.fetch_sub(usize::from(is_new), Ordering::Relaxed);
            return Ok(());
        };
        let count = client.rng.random_range(2..=BURST_MAX);
        let kinds = try_join_all(client.others(count).iter_mut().map(|other| run.call(other))).await?;
        if kinds.contains(&Kind::Ok) && !std::mem::replace(&mut run.is_billed, true) {
            self.n_billed.fetch_add(1, Ordering::Relaxed);
        }
        run.n_bursts += 1;
        if run.n_bursts < BURSTS {
            self.waiting.lock().push_back(run);
        } else {
            self.n_in_progress.fetch_sub(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn is_warm(&self) -> bool {
        self.n_billed.load(Ordering::Relaxed) >= BEFORE_FAULTS
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        try_join_all(client.others(READERS).iter_mut().map(|reader| self.read_balances(reader)))
            .await
            .map(drop)
    }
}

impl Runs {
    /// Makes a run's keys, and records their budgets. Returns `None` if the node does not confirm the first.
    async fn start_run(&self, client: &mut Client) -> Result<Option<Run>> {
        let number = self.n_started.fetch_add(1, Ordering::Relaxed);
        let (name, root) =
            (format!("{RUN_PREFIX}{number}"), &self.parents[number / RUNS_PER_PARENT % PARENTS]);
        let own = lifetime(&name, Unit::Usd, RUN_LIMITS[number % RUN_LIMITS.len()], Some(&root.name));
        let Some(key) = make_child(client, root, &name, Some(&own)).await? else { return Ok(None) };
        self.record(client, &key, own)?;
        let mut keys = vec![(key, vec![name.clone(), root.name.clone()])];
        let inner = lifetime(&format!("{name}/inner"), Unit::Usd, RUN_LIMITS[0], None);
        if client.rng.random_bool(NESTED)
            && let Some(key) = make_child(client, &keys[0].0, &name, Some(&inner)).await?
        {
            let budgets = vec![inner.budget.clone(), name, root.name.clone()];
            self.record(client, &key, inner)?;
            keys.push((key, budgets));
        }
        Ok(Some(Run { keys, n_bursts: 0, is_billed: false }))
    }

    fn record(&self, client: &Client, key: &Key, budget: Budget) -> Result<()> {
        // The lock also keeps the operations that record budgets from overlapping.
        let mut budgets = self.budgets.lock();
        record_copy(&client.env.recorder, &budget)?;
        budgets.push((format!("key:{}", key.id), budget));
        Ok(())
    }

    /// Raises one default, and records that as a change of each of its copies.
    async fn raise_default(&self, client: &mut Client) -> Result<()> {
        tokio::time::sleep(RAISE_EVERY).await;
        let (index, node) = (client.rng.random_range(0..DEFAULTS.len()), client.any_node());
        let (id, latest) = &self.defaults[index];
        let limit = latest.fetch_add(TOOL_CALL, Ordering::Relaxed) + TOOL_CALL;
        let record = |kind| {
            self.parents.iter().skip(index).step_by(DEFAULTS.len()).try_for_each(|parent| {
                let change = Limit { budget: parent.name.clone(), limit };
                client.env.recorder.record(&Actor::other(&parent.name), kind, "limit", change)
            })
        };
        record(Kind::Invoke)?;
        let (path, body) = (format!("/budgets/{id}"), json!({"limit": format_dollars(limit)}));
        record(outcome(&client.env.admin.send(node, Method::PUT, &path, Some(&body)).await))
    }

    /// Makes a child and a child of that, and uses the second before and after it revokes the first.
    async fn use_and_revoke_child(&self, client: &mut Client) -> Result<()> {
        let name = format!("revoked-{}", client.fresh_name());
        let Some(outer) = make_child(client, &self.revoker, &name, None).await? else { return Ok(()) };
        let Some(inner) = make_child(client, &outer, &name, None).await? else { return Ok(()) };
        probe_all_nodes(client, &inner).await?;
        let (node, env, input) = (client.any_node(), Arc::clone(&client.env), Revocation { key: name });
        let url = format!("{}/v1/keys/{}", env.nodes[node].client_url, outer.id);
        let (call, output) = (request(Method::DELETE, &url, &self.revoker.secret, None)?, input.clone());
        let action = async move { (outcome(&env.http.send(call, KEY_TIMEOUT).await), output) };
        client.perform("revoke", node, input, action).await?;
        probe_all_nodes(client, &inner).await
    }

    /// Takes budgets off the list and reads their balances, until none is left.
    async fn read_balances(&self, reader: &mut Client) -> Result<()> {
        loop {
            let Some((subject, budget)) = self.budgets.lock().pop() else { return Ok(()) };
            reader.explain_copy(&subject, &budget).await?;
        }
    }
}

impl Run {
    /// Sends one chat request or tool call to a random node.
    async fn call(&self, client: &mut Client) -> Result<Kind> {
        let shape = RequestShape {
            prompt_bytes: client.rng.random_range(40..140),
            takes_ms: if client.rng.random_bool(SLOW) { SLOW_MS } else { 0 },
            calls_tool: client.rng.random_bool(TOOL_CALLS),
            ..RequestShape::default()
        };
        let (key, budgets) = self.keys.choose(&mut client.rng).expect("a run has a key");
        let needs = budgets.iter().map(|name| (name.clone(), shape.nano_usd())).collect();
        let node = client.any_node();
        client.chat(node, ChatRequest { shape, ..ChatRequest::new(key, needs) }).await
    }
}

/// Creates a parent's key, and returns it with the subject that gets its copy of a default.
async fn create_parent(env: &Environment, number: usize) -> Result<(Key, String)> {
    let (name, (organisation, members)) = (format!("parent-{number}"), DEFAULTS[number % DEFAULTS.len()]);
    if members == "key:*" {
        let key = create_key(env, &name, json!({"owner": {"organisation": organisation}})).await?;
        let subject = format!("key:{}", key.id);
        return Ok((key, subject));
    }
    env.admin.create("/users", &json!({"name": name, "organisation": organisation})).await?;
    Ok((create_key(env, &name, json!({"owner": {"user": name}})).await?, format!("user:{name}")))
}

/// Makes a child key through a random node. Returns `None` if the node is down or lacks a quorum.
async fn make_child(
    client: &mut Client,
    parent: &Key,
    name: &str,
    budget: Option<&Budget>,
) -> Result<Option<Key>> {
    // The default life of a day outlasts every clock jump.
    let budget = budget.map_or(Value::Null, |it| format!("${}", format_dollars(it.limit)).into());
    let body = json!({"budget": budget, "label": name, "delegate": true});
    let node = client.any_node();
    let url = format!("{}/v1/keys", client.env.nodes[node].client_url);
    let call = request(Method::POST, &url, &parent.secret, Some(&body))?;
    let Ok(reply) = client.env.http.send(call, KEY_TIMEOUT).await else { return Ok(None) };
    let made = reply.json();
    ensure!(!reply.status.is_client_error(), "{} cannot make a child: {made}", parent.name);
    let key = |(id, secret): (u64, &str)| Key { name: name.to_owned(), id, secret: secret.to_owned() };
    Ok(made["id"].as_u64().zip(made["secret"].as_str()).map(key))
}

async fn probe_all_nodes(client: &mut Client, key: &Key) -> Result<()> {
    let n_nodes = client.env.nodes.len() as u64;
    let mut others = client.others(n_nodes);
    try_join_all(others.iter_mut().enumerate().map(|(node, other)| other.probe(node, key))).await.map(drop)
}
