//! Leaves out the messages that an external guardrail has passed before, if it has `only_new_messages`.

use crate::node_context::NodeContext;
use bytes::Bytes;
use quorate_catalog::{Guardrail, ObjectId};
use quorate_dialect::internal::HashedRequest;
use quorate_dialect::wire::JsonBody;
use quorate_guardrails::internal::{Change, Memory};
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
        // A webhook receives the caller's identity, so its verdict may depend on it.
        let told = [&caller.key_label, &caller.user, &caller.team, &caller.organisation, &caller.end_user];
        let names = told
            .map(|it| it.as_deref().unwrap_or_default())
            .into_iter()
            .chain([&*caller.route, spec.name.as_str()]);
        let salt = self.request.salt(names.map(str::as_bytes).chain([revisions.as_flattened()]));
        Some(NewMessages { memory: &self.memory, whole: hashed(&self.request, body), salt })
    }
}

impl NewMessages<'_> {
    /// Returns the request without the parts that the service has passed before. It stays whole if a part's outcome
    /// depends on the others.
    pub(super) fn body(&self) -> Bytes {
        let change = |hash: u128| self.memory.change(hash ^ self.salt);
        if self.whole.parts().iter().any(|(_, hash)| change(*hash) == Some(Change::Varying)) {
            return self.whole.body().bytes().clone();
        }
        self.whole.without(|hash| self.memory.contains(hash ^ self.salt) && change(hash).is_none())
    }

    /// Notes the parts that the service has treated otherwise than when it changed them before, and returns whether
    /// there are any. It may have found a value by a neighbouring message, which it has not got this time.
    pub(super) fn note_varying(&self, screened: &Bytes) -> bool {
        let mut varying = self.outcomes(screened);
        varying.retain(|(key, outcome)| self.memory.change(*key).is_some_and(|it| Some(it) != *outcome));
        for (key, _) in &varying {
            self.memory.set_change(*key, Change::Varying);
        }
        !varying.is_empty()
    }

    /// Remembers how the service has treated each part. Those that it has changed are sent again in each turn.
    pub(super) fn remember(&self, screened: &Bytes) {
        for (key, outcome) in self.outcomes(screened) {
            match (self.memory.change(key), outcome) {
                (None, None) => self.memory.add(key),
                (None, Some(change)) if !self.memory.contains(key) => self.memory.set_change(key, change),
                (earlier, _) if earlier == outcome || earlier == Some(Change::Varying) => {}
                _ => self.memory.set_change(key, Change::Varying),
            }
        }
    }

    /// Returns each part's key in the memory, and how the service has changed the part.
    fn outcomes(&self, screened: &Bytes) -> Vec<(u128, Option<Change>)> {
        let after = hashed(&self.whole, screened);
        let both = self.whole.parts().iter().zip(after.parts());
        both.map(|((_, old), (_, new))| (old ^ self.salt, (old != new).then_some(Change::Fixed(*new as u64))))
            .collect()
    }
}

fn hashed(earlier: &HashedRequest, body: &Bytes) -> HashedRequest {
    if earlier.body().bytes() == body {
        earlier.clone()
    } else {
        earlier.with_body(JsonBody::new(body.clone()))
    }
}
