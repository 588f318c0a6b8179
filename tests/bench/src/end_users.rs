//! Traffic from numbered end users, and the template that gives each of them a budget.

use crate::clock;
use crate::http::request_with;
use crate::quorate::Administrator;
use crate::statistics::median;
use crate::target::Target;
use crate::workloads::SMALL;
use anyhow::{Result, bail};
use futures_util::future::try_join_all;
use serde_json::json;
use std::ops::Range;
use std::sync::LazyLock;
use std::time::Duration;

/// Requests a second of [`Pace::Steady`]. At this rate nothing is batched.
pub(crate) const STEADY_RATE: u32 = 60;
/// The highest `end_users_max` that earlier builds accept.
const EARLIER_SLOTS_MAX: u64 = 1_000_000;

static BODY: LazyLock<String> = LazyLock::new(|| SMALL.body());

/// A function from a key and an end user's number to an HTTP request.
pub(crate) type Request = fn(&str, u32) -> Vec<u8>;

/// The schedule of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// One request at a time, to the first node.
    Alone,
    /// An open loop, in which latency counts from the time at which a request was due.
    Steady,
    /// A closed loop on many connections.
    Saturated,
}

/// The outcome of [`send`].
#[derive(Debug)]
pub(crate) struct Responses {
    /// Each response's node, with its milliseconds or its error.
    all: Vec<(usize, Result<f64, String>)>,
}

impl Responses {
    /// Fails if any request failed.
    pub(crate) fn checked(self) -> Result<Self> {
        let mut errors = self.all.iter().filter_map(|(_, outcome)| outcome.as_ref().err());
        if let Some(error) = errors.next() {
            bail!("{} of {} requests failed, such as: {error}", 1 + errors.count(), self.all.len());
        }
        Ok(self)
    }

    pub(crate) fn median_ms(&self, node: usize) -> f64 {
        median(self.all.iter().filter(|it| it.0 == node).flat_map(|it| &it.1).copied())
    }
}

/// Sends one request for each number, to the nodes in turn.
pub(crate) async fn send(
    nodes: &[&Target],
    users: Range<u32>,
    request: Request,
    pace: Pace,
) -> Result<Responses> {
    let n_connections = match pace {
        Pace::Alone => 1,
        Pace::Steady => STEADY_RATE as usize,
        Pace::Saturated => 96,
    };
    let start = clock::now();
    let send_share = async |first: usize| {
        let node = first % nodes.len();
        let (mut connection, mut all) = (nodes[node].connect(0).await?, Vec::new());
        for user in users.clone().skip(first).step_by(n_connections) {
            let (bytes, mut due) = (request(&nodes[node].key, user), clock::now());
            if pace == Pace::Steady {
                due = start + Duration::from_secs((user - users.start).into()) / STEADY_RATE;
                tokio::time::sleep_until(due.into()).await;
            }
            let outcome = match connection.exchange(&bytes).await? {
                200 => Ok(clock::seconds_since(due) * 1e3),
                status => Err(format!("{status} {}", String::from_utf8_lossy(connection.body()))),
            };
            all.push((node, outcome));
        }
        anyhow::Ok(all)
    };
    Ok(Responses { all: try_join_all((0..n_connections).map(send_share)).await?.concat() })
}

/// Gives each end user a dollar per window, and the busy one enough for any run. Returns the template's path.
pub(crate) async fn create_template(leader: &mut Administrator, window: &str) -> Result<String> {
    let budget = |user, limit| json!({"subject": format!("end-user:acme/{user}"), "unit": "usd", "limit": limit, "window": window});
    leader.call("POST", "/budgets", &budget("busy", "1000000")).await?;
    let template = leader.call("POST", "/budgets", &budget("*", "1")).await?;
    let path = format!("/budgets/{}", template["id"]);
    if template["end_users_max"].as_u64().is_some_and(|slots| slots < EARLIER_SLOTS_MAX) {
        leader.call("PUT", &path, &json!({"end_users_max": EARLIER_SLOTS_MAX})).await?;
    }
    Ok(path)
}

/// Returns a small request of the one busy end user.
pub(crate) fn busy(key: &str, _: u32) -> Vec<u8> {
    chat(key, "busy", &BODY)
}

/// Returns a small request of the end user with this number.
pub(crate) fn numbered(key: &str, user: u32) -> Vec<u8> {
    chat(key, &id(user), &BODY)
}

pub(crate) fn chat(key: &str, user: &str, body: &str) -> Vec<u8> {
    request_with("POST", "/v1/chat/completions", key, &format!("x-quorate-end-user: {user}\r\n"), body)
}

/// Returns an id that looks like a random UUID. The factor is odd, so no two numbers share an id.
pub(crate) fn id(user: u32) -> String {
    let hex = format!("{:032x}", u128::from(user).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}
