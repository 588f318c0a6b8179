//! Leaves out the messages that an external guardrail has passed before, if it has `only_new_messages`.

use crate::node_context::NodeContext;
use bytes::Bytes;
use quorate_catalog::{Guardrail, ObjectId};
use quorate_dialect::internal::HashedRequest;
use quorate_dialect::wire::JsonBody;
use quorate_guardrails::internal::Memory;
use quorate_guardrails::service::Caller;
use std::sync::Arc;

/// What the node remembers of one request's conversation.
pub(crate) struct EarlierTurns {
    pub(crate) memory: Arc<Memory>,
    /// The request before any service has edited it.
    pub(crate) request: HashedRequest,
}

/// A request as one service is asked about it.
pub(super) struct NewMessages<'a> {
    memory: &'a Memory,
    whole: HashedRequest,
    salt: u128,
}

impl EarlierTurns {
    /// Returns `None` if this guardrail gets whole conversations.
    pub(super) fn new_in(
        &self,
        node: &NodeContext,
        (guardrail, caller): (&Guardrail, &Caller),
        body: &Bytes,
    ) -> Option<NewMessages<'_>> {
        let (spec, catalog) = (&guardrail.spec, node.catalog());
        let options = catalog.options_of_object(&ObjectId::Guardrail(spec.name.clone()));
        options.only_new_messages.filter(|is_set| *is_set)?;
        let provider = catalog.provider(spec.provider.as_ref()?.as_str())?.revision;
        drop(catalog);
        let revisions = [guardrail.revision, provider].map(|it| it.get().to_le_bytes());
        // A webhook may judge by whom it is told about.
        let told = [&caller.user, &caller.team, &caller.organisation, &caller.end_user];
        let names = told
            .map(|it| it.as_deref().unwrap_or_default())
            .into_iter()
            .chain([&*caller.route, spec.name.as_str()]);
        let salt = self.request.salt(names.map(str::as_bytes).chain([revisions.as_flattened()]));
        Some(NewMessages { memory: &self.memory, whole: hashed(&self.request, body), salt })
    }
}

impl NewMessages<'_> {
    pub(super) fn body(&self) -> Bytes {
        self.whole.without(|hash| self.memory.is_clean(hash ^ self.salt))
    }

    /// Remembers the parts that the service has left as they were. The others are sent again in the next turn.
    pub(super) fn remember_unchanged(&self, screened: &Bytes) {
        let after = hashed(&self.whole, screened);
        for ((_, before), (_, after)) in self.whole.parts().iter().zip(after.parts()) {
            if before == after {
                self.memory.add_clean(before ^ self.salt);
            }
        }
    }
}

fn hashed(earlier: &HashedRequest, body: &Bytes) -> HashedRequest {
    if earlier.body().bytes() == body {
        earlier.clone()
    } else {
        earlier.with_body(JsonBody::new(body.clone()))
    }
}
