//! Responds to peers' requests: votes and heartbeats, forwarded writes, reads, lease renewals and joins.

use super::components::Components;
use super::error::ChangeError;
use super::health::poll;
use super::lease::heartbeat;
use super::lease::revocation_barrier::APPLY_TIMEOUT;
use super::propose::batcher::NotWritten;
use super::{application_rpc, copied_data_dir_quarantine};
use crate::command::{Command, Outcome, Proposal};
use crate::host::Stream;
use crate::raft_types::{self, Types};
use crate::transport::{BallotV1, Joined, Request, RequestHandler, Response};
use crate::trust::PublicKey;
use crate::{codec, discovery};
use openraft::ReadPolicy;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use quorate_domain::{NodeId, Secret, Span};
use quorate_membership::{
    self as membership, Admission, NodeStarted, Profile, Rejection, StorageId, TokenId,
};
use std::sync::Arc;
use std::time::Duration;

/// The time limit for committing the entry that admits a node.
const ADMIT_TIMEOUT: Duration = Duration::from_secs(4);

/// The dispatcher of peers' requests to the replica's components.
#[derive(Clone, Debug)]
pub(super) struct PeerHandler(pub(super) Arc<Components>);

impl RequestHandler for PeerHandler {
    async fn respond(&self, peer: NodeId, request: Request) -> Response {
        let failed = |error: &dyn std::fmt::Display| Response::Failed(error.to_string());
        match request {
            Request::Vote(ballot) => match self.vote(ballot).await {
                Ok(voted) => Response::Vote((&voted).into()),
                Err(error) => failed(&error),
            },
            Request::PreVote(ballot) => match self.pre_vote(ballot).await {
                Ok(_) if self.0.storage.log.awaits_election(self.0.local.timings.election_max) => {
                    failed(&"an election may still be running")
                }
                Ok(voted) => Response::Vote((&voted).into()),
                Err(error) => failed(&error),
            },
            Request::TransferLeader { from, to, last } => {
                let transfer = TransferLeaderRequest::new(from.into(), to, last.map(Into::into));
                match self.0.local.raft.handle_transfer_leader(transfer).await {
                    Ok(result) => Response::TransferLeader { accepted: result.is_ok() },
                    Err(error) => failed(&error),
                }
            }
            Request::Propose(proposals) => self.propose(proposals).await,
            Request::Recognise(start) if start.node == peer => self.record_copied_start(start).await,
            Request::Recognise(_) => failed(&"a node can only introduce itself"),
            Request::ReadIndex => self.read_index().await,
            Request::Join { .. } => failed(&"this peer is already a member"),
            Request::Certify { key } => self.certify(peer, key),
            Request::Renew { node, bound } => self.renew(node, bound).await,
            Request::Sight => self.leader_view(),
            Request::HandOver { to } => self.transfer_leadership(to).await,
            Request::Pulse => {
                Response::Pulse(self.0.health.own_status(), self.0.local.registry.peer_addresses())
            }
            Request::Poll => poll::respond(&self.0.health, &self.0.leases, self.takes_part()),
            Request::Call(message) => {
                application_rpc::serve(self.0.call_handler.get(), peer, message.0.into()).await
            }
            Request::Tell(message) => self.deliver_gossip(message),
            Request::Applied { index } => self.applied(index).await,
            Request::History { version, index } => self.log_digest(version, index).await,
            Request::Append { append, .. } => {
                self.0.leadership.stale_candidates.lock().clear();
                heartbeat::respond(&self.0.local, &self.0.storage.log, append).await
            }
            Request::SnapshotBegin { .. } | Request::SnapshotChunk { .. } | Request::SnapshotEnd { .. } => {
                failed(&"snapshot chunks must be sent in order")
            }
        }
    }

    async fn intercept(&self, stream: Stream) -> Option<Stream> {
        match self.0.discovery.get() {
            Some(responder) => discovery::intercept(stream, &**responder, &self.0.local.clock).await,
            None => Some(stream),
        }
    }

