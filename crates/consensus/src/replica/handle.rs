//! The handle through which the rest of the node uses the cluster.

use super::application_rpc;
use super::components::Components;
use super::error::{ChangeError, ProposeError, ReadError};
use super::health::cluster_status::Status;
use super::health::{disk_space, poll};
use super::lease::revocation_barrier;
use crate::command::{self, Outcome};
use crate::host::write_stall_timer::WriteTimer;
use crate::recovery::BackupFile;
use crate::released_commands::Command;
use crate::replicated_state::State;
use crate::transport::{Lane, Request, Response};
use crate::{host, trust};
use openraft::ReadPolicy;
use quorate_domain::{BootId, ClusterId, MonoTime, NodeId, Secret, Span};
use quorate_lease::{Lease, RevocationStatus};
use quorate_membership::internal::{Latency, Readiness};
use quorate_membership::{
    self as membership, ImportedRoot, JoinToken, LeaderView, NewToken, Rejection, Root, TokenId,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{broadcast, watch};

/// The default timeout of a proposal: long enough for two elections.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The limit on seeds in a join token. It exceeds any number of voters, and one reachable seed is enough.
const SEEDS_MAX: usize = 16;
/// The pause between attempts to reach the leader.
const RETRY_DELAY: Duration = Duration::from_millis(25);

/// A cheap handle on this node's replica. Every method works on every node, not only on the leader.
#[derive(Clone, Debug)]
pub struct Replica(pub(super) Arc<Components>);

impl Replica {
    /// Proposes a command and waits up to five seconds for its outcome.
    ///
    /// # Errors
    /// Each [`ProposeError`] says whether the command may have been applied.
    pub async fn propose(&self, command: Command) -> Result<Outcome, ProposeError> {
        self.propose_within(command, PROPOSE_TIMEOUT).await
    }

    /// Proposes a command and waits up to `within` for its outcome.
    ///
    /// # Errors
    /// Each [`ProposeError`] says whether the command may have been applied.
    pub async fn propose_within(&self, command: Command, within: Duration) -> Result<Outcome, ProposeError> {
        self.propose_extended(command.into(), within).await
    }

    /// Proposes any command of the log, like [`Self::propose_within`].
    ///
    /// # Errors
    /// Each [`ProposeError`] says whether the command may have been applied.
    pub async fn propose_extended(
        &self,
        command: command::Command,
        within: Duration,
    ) -> Result<Outcome, ProposeError> {
        self.0.proposer.propose(command, within).await
    }

    /// Waits until this node has applied every write that any node acknowledged before the call. A following
    /// read of [`Replica::state`] is linearizable.
    ///
    /// # Errors
    /// Fails if no leader with a majority confirms the read in time.
    pub async fn read_barrier(&self, within: Duration) -> Result<(), ReadError> {
        tokio::time::timeout(within, self.barrier()).await.unwrap_or(Err(ReadError::Unavailable))
    }

    /// Returns the lease that says how long this node may act on its applied state, and the revocation bound
    /// that limits it (G3).
    #[must_use]
    pub fn lease(&self) -> (&Arc<Lease>, Span) {
        (&self.0.leases.lease, self.0.leases.bound.span())
    }

    /// Waits until a revocation has taken effect everywhere: each node has applied it or has lost its lease
    /// (G3, I10).
    ///
    /// The revocation must have been committed at or before `since` on this node's clock, and this node must
    /// have applied it.
    pub async fn revocation_barrier(&self, since: MonoTime) -> RevocationStatus {
        revocation_barrier::wait(&self.0.local, &self.0.leases, &self.0.storage.log, since).await
    }

    /// Returns the replicated state, as far as this node has applied it.
    #[must_use]
    pub fn state(&self) -> &Arc<State> {
        &self.0.local.state
    }

    /// Subscribes to the index of the last applied entry. The index changes after the state does.
    #[must_use]
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.0.local.applied.clone()
    }

    /// Waits until this node may vote and store entries. That is immediate unless its directory was [copied
    /// or moved](crate::Settings::from_elsewhere).
    pub async fn takes_part(&self) {
        self.0.quarantine.until_taking_part().await;
    }

    /// Subscribes to the leader that this node knows of.
    #[must_use]
    pub fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.0.local.leader.subscribe()
    }

    /// Returns this node's id.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.0.local.id
    }

    /// Returns the cluster's id.
    #[must_use]
    pub fn cluster(&self) -> ClusterId {
        self.0.local.cluster
    }

    /// Returns the id of this start of the process.
    #[must_use]
    pub fn boot(&self) -> BootId {
        self.0.local.boot
    }

    /// Returns the address that peers dial.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.0.registration.profile.peer_address
    }

    /// Returns the timer of the log write in progress.
    #[must_use]
    pub fn write_timer(&self) -> WriteTimer {
        self.0.storage.log.write_timer().clone()
    }

    /// Sets the function that counts this node's requests in flight, for peers that poll its status.
    pub fn set_request_counter(&self, count: impl Fn() -> usize + Send + Sync + 'static) {
        self.0.health.stats.lock().count = Some(Box::new(count));
    }

    /// Sends a short-lived message to all other members. Delivery is best effort: nothing is retried, and
    /// messages are dropped if too many are queued.
    pub fn gossip(&self, message: Vec<u8>) {
        // There is no receiver while the replica is not running.
        let _n_listeners = self.0.gossip.outbound.send(message);
    }

    /// Sets the handler of peers' calls. Only the first handler is kept. It returns `None` once it can no
    /// longer serve.
    pub fn serve_calls(
        &self,
        handler: impl Fn(NodeId, Vec<u8>) -> Option<futures_util::future::BoxFuture<'static, Vec<u8>>>
        + Send
        + Sync
        + 'static,
    ) {
        self.0.call_handler.get_or_init(|| Box::new(handler));
    }

    /// Lets the peer port serve [discovery calls](crate::discovery). Later calls have no effect.
    pub fn serve_discovery(&self, responder: impl crate::discovery::Responder) {
        self.0.discovery.get_or_init(|| Box::new(responder));
    }

    /// Passes a message to another member's handler, and returns its reply. Keep both below a megabyte.
    ///
    /// # Errors
    /// Returns the reason why there is no reply, as text for operators.
    pub async fn call(&self, node: NodeId, message: Vec<u8>, timeout: Duration) -> Result<Vec<u8>, String> {
        application_rpc::call(&self.0.local, node, message, timeout).await
    }

    /// Returns a backup of this node's current state. While the state is copied, applying entries waits but
    /// requests do not.
    ///
    /// # Errors
    /// Fails if the node stops in the meantime.
    pub async fn backup(&self) -> Result<BackupFile, ReadError> {
        let state = Arc::clone(self.state());
        let backup = host::run_blocking(&*self.0.storage.disk, move || BackupFile::of(&state));
        backup.await.map_err(|_| ReadError::Stopped)
    }

    /// Takes a snapshot, and deletes the older one and the log from the disk. Returns whether that succeeded.
    pub async fn truncate_log(&self) -> bool {
        disk_space::truncate_log(&self.0.local, &self.0.storage).await
    }

    /// Subscribes to the messages that other members [gossip](Replica::gossip) from now on.
    #[must_use]
    pub fn subscribe_gossip(&self) -> broadcast::Receiver<Vec<u8>> {
        self.0.gossip.inbound.subscribe()
    }

    /// Records that a write to one of this node's databases took seconds. The node then avoids leading for a
    /// while.
    pub fn note_stall(&self) {
        self.0.local.metrics.machine.stalls.inc();
        self.0.health.stats.lock().record_stall(self.0.local.clock.mono());
    }

    /// Records how long the slowest recent write to this node's databases took, or has taken so far.
    pub fn note_write_delay(&self, delay: Duration) {
        self.0.health.stats.lock().write_delay = Span::of(delay);
    }

    /// Makes leadership move to this node from a leader that is not preferred and reaches no more nodes.
    pub fn prefer_as_leader(&self) {
        self.0.health.stats.lock().is_preferred = true;
    }

    /// Returns whether this node's lease and disk let it take requests. Unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        poll::own_readiness(&self.0.health, &self.0.leases)
    }

    /// Returns the round trips to this node's peers. Unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn latency(&self) -> Latency {
        let limit = Span::of(self.0.local.timings.round_trip_max());
        Latency { round_trips: self.0.health.polls.lock().round_trips(), limit }
    }

    /// Returns this node's view of the cluster.
    #[must_use]
    pub fn status(&self) -> Status {
        self.0.health.status(self.0.quarantine.takes_part())
    }

    /// Creates a join token that admits up to `uses` nodes within `ttl` (M5). Only the returned token holds
    /// the secret.
    ///
    /// # Errors
    /// Fails if the command cannot be written or there are too many tokens.
    pub async fn create_token(&self, ttl: Span, uses: u32, actor: String) -> Result<JoinToken, ChangeError> {
        let local = &self.0.local;
        self.until_founded().await?;
        let (roots, oldest, seeds) = {
            let members = local.state.membership.read();
            let authority = members.authority().ok_or(Rejection::NotFounded)?;
            let seeds =
                members.iter().map(|(_, record)| record.address().to_owned()).take(SEEDS_MAX).collect();
            // During a rotation, some nodes present a certificate of the old root and some of the new one.
            let roots: Vec<_> = authority.trusted().map(Root::id).collect();
            // The holder of a root's key could impersonate the cluster to the token's bearer. The token
            // therefore ends when the oldest root is retired.
            let oldest = *roots.first().ok_or(Rejection::NotFounded)?;
            (roots, oldest, seeds)
        };
        let fill_random =
            |bytes: &mut [u8]| host::fill(bytes).map_err(|error| ChangeError::Random(error.to_string()));
        let (mut id, mut secret) = ([0; 8], [0; 32]);
        fill_random(&mut id)?;
        fill_random(&mut secret)?;
        let id = TokenId::new(u64::from_le_bytes(id));
        let token = JoinToken { cluster: local.cluster, roots, id, secret: Secret::new(secret), seeds };
        let until = local.state.time().plus(ttl);
        let new = NewToken { token: id, digest: token.digest(), until, uses, actor, root: oldest };
        self.change(membership::Command::CreateToken(new)).await?;
        Ok(token)
    }

    /// Starts rotating the cluster's root certificate to `imported`, or to a newly generated one. The nodes
    /// complete the rotation by themselves.
    ///
    /// # Errors
    /// Fails if the imported root is unsuitable, the command cannot be written, a rotation is in progress, or
    /// the current root has expired in a cluster of several nodes.
    pub async fn rotate_root(&self, imported: Option<ImportedRoot>) -> Result<(), ChangeError> {
        if self.has_authority_expired() {
            return Err(ChangeError::AuthorityEnded);
        }
        let root = match imported {
            Some(imported) => trust::accept(&imported, self.0.local.cluster, self.0.local.clock.wall())?,
            None => self.make_root()?,
        };
        self.change(membership::Command::Rotate { root }).await
    }

    /// Returns whether the nodes depend on connections made before the authority expired. A rotation would
    /// make them reconnect, and those handshakes would fail.
    fn has_authority_expired(&self) -> bool {
        let members = self.0.local.state.membership.read();
        let has_expired =
            members.authority().is_some_and(|known| known.signer().until <= self.0.local.clock.wall());
        has_expired && members.iter().count() > 1
    }

    fn make_root(&self) -> Result<Root, ChangeError> {
        let key = trust::generate_key().map_err(|error| ChangeError::Random(error.to_string()))?;
        let root = trust::root(self.0.local.cluster, &key, self.0.local.clock.wall());
        root.map_err(|error| ChangeError::Certificate(error.to_string()))
    }

    /// Withdraws a join token.
    ///
    /// # Errors
    /// Fails if the command cannot be written or the token does not exist.
    pub async fn withdraw_token(&self, token: TokenId) -> Result<(), ChangeError> {
        self.change(membership::Command::WithdrawToken { token }).await
    }

    async fn change(&self, command: membership::Command) -> Result<(), ChangeError> {
        match self.propose(Command::Membership(command)).await? {
            Outcome::Membership(membership::Outcome::Rejected(rejection)) => Err(rejection.into()),
            Outcome::Membership(_) => Ok(()),
            // These cannot occur: a membership command has a membership outcome, and no outcome is forgotten
            // while a caller waits for it.
            Outcome::Catalog(_)
            | Outcome::Ledger(_)
            | Outcome::Idempotency(_)
            | Outcome::Done
            | Outcome::Forgotten => Err(ChangeError::TimedOut),
        }
    }

    /// Waits until the founding entry is applied. A founder writes it shortly after it becomes leader.
    pub(super) async fn until_founded(&self) -> Result<(), ChangeError> {
        self.read_barrier(PROPOSE_TIMEOUT).await.map_err(|_| ChangeError::TimedOut)?;
        let mut applied = self.0.local.applied.clone();
        let founded = applied.wait_for(|_| self.0.local.state.membership.read().cluster().is_some());
        tokio::time::timeout(PROPOSE_TIMEOUT, founded).await.map(drop).map_err(|_| ChangeError::TimedOut)
    }

    /// Returns the leader's view of the members, on which membership plans are based.
    ///
    /// # Errors
    /// Fails if no leader responds in time.
    pub async fn leader_view(&self, within: Duration) -> Result<LeaderView, ReadError> {
        let received = async {
            loop {
                match self.request_leader_view().await {
                    Some(view) => return Ok(view),
                    None if self.0.proposer.is_stopped() => return Err(ReadError::Stopped),
                    None => tokio::time::sleep(RETRY_DELAY).await,
                }
            }
        };
        tokio::time::timeout(within, received).await.unwrap_or(Err(ReadError::Unavailable))
    }

    async fn request_leader_view(&self) -> Option<LeaderView> {
        let local = &self.0.local;
        let leader = local.leader()?;
        if leader == local.id {
            return self.0.leadership.leader_view();
        }
        let response =
            local.link(leader)?.request(Lane::Control, &Request::Sight, local.timings.election_max * 2).await;
        if let Ok(Response::Sight(view)) = response { Some(view) } else { None }
    }

    /// Transfers leadership to `to`, and returns the new leader once it is elected. With `None`, picks a node
    /// that is better suited than the current leader.
    ///
    /// # Errors
    /// Fails if there is no leader, the target is unsuitable, a different node is elected or the transfer
    /// times out.
    pub async fn transfer_leadership(&self, to: Option<NodeId>) -> Result<NodeId, ChangeError> {
        let local = &self.0.local;
        let leader = local.leader().ok_or(ChangeError::NotLeader(None))?;
        if leader == local.id {
            return self.0.leadership.transfer_on_request(to).await;
        }
        if Some(leader) == to {
            return Ok(leader);
        }
        let link = local.link(leader).ok_or(ChangeError::NotLeader(None))?;
        // The leader itself waits for `transfer_timeout`, and needs time to report that it ran out.
        let within = self.0.leadership.transfer_timeout() + local.timings.election_max;
        match link.request(Lane::Control, &Request::HandOver { to }, within).await {
            Ok(Response::HandedOver(leader)) => Ok(leader),
            Ok(Response::NotLeader(hint)) => Err(ChangeError::NotLeader(hint.map(|hint| hint.node))),
            Ok(Response::Failed(cause)) => Err(ChangeError::Refused(cause)),
            Ok(_) | Err(_) => Err(ChangeError::TimedOut),
        }
    }

    async fn barrier(&self) -> Result<(), ReadError> {
        let mut leader = self.0.local.leader.subscribe();
        let index = loop {
            leader.mark_unchanged();
            let index = tokio::select! {
                // Unboxed, this nests deeply enough to take callers past the compiler's recursion limit.
                index = Box::pin(self.read_index()) => index,
                Ok(()) = leader.changed() => continue,
            };
            if let Some(index) = index {
                break index;
            }
            if self.0.proposer.is_stopped() {
                return Err(ReadError::Stopped);
            }
            let _ = tokio::time::timeout(RETRY_DELAY, leader.changed()).await;
        };
        let mut applied = self.0.local.applied.clone();
        applied.wait_for(|applied| *applied >= index).await.map(drop).map_err(|_| ReadError::Stopped)
    }

    async fn read_index(&self) -> Option<u64> {
        let local = &self.0.local;
        let leader = local.leader()?;
        if leader == local.id {
            let linearizer = local.raft.get_read_linearizer(ReadPolicy::ReadIndex).await.ok()?;
            return Some(linearizer.read_log_id().index());
        }
        // The leader needs one round of heartbeats. If that takes longer than its leader lease, the request
        // is retried.
        let within = local.timings.election_max * 2;
        let response = local.link(leader)?.request(Lane::Control, &Request::ReadIndex, within).await.ok()?;
        if let Response::ReadIndex(index) = response { Some(index) } else { None }
    }
}
