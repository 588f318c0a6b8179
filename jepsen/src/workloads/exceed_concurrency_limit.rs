//! The `permits` workload: clients constantly send more requests than there are permits, and the bill shows
//! how many ran at once.
//!
//! At the end, one long request per permit runs concurrently, for longer than a request may queue. If a
//! permit has leaked, one of them is denied.

use super::budget_operations::{CreatedBudget, create_budget, lifetime};
use super::chat_request::{ChatRequest, Key, RequestShape, create_key, create_route};
use super::{Client, Workload};
use crate::checkers::Check;
use crate::history::event_payload_types::Unit;
use crate::set_up_test_cluster::Environment;
use anyhow::Result;
use futures_util::future::try_join_all;
use rand::RngExt;
use serde_json::json;
use std::time::Duration;

const BUDGET: &str = "permits";
const LIMIT: u64 = 4;
const PAUSE: Duration = Duration::from_millis(20);
/// The duration of the final requests. It is longer than `limits.budget_wait_ms`.
const LONG_MS: u64 = 3_500;

/// The workload's state: one key and its permit budget.
#[derive(Debug)]
pub(crate) struct Permits {
    key: Key,
    budget: CreatedBudget,
}

impl Workload for Permits {
    const CHECKS: &'static [Check] =
        &[Check::Coverage, Check::NoFalseDenial, Check::Permits, Check::Recovery];
    const CLIENTS: u64 = 12;

    async fn prepare(env: &Environment) -> Result<Self> {
        create_route(env).await?;
        let key = create_key(env, "key", json!({})).await?;
        let subject = format!("key:{}", key.id);
        let spec = lifetime(BUDGET, Unit::Permits, LIMIT, None);
        let budget = create_budget(&env.admin, &env.recorder, &subject, spec).await?;
        Ok(Self { key, budget })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.pause(PAUSE).await;
        let takes_ms = client.rng.random_range(20..300);
        self.request(client, takes_ms).await
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        let mut others = client.others(LIMIT);
        try_join_all(others.iter_mut().map(|other| self.request(other, LONG_MS))).await?;
        client.explain_anywhere(&self.budget).await
    }
}

impl Permits {
    async fn request(&self, client: &mut Client, takes_ms: u64) -> Result<()> {
        let shape = RequestShape { takes_ms, ..RequestShape::default() };
        let needs = vec![(BUDGET.to_owned(), 1)];
        client.chat_anywhere(ChatRequest { shape, ..ChatRequest::new(&self.key, needs) }).await
    }
}
