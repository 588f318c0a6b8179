//! The handle: what the rest of the node does with the cluster.

use super::components::Components;
use super::error::{ChangeError, ProposeError, ReadError};
use super::health::cluster_status::Status;
use super::health::disk_space;
use super::lease::revocation_barrier;
use super::peer_calls;
use crate::command::{Command, Outcome};
use crate::host::write_timer::WriteTimer;
use crate::recovery::BackupFile;
use crate::state_machine::State;
use crate::transport::{Lane, Request, Response};
use crate::{host, trust};
use openraft::ReadPolicy;
use quorate_domain::{BootId, ClusterId, MonoTime, NodeId, Secret, Span};
use quorate_lease::{Lease, Standing};
use quorate_membership::{
    self as membership, BroughtRoot, JoinToken, NewToken, Rejection, Root, Sight, TokenId,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{broadcast, watch};

/// How long a proposal is tried unless the caller says otherwise: two elections.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// More than any cluster has voters: one that is reached is enough.
const SEEDS_MAX: usize = 16;
/// Between attempts to have a read confirmed.
const RETRY_DELAY: Duration = Duration::from_millis(25);

/// A cheap handle on this node's part in the cluster. Every call works on every node.
#[derive(Clone, Debug)]
pub struct Replica(pub(super) Arc<Components>);

impl Replica {
    /// Proposes a command and waits for its outcome, for five seconds at most.
    ///
    /// # Errors
    /// See [`ProposeError`]: each tells whether the command may have been applied.
    pub async fn propose(&self, command: Command) -> Result<Outcome, ProposeError> {
        self.propose_within(command, PROPOSE_TIMEOUT).await
    }

    /// Proposes a command and waits for its outcome, for this long at most.
    ///
    /// # Errors
    /// See [`ProposeError`]: each tells whether the command may have been applied.
    pub async fn propose_within(&self, command: Command, within: Duration) -> Result<Outcome, ProposeError> {
        self.0.proposer.propose(command, within).await
    }

    /// Waits until this node has applied everything that was acknowledged anywhere before the call. What is read
    /// from [`Replica::state`] afterwards is linearizable.
    ///
    /// # Errors
    /// When no leader with a majority confirms in time.
    pub async fn read_barrier(&self, within: Duration) -> Result<(), ReadError> {
        tokio::time::timeout(within, self.barrier()).await.unwrap_or(Err(ReadError::Unavailable))
    }

    /// Until when this node may go by what it has applied, and for how long a lease lasts at most.
    #[must_use]
    pub fn lease(&self) -> (&Arc<Lease>, Span) {
        (&self.0.leases.lease, self.0.leases.bound.span())
    }

    /// Waits until no node goes by what was withdrawn any more, as by the revocation of a key: every member has applied it,
    /// or its lease has ended. It was committed at `since` or before, on this node's clock, and this node has applied it.
    pub async fn revocation_barrier(&self, since: MonoTime) -> Standing {
        revocation_barrier::wait(&self.0.local, &self.0.leases, since).await
    }

    /// The replicated state as far as this node has applied it.
    #[must_use]
    pub fn state(&self) -> &Arc<State> {
        &self.0.local.state
    }

    /// The index of the last applied entry. Changes after the state did.
    #[must_use]
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.0.local.applied.clone()
    }

    /// Resolves once this node votes and keeps entries for others: at once, unless its directory comes [from elsewhere](crate::Settings::from_elsewhere).
    pub async fn takes_part(&self) {
        self.0.quarantine.until_taking_part().await;
    }

    /// The leader, as this node knows it.
    #[must_use]
    pub fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.0.local.leader.subscribe()
    }

    /// This node.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.0.local.id
    }

    /// The cluster.
    #[must_use]
    pub fn cluster(&self) -> ClusterId {
        self.0.local.cluster
    }

    /// This start of the process.
    #[must_use]
    pub fn boot(&self) -> BootId {
        self.0.local.boot
    }

    /// Where peers dial this node.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.0.registration.profile.peer_address
    }

    /// Since when a write to the log has been under way.
    #[must_use]
    pub fn write_timer(&self) -> WriteTimer {
        self.0.storage.log.write_timer().clone()
    }

    /// Has peers told how many requests are under way on this node, whenever they ask.
    pub fn set_request_counter(&self, count: impl Fn() -> usize + Send + Sync + 'static) {
        self.0.health.stats.lock().count = Some(Box::new(count));
    }

    /// Tells all other members something that is soon out of date. Who does not hear it is not told again; where there is too much to tell, some is
    /// not.
    pub fn gossip(&self, message: Vec<u8>) {
        // Nobody is told while the replica does not run.
        let _n_listeners = self.0.gossip.outbound.send(message);
    }

    /// Sets the handler of peers' calls. Only the first one counts. It returns `None` once it can serve no more.
    pub fn serve_calls(
        &self,
        handler: impl Fn(NodeId, Vec<u8>) -> Option<futures_util::future::BoxFuture<'static, Vec<u8>>>
        + Send
        + Sync
        + 'static,
    ) {
        self.0.call_handler.get_or_init(|| Box::new(handler));
    }

    /// Passes a message to another member's handler, and returns its reply. Keep both below a megabyte.
    ///
    /// # Errors
    /// Why there is no reply, for operators.
    pub async fn call(&self, node: NodeId, message: Vec<u8>, timeout: Duration) -> Result<Vec<u8>, String> {
        peer_calls::call(&self.0.local, node, message, timeout).await
    }

    /// All of the state as this node has it now, as the bytes of a file. Applying waits while it is copied, requests do not.
    ///
    /// # Errors
    /// When the node stops meanwhile.
    pub async fn backup(&self) -> Result<BackupFile, ReadError> {
        let state = Arc::clone(self.state());
        let backup = host::run_blocking(&*self.0.storage.disk, move || BackupFile::of(&state));
        backup.await.map_err(|_| ReadError::Stopped)
    }

    /// Takes a snapshot, and deletes the older one and the log from the disk. Returns whether that succeeded.
    pub async fn truncate_log(&self) -> bool {
        disk_space::truncate_log(&self.0.local, &self.0.storage).await
    }

    /// What other members tell from now on.
    #[must_use]
    pub fn subscribe_gossip(&self) -> broadcast::Receiver<Vec<u8>> {
        self.0.gossip.inbound.subscribe()
    }

    /// Notes that a write to one of this node's databases took seconds: it should not lead for a while.
    pub fn note_stall(&self) {
        self.0.local.metrics.machine.stalls.inc();
        self.0.health.stats.lock().record_stall(self.0.local.clock.mono());
    }

    /// This node's view of the cluster.
    #[must_use]
    pub fn status(&self) -> Status {
        self.0.health.status(self.0.quarantine.takes_part())
    }

    /// Makes a join token that is good for so long and so many nodes. Its secret is nowhere else.
    ///
    /// # Errors
    /// When it cannot be written, or there are too many.
    pub async fn create_token(&self, ttl: Span, uses: u32, actor: String) -> Result<JoinToken, ChangeError> {
        let local = &self.0.local;
        self.until_founded().await?;
        let (roots, oldest, seeds) = {
            let members = local.state.membership.read();
            let authority = members.authority().ok_or(Rejection::NotFounded)?;
            let seeds =
                members.iter().map(|(_, record)| record.address().to_owned()).take(SEEDS_MAX).collect();
            // While one root replaces another, some nodes show a certificate of the one, some of the other.
            let roots: Vec<_> = authority.trusted().map(Root::id).collect();
            // Whoever has the key of a root could pose as the cluster to the bearer: the token ends with the first that goes.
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

    /// Begins to replace the root of the cluster's authority, by one that was brought or else by one that is made here. Nodes
    /// follow by themselves.
    ///
    /// # Errors
    /// When what was brought is not suitable, when it cannot be written, one is being replaced already, or the one that there is has ended.
    pub async fn rotate_root(&self, imported: Option<BroughtRoot>) -> Result<(), ChangeError> {
        if self.has_authority_expired() {
            return Err(ChangeError::AuthorityEnded);
        }
        let root = match imported {
            Some(imported) => trust::accept(&imported, self.0.local.cluster, self.0.local.clock.wall())?,
            None => self.make_root()?,
        };
        self.change(membership::Command::Rotate { root }).await
    }

    /// Whether nodes talk only because they have not hung up: a change to another root would have them call each other anew, and refuse.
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

    /// Takes a join token back.
    ///
    /// # Errors
    /// When it cannot be written, or there is none.
    pub async fn withdraw_token(&self, token: TokenId) -> Result<(), ChangeError> {
        self.change(membership::Command::WithdrawToken { token }).await
    }

    async fn change(&self, command: membership::Command) -> Result<(), ChangeError> {
        match self.propose(Command::Membership(command)).await? {
            Outcome::Membership(membership::Outcome::Rejected(rejection)) => Err(rejection.into()),
            Outcome::Membership(_) => Ok(()),
            // Nobody answers a command with the outcome of another, and no answer is forgotten while one waits for it.
            Outcome::Catalog(_)
            | Outcome::Ledger(_)
            | Outcome::Idempotency(_)
            | Outcome::Done
            | Outcome::Forgotten => Err(ChangeError::TimedOut),
        }
    }

    /// A founder enters its cluster some moments after it leads.
    pub(super) async fn until_founded(&self) -> Result<(), ChangeError> {
        self.read_barrier(PROPOSE_TIMEOUT).await.map_err(|_| ChangeError::TimedOut)?;
        let mut applied = self.0.local.applied.clone();
        let founded = applied.wait_for(|_| self.0.local.state.membership.read().cluster().is_some());
        tokio::time::timeout(PROPOSE_TIMEOUT, founded).await.map(drop).map_err(|_| ChangeError::TimedOut)
    }

    /// What the leader sees of the members: what plans are made from.
    ///
    /// # Errors
    /// When no leader answers in time.
    pub async fn leader_view(&self, within: Duration) -> Result<Sight, ReadError> {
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

    async fn request_leader_view(&self) -> Option<Sight> {
        let local = &self.0.local;
        let leader = local.leader()?;
        if leader == local.id {
            return self.0.leadership.leader_view();
        }
        let response =
            local.link(leader)?.request(Lane::Control, &Request::Sight, local.timings.election_max * 2).await;
        if let Ok(Response::Sight(view)) = response { Some(view) } else { None }
    }

    /// Has leadership handed to this node, and waits until it leads; or, if `None`, to one against which less speaks than against the
    /// leader. Says who leads then.
    ///
    /// # Errors
    /// When nobody leads, when the other one should not, when yet another one was elected, or when it takes too long.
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
        // The leader waits for as long, and then says so.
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
            if let Some(index) = self.read_index().await {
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
        // One round of heartbeats by the leader; a little more than its lease lasts, and it is asked again.
        let within = local.timings.election_max * 2;
        let response = local.link(leader)?.request(Lane::Control, &Request::ReadIndex, within).await.ok()?;
        if let Response::ReadIndex(index) = response { Some(index) } else { None }
    }
}
