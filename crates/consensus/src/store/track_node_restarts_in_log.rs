//! An index of the node starts in the log, committed or not (M2).
//!
//! A node acts on such an entry as soon as its log has it. A copied voter takes part once a majority without
//! it has stored the entry. From then on no other start of that node finds a majority, because every election
//! winner has the entry too (docs/adr/0023-identity-and-trust.md).

use crate::command::Command;
use crate::raft_types;
use openraft::EntryPayload;
use quorate_domain::{BootId, NodeId};
use quorate_membership::{self as membership, NodeStarted, StorageId, is_rolled_back};

/// A node's start, as a log entry records it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LoggedStart {
    pub(crate) storage: StorageId,
    /// The directory's start count, including this start.
    pub(crate) starts: u64,
    pub(crate) boot: BootId,
    /// The leader that wrote the entry.
    pub(crate) by: raft_types::LeaderId,
}

/// The starts in a log, each with its entry's index. There are few, because a node writes one per start.
#[derive(Debug, Default)]
pub(super) struct NodeStarts(Vec<(u64, NodeId, LoggedStart)>);

impl NodeStarts {
    /// Records the starts in the next entry.
    pub(super) fn record(&mut self, entry: &raft_types::Entry) {
        let EntryPayload::Normal(batch) = &entry.payload else { return };
        for proposal in &*batch.proposals {
            if let Command::Membership(membership::Command::Introduce(introduction)) = &proposal.command {
                let NodeStarted { node, storage, starts, boot, .. } = *introduction;
                let start = LoggedStart { storage, starts, boot, by: entry.log_id.leader_id };
                self.0.push((entry.log_id.index, node, start));
            }
        }
    }

    /// Drops the starts after index `last`.
    pub(super) fn truncate(&mut self, last: Option<u64>) {
        self.0.retain(|(index, ..)| last.is_some_and(|last| *index <= last));
    }

    /// Drops the starts up to index `upto`, which have been applied.
    pub(super) fn purge(&mut self, upto: u64) {
        self.0.retain(|(index, ..)| *index > upto);
    }

    /// Returns the latest start of `node` that the node table will accept, if it follows the `known` storage
    /// id and start count. An entry that will be rejected stays in the log, but supersedes no start.
    pub(super) fn latest(&self, node: NodeId, known: Option<(StorageId, u64)>) -> Option<LoggedStart> {
        let of_node = self.0.iter().filter(|(_, other, _)| *other == node).map(|(.., start)| *start);
        of_node.fold(None, |latest: Option<LoggedStart>, start| {
            let before = latest.map(|latest| (latest.storage, latest.starts)).or(known);
            let follows = before.is_none_or(|(storage, starts)| {
                start.storage == storage && start.starts > starts && !is_rolled_back(start.starts, starts)
            });
            if follows { Some(start) } else { latest }
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::command::{Batch, Proposal};
    use quorate_domain::LogTime;
    use quorate_membership::STARTS_PER_MOVE;

    /// Returns an entry that records a start of node 3.
    pub(crate) fn started(index: u64, (starts, boot): (u64, u64)) -> raft_types::Entry {
        let profile = crate::trust::tests::profile_at("a:1");
        let (node, storage, boot) = (NodeId::new(3), StorageId::new(3), BootId::new(boot));
        let introduction = NodeStarted { node, storage, starts, boot, profile };
        let command = Command::Membership(membership::Command::Introduce(introduction));
        let proposals = vec![Proposal { origin: None, command }].into();
        let log_id = raft_types::LogId::new(raft_types::LeaderId { term: 1, node_id: 1 }, index);
        raft_types::Entry {
            log_id,
            payload: EntryPayload::Normal(Batch { at: LogTime::default(), proposals }),
        }
    }

    #[test]
    fn the_latest_start_counts_while_the_log_contains_it() {
        let mut starts = NodeStarts::default();
        for (index, start) in [(4, (1, 10)), (5, (3, 30)), (6, (3, 31)), (7, (2, 20))] {
            starts.record(&started(index, start));
        }
        let latest = |starts: &NodeStarts| starts.latest(NodeId::new(3), None).map(|start| start.boot.get());
        assert_eq!(latest(&starts), Some(30), "the first of two copies counts");
        assert_eq!(starts.latest(NodeId::new(2), None), None);
        starts.truncate(Some(4));
        assert_eq!(latest(&starts), Some(10), "truncated starts do not count");
        starts.purge(4);
        assert_eq!(latest(&starts), None);
    }

    #[test]
    fn an_old_copy_supersedes_no_start_however_often_it_was_moved() {
        let mut starts = NodeStarts::default();
        let latest = |starts: &NodeStarts| {
            starts.latest(NodeId::new(3), Some((StorageId::new(3), 5))).map(|start| start.boot.get())
        };
        starts.record(&started(4, (3 + 2 * STARTS_PER_MOVE, 30)));
        assert_eq!(latest(&starts), None);
        starts.record(&started(5, (6, 60)));
        starts.record(&started(6, (5 + STARTS_PER_MOVE, 50)));
        assert_eq!(latest(&starts), Some(60), "the previous start made that copy outdated");
        starts.record(&started(7, (6 + STARTS_PER_MOVE, 61)));
        assert_eq!(latest(&starts), Some(61));
    }
}
