//! Many idle end users: their memory, a scrape of the metrics, and a change of their template.

use crate::arguments::Plan;
use crate::clock;
use crate::end_users::{self, Pace, busy, create_template, numbered, send};
use crate::goals::Figure;
use crate::load;
use crate::quorate::{self, Cluster, Launch};
use crate::report::BASELINE;
use crate::startup::resident_mib;
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The count without `--keys-max`.
const DEFAULT_USERS: u32 = 100_000;
/// Earlier builds give a team at most 750,000 end users.
const BASELINE_USERS_MAX: u32 = 700_000;
/// A node remembers an end user for a minute, and the allocator then needs time to return the memory.
const IDLE_AFTER: Duration = Duration::from_secs(70);

/// Two single nodes that differ only in their number of end users.
pub(super) struct IdleUsers {
    few: Node,
    many: Node,
    idle_at: Instant,
}

struct Node {
    cluster: Cluster,
    n_users: u32,
    template: String,
    _folder: TempDir,
}

impl IdleUsers {
    pub(super) async fn create(
        plan: &Plan,
        name: &'static str,
        binary: &Path,
        upstream: SocketAddr,
    ) -> Result<Self> {
        let count = if plan.keys_max == u32::MAX { DEFAULT_USERS } else { plan.keys_max };
        let count = if name == BASELINE { count.min(BASELINE_USERS_MAX) } else { count };
        let fill = async |n_users| {
            let (folder, cores) = (tempfile::tempdir()?, plan.all_cores());
            let mut cluster =
                Launch { cores: &cores, ..Launch::new(binary, folder.path()) }.serve(name, "").await?;
            cluster.target.key = quorate::set_up(&mut cluster.leader, upstream).await?;
            let template = create_template(&mut cluster.leader, "week").await?;
            send(&[&cluster.target], 0..n_users, numbered, Pace::Saturated).await?.checked()?;
            anyhow::Ok(Node { cluster, n_users, template, _folder: folder })
        };
        Ok(Self { many: fill(count).await?, few: fill(count / 4).await?, idle_at: clock::now() + IDLE_AFTER })
    }

    pub(super) async fn measure(self) -> Result<[Figure; 5]> {
        let Self { few, many, idle_at } = &self;
        tokio::time::sleep_until((*idle_at).into()).await;
        let Cluster { target, leader } = &many.cluster;
        let mib = resident_mib(target.process.id())?;
        let added_bytes = (mib - resident_mib(few.cluster.target.process.id())?) * 1_048_576.0;
        let (mut admin, started) = (leader.connect_again().await?, clock::now());
        admin.metric("quorate_raft_applied_index").await?;
        let scrape_ms = clock::seconds_since(started) * 1e3;
        let limit = json!({"limit": "2"});
        let change = admin.call("PUT", &many.template, &limit);
        let (changed, slowest_ms) = load::slowest_ms_around(target, &busy(&target.key, 0), change).await?;
        let path = format!("/budgets?subject=end-user:acme/{}", end_users::id(0));
        let first = admin.call("GET", &path, &Value::Null).await?;
        ensure!(
            first["items"][0]["limit"] == changed["limit"],
            "the first end user lacks the new limit: {first}"
        );
        let figure = |what, value| Figure::new(format!("idle end users: {what}"), value);
        Ok([
            figure("count", many.n_users.into()),
            figure("the node's resident MiB", mib),
            figure("bytes each", added_bytes / f64::from(many.n_users - few.n_users)).at_most(1_000.0),
            figure("a scrape of the metrics, ms", scrape_ms),
            figure("slowest request around a change of their limit, ms", slowest_ms),
        ])
    }
}
