//! Decides within which scope a node may remember that a message was clean.

use crate::node_context::NodeContext;
use crate::request::Admitted;
use quorate_catalog::Guardrail;
use quorate_dialect::content::rewrite_parts;
use quorate_dialect::wire::JsonBody;
use quorate_guardrails::Screen;
use quorate_guardrails::internal::CleanParts;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

/// The clean messages of this node's recent requests.
#[derive(Default)]
pub(crate) struct Remembered {
    /// Created by the first request with a built-in guardrail. It holds `None` if there was no random key.
    parts: OnceLock<Option<CleanParts>>,
    n_erasures: AtomicUsize,
}

impl Remembered {
    /// Screens a request's body with the rules of these guardrails.
    pub(crate) fn screen(
        &self,
        node: &NodeContext,
        (request, body): (&Admitted, &JsonBody),
        guardrails: &[Arc<Guardrail>],
        screen: &mut Screen,
    ) -> JsonBody {
        let Some(parts) = request.caller().store_permit().and_then(|_| self.parts(node)) else {
            return rewrite_parts(body, |part| _ = part.rewrite(screen));
        };
        let mut scope = request.payer.key.held_id().get().to_le_bytes().to_vec();
        for guardrail in guardrails {
            scope.extend(guardrail.revision.get().to_le_bytes());
            scope.extend(guardrail.spec.name.as_str().bytes().chain([0]));
        }
        parts.screen(screen, &scope, body)
    }

    /// A hash does not show whose text it is of, so an erasure clears them all.
    fn parts(&self, node: &NodeContext) -> Option<&CleanParts> {
        let create = || Some(CleanParts::new([random()?, random()?, random()?, random()?]));
        let (parts, n_erasures) = (self.parts.get_or_init(create).as_ref()?, node.catalog().erasures().len());
        if self.n_erasures.load(Ordering::Relaxed) != n_erasures {
            self.n_erasures.store(n_erasures, Ordering::Relaxed);
            parts.clear();
        }
        Some(parts)
    }
}

fn random() -> Option<u64> {
    getrandom::u64()
        .inspect_err(|error| tracing::warn!(%error, "guardrails screen every message in every turn"))
        .ok()
}
