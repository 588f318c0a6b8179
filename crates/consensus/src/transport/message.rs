//! What peers ask and answer. The order of variants and fields is a wire format: add at the end, never reorder.

use crate::codec::{EntryV1, LogIdV1, VoteV1};
use crate::command::{Outcome, Proposal};
use crate::raft::{self, Types};
use crate::state_machine::Fingerprint;
use crate::trust::{PeerAddress, PublicKey};
use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, StreamAppendError, StreamAppendResult, VoteRequest, VoteResponse,
};
use quorate_domain::{LogTime, NodeId, Secret, Span};
use quorate_membership::{DiskUse, Introduction, Profile, Rejection, Sight, StorageId, TokenId, Unfit};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A question to a peer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Entries, or none for a heartbeat. Requests of one stream are taken in order; those of stream 0 stand alone.
    Append { stream: u64, append: AppendV1 },
    /// A vote is asked for.
    Vote(BallotV1),
    /// A vote would be asked for: would it be given?
    PreVote(BallotV1),
    /// Leadership is handed over.
    TransferLeader { from: VoteV1, to: u64, last: Option<LogIdV1> },
    /// A snapshot follows.
    SnapshotBegin { transfer: u64, size: u64 },
    /// The next piece of it.
    SnapshotChunk { transfer: u64, offset: u64, piece: Chunk },
    /// That was all; install it.
    SnapshotEnd { transfer: u64, vote: VoteV1, checksum: u32 },
    /// To the leader: write these.
    Propose(Vec<Proposal>),
    /// To the leader: up to which entry must be applied to have read everything acknowledged before now?
    ReadIndex,
    /// A fresh node asks for a place. All that somebody without a certificate may say.
    Join { token: TokenId, secret: Secret<[u8; 32]>, storage: StorageId, profile: Profile, key: PublicKey },
    /// To the leader: what is committed? It answers once a majority has confirmed it. The bound is the asker's.
    Renew { node: NodeId, bound: Span },
    /// Answered once this node has applied the log up to there.
    Applied { index: u64 },
    /// What is the digest of the history up to there, as programs of that version make it?
    History { version: u32, index: u64 },
    /// To the leader: a certificate for whoever asks, and this key of it.
    Certify { key: PublicKey },
    /// To the leader: what does it see of the members?
    Sight,
    /// To the leader: that it leave the lead to this voter, or to one that is better suited.
    HandOver { to: Option<NodeId> },
    /// What is the peer's machine like, and where has it heard of others?
    Pulse,
    /// News for whoever listens there. Nothing depends on it.
    Tell(Vec<u8>),
    /// To the leader: the asker's directory was copied or moved. May it take part?
    Recognise(Introduction),
    /// A message for the handler that the peer's owner has set. Only releases that know level 3 can decode it.
    Call(Chunk),
}

impl Request {
    /// Whether it is Raft's own: to answer is to vote, or to keep entries for others.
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
            | Self::Tell(_)
            | Self::Recognise(_)
            | Self::Call(_) => false,
        }
    }
}

/// An answer.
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
    /// Ask the leader instead. Nothing was done.
    NotLeader(Option<LeaderHint>),
    /// It was tried; whether it happened is not known.
    Unknown,
    /// It was not done, for this reason.
    Failed(String),
    /// Everything up to there was committed after the question came. The bound is the leader's.
    Renewed {
        index: u64,
        bound: Span,
    },
    Applied,
    /// `None` if it is not remembered, not known yet, or of another version.
    History(Option<Fingerprint>),
    Certified(Certified),
    /// The newcomer has no place here, for this reason.
    NotAdmitted(Rejection),
    Sight(Sight),
    /// This node leads now.
    HandedOver(NodeId),
    Pulse(Pulse, Vec<PeerAddress>),
    Told,
    Called(Chunk),
}

/// What a node says of its machine to a peer that asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pulse {
    pub(crate) wall: LogTime,
    pub(crate) unfit: Option<Unfit>,
    pub(crate) disk: Option<DiskUse>,
    /// How many requests are under way there, if it serves any.
    pub(crate) requests: Option<u64>,
}

/// What a newcomer is given.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Joined {
    pub(crate) node: NodeId,
    pub(crate) certified: Certified,
    /// Whom it is to trust, the newest last.
    pub(crate) roots: Vec<Vec<u8>>,
    /// What time it is, by the leader's clock.
    pub(crate) wall: LogTime,
    /// The cluster's lineage, which its replica does not know until it has caught up.
    pub(crate) lineage: u32,
}

/// A certificate, and who signed it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Certified {
    pub(crate) certificate: Vec<u8>,
    pub(crate) issuer: Vec<u8>,
    pub(crate) since: LogTime,
    pub(crate) until: LogTime,
}

/// Where the leader is believed to be.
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

/// How far the logs agree now, or why not.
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
    /// Who sends it.
    pub(crate) fn leader(&self) -> raft::LeaderId {
        raft::Vote::from(self.vote).leader_id
    }

    /// All that it says to be in its sender's log.
    pub(crate) fn log_ids(&self) -> impl Iterator<Item = raft::LogId> {
        let entries = self.entries.iter().map(|entry| entry.log_id);
        self.previous.into_iter().chain(entries).map(raft::LogId::from)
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
        let entries: Result<_, _> = append.entries.into_iter().map(raft::Entry::try_from).collect();
        Ok(Self {
            vote: append.vote.into(),
            prev_log_id: append.previous.map(Into::into),
            leader_commit: append.committed.map(Into::into),
            entries: entries?,
        })
    }
}

impl From<StreamAppendResult<Types>> for AppendedV1 {
    fn from(result: StreamAppendResult<Types>) -> Self {
        match result {
            Ok(matching) => Self::Matching(matching.as_ref().map(Into::into)),
            Err(StreamAppendError::Conflict(at)) => Self::Conflict((&at).into()),
            Err(StreamAppendError::HigherVote(vote)) => Self::HigherVote((&vote).into()),
        }
    }
}

impl From<AppendedV1> for StreamAppendResult<Types> {
    fn from(appended: AppendedV1) -> Self {
        match appended {
            AppendedV1::Matching(matching) => Ok(matching.map(Into::into)),
            AppendedV1::Conflict(at) => Err(StreamAppendError::Conflict(at.into())),
            AppendedV1::HigherVote(vote) => Err(StreamAppendError::HigherVote(vote.into())),
        }
    }
}

impl From<&VoteRequest<Types>> for BallotV1 {
    fn from(request: &VoteRequest<Types>) -> Self {
        Self {
            vote: (&request.vote).into(),
            last: request.last_log_id.as_ref().map(Into::into),
            transfer: request.leadership_transfer,
        }
    }
}

impl From<BallotV1> for VoteRequest<Types> {
    fn from(ballot: BallotV1) -> Self {
        let mut request = Self::new(ballot.vote.into(), ballot.last.map(Into::into));
        request.leadership_transfer = ballot.transfer;
        request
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
        Self::new(raft::Vote::from(voted.vote), voted.last.map(Into::into), voted.granted)
    }
}

/// Bytes that are copied as a whole. A plain vector would be written byte by byte, into the same bytes.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Chunk(pub(crate) Bytes);

impl fmt::Debug for Chunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}
