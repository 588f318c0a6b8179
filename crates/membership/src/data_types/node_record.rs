//! The record of one node: the profile that it reports, and the state that the cluster keeps for it.

use crate::{NodeState, RootId, StorageId, Successor, TokenId};
use quorate_domain::{BootId, LogTime, Name, NodeId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The amount added to the start count of a data directory that was copied or moved. The original can never
/// reach the copy's count, however often it is started.
pub const STARTS_PER_MOVE: u64 = 1 << 32;

/// Returns whether a directory with `starts` starts is older than the one with the `known` count (M2).
///
/// Later [moves](STARTS_PER_MOVE) are not counted as starts, so moving an old copy does not make it current.
#[must_use]
pub const fn is_rolled_back(starts: u64, known: u64) -> bool {
    let moves = (starts / STARTS_PER_MOVE).saturating_sub(known / STARTS_PER_MOVE);
    starts - moves * STARTS_PER_MOVE < known
}

/// The range of format levels that a binary can read and write (docs/adr/0025-levels.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Levels {
    /// The lowest supported level.
    pub min: u32,
    /// The highest supported level.
    pub max: u32,
}

impl Levels {
    /// The levels that this binary supports.
    pub const OURS: Self = Self { min: 1, max: 5 };

    /// Returns whether the range includes `level`.
    #[must_use]
    pub const fn supports(self, level: u32) -> bool {
        self.min <= level && level <= self.max
    }
}

impl fmt::Display for Levels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}", self.min, self.max)
    }
}

/// The details that a node reports about itself. They may change at each start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// The configured name. `None` stands for `node-ID`.
    pub name: Option<Name>,
    /// The failure zone. Nodes in one zone are expected to fail together.
    pub zone: Option<Name>,
    /// The `host:port` at which it listens for peers.
    pub peer_address: String,
    /// The `host:port` of its admin API.
    pub admin_address: String,
    /// The release of its binary.
    pub release: String,
    /// The format levels that its binary supports.
    pub levels: Levels,
}

/// The mark on a node that is to be replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// Which joining node may replace it.
    pub by: Successor,
    /// The time of the request.
    pub since: LogTime,
}

/// A summary of the certificate that a node last reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The root that signed it.
    pub root: RootId,
    /// The start of its validity.
    pub since: LogTime,
    /// The end of its validity.
    pub until: LogTime,
    /// The public key that it certifies.
    pub key: [u8; 32],
}

/// A node's eligibility to become a voter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Eligibility {
    /// The node may become a voter.
    #[default]
    Free,
    /// The node stays a learner until an operator promotes it.
    KeptOut,
}

/// The cluster's record of one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Its data directory.
    pub storage: StorageId,
    /// Its name, which is unique among the members.
    pub name: Name,
    /// The profile that it last reported.
    pub profile: Profile,
    /// The time of its admission.
    pub since: LogTime,
    /// The token that admitted it. The founder has none.
    pub token: Option<TokenId>,
    /// How often its data directory has been started. This is 0 until the node reports a start.
    pub starts: u64,
    /// The id of its latest start.
    pub boot: BootId,
    /// The certificate that it last reported. This is `None` for a moment after its admission.
    pub certificate: Option<Certificate>,
    /// The newest root that it has reported trusting.
    pub trusts: Option<RootId>,
    /// Whether it is serving, draining or drained.
    pub standing: NodeState,
    /// Whether it may become a voter.
    pub ballot: Eligibility,
    /// Its mark for replacement, if it has one.
    pub replaced: Option<Replacement>,
    /// The node that it replaces once it is caught up.
    pub replaces: Option<NodeId>,
}

impl NodeRecord {
    /// Returns its peer address.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.profile.peer_address
    }
}
