//! When what was withdrawn, as by the revocation of a key, is withdrawn on every node.

use crate::RevocationBound;
use quorate_domain::{MonoTime, NodeId};
use std::collections::BTreeSet;

/// The wait of whoever withdrew something, from its commit on.
#[derive(Clone, Debug)]
pub struct RevocationWait {
    pending: BTreeSet<NodeId>,
    deadline: MonoTime,
}

/// Whether a node may still go by what was withdrawn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RevocationStatus {
    /// Some node may, until then at the latest.
    Open(MonoTime),
    /// No node does: each has said that it has applied the withdrawal.
    Acknowledged,
    /// No node can: these said nothing, and their leases have ended.
    WaitedOut(BTreeSet<NodeId>),
}

impl RevocationWait {
    /// A withdrawal that was committed at `since` or before, and the members that have not said yet that they applied
    /// it. `bound` is the longest that any of them may keep to.
    #[must_use]
    pub const fn new(members: BTreeSet<NodeId>, bound: RevocationBound, since: MonoTime) -> Self {
        Self { pending: members, deadline: bound.wait_end(since) }
    }

    /// A node has applied it.
    pub fn acknowledged(&mut self, node: NodeId) {
        self.pending.remove(&node);
    }

    /// How it stands.
    #[must_use]
    pub fn status(&self, now: MonoTime) -> RevocationStatus {
        if self.pending.is_empty() {
            RevocationStatus::Acknowledged
        } else if now >= self.deadline {
            RevocationStatus::WaitedOut(self.pending.clone())
        } else {
            RevocationStatus::Open(self.deadline)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> MonoTime {
        MonoTime::from_micros(millis * 1_000)
    }

    #[test]
    fn the_wait_ends_when_all_have_acknowledged_or_their_leases_have_expired() {
        let [two, three] = [2, 3].map(NodeId::new);
        let mut wait = RevocationWait::new([two, three].into(), RevocationBound::DEFAULT, at(10));
        wait.acknowledged(two);
        assert_eq!(wait.status(at(2_013)), RevocationStatus::Open(at(2_014)));
        assert_eq!(wait.status(at(2_014)), RevocationStatus::WaitedOut([three].into()));
        wait.acknowledged(three);
        assert_eq!(wait.status(at(11)), RevocationStatus::Acknowledged);
    }
}
