//! Batches groups of proposals into log entries on the leader, with a few entries in flight at a time.

use super::pipeline;
use crate::command::{Batch, Outcome, Proposal};
use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::LeaderHint;
use openraft::errors::{ClientWriteError, ForwardToLeader, RaftError};
use quorate_domain::NodeId;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// The capacity of the queue of groups: enough for several from each node.
pub(crate) const GROUPS_MAX: usize = 256;
/// The size at which an entry is full, so that it fits into one append.
pub(crate) const ENTRY_BYTES: usize = 512 << 10;
/// The number of proposals at which an entry is full, so that applying it does not block readers for long.
pub(crate) const ENTRY_PROPOSALS: usize = 1_024;

/// Proposals that arrived together and get one reply.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) proposals: Vec<Proposal>,
    pub(crate) bytes: usize,
    pub(crate) reply: oneshot::Sender<Result<Vec<Outcome>, NotWritten>>,
}

/// The reason why a group has no outcomes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NotWritten {
    /// This node is not the leader. Nothing was written.
    NotLeader(Option<LeaderHint>),
    /// The group may or may not have been written.
    Unknown,
}

/// Runs until the replica stops.
pub(crate) async fn run(local: Arc<LocalNode>, groups: mpsc::Receiver<Group>) {
    pipeline::run(groups, |first, groups| write(local.clone(), fill(first, groups))).await;
}

/// Adds queued groups to `first` until the entry is full. The last group may exceed the limits slightly.
fn fill(first: Group, groups: &mut mpsc::Receiver<Group>) -> Vec<Group> {
    let (mut bytes, mut proposals) = (first.bytes, first.proposals.len());
    let mut filled = vec![first];
    while bytes < ENTRY_BYTES
        && proposals < ENTRY_PROPOSALS
        && let Ok(group) = groups.try_recv()
    {
        bytes += group.bytes;
        proposals += group.proposals.len();
        filled.push(group);
    }
    filled
}

async fn write(local: Arc<LocalNode>, groups: Vec<Group>) {
    let mut proposals = Vec::new();
    let mut waiting = Vec::with_capacity(groups.len());
    for group in groups {
        waiting.push((group.proposals.len(), group.reply));
        proposals.extend(group.proposals);
    }
    let batch = Batch { at: local.clock.wall(), proposals: proposals.into() };
    match local.raft.client_write(batch).await {
        Ok(response) => {
            let mut outcomes = response.data.into_iter();
            for (count, reply) in waiting {
                let _ = reply.send(Ok(outcomes.by_ref().take(count).collect()));
            }
        }
        Err(error) => {
            let reason = not_written(error);
            for (_, reply) in waiting {
                let _ = reply.send(Err(reason.clone()));
            }
        }
    }
}

type WriteError = RaftError<crate::raft_types::Types, ClientWriteError<crate::raft_types::Types>>;

fn not_written(error: WriteError) -> NotWritten {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
            NotWritten::NotLeader(hint(forward))
        }
        RaftError::APIError(
            ClientWriteError::LogEntryDiscarded(_)
            | ClientWriteError::ChangeMembershipError(_)
            | ClientWriteError::PreconditionFailed(_),
        )
        | RaftError::Fatal(_) => NotWritten::Unknown,
    }
}

fn hint(forward: ForwardToLeader<crate::raft_types::Types>) -> Option<LeaderHint> {
    let (node, peer) = (forward.leader_id?, forward.leader_node?);
    Some(LeaderHint { node: NodeId::new(node), address: peer.address })
}
