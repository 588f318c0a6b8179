//! The reasons for which a membership command is rejected.
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::StorageId;
use quorate_domain::NodeId;
use serde::{Deserialize, Serialize};

/// Why a change was not made. Everybody agreed on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// There is no such node.
    #[error("there is no node {0}")]
    Unknown(NodeId),
    /// There is no cluster yet.
    #[error("there is no cluster yet")]
    NotFounded,
    /// The node, or its storage, was removed.
    #[error("this data directory belonged to a node that was removed from the cluster")]
    Removed,
    /// The node has another storage.
    #[error("node {node} has another data directory: {storage}")]
    OtherStorage {
        /// The node.
        node: NodeId,
        /// Its storage.
        storage: StorageId,
    },
    /// A copy of its directory runs, or ran since.
    #[error("another process has started with this data directory, or with a copy of it")]
    Cloned,
    /// Its directory is older than what the cluster knows of it.
    #[error(
        "this data directory was started {starts} times, but the cluster has recorded {known} starts: it \
         was restored from an old copy"
    )]
    RolledBack {
        /// How often the directory says it was started.
        starts: u64,
        /// How often it was, as the cluster knows.
        known: u64,
    },
    /// No such token.
    #[error("the join token is not known")]
    TokenUnknown,
    /// Too late.
    #[error("the join token has expired")]
    TokenExpired,
    /// It has let in as many nodes as it may.
    #[error("the join token is used up")]
    TokenUsedUp,
    /// No more tokens at a time.
    #[error("there are already {0} join tokens: delete some")]
    TooManyTokens(u32),
    /// Another member has the name.
    #[error("node {0} has this name")]
    NameTaken(NodeId),
    /// Another member listens there: this data directory is empty, and that of the member had something in it.
    #[error("node {0} listens at this address with another data directory")]
    AddressTaken(NodeId),
    /// Something else was changed since it was planned.
    #[error("the membership is at revision {revision}, but the plan was made at revision {expected}")]
    Conflict {
        /// The revision it was planned at.
        expected: u64,
        /// The revision now.
        revision: u64,
    },
    /// Votes for nodes that are none, or for nobody, or for too many.
    #[error("invalid set of {0} voters: there must be 1 to {1}, and all must be members")]
    Voters(u32, u32),
    /// One rotation at a time.
    #[error("the certificate authority is being rotated already")]
    RotationUnderWay,
    /// The level is another one by now.
    #[error("the cluster is now at format level {level}")]
    LevelMoved {
        /// The cluster's.
        level: u32,
    },
    /// Levels are raised one by one.
    #[error("the format level after {level} is {}, not {to}", level + 1)]
    LevelSkipped {
        /// The cluster's.
        level: u32,
        /// What was asked for.
        to: u32,
    },
    /// A member would not be able to go on.
    #[error("node {node} runs {release}, which does not support format level {to}")]
    LevelUnknown {
        /// The member.
        node: NodeId,
        /// Its release.
        release: String,
        /// What was asked for.
        to: u32,
    },
    /// The program does not know the cluster's level.
    #[error("the cluster is at format level {level}, which this binary does not support")]
    Level {
        /// The cluster's.
        level: u32,
    },
    /// Another node leads than the one that was seen to.
    #[error("node {0} is now the leader")]
    OtherLeader(NodeId),
    /// The storage is that of a node that has started, and who asks does not have that node's key.
    #[error("this data directory belongs to node {0}, but does not contain that node's latest private key")]
    OtherKey(NodeId),
}
