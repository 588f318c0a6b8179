//! Who was told for good that it has no place in the cluster: this node by its peers, and copies of data directories and nodes of other clusters by this node.

use super::handshake::{HandshakeError, Refusal};
use crate::Metrics;
use prometheus_client::metrics::counter::Counter;
use quorate_membership::Mismatch;
use std::sync::Arc;
use tokio::sync::watch;

/// Where it is noted. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Told {
    this_node: Arc<Verdict>,
    old_disk: Arc<Verdict>,
    copies: Counter,
    foreigners: Counter,
}

type Verdict = watch::Sender<Option<Refusal>>;

impl Told {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        let (copies, foreigners) = (metrics.copies_refused.clone(), metrics.foreigners_refused.clone());
        Self { this_node: Arc::default(), old_disk: Arc::default(), copies, foreigners }
    }

    /// Notes a refusal that ends this node's part in its cluster, of which the first one counts; and each of a copy, or of a node of another cluster.
    pub(super) fn note(&self, error: &HandshakeError) {
        match error {
            HandshakeError::Refused(refusal) if refusal.is_final() => {
                let lacks_entries = matches!(refusal, Refusal::Card(Mismatch::LostEntries(_)));
                let verdict = if lacks_entries { &self.old_disk } else { &self.this_node };
                let first = |told: &mut Option<_>| told.is_none() && told.replace(refusal.clone()).is_none();
                verdict.send_if_modified(first);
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
                self.foreigners.inc();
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
        given(&self.this_node).await
    }

    /// Resolves once a leader says that this node's disk lacks what was on it.
    pub(crate) async fn has_old_disk(&self) -> Refusal {
        given(&self.old_disk).await
    }

    /// That leader was wrong; the next one may be right.
    pub(crate) fn has_good_disk(&self) {
        self.old_disk.send_replace(None);
    }
}

async fn given(verdict: &Verdict) -> Refusal {
    let mut told = verdict.subscribe();
    loop {
        if let Some(refusal) = told.borrow_and_update().clone() {
            return refusal;
        }
        if told.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
