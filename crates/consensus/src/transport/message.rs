//! The requests and responses between peers. The order of variants and fields is the wire format: append,
//! never reorder.

use crate::codec::{EntryV1, LogIdV1, VoteV1};
use crate::command::{Outcome, Proposal};
use crate::raft_types::{self, Types};
use crate::replicated_state::Fingerprint;
use crate::trust::{PeerAddress, PublicKey};
use bytes::Bytes;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, VoteRequest, VoteResponse};
use quorate_domain::{LogTime, NodeId, Secret, Span};
use quorate_membership::internal::Condition;
use quorate_membership::{DiskUse, LeaderView, NodeStarted, Profile, Rejection, StorageId, TokenId, Unfit};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A request to a peer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Log entries, or none for a heartbeat. Requests of one stream are processed in order, except on stream
    /// 0.
    Append { stream: u64, append: AppendV1 },
    /// Requests a vote.
    Vote(BallotV1),
    /// Asks whether the peer would grant a vote.
    PreVote(BallotV1),
    /// Announces a transfer of leadership.
    TransferLeader { from: VoteV1, to: u64, last: Option<LogIdV1> },
    /// Starts a snapshot transfer.
    SnapshotBegin { transfer: u64, size: u64 },
    /// Carries the next chunk of a snapshot.
    SnapshotChunk { transfer: u64, offset: u64, piece: Chunk },
    /// Ends the transfer, and has the peer install the snapshot.
    SnapshotEnd { transfer: u64, vote: VoteV1, checksum: u32 },
    /// Asks the leader to write these proposals.
    Propose(Vec<Proposal>),
    /// Asks the leader for an index that covers every write acknowledged so far.
    ReadIndex,
    /// Asks to join the cluster. This is the only request allowed without a certificate.
    Join { token: TokenId, secret: Secret<[u8; 32]>, storage: StorageId, profile: Profile, key: PublicKey },
    /// Asks the leader for a lease: an index that a majority has confirmed. `bound` is the sender's.
    Renew { node: NodeId, bound: Span },
    /// Asks the peer to respond once it has applied `index`.
    Applied { index: u64 },
    /// Asks for the applied-log digest at `index`, in the given digest version.
    History { version: u32, index: u64 },
    /// Asks the leader to sign a certificate for the sender's `key`.
    Certify { key: PublicKey },
    /// Asks the leader for its view of the members.
    Sight,
    /// Asks the leader to transfer leadership to this voter, or to one that is better suited.
    HandOver { to: Option<NodeId> },
    /// Asks for the peer's health and the addresses that it knows.
    Pulse,
    /// Carries a gossip message. Nothing depends on its delivery.
    Tell(Vec<u8>),
    /// Asks the leader to record the start of the sender, whose directory was copied or moved.
    Recognise(NodeStarted),
    /// Carries a message for the handler that the peer's owner has set. Only releases that know level 3 can
    /// decode it.
    Call(Chunk),
    /// Asks for the same as [`Self::Pulse`], and for the peer's condition. Only releases that know level 5 can
    /// decode it.
    Poll,
}

impl Request {
    /// Returns whether this is one of Raft's own requests, which make the receiver vote or store entries.
    pub(crate) const fn needs_participation(&self) -> bool {
        match self {
            Self::Append { .. }
            | Self::Vote(_)
            | Self::PreVote(_)
            | Self::TransferLeader { .. }
            | Self::SnapshotBegin { .. }
            | Self::SnapshotChunk { .. }
            | Self::SnapshotEnd { .. } => true,
            Self::Propose(_)
            | Self::ReadIndex
            | Self::Join { .. }
            | Self::Renew { .. }
            | Self::Applied { .. }
            | Self::History { .. }
            | Self::Certify { .. }
            | Self::Sight
            | Self::HandOver { .. }
            | Self::Pulse
            | Self::Poll
            | Self::Tell(_)
            | Self::Recognise(_)
            | Self::Call(_) => false,
        }
    }
}

/// A peer's response.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    Append(AppendedV1),
    Vote(VotedV1),
    TransferLeader {
        accepted: bool,
    },
    SnapshotProgress,
    SnapshotInstalled {
        vote: VoteV1,
    },
    Proposed(Vec<Outcome>),
    ReadIndex(u64),
    Joined(Joined),
    /// The peer is not the leader, and did nothing.
    NotLeader(Option<LeaderHint>),
    /// The write was attempted, and its result is unknown.
    Unknown,
    /// The request failed for this reason.
    Failed(String),
    /// `index` covers everything committed before the request arrived. `bound` is the leader's.
    Renewed {
        index: u64,
        bound: Span,
    },
    Applied,
    /// `None` if the index is too old or not applied yet, or if the digest version differs.
    History(Option<Fingerprint>),
    Certified(Certified),
    /// The joining node is rejected for this reason.
    NotAdmitted(Rejection),
    Sight(LeaderView),
    /// The new leader.
    HandedOver(NodeId),
    Pulse(Pulse, Vec<PeerAddress>),
    Told,
    Called(Chunk),
    Polled(Pulse, Vec<PeerAddress>, Box<Condition>),
}

