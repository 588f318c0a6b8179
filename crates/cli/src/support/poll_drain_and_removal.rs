//! Polls a node during its drain or removal, and prints the progress of a drain.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::tell;
use quorate_domain::{Clock, MonoTime};
use quorate_gateway_admin::internal::{Cluster, Node, Standing};
use quorate_node::SystemClock;
use std::time::Duration;

/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a drain may continue after its deadline has cut requests off. It covers the return of grants, and
/// a wait for load balancers that is longer than the deadline.
const DEADLINE_GRACE: Duration = Duration::from_secs(120);

/// The state at which [`follow`] returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// The node has drained.
    Drained,
    /// The node serves or has drained.
    Settled,
}

/// Prints each change of a node's state until the node reaches `until`.
pub(crate) async fn follow(
    client: &Client,
    node: &str,
    until: Until,
    deadline: Option<Duration>,
) -> Result<(), CliError> {
    let started = Stopwatch::start();
    let mut last = String::new();
    loop {
        let standing = decode::<Node>(&client.get(&format!("/nodes/{node}")).await?)?.standing;
        let step = step(&standing);
        if step != last {
            tell(&step);
            last = step;
        }
        match (standing.state.as_str(), until) {
            ("drained", _) => {
                tell(&format!("DRAINED {node} in {}. Safe to stop", seconds(started.elapsed())));
                return Ok(());
            }
            ("serving", Until::Settled) => return Ok(()),
            ("serving", Until::Drained) => {
                return Err(CliError::DrainCancelled { node: node.to_owned() });
            }
            (_, Until::Drained | Until::Settled) => {}
        }
        if deadline.is_some_and(|deadline| started.elapsed() > deadline + DEADLINE_GRACE) {
            return Err(CliError::StillDraining { node: node.to_owned(), step: last });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Waits until a node is out of the table and of Raft's membership.
pub(crate) async fn until_gone(client: &Client, id: u64, within: Duration) -> Result<(), CliError> {
    let started = Stopwatch::start();
    loop {
        let cluster: Cluster = decode(&client.get("/cluster").await?)?;
        if !cluster.members.iter().any(|member| member.node == id) {
            return Ok(());
        }
        if started.elapsed() > within {
            return Err(CliError::StillPending { what: format!("node {id} is still being removed"), within });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// A timer that measures the time since its start.
pub(crate) struct Stopwatch {
    clock: SystemClock,
    started: MonoTime,
}

impl Stopwatch {
    pub(crate) fn start() -> Self {
        let clock = SystemClock::start();
        let started = clock.mono();
        Self { clock, started }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.clock.mono().since(self.started)
    }
}

fn step(standing: &Standing) -> String {
    match standing.state.as_str() {
        "draining" => {
            let sign = if standing.progress.as_deref() == Some("asked") { "·" } else { "✓" };
            format!("{sign} draining: {}", standing.sentence.as_deref().unwrap_or_default())
        }
        state => match standing.cut_off {
            None | Some(0) => format!("✓ {state}"),
            Some(cut) => format!("! {state}, {cut} cut off at the deadline"),
        },
    }
}

fn seconds(span: Duration) -> String {
    match span.as_secs() {
        secs @ 0..60 => format!("{secs}s"),
        secs => format!("{}m{:02}s", secs / 60, secs % 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn each_step_of_a_drain_has_its_line() {
        let line = |standing: &Value| step(&decode::<Standing>(standing).unwrap());
        let draining = |progress: &str, sentence: &str| {
            line(&json!({ "state": "draining", "progress": progress, "sentence": sentence }))
        };
        assert_eq!(draining("asked", "asked"), "· draining: asked");
        assert_eq!(draining("finishing", "4 requests left"), "✓ draining: 4 requests left");
        assert_eq!(line(&json!({ "state": "serving" })), "✓ serving");
        assert_eq!(line(&json!({ "state": "drained", "cut_off": 0 })), "✓ drained");
        assert_eq!(
            line(&json!({ "state": "drained", "cut_off": 2 })),
            "! drained, 2 cut off at the deadline"
        );
        assert_eq!([7, 61, 470].map(|secs| seconds(Duration::from_secs(secs))), ["7s", "1m01s", "7m50s"]);
    }
}
