//! The `quota` workload: clients spend budgets down to the last unit.
//!
//! The limits of two teams and their organisation are raised whenever they run low. Standalone keys with
//! fixed limits are used one after the other. An agent's key spends one dollar budget, which is raised
//! too, on chat requests and priced tool calls.

use super::budget_operations::{CreatedBudget, create_budget, lifetime};
use super::chat_request::{ChatRequest, Key, RequestShape, create_key, create_mcp_server, create_route};
use super::{Client, Workload};
use crate::checkers::Check;
use crate::history::Kind;
use crate::history::event_payload_types::Unit;
use crate::prices;
use crate::set_up_test_cluster::{Environment, Phase};
use anyhow::Result;
use rand::RngExt;
use serde_json::json;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const ORGANISATION: &str = "org:acme";
const TEAMS: [&str; 2] = ["search", "maps"];
/// A team's initial request limit, and the size of each raise. The organisation gets less than its teams
/// together.
const TEAM_STEP: u64 = 12;
const ORGANISATION_STEP: u64 = 18;
/// The same step for the first team's token budget. Each request reserves a few hundred tokens.
const TOKENS_STEP: u64 = 1_000;
/// The same step for the agent's budget. A chat request reserves less than a tool call.
const DOLLARS_STEP: u64 = 10 * prices::TOOL_CALL;
/// The share of tool calls among the agent's requests.
const TOOL_CALLS: f64 = 0.6;
const RAISE_EVERY: Duration = Duration::from_secs(2);
/// The lifetime limit of each standalone key, and the time for which each one is in use.
const KEY_LIMIT: u64 = 15;
const KEY_TIME_NS: u64 = 4_000_000_000;
const KEYS: usize = 16;
/// The number of steps in each raise after the faults are healed, so that the raised budgets no longer deny
/// requests.
const HEALED_STEPS: u64 = 50;
/// The share of requests with a timeout so short that the client usually hangs up.
const HANG_UPS: f64 = 0.03;
/// The share of streamed requests.
const STREAMS: f64 = 0.3;
/// The average pause between two requests of one client.
const PAUSE: Duration = Duration::from_millis(80);
/// The number of the client that raises limits. The clients after it use the agent's key.
const RAISER: u64 = 8;

/// The workload's state.
#[derive(Debug)]
pub(crate) struct Quota {
    teams: Vec<Key>,
    keys: Vec<Key>,
    /// `None` if versions are mixed, because the older one may have no MCP.
    agent: Option<Key>,
    raised: Vec<Raised>,
    fixed: Vec<CreatedBudget>,
    began: u64,
}

/// A budget whose limit grows by `step` at each raise.
#[derive(Debug)]
struct Raised {
    budget: CreatedBudget,
    step: u64,
    limit: AtomicU64,
}

impl Raised {
    fn new(budget: CreatedBudget) -> Self {
        let step = budget.spec.limit;
        Self { budget, step, limit: AtomicU64::new(step) }
    }
}

