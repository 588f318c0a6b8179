//! Keys are revoked one after the other while everybody uses them, and is turned away by them, at all nodes.

use super::chat_request::{Ask, Key, Wish, make_key, serve};
use super::{Client, Workload};
use crate::admin_client::outcome;
use crate::checkers::Check;
use crate::history::event_values::Revocation as Revoked;
use crate::run_environment::{Phase, Stage};
use anyhow::Result;
use hyper::Method;
use rand::RngExt;
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// One is revoked about every second, and the last ones never.
const KEYS: usize = 120;
const REST: Duration = Duration::from_millis(60);
const REVOKE_EVERY: Duration = Duration::from_millis(800);
/// The last clients revoke: a call waits for nodes that are cut off.
const USERS: u64 = 8;

/// What was made.
#[derive(Debug)]
pub(crate) struct Revocation {
    keys: Vec<Key>,
    /// How many somebody has begun to revoke.
    revoked: AtomicUsize,
}

impl Workload for Revocation {
    const CHECKS: &'static [Check] = &[Check::Coverage, Check::Revocation, Check::Recovery];
    const CLIENTS: u64 = USERS + 2;

    async fn prepare(stage: &Stage) -> Result<Self> {
        serve(stage).await?;
        let mut keys = Vec::new();
        for number in 0..KEYS {
            keys.push(make_key(stage, &format!("key-{number}"), json!({})).await?);
        }
        Ok(Self { keys, revoked: AtomicUsize::new(0) })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        if client.number >= USERS {
            client.rest(REVOKE_EVERY * 2).await;
            return self.revoke(client).await;
        }
        client.rest(REST).await;
        // Those that are just being revoked, those that were, and the next ones.
        let revoked = self.revoked.load(Ordering::Relaxed);
        let number = (revoked + client.draw.random_range(0..5)).saturating_sub(3).min(KEYS - 1);
        let ask = Ask {
            key: &self.keys[number],
            wish: Wish::default(),
            needs: Vec::new(),
            idempotency: None,
            covered: false,
        };
        let node = client.any_node();
        client.ask_model(node, ask).await?;
        Ok(())
    }

    async fn last_reads(&self, _: &mut Client) -> Result<()> {
        Ok(())
    }
}

impl Revocation {
    async fn revoke(&self, client: &mut Client) -> Result<()> {
        // However long a storm lasts, some are left to show that keys can be revoked after it.
        let spared = if client.phase() == Phase::Storm { 40 } else { 10 };
        let next = |revoked| (revoked < KEYS - spared).then_some(revoked + 1);
        let Ok(number) = self.revoked.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next) else {
            return Ok(());
        };
        let (node, asked) = (client.any_node(), Revoked { key: self.keys[number].name.clone() });
        let (admin, said) = (client.stage.admin.clone(), asked.clone());
        let path = format!("/keys/{}/revoke", self.keys[number].id);
        let action =
            async move { (outcome(&admin.ask(node, Method::POST, &path, Some(&json!({}))).await), said) };
        client.perform("revoke", node, asked, action).await?;
        Ok(())
    }
}
