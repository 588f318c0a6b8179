//! Hashes the parts of requests, and decides within which scope a node may remember what it found in them.

use crate::node_context::NodeContext;
use crate::request::{Admitted, Exchange};
use quorate_catalog::{EndUser, Guardrail};
use quorate_dialect::internal::HashedRequest;
use quorate_dialect::wire::JsonBody;
use quorate_guardrails::internal::Memory;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

/// What this node knows of the earlier turns of conversations.
#[derive(Default)]
pub(crate) struct Remembered {
    /// The key of all hashes. It holds `None` if the system gave no random numbers.
    secret: OnceLock<Option<[u64; 4]>>,
    /// Created by the first request with a guardrail.
    memory: OnceLock<Arc<Memory>>,
    n_erasures: AtomicUsize,
}

impl Remembered {
    /// Hashes a body of this request. Hashes differ between virtual keys and between end users, so response times do
    /// not reveal another caller's messages, and erasing one end user does not damage another's recorded bodies.
    pub(crate) fn hash(&self, exchange: &Exchange, request: &Admitted, body: JsonBody) -> HashedRequest {
        let claimed =
            if let EndUser::Is(id) = &request.payer.attribution.end_user { Some(id.as_str()) } else { None };
        let end_user = claimed.or_else(|| exchange.labels.as_ref()?.end_user.as_deref()).unwrap_or_default();
        let owner = [&request.payer.key.held_id().get().to_le_bytes()[..], end_user.as_bytes()].concat();
        HashedRequest::new(body, self.secret().unwrap_or_default(), &owner)
    }

    /// Returns whether equal hashes prove equal parts.
    pub(crate) fn has_secret(&self) -> bool {
        self.secret().is_some()
    }

    /// Returns the memory, unless nothing of this request may be kept.
    pub(crate) fn memory(&self, node: &NodeContext, request: &Admitted) -> Option<&Arc<Memory>> {
        request.caller().store_permit().and(self.secret())?;
        let (memory, n_erasures) = (self.memory.get_or_init(Arc::default), node.catalog().erasures().len());
        // A hash does not show whose text it is of, so an erasure clears them all.
        if self.n_erasures.load(Ordering::Relaxed) != n_erasures {
            self.n_erasures.store(n_erasures, Ordering::Relaxed);
            memory.clear();
        }
        Some(memory)
    }

    fn secret(&self) -> Option<[u64; 4]> {
        *self.secret.get_or_init(|| Some([random()?, random()?, random()?, random()?]))
    }
}

/// Returns the salt of these versions of guardrails.
pub(crate) fn salt_of(request: &HashedRequest, guardrails: &[Arc<Guardrail>]) -> u128 {
    let revisions: Vec<_> = guardrails.iter().flat_map(|it| it.revision.get().to_le_bytes()).collect();
    request.salt(guardrails.iter().map(|it| it.spec.name.as_str().as_bytes()).chain([&*revisions]))
}

fn random() -> Option<u64> {
    getrandom::u64()
        .inspect_err(|error| tracing::warn!(%error, "every message is screened and recorded in every turn"))
        .ok()
}
