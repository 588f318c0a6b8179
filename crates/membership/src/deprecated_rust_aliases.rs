//! Earlier public names, kept so that dependent code still compiles.

use crate::{ConditionalChange, LeaderView, Levels, Membership, NodeState, Plan, Requester, VoterCount};
use quorate_domain::{LogTime, NodeId};
use std::collections::BTreeSet;

#[doc(hidden)]
pub use crate::AutopilotAction as Wish;
#[doc(hidden)]
pub use crate::CAUGHT_UP_LAG as CAUGHT_UP;
#[doc(hidden)]
pub use crate::ChangeRequest as Ask;
#[doc(hidden)]
pub use crate::ConditionalChange as Order;
#[doc(hidden)]
pub use crate::DiskPressure as Fill;
#[doc(hidden)]
pub use crate::Eligibility as Ballot;
#[doc(hidden)]
pub use crate::EventKind as What;
#[doc(hidden)]
pub use crate::IdentityMismatch as Mismatch;
#[doc(hidden)]
pub use crate::ImportedRoot as BroughtRoot;
#[doc(hidden)]
pub use crate::LeaderView as Sight;
#[doc(hidden)]
pub use crate::NodeLabel as Named;
#[doc(hidden)]
pub use crate::NodeStarted as Introduction;
#[doc(hidden)]
pub use crate::NodeState as Standing;
#[doc(hidden)]
pub use crate::NodeView as Seen;
#[doc(hidden)]
pub use crate::PeerIdentity as Card;
#[doc(hidden)]
pub use crate::PendingRoot as Next;
#[doc(hidden)]
pub use crate::Requester as By;
#[doc(hidden)]
pub use crate::RootImportError as Unsuitable;
#[doc(hidden)]
pub use crate::STARTS_PER_MOVE as MOVED;
#[doc(hidden)]
pub use crate::UNREACHABLE_AFTER as SILENT;
#[doc(hidden)]
pub use crate::VoterCount as Strength;
#[doc(hidden)]
pub use crate::autopilot_action as wish;
#[doc(hidden)]
pub use crate::next_leader as heir;
#[doc(hidden)]
pub use crate::verify_peer as judge;

impl Membership {
    /// Forwards to [`Membership::issued_ids`].
    #[deprecated(note = "renamed to `issued_ids`")]
    pub fn ever(&self) -> impl Iterator<Item = NodeId> + use<> {
        self.issued_ids()
    }

    /// Forwards to [`Membership::removed_undrained`].
    #[deprecated(note = "renamed to `removed_undrained`")]
    pub fn left_unheard(&self, since: LogTime) -> impl Iterator<Item = NodeId> {
        self.removed_undrained(since)
    }
}

impl LeaderView {
    /// Forwards to [`LeaderView::count_voters`].
    #[deprecated(note = "renamed to `count_voters`")]
    #[must_use]
    pub fn strength(&self, table: &Membership, voters: &BTreeSet<NodeId>) -> VoterCount {
        self.count_voters(table, voters)
    }
}

impl VoterCount {
    /// Forwards to [`VoterCount::describe`].
    #[deprecated(note = "renamed to `describe`")]
    #[must_use]
    pub fn sentence(self, found: &str) -> String {
        self.describe(found)
    }
}

impl NodeState {
    /// Forwards to [`NodeState::as_str`].
    #[deprecated(note = "renamed to `as_str`")]
    #[must_use]
    pub const fn word(&self) -> &'static str {
        self.as_str()
    }
}

impl Levels {
    /// Forwards to [`Levels::supports`].
    #[deprecated(note = "renamed to `supports`")]
    #[must_use]
    pub const fn know(self, level: u32) -> bool {
        self.supports(level)
    }
}

impl Plan {
    /// Forwards to [`Plan::to_change`].
    #[deprecated(note = "renamed to `to_change`")]
    #[must_use]
    pub fn order(&self, by: Requester) -> Option<ConditionalChange> {
        self.to_change(by)
    }
}
