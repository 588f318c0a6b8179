//! Validates the table `[cluster]`.

use crate::config::collect_all_problems::Problems;
use crate::config::file_format::{self, Config, DEFAULT_ELECTION_MS};
use quorate_consensus::{CERTIFICATE_LIFETIME, SnapshotPolicy};
use quorate_domain::{Name, Span};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

/// A certificate with a shorter lifetime could expire while a busy machine renews it.
const CERTIFICATE_MIN_MS: u64 = 10_000;
/// An election must need several lost heartbeats, or every brief delay would cause one.
const HEARTBEATS_PER_ELECTION_MIN: u64 = 3;
/// With fewer entries, a node would spend most of its time on snapshots.
const SNAPSHOT_ENTRIES_MIN: u64 = 100;

/// The settings for finding peers and running Raft.
#[derive(Clone, Debug)]
pub struct ClusterSettings {
    /// The address of the peer port.
    pub peer_listen: SocketAddr,
    /// The address that other nodes dial.
    pub peer_address: Option<String>,
    /// More peer addresses to try while the node reaches too few members.
    pub seeds: Vec<String>,
    /// The lifetime of the certificates that this node signs.
    pub certificates: Span,
    /// The policy for taking snapshots and truncating the log.
    pub snapshots: SnapshotPolicy,
    /// The action on the first start.
    pub first_start: FirstStart,
    /// The file with the secret by which nodes join without a token.
    pub auto_join_secret_file: Option<PathBuf>,
    /// The file with the first admin key, if the configuration names one.
    pub admin_key_file: Option<PathBuf>,
    /// The node's pod, if it belongs to a StatefulSet.
    pub pod: Option<Pod>,
    /// The interval of the leader's heartbeats.
    pub heartbeat: Duration,
    /// The base of the election timeout.
    pub election: Duration,
}

/// The action of a node that belongs to no cluster yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FirstStart {
    /// Founds a cluster.
    Found,
    /// Waits for this file, then joins the cluster with the token in it.
    Join(PathBuf),
    /// Waits for `cluster init` or `cluster join`.
    Wait,
}

/// A pod of a Kubernetes StatefulSet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pod {
    /// The StatefulSet's name.
    pub stateful_set: String,
    /// The number at the end of the pod's name.
    pub ordinal: u64,
}

/// Returns the settings of a single-node cluster. Its peer port is a random one on loopback.
fn single_node() -> ClusterSettings {
    ClusterSettings {
        peer_listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        peer_address: None,
        seeds: Vec::new(),
        certificates: CERTIFICATE_LIFETIME,
        snapshots: SnapshotPolicy::default(),
        first_start: FirstStart::Found,
        auto_join_secret_file: None,
        admin_key_file: None,
        pod: None,
        heartbeat: Duration::from_millis(100),
        election: Duration::from_millis(DEFAULT_ELECTION_MS),
    }
}

pub(super) fn check(config: &Config, problems: &mut Problems) -> ClusterSettings {
    let Some(declared) = &config.cluster else { return single_node() };
    let name = config.node.name.as_ref();
    if declared.auto_join_secret_file.is_some() {
        check_auto_join(declared, problems);
    }
    if declared.found && declared.join_token_file.is_some() {
        problems.add("cluster", "set either found = true or join_token_file, not both");
    }
    if declared.certificate_ms < CERTIFICATE_MIN_MS {
        problems.add("cluster.certificate_ms", format_args!("must be at least {CERTIFICATE_MIN_MS}"));
    }
    if declared.election_ms < declared.heartbeat_ms.saturating_mul(HEARTBEATS_PER_ELECTION_MIN) {
        problems.add("cluster.election_ms", "must be at least three times cluster.heartbeat_ms");
    }
    if declared.snapshot_entries < SNAPSHOT_ENTRIES_MIN {
        problems.add("cluster.snapshot_entries", format_args!("must be at least {SNAPSHOT_ENTRIES_MIN}"));
    }
    if declared.heartbeat_ms == 0 {
        problems.add("cluster.heartbeat_ms", "must be more than zero");
    }
    let is_wildcard = declared.peer_listen.ip().is_unspecified();
    if is_wildcard && declared.peer_address.is_none() {
        problems.add(
            "cluster.peer_address",
            "is needed, because other nodes cannot reach this one at 0.0.0.0 or ::",
        );
    }
    if let Some(own) = &declared.peer_address {
        problems.take("cluster.peer_address", dialled_address(own));
    }
    for seed in &declared.seeds {
        problems.take("cluster.seeds", dialled_address(seed));
    }
    let first_start = match (declared.found, &declared.join_token_file) {
        (true, _) => FirstStart::Found,
        (false, Some(file)) => FirstStart::Join(file.clone()),
        (false, None) => FirstStart::Wait,
    };
    ClusterSettings {
        peer_listen: declared.peer_listen,
        peer_address: declared.peer_address.clone(),
        seeds: declared.seeds.clone(),
        certificates: Span::from_millis(declared.certificate_ms),
        snapshots: SnapshotPolicy { every: declared.snapshot_entries, keep: declared.snapshot_entries / 5 },
        first_start,
        auto_join_secret_file: declared.auto_join_secret_file.clone(),
        admin_key_file: declared.admin_key_file.clone(),
        pod: declared.stateful_set.then(|| problems.take("cluster.stateful_set", pod(name))).flatten(),
        heartbeat: Duration::from_millis(declared.heartbeat_ms),
        election: Duration::from_millis(declared.election_ms),
    }
}

/// Checks a `host:port` that nodes dial.
pub(super) fn dialled_address(text: &str) -> Result<(), String> {
    let (host, port) = text.rsplit_once(':').unwrap_or((text, ""));
    let is_bracketed = host.starts_with('[') && host.ends_with(']');
    let is_word = !host.is_empty() && !host.contains(char::is_whitespace);
    let has_port = port.parse::<u16>().is_ok_and(|port| port != 0);
    if !(has_port && is_word && (is_bracketed || !host.contains(':'))) {
        return Err(format!("{text:?} is not HOST:PORT"));
    }
    let host = host.trim_matches(['[', ']']);
    if host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
        return Err(format!("other nodes cannot reach this one at {host}"));
    }
    Ok(())
}

impl Pod {
    /// Reads a pod's name, which is its StatefulSet's name and its ordinal.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let (set, ordinal) = name.rsplit_once('-')?;
        Some(Self { stateful_set: set.to_owned(), ordinal: ordinal.parse().ok()? })
    }
}

fn pod(name: Option<&Name>) -> Result<Pod, &'static str> {
    name.and_then(|name| Pod::named(name.as_str()))
        .ok_or("needs the pod's name, such as quorate-0, as node.name")
}

fn check_auto_join(declared: &file_format::Cluster, problems: &mut Problems) {
    if declared.seeds.is_empty() {
        problems.add("cluster.seeds", "must list the first nodes' peer addresses for auto_join_secret_file");
    }
    if declared.found || declared.join_token_file.is_some() {
        problems.add("cluster.auto_join_secret_file", "replaces found and join_token_file: remove those");
    }
}
