//! The gateway's interface to the replicated state: local reads, proposals, barriers and gossip.

use crate::error::{NotChanged, NotHandedOver, Unavailable};
use crate::future::Eventually;
use crate::status::ClusterStatus;
use bytes::Bytes;
use parking_lot::RwLock;
use quorate_catalog::Catalog;
use quorate_domain::{BootId, Clock, LogTime, MonoTime, NodeId, Span};
use quorate_idempotency::Records;
use quorate_lease::{Lease, Standing};
use quorate_ledger::Ledger;
use quorate_membership::{BroughtRoot, JoinToken, Membership, Sight};
use std::time::Duration;
use tokio::sync::{broadcast, watch};

/// The replicated state of the cluster, as one node sees it.
pub trait Replica: Send + Sync + 'static {
    /// This node.
    fn node(&self) -> NodeId;

    /// This start of its process.
    fn boot(&self) -> BootId;

    /// The local copy of the configuration. Hold the lock for moments only.
    fn catalog(&self) -> &RwLock<Catalog>;

    /// The local copy of the budgets. Hold the lock for moments only.
    fn ledger(&self) -> &RwLock<Ledger>;

    /// Agrees on a change of the configuration; returns once it is applied here or, on a follower, at the leader.
    fn propose_catalog(
        &self,
        command: quorate_catalog::Command,
        limit: Duration,
    ) -> Eventually<'_, Result<quorate_catalog::Outcome, Unavailable>>;

    /// Agrees on a command to the ledger.
    fn propose_ledger(
        &self,
        command: quorate_ledger::Command,
        limit: Duration,
    ) -> Eventually<'_, Result<quorate_ledger::Outcome, Unavailable>>;

    /// The local copy of the records of requests with an `Idempotency-Key`. Hold the lock for moments only; who needs the
    /// ledger too locks the ledger first.
    fn idempotency(&self) -> &RwLock<Records>;

    /// Agrees on a change of the records.
    fn propose_idempotency(
        &self,
        command: quorate_idempotency::Command,
        limit: Duration,
    ) -> Eventually<'_, Result<quorate_idempotency::Outcome, Unavailable>>;

    /// Who belongs to the cluster. Hold the lock for moments only.
    fn membership(&self) -> &RwLock<Membership>;

    /// Agrees on a change of who belongs to the cluster.
    fn propose_membership(
        &self,
        command: quorate_membership::Command,
        limit: Duration,
    ) -> Eventually<'_, Result<quorate_membership::Outcome, Unavailable>>;

    /// Makes a join token that is good for so long and so many nodes.
    fn create_token(
        &self,
        ttl: Span,
        uses: u32,
        actor: String,
    ) -> Eventually<'_, Result<JoinToken, NotChanged>>;

    /// Begins to replace the root of the cluster's authority, by one that was brought or else by a made one.
    fn rotate_root(&self, brought: Option<BroughtRoot>) -> Eventually<'_, Result<(), NotChanged>>;

    /// Returns once the local copies hold everything that was acknowledged anywhere before the call.
    fn read_barrier(&self, limit: Duration) -> Eventually<'_, Result<(), Unavailable>>;

    /// The index of the latest applied entry; changes with each.
    fn applied(&self) -> watch::Receiver<u64>;

    /// Until when this node may admit requests by its local copy of the keys.
    fn lease(&self) -> &Lease;

    /// How long a lease lasts at most, and with it a key that was revoked.
    fn revocation_bound(&self) -> Span;

    /// Waits until no node goes by what was withdrawn from the configuration any more: every member has applied the
    /// change, or its lease has ended. It was committed at `since` or before, and the local copy has it.
    fn everywhere(&self, since: MonoTime) -> Eventually<'_, Standing>;

    /// All of the state as the local copy has it, as the bytes of a file. It holds every secret of the cluster.
    fn snapshot(&self) -> Eventually<'_, Result<Vec<Bytes>, Unavailable>>;

    /// How the cluster looks from here, for people.
    fn status(&self) -> ClusterStatus;

    /// What the leader sees of the members.
    fn sight(&self, limit: Duration) -> Eventually<'_, Result<Sight, Unavailable>>;

    /// Tells all other nodes something that is soon out of date. Nothing may depend on it: some may not hear it. A replica without others has nobody
    /// to tell.
    fn tell(&self, _news: Vec<u8>) {}

    /// What other nodes tell from now on.
    fn news(&self) -> broadcast::Receiver<Vec<u8>> {
        broadcast::channel(1).1
    }

    /// Has leadership handed over, whoever has it: to this node, or to one that is better suited than the leader. Says who leads then.
    fn transfer_leadership(&self, to: Option<NodeId>) -> Eventually<'_, Result<NodeId, NotHandedOver>>;
}

/// What the expiry of keys is judged by: log time, which goes on by the node's own clock where its lease has ended.
#[must_use]
pub fn log_time(replica: &dyn Replica, clock: &dyn Clock) -> LogTime {
    let applied = replica.ledger().read().time();
    replica.lease().log_time(applied, clock.mono())
}
