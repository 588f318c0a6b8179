//! One node: what it says of itself, and what the cluster knows of it.

use crate::{NodeState, RootId, StorageId, Successor, TokenId};
use quorate_domain::{BootId, LogTime, Name, NodeId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A start of a directory that was copied or moved counts for so many: what it was copied from never catches up with it, however often it is started.
pub const STARTS_PER_MOVE: u64 = 1 << 32;

/// Whether a directory that counts so many starts is older than the one with the `known` count. What it has [moved](crate::STARTS_PER_MOVE) since is no start that it lived through.
#[must_use]
pub const fn is_rolled_back(starts: u64, known: u64) -> bool {
    let moves = (starts / STARTS_PER_MOVE).saturating_sub(known / STARTS_PER_MOVE);
    starts - moves * STARTS_PER_MOVE < known
}

/// The levels of stored formats that a program can read and write (docs/adr/0025-levels.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Levels {
    /// The lowest.
    pub min: u32,
    /// The highest.
    pub max: u32,
}

impl Levels {
    /// Those of this program.
    pub const OURS: Self = Self { min: 1, max: 4 };

    /// Whether a cluster of that level can be served.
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

/// What a node says of itself. It may say something else at its next start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// What people call it; `None`: `node-ID`.
    pub name: Option<Name>,
    /// Where it stands: what fails together.
    pub zone: Option<Name>,
    /// Where it listens for its peers, `host:port`.
    pub peer_address: String,
    /// Where it listens for operators, `host:port`.
    pub admin_address: String,
    /// The release of its program.
    pub release: String,
    /// The levels its program knows.
    pub levels: Levels,
}

/// That a node is to be replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// Which newcomer takes its place.
    pub by: Successor,
    /// When somebody said so.
    pub since: LogTime,
}

/// What a node holds, as far as the cluster knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// Which root signed it.
    pub root: RootId,
    /// From when on.
    pub since: LogTime,
    /// Until when.
    pub until: LogTime,
    /// The public half of the key that it is for.
    pub key: [u8; 32],
}

/// Whether a node may have a vote.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Eligibility {
    /// It may.
    #[default]
    Free,
    /// Not until somebody promotes it.
    KeptOut,
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Its storage.
    pub storage: StorageId,
    /// Its name: no two members have the same.
    pub name: Name,
    /// What it says of itself.
    pub profile: Profile,
    /// When it was admitted.
    pub since: LogTime,
    /// The token that let it in; none of the founder.
    pub token: Option<TokenId>,
    /// How often its data directory has been started; 0 until it introduced itself.
    pub starts: u64,
    /// Its latest start.
    pub boot: BootId,
    /// The certificate that it said it holds; none for some moments after it was admitted.
    pub certificate: Option<Certificate>,
    /// The newest root that it said it trusts.
    pub trusts: Option<RootId>,
    /// What it is for.
    pub standing: NodeState,
    /// Whether it may vote.
    pub ballot: Eligibility,
    /// That it is to be replaced, if it is.
    pub replaced: Option<Replacement>,
    /// Whose place it takes once it is caught up.
    pub replaces: Option<NodeId>,
}

impl NodeRecord {
    /// Where it listens for its peers.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.profile.peer_address
    }
}
