//! Registers with compare-and-set: descriptions of organisations, which hold numbers, read and changed at all nodes.

use super::chat_request::{Key, make_key, serve};
use super::{Client, Workload};
use crate::admin_client::outcome;
use crate::checkers::Check;
use crate::history::event_values::{Register, Swap};
use crate::history::{Kind, Process};
use crate::history_recorder::Who;
use crate::http_client::{Reply, Silence};
use crate::run_environment::Stage;
use anyhow::Result;
use hyper::Method;
use rand::RngExt;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

/// Each is used for a while, and then the next: the search for an order is short for each.
const REGISTERS: u64 = 64;
const TIME_NS: u64 = 2_000_000_000;
const REST: Duration = Duration::from_millis(40);

/// What was made.
#[derive(Debug)]
pub(crate) struct Registers {
    began: u64,
    /// No number is written twice: a change that was lost is seen.
    next: AtomicI64,
    /// Whether nodes serve is seen by its requests.
    pulse: Key,
}

impl Workload for Registers {
    const CHECKS: &'static [Check] = &[Check::Coverage, Check::Registers, Check::Recovery];
    const REQUESTS_MIN: u64 = 10;
    const CLIENTS: u64 = 6;

    async fn prepare(stage: &Stage) -> Result<Self> {
        serve(stage).await?;
        // As a client, whose operations Jepsen's checkers take for certain: the one that reads last of all.
        let who = Who { process: Process::Client(Self::CLIENTS), node: Some(stage.nodes[0].name.clone()) };
        for register in 0..REGISTERS {
            let (name, first) = (name(register), i64::try_from(register)?);
            stage.recorder.note(&who, Kind::Invoke, "write", (&name, first))?;
            let body = json!({"name": name, "description": first.to_string()});
            stage.admin.make("/organisations", &body).await?;
            stage.recorder.note(&who, Kind::Ok, "write", (&name, first))?;
        }
        let pulse = make_key(stage, "pulse", json!({})).await?;
        Ok(Self {
            began: stage.recorder.clock().now(),
            next: AtomicI64::new(i64::try_from(REGISTERS)?),
            pulse,
        })
    }

    async fn step(&self, client: &mut Client) -> Result<()> {
        client.rest(REST).await;
        let turn = (client.stage.recorder.clock().now() - self.began) / TIME_NS;
        let (register, node) = (name(turn % REGISTERS), client.any_node());
        match client.draw.random_range(0..10) {
            0 | 1 => client.feel_pulse(node, &self.pulse).await,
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

/// The number, and its revision.
fn seen(reply: &Result<Reply, Silence>) -> Option<(i64, u64)> {
    let object = reply.as_ref().ok().filter(|reply| reply.status.is_success())?.json();
    Some((object["description"].as_str()?.parse().ok()?, object["revision"].as_u64()?))
}

/// What a read says. That there is no such register is an answer, too: whoever wrote it before has lost something.
fn told(reply: &Result<Reply, Silence>) -> (Kind, Option<i64>) {
    match (seen(reply), reply) {
        (Some((number, _)), _) => (Kind::Ok, Some(number)),
        (None, Ok(reply)) if reply.code().as_deref() == Some("not_found") => (Kind::Ok, None),
        (None, _) => (Kind::Fail, None),
    }
}

async fn read(client: &mut Client, node: usize, register: String) -> Result<()> {
    let asked: Register = (register.clone(), None);
    let admin = client.stage.admin.clone();
    let action = async move {
        let (kind, number) = told(&admin.ask(node, Method::GET, &path(&register), None).await);
        (kind, (register, number))
    };
    client.perform("read", node, asked, action).await?;
    Ok(())
}

impl Registers {
    async fn write(&self, client: &mut Client, node: usize, register: String) -> Result<()> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let asked: Register = (register.clone(), Some(number));
        let (admin, said) = (client.stage.admin.clone(), asked.clone());
        let action = async move {
            let reply = admin.ask(node, Method::PUT, &path(&register), Some(&body(&register, number))).await;
            (outcome(&reply), said)
        };
        client.perform("write", node, asked, action).await?;
        Ok(())
    }

    /// Reads, and writes on condition that nothing was written since: the API compares revisions, and every number has another one.
    async fn swap(&self, client: &mut Client, node: usize, register: String) -> Result<()> {
        let admin = client.stage.admin.clone();
        let Some((there, revision)) = seen(&admin.ask(node, Method::GET, &path(&register), None).await)
        else {
            return Ok(());
        };
        client.rest(REST).await;
        let instead = self.next.fetch_add(1, Ordering::Relaxed);
        let asked: Swap = (register.clone(), (there, instead));
        let said = asked.clone();
        let action = async move {
            let path = format!("{}?expected_revision={revision}", path(&register));
            (outcome(&admin.ask(node, Method::PUT, &path, Some(&body(&register, instead))).await), said)
        };
        client.perform("cas", node, asked, action).await?;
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
    fn a_register_that_is_gone_was_read_all_the_same() {
        let reply = |status: StatusCode, body: Value| {
            told(&Ok(Reply { status, headers: HeaderMap::new(), body: Bytes::from(body.to_string()) }))
        };
        let there = json!({"description": "7", "revision": 3});
        assert_eq!(reply(StatusCode::OK, there), (Kind::Ok, Some(7)));
        let error = |code: &str| json!({"error": {"code": code}});
        assert_eq!(reply(StatusCode::NOT_FOUND, error("not_found")), (Kind::Ok, None));
        assert_eq!(reply(StatusCode::SERVICE_UNAVAILABLE, error("unavailable")), (Kind::Fail, None));
        assert_eq!(told(&Err(Silence::Unclear)), (Kind::Fail, None));
    }
}
