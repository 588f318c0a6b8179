//! The `registers` workload: clients read, write and compare-and-set registers on all nodes.
//!
//! A register is an organisation whose description holds a number.

use super::chat_request::{Key, create_key, create_route};
use super::{Client, Workload};
use crate::admin_client::outcome;
use crate::checkers::Check;
use crate::history::event_payload_types::{Register, Swap};
use crate::history::{Kind, Process};
use crate::history_recorder::Actor;
use crate::http_client::{Reply, SendError};
use crate::set_up_test_cluster::Environment;
use anyhow::Result;
use hyper::Method;
use rand::RngExt;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

/// The number of registers. Clients use each for [`TIME_NS`] and then move on, which keeps each
/// linearizability search short.
const REGISTERS: u64 = 64;
const TIME_NS: u64 = 2_000_000_000;
const PAUSE: Duration = Duration::from_millis(40);

/// The workload's state.
#[derive(Debug)]
pub(crate) struct Registers {
    began: u64,
    /// The next value to write. No value is written twice, so a lost write is visible.
    next: AtomicI64,
    /// The key for the chat requests that show whether nodes serve.
    probe_key: Key,
}

impl Workload for Registers {
    const CHECKS: &'static [Check] = &[Check::Coverage, Check::Registers, Check::Recovery];
    const REQUESTS_MIN: u64 = 10;
    const CLIENTS: u64 = 6;

    async fn prepare(env: &Environment) -> Result<Self> {
        create_route(env).await?;
        // Record the initial writes as a client, because Jepsen's checkers trust only clients' operations.
        // The same client performs the final reads.
        let actor = Actor { process: Process::Client(Self::CLIENTS), node: Some(env.nodes[0].name.clone()) };
        for register in 0..REGISTERS {
            let (name, first) = (name(register), i64::try_from(register)?);
            env.recorder.record(&actor, Kind::Invoke, "write", (&name, first))?;
            let body = json!({"name": name, "description": first.to_string()});
            env.admin.create("/organisations", &body).await?;
            env.recorder.record(&actor, Kind::Ok, "write", (&name, first))?;
        }
        let probe_key = create_key(env, "pulse", json!({})).await?;
        Ok(Self {
            began: env.recorder.clock().now(),
            next: AtomicI64::new(i64::try_from(REGISTERS)?),
            probe_key,
        })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.pause(PAUSE).await;
        let turn = (client.env.recorder.clock().now() - self.began) / TIME_NS;
        let (register, node) = (name(turn % REGISTERS), client.any_node());
        match client.rng.random_range(0..10) {
            0 | 1 => client.probe(node, &self.probe_key).await,
            2..=4 => read(client, node, register).await,
            5 | 6 => self.write(client, node, register).await,
            _ => self.swap(client, node, register).await,
        }
    }

    async fn last_reads(&self, client: &mut Client) -> Result<()> {
        for register in 0..REGISTERS {
            let node = client.any_node();
            read(client, node, name(register)).await?;
        }
        Ok(())
    }
}

fn name(register: u64) -> String {
    format!("register-{register}")
}

fn path(register: &str) -> String {
    format!("/organisations/{register}")
}

/// Parses a register's value and revision from a successful reply.
fn parse_register(reply: &Result<Reply, SendError>) -> Option<(i64, u64)> {
    let object = reply.as_ref().ok().filter(|reply| reply.status.is_success())?.json();
    Some((object["description"].as_str()?.parse().ok()?, object["revision"].as_u64()?))
}

/// Classifies the reply to a read. "Not found" is a successful read, because it reveals a lost write.
fn read_outcome(reply: &Result<Reply, SendError>) -> (Kind, Option<i64>) {
    match (parse_register(reply), reply) {
        (Some((number, _)), _) => (Kind::Ok, Some(number)),
        (None, Ok(reply)) if reply.code().as_deref() == Some("not_found") => (Kind::Ok, None),
        (None, _) => (Kind::Fail, None),
    }
}

async fn read(client: &mut Client, node: usize, register: String) -> Result<()> {
    let input: Register = (register.clone(), None);
    let admin = client.env.admin.clone();
    let action = async move {
        let (kind, number) = read_outcome(&admin.send(node, Method::GET, &path(&register), None).await);
        (kind, (register, number))
    };
    client.perform("read", node, input, action).await?;
    Ok(())
}

impl Registers {
    async fn write(&self, client: &mut Client, node: usize, register: String) -> Result<()> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let input: Register = (register.clone(), Some(number));
        let (admin, output) = (client.env.admin.clone(), input.clone());
        let action = async move {
            let reply = admin.send(node, Method::PUT, &path(&register), Some(&body(&register, number))).await;
            (outcome(&reply), output)
        };
        client.perform("write", node, input, action).await?;
        Ok(())
    }

    /// Reads a register, then writes it on condition that its revision is unchanged. Each value has its own
    /// revision, so this is a compare-and-set of the value.
    async fn swap(&self, client: &mut Client, node: usize, register: String) -> Result<()> {
        let admin = client.env.admin.clone();
        let Some((expected, revision)) =
            parse_register(&admin.send(node, Method::GET, &path(&register), None).await)
        else {
            return Ok(());
        };
        client.pause(PAUSE).await;
        let new = self.next.fetch_add(1, Ordering::Relaxed);
        let input: Swap = (register.clone(), (expected, new));
        let output = input.clone();
        let action = async move {
            let path = format!("{}?expected_revision={revision}", path(&register));
            (outcome(&admin.send(node, Method::PUT, &path, Some(&body(&register, new))).await), output)
        };
        client.perform("cas", node, input, action).await?;
        Ok(())
    }
}

fn body(register: &str, number: i64) -> Value {
    json!({"name": register, "description": number.to_string()})
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use hyper::{HeaderMap, StatusCode};

    #[test]
    fn a_missing_register_is_a_successful_read() {
        let reply = |status: StatusCode, body: Value| {
            read_outcome(&Ok(Reply {
                status,
                headers: HeaderMap::new(),
                body: Bytes::from(body.to_string()),
            }))
        };
        let expected = json!({"description": "7", "revision": 3});
        assert_eq!(reply(StatusCode::OK, expected), (Kind::Ok, Some(7)));
        let error = |code: &str| json!({"error": {"code": code}});
        assert_eq!(reply(StatusCode::NOT_FOUND, error("not_found")), (Kind::Ok, None));
        assert_eq!(reply(StatusCode::SERVICE_UNAVAILABLE, error("unavailable")), (Kind::Fail, None));
        assert_eq!(read_outcome(&Err(SendError::Unknown)), (Kind::Fail, None));
    }
}
