//! The errors of starting, using and running a replica.

use crate::store_error::StoreError;
use crate::transport::Refusal;
use quorate_domain::{ClusterId, NodeId, Span};
use quorate_membership::{Objection, Rejection, RootImportError};
use std::collections::BTreeSet;
use std::time::Duration;

/// The reason why a replica could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The peer address cannot be bound.
    #[error("cannot listen for peers on {address}: {cause}")]
    Listen {
        /// The address.
        address: String,
        /// The operating system's error.
        cause: String,
    },
    /// There is no identity to resume with.
    #[error("this node has neither founded nor joined a cluster yet")]
    NoIdentity,
    /// Every seed rejected the handshake.
    #[error("node at {seed} refuses: {refusal}")]
    Refused {
        /// The last seed that was tried.
        seed: String,
        /// Its reason.
        refusal: Refusal,
    },
    /// The leader did not admit this node.
    #[error("the cluster at {seed} rejected this node: {rejection}")]
    NotAdmitted {
        /// The address that responded.
        seed: String,
        /// The leader's reason.
        rejection: Rejection,
    },
    /// The token belongs to a different cluster than the data directory.
    #[error("the data directory belongs to cluster {own:016x}, the join token to cluster {other:016x}", own = own.get(), other = other.get())]
    OtherCluster {
        /// The cluster of the directory.
        own: ClusterId,
        /// The cluster of the token.
        other: ClusterId,
    },
    /// This node's clock is too far from the leader's. Such a node should not lead, so the clock is best
    /// corrected before it joins.
    #[error("the clock of this machine is off by {} ms from that of the leader at {seed}; the limit is {} ms", off.millis(), max.millis())]
    ClockOff {
        /// The leader's address.
        seed: String,
        /// The smallest possible difference between the clocks.
        off: Span,
        /// The largest allowed difference.
        max: Span,
    },
    /// A certificate could not be created.
    #[error("cannot create a certificate: {0}")]
    Certificate(String),
    /// TLS cannot be set up.
    #[error("TLS cannot be set up: {0}")]
    Tls(String),
    /// No seed admitted this node in time.
    #[error("no cluster could be joined in {within:?}; last asked {seed}: {cause}")]
    NotJoined {
        /// How long the node tried.
        within: Duration,
        /// The last seed that was tried.
        seed: String,
        /// The result of that attempt.
        cause: String,
    },
    /// The settings contradict each other.
    #[error("raft settings: {0}")]
    Settings(String),
    /// The operating system's random number generator failed.
    #[error("cannot generate random numbers: {0}")]
    Random(String),
    /// Raft did not start.
    #[error("raft did not start: {0}")]
    Raft(String),
}

/// The reason why a proposal has no outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// No leader could be reached. The command was not applied, and will not be.
    #[error("no leader could be reached")]
    Unavailable,
    /// The outcome did not arrive in time. The command may have been applied, or may still be.
    #[error("timed out; the command may still be applied")]
    TimedOut,
    /// The node is stopping, or its storage failed.
    #[error("the node is stopping")]
    Stopped,
    /// The cluster's format level is too low for the command. Nothing was written.
    #[error("the cluster is at format level {level}, but this command needs level {needs}")]
    Level {
        /// The cluster's level.
        level: u32,
        /// The lowest level that allows the command.
        needs: u32,
    },
    /// The command does not fit into a log entry.
    #[error("a command of {bytes} bytes exceeds the limit of {max}")]
    TooLarge {
        /// The size of the command.
        bytes: usize,
        /// The largest allowed size.
        max: usize,
    },
}

/// The reason why a linearizable read is not possible now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader with a majority confirmed the read in time.
    #[error("no leader confirmed the read in time")]
    Unavailable,
    /// The node is stopping.
    #[error("the node is stopping")]
    Stopped,
}

/// The reason why a change to the cluster failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// There is no such node.
    #[error("there is no node {0}")]
    UnknownNode(NodeId),
    /// The cluster needs at least one voter.
    #[error("node {0} is the only voter")]
    LastVoter(NodeId),
    /// The node is unsuitable as a leader.
    #[error("node {0} cannot lead: {1}")]
    Unsuited(NodeId, Objection),
    /// No other node is better suited to lead.
    #[error("no other node is better suited to lead than node {0}")]
    NoHeir(NodeId),
    /// A node other than the transfer's target was elected.
    #[error("node {0} was elected instead")]
    OtherLeader(NodeId),
    /// Only the leader can do this.
    #[error("this node is not the leader; ask node {0:?}")]
    NotLeader(Option<NodeId>),
    /// The leader reported a failure.
    #[error("{0}")]
    Refused(String),
    /// The change did not complete in time, but may still do so.
    #[error("timed out; the change may still be applied")]
    TimedOut,
    /// The node table rejected the command.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The operating system's random number generator failed.
    #[error("cannot generate random numbers: {0}")]
    Random(String),
    /// A certificate could not be created.
    #[error("cannot create a certificate: {0}")]
    Certificate(String),
    /// The imported root certificate cannot serve as the cluster's authority.
    #[error(transparent)]
    Unsuitable(#[from] RootImportError),
    /// The certificate authority has expired, so nodes cannot open new connections to each other.
    #[error("the cluster's certificate authority has expired")]
    AuthorityEnded,
    /// The command could not be written.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}

/// The reason why a replica stopped by itself.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The storage failed. Nothing is retried, because the disk's content is unknown.
    #[error(transparent)]
    Storage(#[from] StoreError),
    /// openraft stopped.
    #[error("raft stopped: {0}")]
    Raft(String),
    /// A peer or the node table rejected this node's identity for good.
    #[error("{0}")]
    Expelled(Refusal),
    /// Another member has the name or the address that this node was started with.
    #[error("this node was started with another member's name or address: {0}")]
    Misnamed(Rejection),
    /// The leader's log conflicts with entries that this node knows to be committed. Enough of the other
    /// nodes must have been rolled back to before those entries.
    #[error(
        "the other nodes have lost committed entries: this node has them up to entry {committed}, and the \
         leader's entries differ"
    )]
    Overruled {
        /// The index up to which this node's entries were committed.
        committed: u64,
    },
    /// This replica's state differs from that of a majority of the voters, and cannot be trusted (I9).
    #[error("this node's state differs from that of most voters ({}) at entry {applied}", list(from))]
    Diverged {
        /// The index at which the digests were compared.
        applied: u64,
        /// The voters that differ from this node.
        from: BTreeSet<NodeId>,
    },
}

fn list(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

impl From<rcgen::Error> for StartError {
    fn from(error: rcgen::Error) -> Self {
        Self::Certificate(error.to_string())
    }
}
