//! Who was told for good that it has no place in the cluster: this node by its peers, and copies of data directories and nodes of other clusters by this node.

use super::handshake::{HandshakeError, Refusal};
use crate::Metrics;
use prometheus_client::metrics::counter::Counter;
use quorate_membership::Mismatch;
use std::sync::Arc;
use tokio::sync::watch;

/// Where it is noted. Cheap to clone.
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

    /// Notes a refusal that ends this node's part in its cluster, of which the first one counts; and each of a copy, or of a node of another cluster.
    pub(super) fn record(&self, error: &HandshakeError) {
        match error {
            HandshakeError::Refused(refusal) if refusal.is_final() => {
                let lacks_entries = matches!(refusal, Refusal::Card(Mismatch::LostEntries(_)));
                let slot = if lacks_entries { &self.lost_entries } else { &self.fatal };
                let first = |rejection: &mut Option<_>| {
                    rejection.is_none() && rejection.replace(refusal.clone()).is_none()
                };
                slot.send_if_modified(first);
            }
            HandshakeError::Refuses(Refusal::Card(
                Mismatch::Cloned(_)
                | Mismatch::OtherStorage { .. }
                | Mismatch::RolledBack(_)
                | Mismatch::LostEntries(_),
            )) => {
                self.copies.inc();
            }
            HandshakeError::Refuses(Refusal::Card(Mismatch::Cluster { .. } | Mismatch::Lineage { .. })) => {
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

    /// Resolves once this node has no place in the cluster any more.
    pub(crate) async fn refused(&self) -> Refusal {
        wait_for_rejection(&self.fatal).await
    }

    /// Resolves once a leader says that this node's disk lacks what was on it.
    pub(crate) async fn lost_entries(&self) -> Refusal {
        wait_for_rejection(&self.lost_entries).await
    }

    /// That leader was wrong; the next one may be right.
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