/// The status that a node reports to a polling peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pulse {
    pub(crate) wall: LogTime,
    pub(crate) unfit: Option<Unfit>,
    pub(crate) disk: Option<DiskUse>,
    /// The number of requests in flight, if the node serves any.
    pub(crate) requests: Option<u64>,
}

/// The identity and certificates that a joining node receives.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Joined {
    pub(crate) node: NodeId,
    pub(crate) certified: Certified,
    /// The root certificates to trust, the newest last.
    pub(crate) roots: Vec<Vec<u8>>,
    /// The leader's wall-clock time.
    pub(crate) wall: LogTime,
    /// The cluster's lineage, which the new replica would otherwise learn only after catching up.
    pub(crate) lineage: u32,
}

/// A node certificate and the root that signed it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Certified {
    pub(crate) certificate: Vec<u8>,
    pub(crate) issuer: Vec<u8>,
    pub(crate) since: LogTime,
    pub(crate) until: LogTime,
}

/// The presumed leader and its address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaderHint {
    pub(crate) node: NodeId,
    pub(crate) address: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct AppendV1 {
    vote: VoteV1,
    previous: Option<LogIdV1>,
    committed: Option<LogIdV1>,
    entries: Vec<EntryV1>,
}

/// The result of an append: the last matching entry, or the reason for the rejection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum AppendedV1 {
    Matching(Option<LogIdV1>),
    Conflict(LogIdV1),
    HigherVote(VoteV1),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct BallotV1 {
    vote: VoteV1,
    last: Option<LogIdV1>,
    transfer: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct VotedV1 {
    vote: VoteV1,
    granted: bool,
    last: Option<LogIdV1>,
}

impl AppendV1 {
    /// Returns the leader that sent the append.
    pub(crate) fn leader(&self) -> raft_types::LeaderId {
        raft_types::Vote::from(self.vote).leader_id
    }

    /// Returns the ids that the append shows to be in the sender's log.
    pub(crate) fn log_ids(&self) -> impl Iterator<Item = raft_types::LogId> {
        let entries = self.entries.iter().map(|entry| entry.log_id);
        self.previous.into_iter().chain(entries).map(raft_types::LogId::from)
    }
}

impl From<&AppendEntriesRequest<Types>> for AppendV1 {
    fn from(request: &AppendEntriesRequest<Types>) -> Self {
        Self {
            vote: (&request.vote).into(),
            previous: request.prev_log_id.as_ref().map(Into::into),
            committed: request.leader_commit.as_ref().map(Into::into),
            entries: request.entries.iter().map(Into::into).collect(),
        }
    }
}

impl TryFrom<AppendV1> for AppendEntriesRequest<Types> {
    type Error = std::io::Error;

    fn try_from(append: AppendV1) -> Result<Self, std::io::Error> {
        let entries: Result<_, _> = append.entries.into_iter().map(raft_types::Entry::try_from).collect();
        Ok(Self {
            vote: append.vote.into(),
            prev_log_id: append.previous.map(Into::into),
            leader_commit: append.committed.map(Into::into),
            entries: entries?,
        })
    }
}

impl From<AppendResult<Types>> for AppendedV1 {
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(matching) => Self::Matching(matching.as_ref().map(Into::into)),
            // The wire format has no hint, so the leader finds the common prefix by binary search.
            Err(AppendError::Conflict { log_id: at, hint: _ }) => Self::Conflict((&at).into()),
            Err(AppendError::HigherVote(vote)) => Self::HigherVote((&vote).into()),
        }
    }
}

impl From<AppendedV1> for AppendResult<Types> {
    fn from(appended: AppendedV1) -> Self {
        match appended {
            AppendedV1::Matching(matching) => Ok(matching.map(Into::into)),
            AppendedV1::Conflict(at) => Err(AppendError::Conflict { log_id: at.into(), hint: None }),
            AppendedV1::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
        }
    }
}

impl From<&VoteRequest<Types>> for BallotV1 {
    fn from(request: &VoteRequest<Types>) -> Self {
        Self {
            vote: (&request.vote).into(),
            last: request.last_log_id.as_ref().map(Into::into),
            transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl BallotV1 {
    /// Returns whether the candidate stands because its leader has handed over to it.
    pub(crate) const fn is_transfer(&self) -> bool {
        self.transfer
    }
}

impl From<BallotV1> for VoteRequest<Types> {
    fn from(ballot: BallotV1) -> Self {
        Self::new(ballot.vote.into(), ballot.last.map(Into::into))
    }
}

impl From<&VoteResponse<Types>> for VotedV1 {
    fn from(response: &VoteResponse<Types>) -> Self {
        Self {
            vote: (&response.vote).into(),
            granted: response.vote_granted,
            last: response.last_log_id.as_ref().map(Into::into),
        }
    }
}

impl From<VotedV1> for VoteResponse<Types> {
    fn from(voted: VotedV1) -> Self {
        Self::new(raft_types::Vote::from(voted.vote), voted.last.map(Into::into), voted.granted)
    }
}

/// Bytes that are serialised in one copy. A `Vec<u8>` has the same encoding, but is written byte by byte.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Chunk(pub(crate) Bytes);

impl fmt::Debug for Chunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}
