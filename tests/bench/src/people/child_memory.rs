//! The memory that child keys take while they live, and that they leave behind.

use super::child_keys::{LONG_LIFE, allow_delegation, create};
use crate::arguments::Plan;
use crate::clock;
use crate::goals::{Figure, MEMORY_SPREAD_MAX};
use crate::http::Connection;
use crate::load::timed;
use crate::process::anonymous_mib;
use crate::quorate::{self, Cluster, Launch};
use crate::statistics::late_spread;
use crate::workloads::SMALL;
use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use serde_json::json;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// A root has at most 10,000 live children.
const ROOTS: usize = 32;
const CONNECTIONS: usize = 96;
/// Long enough for a first request on a saturated node.
const SHORT_LIFE: &str = "3s";
const ROUNDS: usize = 40;
/// One in this many short-lived children makes a request.
const USED_EVERY: usize = 10;
/// An idle cluster deletes 2,000 expired children a second.
const EXPIRY_SECONDS_MAX: f64 = 60.0;
/// The allocator returns freed memory to the system within this time.
const SETTLING: Duration = Duration::from_secs(7);
/// A node keeps a grant for a minute, and then needs time to return it.
const IDLE_AFTER: Duration = Duration::from_secs(80);
/// With fewer children, buffers hide their memory, and the run does not wait until they are idle.
const IDLE_CHILDREN_MIN: u32 = 10_000;
const CHILD_BYTES_MAX: f64 = 1_000.0;

/// A single node on all cores, with keys that may delegate.
struct Node {
    cluster: Cluster,
    roots: Vec<String>,
    /// The number of budgets without any child.
    own_budgets: f64,
    _folder: TempDir,
}

/// Two nodes that have done the same work, so that their logs and buffers are alike. The children of `control`
/// have expired.
pub(super) struct LiveChildren {
    live: Node,
    control: Node,
    count: u32,
    figures: Vec<Figure>,
    idle_at: Instant,
}

impl LiveChildren {
    pub(super) async fn create(plan: &Plan, binary: &Path, upstream: SocketAddr, count: u32) -> Result<Self> {
        let (live, control) =
            (Node::start(plan, binary, upstream).await?, Node::start(plan, binary, upstream).await?);
        let (mut this, all) =
            (Self { live, control, count, figures: Vec::new(), idle_at: clock::now() }, 0..count as usize);
        let make = async |node: &Node, life: &str| {
            node.for_each(all.clone(), async |connection: &mut Connection, number: usize| {
                create(connection, node.root(number), life).await
            })
            .await
        };
        make(&this.control, "1s").await?;
        let secrets = make(&this.live, LONG_LIFE).await?;
        ensure!(this.control.wait_for_expiry().await? == 0.0, "expired children still have budgets");
        tokio::time::sleep(SETTLING).await;
        let unused = this.bytes_each("never used").at_most(CHILD_BYTES_MAX);
        for (node, keys) in [(&this.control, &this.control.roots), (&this.live, &secrets)] {
            let send = async |connection: &mut Connection, number: usize| {
                timed(connection, &SMALL.request(&keys[number % keys.len()])).await
            };
            node.for_each(all.clone(), send).await?;
        }
        this.idle_at = clock::now() + IDLE_AFTER;
        tokio::time::sleep(SETTLING).await;
        let count = Figure::new("live child keys: count".to_owned(), count.into());
        this.figures = vec![count, unused, this.bytes_each("just after one request")];
        Ok(this)
    }

    pub(super) async fn measure(mut self) -> Result<Vec<Figure>> {
        if self.count >= IDLE_CHILDREN_MIN {
            tokio::time::sleep_until(self.idle_at.into()).await;
            self.figures.push(self.bytes_each("idle after one request").at_most(CHILD_BYTES_MAX));
        }
        ensure!(
            self.live.child_budgets().await? == f64::from(self.count),
            "live children lack their budgets"
        );
        Ok(self.figures)
    }

