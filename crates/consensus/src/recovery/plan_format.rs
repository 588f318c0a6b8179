//! The recovery plan: the directory from which the cluster would continue, and the data that this keeps and
//! loses. It is saved as JSON, and read again to be applied.

use quorate_domain::{BudgetId, LogTime, NodeId, SessionId};
use serde::{Deserialize, Serialize};

/// The format version of a plan. Raise it when the current release could not read one.
pub(super) const FORMAT: u32 = 1;

/// A position in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// The index.
    pub index: u64,
}

/// A directory that was read for the plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyRead {
    /// The directory's path.
    pub directory: String,
    /// The node's id.
    pub node: NodeId,
    /// The node's name.
    pub name: String,
    /// The last entry that it has.
    pub last: LogPosition,
    /// The last entry that it knows to be committed.
    pub committed: LogPosition,
}

/// An entry that is kept although it may never have been acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Uncertain {
    /// The entry's position.
    pub at: LogPosition,
    /// When it was written, in milliseconds since 1970.
    pub log_time_ms: Option<LogTime>,
    /// A description of its commands.
    pub asks: Vec<String>,
}

/// The entries that the unread directories may hold beyond the kept ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Unknowable {
    /// The unread nodes form no majority by themselves, so they committed nothing more.
    Nothing,
    /// The unread nodes form a majority by themselves. Anything that they committed after the last kept entry
    /// is lost.
    Later {
        /// The last entry that is kept.
        after: LogPosition,
        /// Its log time, or that of the last entry before it that has one.
        since_ms: LogTime,
    },
}

/// A member that the recovery removes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftBehind {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Its peer address.
    pub address: String,
    /// Whether it voted.
    pub is_voter: bool,
    /// Whether its directory was read for this plan.
    pub was_read: bool,
}

/// An amount that counts as spent after the recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charged {
    /// The budget.
    pub budget: BudgetId,
    /// The budget's subject.
    pub subject: String,
    /// The budget's unit.
    pub unit: String,
    /// The node that held or spent the amount.
    pub node: NodeId,
    /// That node's session.
    pub session: SessionId,
    /// The amount.
    pub amount: u64,
}

/// A recovery plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The format of this file.
    pub format: u32,
    /// The plan's id. The same directory always gives the same id.
    pub plan: String,
    /// The cluster, hexadecimal.
    pub cluster: String,
    /// Its lineage now.
    pub lineage: u32,
    /// The directory from which the cluster continues.
    pub keeper: CopyRead,
    /// The reason for choosing it.
    pub why: String,
    /// The SHA-256 of the chosen directory's content, hexadecimal.
    pub digest: String,
    /// The other copies that were read.
    pub others: Vec<CopyRead>,
    /// The last entry that is known to be committed.
    pub proven: LogPosition,
    /// The kept entries after that.
    pub uncertain: Vec<Uncertain>,
    /// The entries that may be lost.
    pub unknowable: Unknowable,
    /// The members that are removed.
    pub left_behind: Vec<LeftBehind>,
    /// The outstanding grants that count as spent.
    pub charged: Vec<Charged>,
    /// The surviving node's spending from grants that its log lacks, and overrun beyond them, according to
    /// its journal. It counts as overspend.
    pub spent_beyond: Vec<Charged>,
}

impl Plan {
    /// Returns the lineage after the recovery.
    #[must_use]
    pub const fn next_lineage(&self) -> u32 {
        self.lineage.saturating_add(1)
    }
}
