//! The `revocation` workload: keys are revoked one after the other, while clients keep using them on all
//! nodes.

use super::chat_request::{ChatRequest, Key, create_key, create_route};
use super::{Client, Workload};
use crate::admin_client::outcome;
use crate::checkers::Check;
use crate::history::event_payload_types::Revocation as Revoked;
use crate::set_up_test_cluster::{Environment, Phase};
use anyhow::Result;
use hyper::Method;
use rand::RngExt;
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The number of keys. About one is revoked per second, and the last few never are.
const KEYS: usize = 120;
const PAUSE: Duration = Duration::from_millis(60);
const REVOKE_EVERY: Duration = Duration::from_millis(800);
/// The number of clients that send requests. Two more revoke keys, because a revocation blocks while nodes
/// are cut off.
const USERS: u64 = 8;

/// The workload's state.
#[derive(Debug)]
pub(crate) struct Revocation {
    keys: Vec<Key>,
    /// The number of keys whose revocation has started.
    revoked: AtomicUsize,
}

impl Workload for Revocation {
    const CHECKS: &'static [Check] = &[Check::Coverage, Check::Revocation, Check::Recovery];
    const CLIENTS: u64 = USERS + 2;

    async fn prepare(env: &Environment) -> Result<Self> {
        create_route(env).await?;
        let mut keys = Vec::new();
        for number in 0..KEYS {
            keys.push(create_key(env, &format!("key-{number}"), json!({})).await?);
        }
        Ok(Self { keys, revoked: AtomicUsize::new(0) })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        if client.number >= USERS {
            client.pause(REVOKE_EVERY * 2).await;
            return self.revoke(client).await;
        }
        client.pause(PAUSE).await;
        // Choose among the keys that were just revoked, are being revoked, or are next.
        let revoked = self.revoked.load(Ordering::Relaxed);
        let number = (revoked + client.rng.random_range(0..5)).saturating_sub(3).min(KEYS - 1);
        client.chat_anywhere(ChatRequest::new(&self.keys[number], Vec::new())).await
    }
}

impl Revocation {
    async fn revoke(&self, client: &mut Client) -> Result<()> {
        // Keep some keys back during the faults, to show afterwards that revocation still works.
        let spared = if client.phase() == Phase::Injecting { 40 } else { 10 };
        let next = |revoked| (revoked < KEYS - spared).then_some(revoked + 1);
        let Ok(number) = self.revoked.try_update(Ordering::Relaxed, Ordering::Relaxed, next) else {
            return Ok(());
        };
        let (node, input) = (client.any_node(), Revoked { key: self.keys[number].name.clone() });
        let (admin, output) = (client.env.admin.clone(), input.clone());
        let path = format!("/keys/{}/revoke", self.keys[number].id);
        let action =
            async move { (outcome(&admin.send(node, Method::POST, &path, Some(&json!({}))).await), output) };
        client.perform("revoke", node, input, action).await?;
        Ok(())
    }
}
