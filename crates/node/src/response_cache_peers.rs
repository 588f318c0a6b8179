//! The `[cache]` table of the configuration file, and the response cache's view of the cluster.

use crate::config::errors::Problems;
use quorate_cache::{BoxFuture, Cache, Peers, Settings};
use quorate_catalog::CacheOrigin;
use quorate_consensus::Replica;
use quorate_domain::{Clock, NodeId, Revision};
use quorate_membership::Standing;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// Room for a few entries of the largest size.
const BYTES_MIN: u64 = 1 << 20;
/// Peers close a connection on which a reply is ten seconds overdue.
const PEER_TIMEOUT_MS_MAX: u64 = 10_000;

/// This node's share of the response cache (`docs/cache.md#in-a-cluster`). Caching is turned on for each
/// route.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CacheTable {
    /// The memory for the entries and semantic indexes that this node owns. The default is 268435456 (256
    /// MiB), and the minimum is 1048576.
    pub bytes_max: Option<u64>,
    /// How long a request waits for the node that owns its entry. The default is 500, and the maximum is
    /// 10000.
    pub peer_timeout_ms: Option<u64>,
}

impl CacheTable {
    pub(crate) fn check(&self, problems: &mut Problems) -> Settings {
        if self.bytes_max.is_some_and(|bytes| bytes < BYTES_MIN) {
            problems.add("cache.bytes_max", format_args!("must be at least {BYTES_MIN}"));
        }
        if self.peer_timeout_ms.is_some_and(|millis| !(1..=PEER_TIMEOUT_MS_MAX).contains(&millis)) {
            problems.add("cache.peer_timeout_ms", format_args!("must be 1 to {PEER_TIMEOUT_MS_MAX}"));
        }
        let default = Settings::default();
        Settings {
            bytes_max: self.bytes_max.unwrap_or(default.bytes_max),
            peer_timeout: self.peer_timeout_ms.map_or(default.peer_timeout, Duration::from_millis),
        }
    }
}

pub(crate) fn create(settings: Settings, replica: &Replica, clock: &Arc<dyn Clock>) -> Arc<Cache> {
    Cache::new(replica.node().get(), settings, Arc::new(ReplicaPeers(replica.clone())), Arc::clone(clock))
}

struct ReplicaPeers(Replica);

impl Peers for ReplicaPeers {
    fn serving(&self) -> Vec<u64> {
        let members = self.0.state().membership.read();
        members
            .iter()
            .filter(|(_, it)| it.standing == Standing::Serving)
            .map(|(node, _)| node.get())
            .collect()
    }

    fn call(&self, node: u64, message: Vec<u8>, timeout: Duration) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(self.0.call(NodeId::new(node), message, timeout))
    }

    fn is_purged(&self, origin: &CacheOrigin) -> bool {
        self.0.state().catalog.read().is_purged(origin)
    }

    fn last_purge(&self) -> Revision {
        self.0.state().catalog.read().last_purge()
    }
}
