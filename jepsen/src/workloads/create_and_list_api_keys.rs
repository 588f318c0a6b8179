//! The `keys` workload: clients create, list and look up API keys on all nodes.

use super::chat_request::{Key, create_key, create_route};
use super::{Client, Workload};
use crate::admin_client::outcome;
use crate::checkers::Check;
use crate::history::Kind;
use crate::history::event_payload_types::{Element, Elements};
use crate::set_up_test_cluster::Environment;
use anyhow::Result;
use hyper::Method;
use parking_lot::Mutex;
use rand::RngExt;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(60);
/// The number of newest keys from which a lookup chooses.
const LATEST: usize = 10;

/// The workload's state.
#[derive(Debug)]
pub(crate) struct Keys {
    /// The number in the next key's label.
    next: AtomicU64,
    /// The keys that were certainly created, each as its number and its id in the cluster.
    created: Mutex<Vec<(Element, u64)>>,
    /// The key for the chat requests that show whether nodes serve.
    probe_key: Key,
}

impl Workload for Keys {
    const CHECKS: &'static [Check] = &[Check::Coverage, Check::KeySet, Check::Recovery];
    const REQUESTS_MIN: u64 = 10;
    const CLIENTS: u64 = 8;

    async fn prepare(env: &Environment) -> Result<Self> {
        create_route(env).await?;
        Ok(Self {
            next: AtomicU64::new(0),
            created: Mutex::default(),
            probe_key: create_key(env, "pulse", json!({})).await?,
        })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.pause(PAUSE).await;
        let node = client.any_node();
        match client.rng.random_range(0..10) {
            0 | 1 => client.probe(node, &self.probe_key).await,
            2 | 3 => list(client, node).await,
            4 => self.find(client, node).await,
            _ => self.add(client, node).await,
        }
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        for node in 0..client.env.nodes.len() {
            list(client, node).await?;
        }
        Ok(())
    }
}

impl Keys {
    async fn add(&self, client: &mut Client, node: usize) -> Result<()> {
        let element: Element = self.next.fetch_add(1, Ordering::Relaxed);
        let admin = client.env.admin.clone();
        let action = async move {
            let body = json!({"label": element.to_string()});
            let reply = admin.send(node, Method::POST, "/keys", Some(&body)).await;
            if let Some(id) = reply.as_ref().ok().and_then(|reply| reply.json()["id"].as_u64()) {
                self.created.lock().push((element, id));
            }
            (outcome(&reply), element)
        };
        client.perform("add", node, element, action).await?;
        Ok(())
    }

    /// Looks up one of the newest keys, which a lagging node is most likely to miss.
    async fn find(&self, client: &mut Client, node: usize) -> Result<()> {
        let age = client.rng.random_range(0..LATEST);
        let wanted = self.created.lock().iter().rev().nth(age).copied();
        let Some((element, id)) = wanted else { return Ok(()) };
        let admin = client.env.admin.clone();
        let action = async move {
            let reply = admin.send(node, Method::GET, &format!("/keys/{id}"), None).await;
            let is_there = reply.as_ref().is_ok_and(|reply| reply.status.is_success());
            let is_gone = reply.is_ok_and(|reply| reply.code().as_deref() == Some("not_found"));
            (if is_there || is_gone { Kind::Ok } else { Kind::Fail }, (element, is_there))
        };
        client.perform("find", node, element, action).await?;
        Ok(())
    }
}

async fn list(client: &mut Client, node: usize) -> Result<()> {
    let admin = client.env.admin.clone();
    let action = async move {
        match admin.send(node, Method::GET, "/keys", None).await {
            Ok(reply) if reply.status.is_success() => (Kind::Ok, Some(elements(&reply.json()))),
            _ => (Kind::Fail, None),
        }
    };
    client.perform("list", node, Value::Null, action).await?;
    Ok(())
}

/// Parses the numbers in a list of keys. Other keys, such as the probe key, have no numeric label.
fn elements(response: &Value) -> Elements {
    let items = response["items"].as_array().into_iter().flatten();
    items.filter_map(|key| key["label"].as_str()?.parse().ok()).collect()
}
