//! The settings that a replica's owner provides.

use quorate_domain::{Name, Span};
use quorate_lease::RevocationBound;
use quorate_membership::{JoinToken, Levels};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// A replica's settings.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The data directory.
    pub dir: PathBuf,
    /// Whether the directory was copied or moved since a node last ran on it. The original may still be in
    /// use, so this node takes part only after a majority without it has recorded its start (M2).
    pub from_elsewhere: bool,
    /// Where to listen for peers. Port 0 takes any free one.
    pub listen: SocketAddr,
    /// The `host:port` that peers dial. `None` means the bound address.
    pub advertise: Option<String>,
    /// Peer addresses to try while no majority is reachable, for example after all nodes have moved at once.
    pub seeds: Vec<String>,
    /// The node's name. With `None`, it is named after its id.
    pub name: Option<Name>,
    /// The node's failure domain.
    pub zone: Option<Name>,
    /// The `host:port` of the node's admin API, which other nodes show to operators.
    pub admin_address: String,
    /// The lifetime of the certificates that this node signs as leader.
    pub certificates: Span,
    /// The format levels that this node supports: those of the binary, unless a test imitates an older one.
    pub levels: Levels,
    /// Raft's heartbeat and election timeouts.
    pub timings: Timings,
    /// How long a partitioned node may still admit a revoked key (G3). It should be equal on all nodes.
    pub revocation_bound: RevocationBound,
    /// When to take snapshots and truncate the log.
    pub snapshots: SnapshotPolicy,
    /// The thresholds for disk use and clock skew.
    pub machine: MachineLimits,
}

/// Raft's heartbeat and election timeouts. After a leader fails, a new one is elected in one to two times
/// `election_max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timings {
    /// The interval between the leader's heartbeats.
    pub heartbeat: Duration,
    /// The shortest time without a heartbeat before a node stands for election.
    pub election_min: Duration,
    /// The longest such time. It is also the length of Raft's leader lease.
    pub election_max: Duration,
}

impl Timings {
    /// Returns the longest round trip at which Raft's leader lease never lapses. The lease counts from when a
    /// heartbeat was due, and must last until the next one is acknowledged. Each waits for the one before it.
    pub(super) fn round_trip_max(self) -> Duration {
        self.election_max.saturating_sub(self.heartbeat) / 2
    }
}

impl Default for Timings {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(600),
        }
    }
}

/// The thresholds for disk use and clock skew at which a node reacts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MachineLimits {
    /// The disk use at which the node logs a warning.
    pub warn_percent: u8,
    /// The disk use at which the node truncates its log as far as possible.
    pub scarce_percent: u8,
    /// The disk use at which admin changes are rejected and another node should lead.
    pub read_only_percent: u8,
    /// The percentages do not apply while more than this many bytes are free.
    pub headroom_bytes: u64,
    /// A node with more clock skew than this does not lead while another can.
    pub clock_skew_max: Span,
}

impl MachineLimits {
    /// The default thresholds.
    pub const DEFAULT: Self = Self {
        warn_percent: 85,
        scarce_percent: 92,
        read_only_percent: 97,
        headroom_bytes: 1 << 30,
        clock_skew_max: Span::from_millis(2_000),
    };
}

/// The rule for taking snapshots and truncating the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotPolicy {
    /// The number of entries between snapshots.
    pub every: u64,
    /// The number of entries kept before a snapshot, for peers that lag slightly.
    pub keep: u64,
}

impl Default for SnapshotPolicy {
    fn default() -> Self {
        Self { every: 50_000, keep: 10_000 }
    }
}

/// The way in which a node with an empty directory starts. A node that has an identity resumes instead, or
/// fails if the token belongs to another cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Start {
    /// Founds a new cluster.
    Found,
    /// Joins the cluster that a token names, through any of its nodes.
    Join(JoinToken),
    /// Resumes only; fails if there is nothing to resume.
    Resume,
}
