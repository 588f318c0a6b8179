//! What grants cover is served, quorum or not: at each node a key of its own, which may do without a quorum and has plenty.

use super::budget_operations::{Made, lifetime, make};
use super::chat_request::{Ask, Key, Wish, make_key, serve};
use super::{Client, Workload};
use crate::checkers::Check;
use crate::history::Kind;
use crate::history::event_values::Unit;
use crate::run_environment::Stage;
use anyhow::Result;
use rand::RngExt as _;
use serde_json::json;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const PLENTY: u64 = 1_000_000;
const REST: Duration = Duration::from_millis(60);
/// A node that has served so many in a row holds more than the next one needs: nobody else spends that budget.
const SURE: u64 = 5;
/// How often the books are read instead: what they say of the dead must stay as it is.
const READS: f64 = 0.05;

/// One for each node.
#[derive(Debug)]
struct Covered {
    key: Key,
    budget: Made,
    served_in_a_row: AtomicU64,
}

/// What was made.
#[derive(Debug)]
pub(crate) struct Grants(Vec<Covered>);

impl Workload for Grants {
    const CHECKS: &'static [Check] =
        &[Check::Coverage, Check::Availability, Check::Conservation, Check::Recovery];
    /// At least one for each node.
    const CLIENTS: u64 = 7;

    async fn prepare(stage: &Stage) -> Result<Self> {
        serve(stage).await?;
        let mut all = Vec::new();
        for node in &stage.nodes {
            let key = make_key(stage, &node.name, json!({"without_quorum": "grant_only"})).await?;
            let spec = lifetime(&node.name, Unit::Requests, PLENTY, None);
            let budget = make(&stage.admin, &stage.recorder, &format!("key:{}", key.id), spec).await?;
            all.push(Covered { key, budget, served_in_a_row: AtomicU64::new(0) });
        }
        Ok(Self(all))
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.rest(REST).await;
        let node = usize::try_from(client.number)? % self.0.len();
        let Covered { key, budget, served_in_a_row } = &self.0[node];
        if client.draw.random_bool(READS) {
            let any = client.any_node();
            client.explain(any, budget).await?;
            return Ok(());
        }
        let needs = vec![(budget.spec.budget.clone(), 1)];
        let covered = served_in_a_row.load(Ordering::Relaxed) >= SURE;
        let ask = Ask { key, wish: Wish::default(), needs, idempotency: None, covered };
        if client.ask_model(node, ask).await? == Kind::Ok {
            served_in_a_row.fetch_add(1, Ordering::Relaxed);
        } else {
            served_in_a_row.store(0, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        for covered in &self.0 {
            client.explain_anywhere(&covered.budget).await?;
        }
        Ok(())
    }
}
