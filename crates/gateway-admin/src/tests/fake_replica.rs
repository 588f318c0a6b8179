//! A fake single-node replica.

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use quorate_catalog::{Catalog, Command};
use quorate_domain::{BootId, LogTime, MonoTime, NodeId, Span};
use quorate_gateway_replica::{
    BoxFuture, ClusterStatus, MembershipError, Replica, TransferError, Unavailable,
};
use quorate_idempotency::Records;
use quorate_lease::{Lease, RevocationBound, RevocationStatus};
use quorate_ledger::Ledger;
use quorate_membership::{ImportedRoot, JoinToken, LeaderView, Membership, NodeView, RootImportError};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::watch;

/// The time of every log entry and of the test clock.
pub(super) const NOW: LogTime = LogTime::from_millis(1_700_000_000_000);

/// A replica that commits every proposal at once.
pub(super) struct FakeReplica {
    pub(super) catalog: RwLock<Catalog>,
    pub(super) ledger: RwLock<Ledger>,
    pub(super) idempotency: RwLock<Records>,
    pub(super) members: RwLock<Membership>,
    pub(super) outage: Option<Unavailable>,
    pub(super) lease: Lease,
    /// A committed command that this replica applies at its next read barrier.
    pub(super) unapplied: Mutex<Option<Command>>,
}

impl Replica for FakeReplica {
    fn node(&self) -> NodeId {
        NodeId::new(1)
    }

    fn boot(&self) -> BootId {
        BootId::new(1)
    }

    fn catalog(&self) -> &RwLock<Catalog> {
        &self.catalog
    }

    fn ledger(&self) -> &RwLock<Ledger> {
        &self.ledger
    }

    fn propose_catalog(
        &self,
        command: Command,
        _limit: Duration,
    ) -> BoxFuture<'_, Result<quorate_catalog::Outcome, Unavailable>> {
        Box::pin(async move {
            if let Some(outage) = self.outage {
                return Err(outage);
            }
            Ok(self.catalog.write().apply(NOW, command))
        })
    }

    fn propose_ledger(
        &self,
        command: quorate_ledger::Command,
        _limit: Duration,
    ) -> BoxFuture<'_, Result<quorate_ledger::Outcome, Unavailable>> {
        Box::pin(async move { Ok(self.ledger.write().apply(NOW, command)) })
    }

    fn idempotency(&self) -> &RwLock<Records> {
        &self.idempotency
    }

    fn propose_idempotency(
        &self,
        command: quorate_idempotency::Command,
        _limit: Duration,
    ) -> BoxFuture<'_, Result<quorate_idempotency::Outcome, Unavailable>> {
        Box::pin(async move { Ok(self.idempotency.write().apply(NOW, command, &|_| true)) })
    }

    fn membership(&self) -> &RwLock<Membership> {
        &self.members
    }

    fn propose_membership(
        &self,
        command: quorate_membership::Command,
        _limit: Duration,
    ) -> BoxFuture<'_, Result<quorate_membership::Outcome, Unavailable>> {
        let outcome = self.members.write().apply(NOW, command);
        Box::pin(async move { Ok(outcome) })
    }

    fn create_token(
        &self,
        _ttl: Span,
        _uses: u32,
        _actor: String,
    ) -> BoxFuture<'_, Result<JoinToken, MembershipError>> {
        Box::pin(async { Err(MembershipError::Failed("the fake creates no tokens".to_owned())) })
    }

    fn rotate_root(&self, supplied: Option<ImportedRoot>) -> BoxFuture<'_, Result<(), MembershipError>> {
        let error = match supplied {
            Some(_) => MembershipError::Unsuitable(RootImportError::OtherKey),
            None => MembershipError::Failed("the fake has no certificates".to_owned()),
        };
        Box::pin(async { Err(error) })
    }

    fn read_barrier(&self, _limit: Duration) -> BoxFuture<'_, Result<(), Unavailable>> {
        Box::pin(async move {
            self.outage.map_or(Ok(()), Err)?;
            if let Some(command) = self.unapplied.lock().take() {
                self.catalog.write().apply(NOW, command);
            }
            Ok(())
        })
    }

    fn applied(&self) -> watch::Receiver<u64> {
        watch::channel(0).1
    }

    fn lease(&self) -> &Lease {
        &self.lease
    }

    fn revocation_bound(&self) -> Span {
        RevocationBound::DEFAULT.span()
    }

    fn everywhere(&self, _since: MonoTime) -> BoxFuture<'_, RevocationStatus> {
        Box::pin(async { RevocationStatus::Acknowledged })
    }

    fn snapshot(&self) -> BoxFuture<'_, Result<Vec<Bytes>, Unavailable>> {
        Box::pin(async { Ok(vec![Bytes::from_static(b"the "), Bytes::from_static(b"state")]) })
    }

    fn status(&self) -> ClusterStatus {
        ClusterStatus {
            cluster: "9".to_owned(),
            node: NodeId::new(1),
            leader: self.outage.is_none().then_some(NodeId::new(1)),
            term: 1,
            last_log: None,
            committed: None,
            applied: None,
            snapshot: None,
            history: None,
            differs_from: Vec::new(),
            broken_invariant: None,
            takes_part: true,
            unfit: None,
            disk: None,
            clock_skew_ms: None,
            members: Vec::new(),
        }
    }

    fn sight(&self, _limit: Duration) -> BoxFuture<'_, Result<LeaderView, Unavailable>> {
        let table = self.members.read();
        let healthy = NodeView { lag: Some(0), silent: Span::default(), caught_up: Some(Span::default()) };
        let nodes = table.iter().map(|(node, _)| (node, healthy)).collect();
        let sight =
            LeaderView { leader: self.node(), voters: table.voters().clone(), nodes, unfit: BTreeMap::new() };
        Box::pin(async move { self.outage.map_or(Ok(sight), Err) })
    }

    fn transfer_leadership(&self, _to: Option<NodeId>) -> BoxFuture<'_, Result<NodeId, TransferError>> {
        Box::pin(async { Err(TransferError::Failed("there is no other voter".to_owned())) })
    }
}
