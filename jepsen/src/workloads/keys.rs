//! The set of API keys: made, listed and read one by one at all nodes.

use super::chat_request::{Key, make_key, serve};
use super::{Client, Workload};
use crate::admin_client::outcome;
use crate::checkers::Check;
use crate::history::Kind;
use crate::history::event_values::{Element, Elements};
use crate::run_environment::Stage;
use anyhow::Result;
use hyper::Method;
use parking_lot::Mutex;
use rand::RngExt;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const REST: Duration = Duration::from_millis(60);
/// Of so many that were made last one is read.
const LATEST: usize = 10;

/// What was made.
#[derive(Debug)]
pub(crate) struct Keys {
    /// The next number that a key is called.
    next: AtomicU64,
    /// Those of which it is certain that they were made: their numbers, and what the cluster calls them.
    made: Mutex<Vec<(Element, u64)>>,
    /// Whether nodes serve is seen by its requests.
    pulse: Key,
}

impl Workload for Keys {
    const CHECKS: &'static [Check] = &[Check::Coverage, Check::KeySet, Check::Recovery];
    const REQUESTS_MIN: u64 = 10;
    const CLIENTS: u64 = 8;

    async fn prepare(stage: &Stage) -> Result<Self> {
        serve(stage).await?;
        Ok(Self {
            next: AtomicU64::new(0),
            made: Mutex::default(),
            pulse: make_key(stage, "pulse", json!({})).await?,
        })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.rest(REST).await;
        let node = client.any_node();
        match client.draw.random_range(0..10) {
            0 | 1 => client.feel_pulse(node, &self.pulse).await,
            2 | 3 => list(client, node).await,
            4 => self.find(client, node).await,
            _ => self.add(client, node).await,
        }
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        for node in 0..client.stage.nodes.len() {
            list(client, node).await?;
        }
        Ok(())
    }
}

impl Keys {
    async fn add(&self, client: &mut Client, node: usize) -> Result<()> {
        let element: Element = self.next.fetch_add(1, Ordering::Relaxed);
        let admin = client.stage.admin.clone();
        let action = async move {
            let body = json!({"label": element.to_string()});
            let reply = admin.ask(node, Method::POST, "/keys", Some(&body)).await;
            if let Some(id) = reply.as_ref().ok().and_then(|reply| reply.json()["id"].as_u64()) {
                self.made.lock().push((element, id));
            }
            (outcome(&reply), element)
        };
        client.perform("add", node, element, action).await?;
        Ok(())
    }

    /// Reads one by itself, of the latest as a rule: a node that lags behind does not know it yet.
    async fn find(&self, client: &mut Client, node: usize) -> Result<()> {
        let age = client.draw.random_range(0..LATEST);
        let sought = self.made.lock().iter().rev().nth(age).copied();
        let Some((element, id)) = sought else { return Ok(()) };
        let admin = client.stage.admin.clone();
        let action = async move {
            let reply = admin.ask(node, Method::GET, &format!("/keys/{id}"), None).await;
            let is_there = reply.as_ref().is_ok_and(|reply| reply.status.is_success());
            let is_gone = reply.is_ok_and(|reply| reply.code().as_deref() == Some("not_found"));
            (if is_there || is_gone { Kind::Ok } else { Kind::Fail }, (element, is_there))
        };
        client.perform("find", node, element, action).await?;
        Ok(())
    }
}

async fn list(client: &mut Client, node: usize) -> Result<()> {
    let admin = client.stage.admin.clone();
    let action = async move {
        match admin.ask(node, Method::GET, "/keys", None).await {
            Ok(reply) if reply.status.is_success() => (Kind::Ok, Some(elements(&reply.json()))),
            _ => (Kind::Fail, None),
        }
    };
    client.perform("list", node, Value::Null, action).await?;
    Ok(())
}

/// Keys that others made have labels that are no numbers.
fn elements(answer: &Value) -> Elements {
    let items = answer["items"].as_array().into_iter().flatten();
    items.filter_map(|key| key["label"].as_str()?.parse().ok()).collect()
}
