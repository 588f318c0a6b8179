//! Keeps the pseudonymized values of turns that a later request refers to, but does not contain.
//!
//! They are stored like [output items](super::stored_items), under the id of the response or the conversation, or
//! under the compaction's ciphertext. Only their owner gets them back, and only by retrieving or continuing
//! that conversation.

use super::owner_store::{OwnerStore, look_up};
use super::services::Services;
use crate::request::{Admitted, Exchange};
use quorate_catalog::{ApiKey, StoredObjectRef};
use quorate_dialect::content::HiddenTurns;
use quorate_dialect::wire::BodyFields;
use quorate_domain::Name;
use quorate_guardrails::Placeholders;

pub(super) const KIND: &str = "values";

/// Stores the values of one request.
pub(super) struct ValueWriter {
    store: OwnerStore,
    /// Whether the provider keeps the response, so that a request can name its id.
    is_response_stored: bool,
    /// A stream repeats its references.
    written: Vec<String>,
    /// The provider's id of the conversation that the request continues, until its values are stored.
    conversation: Option<String>,
}

/// Adds the values of the turns that a Responses request continues.
pub(super) async fn inherit_values(
    services: &Services,
    exchange: &Exchange,
    request: &Admitted,
    placeholders: &mut Placeholders,
) {
    if let Some(id) = conversation_of(request) {
        inherit_conversation(services, &request.payer.key, &id, placeholders).await;
    }
    let name = |(HiddenTurns::Response(name) | HiddenTurns::Compaction(name))| name;
    let names: Vec<_> = HiddenTurns::in_request(&request.body).into_iter().map(name).collect();
    let Some(cache) = services.node.cache.get().filter(|_| !names.is_empty()) else { return };
    let owners: Vec<_> = services.node.catalog().owner_tags(&request.payer.key).collect();
    for entry in look_up(cache, KIND, &owners, &names).await {
        if let Some(pairs) = entry.and_then(|entry| serde_json::from_slice(&entry.body()?).ok()) {
            placeholders.inherit(pairs);
        } else {
            let request = exchange.label.request();
            tracing::warn!(request, "the values of earlier turns are not stored, so their placeholders stay");
        }
    }
}

/// Adds the values of the conversation with this provider's id. A new one has none.
pub(crate) async fn inherit_conversation(
    services: &Services,
    key: &ApiKey,
    id: &str,
    placeholders: &mut Placeholders,
) {
    let Some(cache) = services.node.cache.get() else { return };
    let owners: Vec<_> = services.node.catalog().owner_tags(key).collect();
    let entry = look_up(cache, KIND, &owners, &[id.to_owned()]).await.pop().flatten();
    if let Some(pairs) = entry.and_then(|entry| serde_json::from_slice(&entry.body()?).ok()) {
        placeholders.inherit(pairs);
    }
}

/// Stores the values of a conversation at a provider, after a client has added items to it.
pub(crate) async fn keep_for_conversation(
    services: &Services,
    key: &ApiKey,
    (provider, id): (&Name, &str),
    placeholders: &Placeholders,
) {
    if let Some(store) = OwnerStore::of_key(services, key, provider, KIND) {
        put(&store, id, placeholders).await;
    }
}

fn conversation_of(request: &Admitted) -> Option<String> {
    let fields = BodyFields::read(&request.body);
    let at = |path: &str| fields.scalar_at(path.split('.')).map(String::from);
    at("conversation").or_else(|| at("conversation.id"))
}

async fn put(store: &OwnerStore, name: &str, placeholders: &Placeholders) {
    let pairs: Vec<_> = placeholders.pairs().collect();
    // While they exceed an entry, the older half is left out.
    let mut newest = std::iter::successors(Some(&pairs[..]), |it| Some(&it[it.len().div_ceil(2)..]));
    let entry = newest.find_map(|pairs| store.entry(name, &serde_json::to_vec(pairs).ok()?));
    store.put(entry.as_slice()).await;
}

impl ValueWriter {
    /// Returns a writer, unless the request's content must not be kept.
    pub(super) fn of(services: &Services, request: &Admitted) -> Option<Self> {
        let is_response_stored = !request.is_compaction() && request.native.as_ref()?.wants_storage();
        Some(Self {
            store: OwnerStore::of(services, request, KIND)?,
            is_response_stored,
            written: Vec::new(),
            conversation: conversation_of(request),
        })
    }

    /// Stores the values before the client gets these references to them.
    pub(super) async fn store(&mut self, references: Vec<HiddenTurns>, placeholders: &Placeholders) {
        if let Some(id) = self.conversation.take() {
            put(&self.store, &id, placeholders).await;
        }
        for reference in references {
            let name = match reference {
                HiddenTurns::Response(id) => {
                    StoredObjectRef::provider_id_in(&id).filter(|_| self.is_response_stored)
                }
                HiddenTurns::Compaction(ciphertext) => Some(ciphertext),
            };
            let Some(name) = name.filter(|name| !self.written.contains(name)) else { continue };
            put(&self.store, &name, placeholders).await;
            self.written.push(name);
        }
    }
}
