//! Records handshake rejections. A final rejection of this node stops it (M2). Rejections of copied
//! directories and of other clusters' nodes are counted in metrics.

use super::handshake::{HandshakeError, Refusal};
use crate::Metrics;
use prometheus_client::metrics::counter::Counter;
use quorate_membership::IdentityMismatch;
use std::sync::Arc;
use tokio::sync::watch;

/// The record of handshake rejections. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rejections {
    fatal: Arc<Slot>,
    lost_entries: Arc<Slot>,
    copies: Counter,
    other_clusters: Counter,
}

type Slot = watch::Sender<Option<Refusal>>;

impl Rejections {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        let (copies, other_clusters) = (metrics.copies_refused.clone(), metrics.foreigners_refused.clone());
        Self { fatal: Arc::default(), lost_entries: Arc::default(), copies, other_clusters }
    }

    /// Records a failed handshake. Of several final rejections of this node, the first one is kept.
    pub(super) fn record(&self, error: &HandshakeError) {
        match error {
            HandshakeError::Refused(refusal) if refusal.is_final() => {
                let lacks_entries = matches!(refusal, Refusal::Card(IdentityMismatch::LostEntries(_)));
                let slot = if lacks_entries { &self.lost_entries } else { &self.fatal };
                let first = |kept: &mut Option<_>| kept.is_none() && kept.replace(refusal.clone()).is_none();
                slot.send_if_modified(first);
            }
            HandshakeError::Refuses(Refusal::Card(
                IdentityMismatch::Cloned(_)
                | IdentityMismatch::OtherStorage { .. }
                | IdentityMismatch::RolledBack(_)
                | IdentityMismatch::LostEntries(_),
            )) => {
                self.copies.inc();
            }
            HandshakeError::Refuses(Refusal::Card(
                IdentityMismatch::Cluster { .. } | IdentityMismatch::Lineage { .. },
            )) => {
                self.other_clusters.inc();
            }
            HandshakeError::Refused(_)
            | HandshakeError::Refuses(_)
            | HandshakeError::Ended
            | HandshakeError::TooSlow
            | HandshakeError::Codec(_)
            | HandshakeError::Io(_) => {}
        }
    }

    /// Waits until a peer rejects this node for good.
    pub(crate) async fn refused(&self) -> Refusal {
        wait_for_rejection(&self.fatal).await
    }

    /// Waits until a leader reports that this node's disk has lost entries.
    pub(crate) async fn lost_entries(&self) -> Refusal {
        wait_for_rejection(&self.lost_entries).await
    }

    /// Discards an obsolete report of lost entries, so that a later one is noticed.
    pub(crate) fn clear_lost_entries(&self) {
        self.lost_entries.send_replace(None);
    }
}

async fn wait_for_rejection(slot: &Slot) -> Refusal {
    let mut rejection = slot.subscribe();
    loop {
        if let Some(refusal) = rejection.borrow_and_update().clone() {
            return refusal;
        }
        if rejection.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
