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
    /// For the parts that the service has passed, and for those that it has changed.
    salt: u128,
    changed_salt: u128,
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
        let changed_salt = self.request.salt([&salt.to_le_bytes()[..]]);
        Some(NewMessages { memory: &self.memory, whole: hashed(&self.request, body), salt, changed_salt })
    }
}

impl NewMessages<'_> {
    /// Returns the request without the parts that the service has passed before.
    pub(super) fn body(&self) -> Bytes {
        self.whole.without(|hash| self.memory.contains(hash ^ self.salt) && !self.was_changed(hash))
    }

    /// Returns whether the service has treated a part otherwise than when it changed it before. It may have found a
    /// value by a neighbouring message, which it has not got this time.
    pub(super) fn needs_context(&self, screened: &Bytes) -> bool {
        let is_new = |before, after| !self.memory.contains(self.change(before, after));
        self.outcomes(screened).any(|(before, after)| self.was_changed(before) && is_new(before, after))
    }

    /// Remembers how the service has treated each part. Those that it has changed are sent again in each turn.
    pub(super) fn remember(&self, screened: &Bytes) {
        for (before, after) in self.outcomes(screened) {
            if before == after {
                self.memory.add(before ^ self.salt);
            } else {
                self.memory.add(self.change(before, after));
                self.memory.add(before ^ self.changed_salt);
            }
        }
    }

    fn was_changed(&self, part: u128) -> bool {
        self.memory.contains(part ^ self.changed_salt)
    }

    /// The rotation keeps an unchanged part's hashes from cancelling out.
    const fn change(&self, before: u128, after: u128) -> u128 {
        before ^ after.rotate_left(1) ^ self.changed_salt
    }

    /// Returns each part's hash before and after the service.
    fn outcomes(&self, screened: &Bytes) -> impl Iterator<Item = (u128, u128)> {
        let after = hashed(&self.whole, screened);
        let both = self.whole.parts().iter().zip(after.parts());
        both.map(|((_, before), (_, after))| (*before, *after)).collect::<Vec<_>>().into_iter()
    }
}

fn hashed(earlier: &HashedRequest, body: &Bytes) -> HashedRequest {
    if earlier.body().bytes() == body {
        earlier.clone()
    } else {
        earlier.with_body(JsonBody::new(body.clone()))
    }
}
