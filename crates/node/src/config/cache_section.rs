//! The `[cache]` table of the configuration file.

use crate::config::collect_all_problems::Problems;
use quorate_cache::Settings;
use schemars::JsonSchema;
use serde::Deserialize;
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
