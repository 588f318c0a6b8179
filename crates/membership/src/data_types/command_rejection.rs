//! The reasons for which a membership command is rejected.
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::StorageId;
use quorate_domain::NodeId;
use serde::{Deserialize, Serialize};

/// The reason why a command was rejected. Every replica computes the same one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The node is not a member.
    #[error("there is no node {0}")]
    Unknown(NodeId),
    /// The cluster has not been created yet.
    #[error("there is no cluster yet")]
    NotFounded,
    /// The node, or the node that owned this data directory, was removed.
    #[error("this data directory belonged to a node that was removed from the cluster")]
    Removed,
    /// The node id belongs to another data directory.
    #[error("node {node} has another data directory: {storage}")]
    OtherStorage {
        /// The node id that was claimed.
        node: NodeId,
        /// The data directory that the cluster has recorded for it.
        storage: StorageId,
    },
    /// Another process has started with the same directory, or with a copy of it.
    #[error("another process has started with this data directory, or with a copy of it")]
    Cloned,
    /// The directory is older than the cluster's record of it.
    #[error(
        "this data directory was started {starts} times, but the cluster has recorded {known} starts: it \
         was restored from an old copy"
    )]
    RolledBack {
        /// The start count in the directory.
        starts: u64,
        /// The start count that the cluster has recorded.
        known: u64,
    },
    /// The token never existed, or has been deleted.
    #[error("the join token is not known")]
    TokenUnknown,
    /// The token has expired.
    #[error("the join token has expired")]
    TokenExpired,
    /// The token has no uses left.
    #[error("the join token is used up")]
    TokenUsedUp,
    /// The limit on unexpired tokens is reached.
    #[error("there are already {0} join tokens: delete some")]
    TooManyTokens(u32),
    /// Another member has the same name.
    #[error("node {0} has this name")]
    NameTaken(NodeId),
    /// Another member listens at the same address with another data directory, which was probably wiped.
    #[error("node {0} listens at this address with another data directory")]
    AddressTaken(NodeId),
    /// The membership has changed since the plan was made.
    #[error("the membership is at revision {revision}, but the plan was made at revision {expected}")]
    Conflict {
        /// The revision at which the plan was made.
        expected: u64,
        /// The current revision.
        revision: u64,
    },
    /// The voters are too few or too many, or include a non-member. Holds their number and the maximum.
    #[error("invalid set of {0} voters: there must be 1 to {1}, and all must be members")]
    Voters(u32, u32),
    /// Another root rotation is under way.
    #[error("the certificate authority is being rotated already")]
    RotationUnderWay,
    /// The format level has changed since the request was made.
    #[error("the cluster is now at format level {level}")]
    LevelMoved {
        /// The cluster's level.
        level: u32,
    },
    /// The format level can be raised only by one.
    #[error("the format level after {level} is {}, not {to}", level + 1)]
    LevelSkipped {
        /// The cluster's level.
        level: u32,
        /// The requested level.
        to: u32,
    },
    /// A member's binary does not support the requested level.
    #[error("node {node} runs {release}, which does not support format level {to}")]
    LevelUnknown {
        /// The member's id.
        node: NodeId,
        /// The release of its binary.
        release: String,
        /// The requested level.
        to: u32,
    },
    /// The joining node's binary does not support the cluster's format level.
    #[error("the cluster is at format level {level}, which this binary does not support")]
    Level {
        /// The cluster's level.
        level: u32,
    },
    /// The leader is not the one that the request expected.
    #[error("node {0} is now the leader")]
    OtherLeader(NodeId),
    /// The data directory belongs to a node that has started, and the caller did not present that node's key.
    #[error("this data directory belongs to node {0}, but does not contain that node's latest private key")]
    OtherKey(NodeId),
}