    fn bytes_each(&self, state: &str) -> Figure {
        let bytes = (self.live.anonymous_mib() - self.control.anonymous_mib()) * 1_048_576.0;
        Figure::new(format!("live child keys: bytes each, {state}"), bytes / f64::from(self.count))
    }
}

/// Makes children that soon expire, and samples the node's memory after each round.
pub(super) async fn short_lived(
    plan: &Plan,
    binary: &Path,
    upstream: SocketAddr,
    count: u32,
) -> Result<[Figure; 5]> {
    let (node, mut mib) = (Node::start(plan, binary, upstream).await?, Vec::new());
    let run = async |connection: &mut Connection, number: usize| {
        let secret = create(connection, node.root(number), SHORT_LIFE).await?;
        if number.is_multiple_of(USED_EVERY) {
            timed(connection, &SMALL.request(&secret)).await?;
        }
        anyhow::Ok(())
    };
    let (first_of, started) = (|round: usize| count as usize * round / ROUNDS, clock::now());
    for round in 0..ROUNDS {
        node.for_each(first_of(round)..first_of(round + 1), &run).await?;
        mib.push(node.anonymous_mib());
    }
    let rate = f64::from(count) / clock::seconds_since(started);
    let figure = |what, value| Figure::new(format!("short-lived child keys: {what}"), value);
    Ok([
        figure("count", count.into()),
        figure("made per second", rate),
        figure("the node's anonymous MiB after the last round", mib[ROUNDS - 1]),
        figure("memory in the second half, highest mean against lowest", late_spread(&mib))
            .at_most(MEMORY_SPREAD_MAX),
        figure("budgets left after their expiry", node.wait_for_expiry().await?).at_most(0.0),
    ])
}

impl Node {
    async fn start(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<Self> {
        let (folder, cores, mut roots) = (tempfile::tempdir()?, plan.all_cores(), Vec::new());
        let mut cluster =
            Launch { cores: &cores, ..Launch::new(binary, folder.path()) }.serve("children", "").await?;
        quorate::set_up(&mut cluster.leader, upstream).await?;
        allow_delegation(&mut cluster.leader).await?;
        for _ in 0..ROOTS {
            roots.push(cluster.leader.create_key(&json!({"owner": {"team": "search"}})).await?);
        }
        let own_budgets = cluster.leader.metric("quorate_budgets").await?;
        Ok(Self { cluster, roots, own_budgets, _folder: folder })
    }

    fn root(&self, number: usize) -> &str {
        &self.roots[number % ROOTS]
    }

    /// Does the work for each number, in a closed loop on many connections.
    async fn for_each<T: Clone>(
        &self,
        numbers: Range<usize>,
        work: impl AsyncFn(&mut Connection, usize) -> Result<T>,
    ) -> Result<Vec<T>> {
        let share = async |first: usize| {
            let (mut connection, mut results) = (self.cluster.target.connect(0).await?, Vec::new());
            for number in (first..numbers.end).step_by(CONNECTIONS) {
                results.push(work(&mut connection, number).await?);
            }
            anyhow::Ok(results)
        };
        Ok(try_join_all(numbers.clone().take(CONNECTIONS).map(share)).await?.concat())
    }

    async fn child_budgets(&self) -> Result<f64> {
        Ok(self.cluster.leader.connect_again().await?.metric("quorate_budgets").await? - self.own_budgets)
    }

    /// Waits until no child has a budget. Returns the number of those that stay.
    async fn wait_for_expiry(&self) -> Result<f64> {
        let started = clock::now();
        loop {
            let left = self.child_budgets().await?;
            if left == 0.0 || clock::seconds_since(started) > EXPIRY_SECONDS_MAX {
                return Ok(left);
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }

    fn anonymous_mib(&self) -> f64 {
        anonymous_mib(self.cluster.target.process.id())
    }
}
