//! Keeps the output items of the Responses API for their owner, and puts them in place of later references.
//!
//! An item is stored as the client got it, and comes back before any stage reads the input. Guardrails, the cache,
//! bounds and translation therefore treat it as if the client had sent it.
//!
//! An id cannot carry its item, because a stream names the id before the content exists.

use super::finish::ExchangeGuard;
use super::owner_store::{OwnerStore, look_up};
use super::services::Services;
use crate::error::{ContentError, RequestError, excerpt};
use crate::request::stored_id_mapping::all_nodes_seal;
use crate::request::{Admitted, Exchange, is_event_stream, streamed_body};
use axum::body::to_bytes;
use axum::response::Response;
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::unfold;
use http::header::CONTENT_LENGTH;
use parking_lot::Mutex;
use quorate_cache::Key;
use quorate_catalog::ApiKey;
use quorate_catalog::internal::item_id_in;
use quorate_dialect::ClientApi;
use quorate_dialect::content::{ItemCollector, OutputItem};
use quorate_dialect::internal::{references_in, replace_references};
use quorate_dialect::wire::{InvalidRequest, JsonBody};
use quorate_domain::Name;

const KIND: &str = "item";
const REFERENCES_MAX: usize = 4_096;
/// So many items are in memory before the request's claim covers them.
const LOOKUP_BATCH: usize = 32;

/// Stores the items of one response.
pub(crate) struct ItemWriter {
    store: OwnerStore,
    collector: ItemCollector,
}

/// Returns a Responses request with items in place of its references, or `None` if it has none.
///
/// # Errors
/// The key's owner has no such item, or the items make the request too large.
pub(super) async fn resolve_references(
    services: &Services,
    exchange: &mut ExchangeGuard,
    key: &ApiKey,
    body: &JsonBody,
) -> Result<Option<Bytes>, RequestError> {
    let counts_reasoning = all_nodes_seal(&services.node);
    let ids = references_in(body, counts_reasoning);
    if ids.is_empty() {
        return Ok(None);
    }
    if ids.len() > REFERENCES_MAX {
        let expected = "a list with at most 4096 item references";
        return Err(InvalidRequest::WrongType { field: "input", expected }.into());
    }
    let cache = services.node.cache.get().ok_or(RequestError::NotReady)?;
    let owners: Vec<_> = services.node.catalog().owner_tags(key).collect();
    let (mut items, mut bytes, bytes_max) = (Vec::new(), body.bytes().len(), services.limits.body_bytes_max);
    for ids in ids.chunks(LOOKUP_BATCH) {
        let names: Vec<_> = ids.iter().cloned().map(name_of).collect();
        for (entry, id) in look_up(cache, KIND, &owners, &names).await.into_iter().zip(ids) {
            let unknown = if key.spec.zero_retention {
                ContentError::ItemNotRetained
            } else {
                ContentError::UnknownItem
            };
            let item = entry.and_then(|entry| entry.body()).ok_or_else(|| unknown(excerpt(id)))?;
            bytes += item.len();
            if bytes > bytes_max {
                return Err(ContentError::ItemsTooLarge(bytes_max).into());
            }
            exchange.memory.as_mut().map(|memory| memory.cover(bytes)).transpose()?;
            items.push(item);
        }
    }
    Ok(Some(replace_references(body, &items, counts_reasoning)))
}

/// Does the same for the body of a direct call, and indexes the result.
pub(crate) async fn resolve_in_call(
    services: &Services,
    exchange: &Mutex<ExchangeGuard>,
    key: &ApiKey,
    body: Bytes,
) -> Result<JsonBody, RequestError> {
    let (mut part, body) = (exchange.lock().for_line(ClientApi::Responses, key.id), JsonBody::new(body));
    let body = resolve_references(services, &mut part, key, &body).await?.map_or(body, JsonBody::new);
    drop(part);
    exchange.lock().cover_json(&body)?;
    Ok(body)
}

/// Names an item by the provider's id, because a list of input items shows that one.
fn name_of(id: String) -> String {
    item_id_in(&id).unwrap_or(id)
}

impl ItemWriter {
    /// Returns a writer if the client expects its response to be stored, and nothing asks for zero retention.
    pub(super) fn of(services: &Services, exchange: &Exchange, request: &Admitted) -> Option<Box<Self>> {
        if !request.native.as_ref()?.wants_storage() || request.is_compaction() {
            return None;
        }
        let (node, key) = (&services.node, &request.payer.key);
        // A replay or a cache hit repeats the ids of the first response.
        let salt = match request.payer.headers.expose().get("idempotency-key") {
            Some(name) => Key::of([name.as_bytes(), &key.id.get().to_le_bytes()]),
            None if request.route.spec.cache.is_some() => Key::of([&request.body[..]]),
            None => {
                Key::of([[node.replica.boot().get(), exchange.number].map(u64::to_le_bytes).as_flattened()])
            }
        };
        let store = OwnerStore::of(services, request, KIND)?;
        Some(Box::new(Self { store, collector: ItemCollector::new(salt.short()) }))
    }

    /// Returns a writer for a retrieved response of this route, unless the key asks for zero retention.
    pub(crate) fn of_retrieved(services: &Services, key: &ApiKey, route: &Name) -> Option<Box<Self>> {
        let store = OwnerStore::of_key(services, key, route, KIND)?;
        Some(Box::new(Self { store, collector: ItemCollector::default() }))
    }

    /// Stores each item before the client sees its end, so that the next request finds it on any node.
    pub(crate) async fn store(mut self: Box<Self>, response: Response) -> Response {
        if !response.status().is_success() {
            return response;
        }
        let (mut head, body) = response.into_parts();
        head.headers.remove(CONTENT_LENGTH);
        if !is_event_stream(&head.headers) {
            let body = self.collector.read_response(&to_bytes(body, usize::MAX).await.unwrap_or_default());
            self.store_finished().await;
            return Response::from_parts(head, body.into());
        }
        let chunks = unfold(Some((body.into_data_stream(), self)), async |state| {
            let (mut chunks, mut writer) = state?;
            let (events, has_more) = match chunks.next().await {
                Some(chunk) => (chunk.map(|chunk| writer.collector.feed(chunk)), true),
                None => (Ok(writer.collector.close()), false),
            };
            writer.store_finished().await;
            Some((events, has_more.then_some((chunks, writer))))
        });
        Response::from_parts(head, streamed_body(chunks.fuse()))
    }

    async fn store_finished(&mut self) {
        let entry = |OutputItem { id, json }| self.store.entry(&name_of(id), json.as_bytes());
        let entries: Vec<_> = self.collector.take_finished().into_iter().filter_map(entry).collect();
        self.store.put(&entries).await;
    }
}
