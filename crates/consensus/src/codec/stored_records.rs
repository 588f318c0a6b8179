//! The stored and sent forms of Raft's types and of the journal's records. An upgrade of openraft must not
//! change these bytes.

use crate::command::Batch;
use crate::raft_types;
use openraft::EntryPayload;
use openraft::vote::RaftVote as _;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A vote: the candidate, its term, and whether a majority has granted it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoteV1 {
    pub(crate) term: u64,
    pub(crate) node: u64,
    pub(crate) committed: bool,
}

/// An entry's position in the log, and the leader that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogIdV1 {
    pub(crate) term: u64,
    pub(crate) node: u64,
    pub(crate) index: u64,
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct EntryV1 {
    pub(crate) log_id: LogIdV1,
    pub(crate) payload: PayloadV1,
}

/// The payload of an entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum PayloadV1 {
    Blank,
    Batch(Batch),
    Membership(MembershipV1),
}

/// The voters, in several sets during a change, and every member's address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MembershipV1 {
    pub(crate) voters: Vec<BTreeSet<u64>>,
    pub(crate) addresses: BTreeMap<u64, String>,
}

/// The last entry and the membership that a snapshot covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotMetaV1 {
    pub(crate) last: Option<LogIdV1>,
    pub(crate) membership_at: Option<LogIdV1>,
    pub(crate) membership: MembershipV1,
}

/// A journal watermark in the older format without overrun. It is still read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MarkV1 {
    pub(crate) spent_bound: u64,
    pub(crate) settled: u64,
}

/// A journal watermark. Its key holds the session, budget and window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MarkV2 {
    pub(crate) spent_bound: u64,
    pub(crate) settled: u64,
    pub(crate) overrun: u64,
}

/// The log time, in milliseconds, up to which windows had begun for a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BegunV1 {
    pub(crate) session: u64,
    pub(crate) upto: u64,
}

impl From<MarkV1> for MarkV2 {
    fn from(MarkV1 { spent_bound, settled }: MarkV1) -> Self {
        Self { spent_bound, settled, overrun: 0 }
    }
}

/// The error that a stored membership is invalid.
#[derive(Debug, thiserror::Error)]
#[error("a stored membership is invalid: {0}")]
pub(crate) struct BadMembership(String);

impl From<BadMembership> for std::io::Error {
    fn from(error: BadMembership) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}

impl From<&raft_types::Vote> for VoteV1 {
    fn from(vote: &raft_types::Vote) -> Self {
        let leader = vote.leader_id();
        Self { term: leader.term, node: leader.node_id, committed: vote.is_committed() }
    }
}

impl From<VoteV1> for raft_types::Vote {
    fn from(vote: VoteV1) -> Self {
        Self::from_leader_id(raft_types::LeaderId { term: vote.term, node_id: vote.node }, vote.committed)
    }
}

impl From<&raft_types::LogId> for LogIdV1 {
    fn from(id: &raft_types::LogId) -> Self {
        let leader = id.committed_leader_id();
        Self { term: leader.term, node: leader.node_id, index: id.index() }
    }
}

impl From<LogIdV1> for raft_types::LogId {
    fn from(id: LogIdV1) -> Self {
        Self::new(raft_types::LeaderId { term: id.term, node_id: id.node }, id.index)
    }
}

impl From<&raft_types::Membership> for MembershipV1 {
    fn from(membership: &raft_types::Membership) -> Self {
        let addresses = membership.nodes().map(|(id, peer)| (*id, peer.address.clone())).collect();
        Self { voters: membership.get_joint_config().clone(), addresses }
    }
}

impl TryFrom<MembershipV1> for raft_types::Membership {
    type Error = BadMembership;

    fn try_from(stored: MembershipV1) -> Result<Self, BadMembership> {
        let peers: BTreeMap<u64, raft_types::Peer> =
            stored.addresses.into_iter().map(|(id, address)| (id, raft_types::Peer { address })).collect();
        if stored.voters.is_empty() && peers.is_empty() {
            return Ok(Self::default());
        }
        Self::new(stored.voters, peers).map_err(|error| BadMembership(error.to_string()))
    }
}

impl From<&raft_types::Entry> for EntryV1 {
    fn from(entry: &raft_types::Entry) -> Self {
        let payload = match &entry.payload {
            EntryPayload::Blank => PayloadV1::Blank,
            EntryPayload::Normal(batch) => PayloadV1::Batch(batch.clone()),
            EntryPayload::Membership(membership) => PayloadV1::Membership(membership.into()),
        };
        Self { log_id: (&entry.log_id).into(), payload }
    }
}

impl TryFrom<EntryV1> for raft_types::Entry {
    type Error = BadMembership;

    fn try_from(stored: EntryV1) -> Result<Self, BadMembership> {
        let payload = match stored.payload {
            PayloadV1::Blank => EntryPayload::Blank,
            PayloadV1::Batch(batch) => EntryPayload::Normal(batch),
            PayloadV1::Membership(membership) => EntryPayload::Membership(membership.try_into()?),
        };
        Ok(Self { log_id: stored.log_id.into(), payload })
    }
}

impl From<&raft_types::SnapshotMeta> for SnapshotMetaV1 {
    fn from(meta: &raft_types::SnapshotMeta) -> Self {
        Self {
            last: meta.last_log_id.as_ref().map(Into::into),
            membership_at: meta.last_membership.log_id().as_ref().map(Into::into),
            membership: meta.last_membership.membership().into(),
        }
    }
}

impl TryFrom<SnapshotMetaV1> for raft_types::SnapshotMeta {
    type Error = BadMembership;

    fn try_from(stored: SnapshotMetaV1) -> Result<Self, BadMembership> {
        let membership = stored.membership.try_into()?;
        Ok(Self {
            last_log_id: stored.last.map(Into::into),
            last_membership: raft_types::StoredMembership::new(
                stored.membership_at.map(Into::into),
                membership,
            ),
        })
    }
}