impl Workload for Quota {
    const CHECKS: &'static [Check] = &[
        Check::Coverage,
        Check::NeverOver,
        Check::NoFalseDenial,
        Check::Conservation,
        Check::Budgets,
        Check::Recovery,
    ];
    const CLIENTS: u64 = RAISER + 3;

    async fn prepare(env: &Environment) -> Result<Self> {
        create_route(env).await?;
        let teams = TEAMS.map(|team| json!({"name": team, "organisation": "acme"}));
        env.admin.create("/apply", &json!({"organisations": [{"name": "acme"}], "teams": teams})).await?;
        let of = |subject: String, spec| async move {
            create_budget(&env.admin, &env.recorder, &subject, spec).await
        };
        let parent = lifetime(ORGANISATION, Unit::Requests, ORGANISATION_STEP, None);
        let mut raised = vec![Raised::new(of(ORGANISATION.to_owned(), parent).await?)];
        let mut keys = Vec::new();
        for team in TEAMS {
            let subject = format!("team:{team}");
            let part = lifetime(&subject, Unit::Requests, TEAM_STEP, Some(ORGANISATION));
            raised.push(Raised::new(of(subject, part).await?));
            keys.push(create_key(env, team, json!({"owner": {"team": team}})).await?);
        }
        let tokens = lifetime("tokens", Unit::Tokens, TOKENS_STEP, None);
        raised.push(Raised::new(of("team:search".to_owned(), tokens).await?));
        let mut agent = None;
        if env.programs.next == env.programs.quorate {
            let key = agent.insert(create_mcp_server(env).await?);
            let dollars = lifetime("dollars", Unit::Usd, DOLLARS_STEP, None);
            raised.push(Raised::new(of(format!("key:{}", key.id), dollars).await?));
        }

        let (mut standalone, mut fixed) = (Vec::new(), Vec::new());
        for number in 0..KEYS {
            let name = format!("key-{number}");
            let key = create_key(env, &name, json!({})).await?;
            fixed
                .push(of(format!("key:{}", key.id), lifetime(&name, Unit::Requests, KEY_LIMIT, None)).await?);
            standalone.push(key);
        }
        let began = env.recorder.clock().now();
        Ok(Self { teams: keys, keys: standalone, agent, raised, fixed, began })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        if client.number == RAISER {
            return self.raise(client).await;
        }
        client.pause(PAUSE).await;
        let node = client.any_node();
        let (prompt_bytes, streams) = (client.rng.random_range(10..200), client.rng.random_bool(STREAMS));
        let mut shape = RequestShape { prompt_bytes, streams, ..RequestShape::default() };
        if client.rng.random_bool(HANG_UPS) {
            shape = RequestShape {
                takes_ms: 200,
                timeout: Duration::from_millis(client.rng.random_range(1..250)),
                ..shape
            };
        }
        let turn = (client.env.recorder.clock().now() - self.began) / KEY_TIME_NS;
        let (key, needs) = match (&self.agent, client.number % 4) {
            (Some(agent), _) if client.number > RAISER => {
                shape.calls_tool = client.rng.random_bool(TOOL_CALLS);
                (agent, vec![("dollars".to_owned(), shape.nano_usd())])
            }
            (_, 0) => (&self.keys[turn as usize % KEYS], vec![(format!("key-{}", turn as usize % KEYS), 1)]),
            (_, 1) => (&self.teams[1], vec![("team:maps".to_owned(), 1), (ORGANISATION.to_owned(), 1)]),
            _ => {
                let requests = [("team:search".to_owned(), 1), (ORGANISATION.to_owned(), 1)];
                (&self.teams[0], [requests.into(), vec![("tokens".to_owned(), shape.tokens())]].concat())
            }
        };
        client.chat(node, ChatRequest { shape, ..ChatRequest::new(key, needs) }).await?;
        Ok(())
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        client
            .explain_each(self.raised.iter().map(|raised| &raised.budget).chain(&self.fixed).collect())
            .await
    }
}

impl Quota {
    /// Raises the limits that are nearly used up, so that budgets run out repeatedly on a machine of any
    /// speed.
    async fn raise(&self, client: &mut Client) -> Result<()> {
        tokio::time::sleep(RAISE_EVERY).await;
        for raised in &self.raised {
            let Raised { budget, step, limit } = raised;
            let (node, now) = (client.any_node(), limit.load(Ordering::Relaxed));
            let more = match client.phase() {
                Phase::Injecting
                    if client.spent(node, budget).await.is_some_and(|spent| spent + step / 8 >= now) =>
                {
                    *step
                }
                Phase::Injecting => continue,
                Phase::Healed | Phase::Over => step * HEALED_STEPS,
            };
            if client.change_limit(node, budget, now + more).await? == Kind::Ok {
                limit.store(now + more, Ordering::Relaxed);
            }
        }
        Ok(())
    }
}
