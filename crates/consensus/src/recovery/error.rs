//! The errors of recovery and restore.

use crate::store_error::StoreError;
use quorate_domain::NodeId;
use std::path::PathBuf;

/// The reason why a recovery or a restore failed.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// The disk or the data on it cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The target directory of a restore is not empty.
    #[error("{} is not empty", dir.display())]
    NotEmpty {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory holds no member's data.
    #[error("{} is not the data directory of a cluster member", dir.display())]
    NoNode {
        /// The directory.
        dir: PathBuf,
    },
    /// The directories belong to different clusters.
    #[error("{} belongs to cluster {found}, but {} belongs to cluster {expected}", other.display(), dir.display())]
    OtherCluster {
        /// The first directory.
        dir: PathBuf,
        /// Its cluster.
        expected: String,
        /// The other one.
        other: PathBuf,
        /// Its cluster.
        found: String,
    },
    /// Two directories are copies of the same node, and either could be the real one.
    #[error("{} and {} both belong to node {node}", dir.display(), other.display())]
    Twice {
        /// The node.
        node: NodeId,
        /// One directory.
        dir: PathBuf,
        /// The other one.
        other: PathBuf,
    },
    /// The directories have different lineages: the cluster was already recovered without one of them.
    #[error("{} is at lineage {found}, but the cluster was recovered without it and is at lineage {newest}", dir.display())]
    LeftBehind {
        /// The directory.
        dir: PathBuf,
        /// Its lineage.
        found: u32,
        /// The newest lineage of all.
        newest: u32,
    },
    /// The given directories form a majority, so no recovery is needed.
    #[error("{given} of {voters} voters are a majority: they need no recovery")]
    Majority {
        /// The number of voters whose directories were given.
        given: usize,
        /// The number of all voters.
        voters: usize,
    },
    /// The node is not a member, so the cluster cannot continue from it.
    #[error("node {0} is not a cluster member according to its own state")]
    NoMember(NodeId),
    /// The directory does not match the plan.
    #[error("{} does not match the plan: {why}", dir.display())]
    NotAsPlanned {
        /// The directory.
        dir: PathBuf,
        /// The difference.
        why: String,
    },
    /// The plan is malformed, or has a format that this binary does not read.
    #[error("the plan cannot be used: {0}")]
    Plan(String),
    /// The state is inconsistent.
    #[error("{} cannot be used: {why}", dir.display())]
    Unsound {
        /// The directory.
        dir: PathBuf,
        /// The inconsistency.
        why: String,
    },
    /// The certificate authority has expired, so peers accept nothing that it signs.
    #[error("the cluster's certificate authority expired at {at}")]
    AuthorityEnded {
        /// The expiry time, formatted in UTC.
        at: String,
    },
    /// The operating system's random number generator failed.
    #[error("cannot generate random numbers: {0}")]
    Random(String),
    /// A certificate could not be created.
    #[error("cannot create a certificate: {0}")]
    Certificate(String),
}