    /// Gives a joining node its id and a certificate, if this node is the leader and the token is valid (M5).
    /// The reconciler then adds it to Raft.
    async fn join(
        &self,
        (token, secret): (TokenId, Secret<[u8; 32]>),
        (storage, profile): (StorageId, Profile),
        key: PublicKey,
    ) -> Response {
        let local = &self.0.local;
        if !local.is_leader() {
            return self.not_leader();
        }
        // A new leader may not have applied the token's creation yet.
        if local.raft.ensure_linearizable(ReadPolicy::ReadIndex).await.is_err() {
            return self.not_leader();
        }
        if !local.state.membership.read().tokens().is_secret(token, &secret) {
            return Response::NotAdmitted(Rejection::TokenUnknown);
        }
        let admission = Admission { token, storage, profile, key };
        let admit = Command::Membership(membership::Command::Admit(admission));
        let node = match self.0.proposer.propose(admit, ADMIT_TIMEOUT).await {
            Ok(Outcome::Membership(membership::Outcome::Admitted(node))) => node,
            Ok(Outcome::Membership(membership::Outcome::Rejected(rejection))) => {
                return Response::NotAdmitted(rejection);
            }
            Ok(other) => return Response::Failed(format!("not admitted: {other:?}")),
            Err(error) => return Response::Failed(error.to_string()),
        };
        match self.0.certificates.certify(node, key) {
            Ok(certified) => {
                let (roots, wall) = (self.roots(), local.clock.wall());
                let lineage = local.state.membership.read().lineage();
                Response::Joined(Joined { node, certified, roots, wall, lineage })
            }
            Err(cause) => Response::Failed(cause),
        }
    }

    /// Stops this node if the leader's log conflicts with committed entries, because openraft assumes that
    /// this cannot happen.
    async fn check_log_conflict(
        &self,
        leader: raft_types::LeaderId,
        mut log_ids: impl Iterator<Item = raft_types::LogId> + Send,
    ) -> Result<(), String> {
        let committed = self.0.local.raft.metrics().borrow_watched().local_committed;
        let Some(committed) = committed.filter(|ours| log_ids.any(|theirs| !fit_one_log(*ours, theirs)))
        else {
            return Ok(());
        };
        // A deposed leader may have entries that were never committed, and openraft rejects it anyway. The
        // vote is read from Raft's state, because the metrics may lag.
        let latest = self.0.local.raft.with_raft_state(|state| state.vote_ref().leader_id).await;
        if leader < latest.map_err(|fatal| fatal.to_string())? {
            return Ok(());
        }
        self.0.storage.overruled.send_replace(Some(committed.index));
        Err("the entries conflict with committed entries".to_owned())
    }

    fn takes_part(&self) -> bool {
        self.0.quarantine.takes_part()
    }
}

impl PeerHandler {
    /// Passes a ballot to Raft. The ballot of a leadership transfer overrides the lease of this node's leader.
    ///
    /// openraft wants the leader that handed over, which the wire format does not name. A delayed ballot can so
    /// depose a later leader. That is safe, because reads confirm leadership with a majority and never use this lease.
    async fn vote(&self, ballot: BallotV1) -> Result<VoteResponse<Types>, RaftError<Types>> {
        let (raft, is_transfer) = (&self.0.local.raft, ballot.is_transfer());
        let mut request = VoteRequest::from(ballot);
        if is_transfer {
            request.leadership_transfer_from = Some(raft.with_raft_state(|state| *state.vote_ref()).await?);
        }
        raft.vote(request).await
    }

    /// Passes a pre-vote to Raft, and notes a candidate whose log is behind this node's.
    async fn pre_vote(&self, ballot: BallotV1) -> Result<VoteResponse<Types>, RaftError<Types>> {
        let (local, request) = (&self.0.local, VoteRequest::from(ballot));
        let candidate_log_end = request.last_log_id;
        let response = local.raft.pre_vote(request).await?;
        if candidate_log_end < response.last_log_id {
            self.0.leadership.stale_candidates.lock().record(local.clock.mono(), local.timings.election_max);
        }
        Ok(response)
    }

    /// Redirects the peer to the leader.
    fn not_leader(&self) -> Response {
        Response::NotLeader(self.0.local.leader_hint())
    }

    /// Writes a peer's proposals, if this node is the leader.
    async fn propose(&self, proposals: Vec<Proposal>) -> Response {
        if !self.0.local.is_leader() {
            return self.not_leader();
        }
        let bytes = codec::size_of(&proposals);
        match self.0.proposer.write_locally(proposals, bytes).await {
            Ok(outcomes) => Response::Proposed(outcomes),
            Err(NotWritten::NotLeader(hint)) => Response::NotLeader(hint),
            Err(NotWritten::Unknown) => Response::Unknown,
        }
    }

