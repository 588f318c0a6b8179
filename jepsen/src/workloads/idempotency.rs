//! Requests that are repeated under one idempotency key, by several clients, at several nodes, at once and later.

use super::chat_request::{Ask, Key, Wish, make_key, serve};
use super::{Client, Workload};
use crate::checkers::Check;
use crate::run_environment::Stage;
use anyhow::Result;
use rand::RngExt;
use serde_json::json;
use std::time::Duration;

const REST: Duration = Duration::from_millis(60);
/// A new name begins as often as this, and is used for so many times as long.
const NAME_NS: u64 = 150_000_000;
const NAMES: u64 = 12;

/// The API key of all requests.
#[derive(Debug)]
pub(crate) struct Idempotency(Key);

impl Workload for Idempotency {
    const CHECKS: &'static [Check] = &[Check::Coverage, Check::Once, Check::Recovery];
    const CLIENTS: u64 = 8;

    async fn prepare(stage: &Stage) -> Result<Self> {
        serve(stage).await?;
        Ok(Self(make_key(stage, "key", json!({})).await?))
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.rest(REST).await;
        // Some come back long after the answer.
        let age = if client.draw.random_bool(0.2) { client.draw.random_range(0..NAMES * 8) } else { 0 };
        let now = client.stage.recorder.clock().now() / NAME_NS;
        let name = (now + client.draw.random_range(0..NAMES)).saturating_sub(age);
        let wish = Wish { takes_ms: name % 7 * 20, ..Wish::default() };
        let idempotency = Some(format!("name-{name}"));
        let ask = Ask { key: &self.0, wish, needs: Vec::new(), idempotency, covered: false };
        let node = client.any_node();
        client.ask_model(node, ask).await?;
        Ok(())
    }

    async fn last_reads(&self, _: &mut Client) -> Result<()> {
        Ok(())
    }
}