    /// Records the start of a node whose directory was copied or moved (M2). This node must be the leader,
    /// the original must be silent, and the other voters must form a majority.
    pub(super) async fn record_copied_start(&self, start: NodeStarted) -> Response {
        let local = &self.0.local;
        if !local.is_leader() {
            return self.not_leader();
        }
        let (original_responds, has_quorum_without) = tokio::join!(
            copied_data_dir_quarantine::original_responds(local, &start),
            copied_data_dir_quarantine::has_quorum_without(local, start.node)
        );
        if original_responds {
            let cloned = membership::Outcome::Rejected(Rejection::Cloned);
            return Response::Proposed(vec![Outcome::Membership(cloned)]);
        }
        if !has_quorum_without {
            return Response::Failed(format!("no majority is reachable without node {}", start.node));
        }
        let command = Command::Membership(membership::Command::Introduce(start));
        self.propose(vec![Proposal { origin: None, command }]).await
    }

    /// Returns the index that a peer must apply before a linearizable read, if this node is the leader.
    async fn read_index(&self) -> Response {
        match self.0.local.raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(linearizer) => Response::ReadIndex(linearizer.read_log_id().index()),
            Err(_) => self.not_leader(),
        }
    }

    /// Renews a member's lease with an index that a majority has confirmed (G3). Only the leader can do this.
    async fn renew(&self, node: NodeId, bound: Span) -> Response {
        let leases = &self.0.leases;
        leases.record_bound(node, bound);
        let Some(index) = leases.confirmed_index().await else {
            return self.not_leader();
        };
        // Check membership after the round. A node that is removed later has then sent its request before the
        // removal, and other nodes learn of the removal later still. They therefore wait long enough for its
        // lease to end.
        if self.0.local.raft_address(node).is_none() {
            return Response::Failed(format!("node {node} is not a member"));
        }
        Response::Renewed { index, bound: leases.bound.span() }
    }

    /// Returns the leader's view of the members, if this node is the leader.
    fn leader_view(&self) -> Response {
        self.0.leadership.leader_view().map_or_else(|| self.not_leader(), Response::Sight)
    }

    /// Transfers leadership to another voter, if this node is the leader.
    async fn transfer_leadership(&self, to: Option<NodeId>) -> Response {
        match self.0.leadership.transfer_on_request(to).await {
            Ok(leader) => Response::HandedOver(leader),
            Err(ChangeError::NotLeader(_)) => self.not_leader(),
            Err(error) => Response::Failed(error.to_string()),
        }
    }

    /// Passes a gossip message to this node's subscribers.
    fn deliver_gossip(&self, message: Vec<u8>) -> Response {
        // There is no subscriber before the gateway runs.
        let _n_listeners = self.0.gossip.inbound.send(message);
        Response::Told
    }

    /// Responds once this node has applied `index` for good, or fails after [`APPLY_TIMEOUT`]. Index 0 is a probe.
    async fn applied(&self, index: u64) -> Response {
        let mut applied = self.0.local.applied.clone();
        let reached = applied.wait_for(|applied| *applied >= index);
        let is_applied = matches!(tokio::time::timeout(APPLY_TIMEOUT, reached).await, Ok(Ok(_)));
        if is_applied && (index == 0 || self.0.storage.log.sync().await.is_ok()) {
            Response::Applied
        } else {
            Response::Failed(format!("entry {index} is not applied yet"))
        }
    }

    /// Returns the applied-log digest at `index`, after briefly waiting to apply it (I9).
    async fn log_digest(&self, version: u32, index: u64) -> Response {
        let mut applied = self.0.local.applied.clone();
        let reached = applied.wait_for(|applied| *applied >= index);
        let _ = tokio::time::timeout(APPLY_TIMEOUT, reached).await;
        Response::History(self.0.local.state.log_digest_at(version, index))
    }

    fn roots(&self) -> Vec<Vec<u8>> {
        let members = self.0.local.state.membership.read();
        let trusted = members.authority().into_iter().flat_map(membership::Authority::trusted);
        trusted.map(|root| root.certificate.clone()).collect()
    }

    /// Gives a member a new certificate, if this node leads.
    fn certify(&self, node: NodeId, key: PublicKey) -> Response {
        if !self.0.local.is_leader() {
            return self.not_leader();
        }
        match self.0.certificates.certify(node, key) {
            Ok(certified) => Response::Certified(certified),
            Err(cause) => Response::Failed(cause),
        }
    }
}

/// Returns whether both ids can be in one log: leaders never decrease along a log, and each index has one
/// entry.
fn fit_one_log(one: raft_types::LogId, other: raft_types::LogId) -> bool {
    one.cmp(&other) == one.index.cmp(&other.index)
}
