//! Keeps the output items of the Responses API for their owner, and puts them in place of later references.
//!
//! An item is stored as the client got it, and comes back before any stage reads the input. Guardrails, the cache,
//! bounds and translation therefore treat it as if the client had sent it.
//!
//! Items live in the cache's memory, because the log would put every conversation on every disk. An id cannot carry
//! its item either: a stream names the id before the content exists.

use super::finish::ExchangeGuard;
use super::services::Services;
use crate::error::{ContentError, RequestError, excerpt};
use crate::request::{Admitted, Exchange, is_event_stream, streamed_body};
use axum::body::to_bytes;
use axum::response::Response;
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::unfold;
use http::header::CONTENT_LENGTH;
use quorate_cache::{Cache, Entry, Head, Key};
use quorate_catalog::{ApiKey, RouteSpec};
use quorate_dialect::content::{ItemCollector, OutputItem};
use quorate_dialect::operations::{referenced_items, replace_item_references};
use quorate_dialect::wire::{InvalidRequest, JsonBody};
use quorate_domain::{Clock, Span};
use std::sync::Arc;

/// As long as OpenAI keeps a response.
const TTL: Span = Span::from_millis(30 * 86_400_000);
const REFERENCES_MAX: usize = 4_096;
/// So many items are in memory before the request's claim covers them.
const LOOKUP_BATCH: usize = 32;

/// Stores the items of one response.
pub(super) struct ItemWriter {
    cache: Arc<Cache>,
    clock: Arc<dyn Clock>,
    owner: String,
    head: Arc<Head>,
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
    let ids = referenced_items(body);
    if ids.is_empty() {
        return Ok(None);
    }
    if ids.len() > REFERENCES_MAX {
        let expected = "a list with at most 4096 item references";
        return Err(InvalidRequest::WrongType { field: "input", expected }.into());
    }
    let cache = services.cache.get().ok_or(RequestError::NotReady)?;
    let owners: Vec<_> = services.node.catalog().owner_tags(key).collect();
    let (mut items, mut bytes, bytes_max) = (Vec::new(), body.bytes().len(), services.limits.body_bytes_max);
    for ids in ids.chunks(LOOKUP_BATCH) {
        for (entry, id) in look_up(cache, &owners, ids).await.into_iter().zip(ids) {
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
    Ok(Some(replace_item_references(body, &items)))
}

/// Looks under the owner's earlier tags for what its current one lacks.
async fn look_up(cache: &Cache, owners: &[String], ids: &[String]) -> Vec<Option<Entry>> {
    let mut entries = vec![None; ids.len()];
    for owner in owners {
        let missing: Vec<_> = (0..ids.len()).filter(|at| entries[*at].is_none()).collect();
        let keys: Vec<_> = missing.iter().map(|at| item_key(owner, &ids[*at])).collect();
        for (entry, at) in cache.get_redundant(&keys).await.into_iter().zip(missing) {
            entries[at] = entry;
        }
    }
    entries
}

fn item_key(owner: &str, id: &str) -> Key {
    Key::of(["item", owner, id].map(str::as_bytes))
}

/// A model's forced `store` concerns only its provider.
fn forbids_storage(route: &RouteSpec) -> bool {
    route.parameters.as_ref().and_then(|it| it.forced.get("store")?.as_bool()) == Some(false)
}

impl ItemWriter {
    /// Returns a writer if the client expects its response to be stored, and nothing asks for zero retention.
    pub(super) fn of(services: &Services, exchange: &Exchange, request: &Admitted) -> Option<Box<Self>> {
        if !request.native.as_ref()?.wants_storage()
            || request.is_compaction()
            || request.needs().zero_retention
            || forbids_storage(&request.route.spec)
        {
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
        let catalog = node.catalog();
        let origin = catalog.cache_origin(key, &request.route.spec.name);
        Some(Box::new(Self {
            cache: Arc::clone(services.cache.get()?),
            clock: Arc::clone(&node.clock),
            owner: catalog.owner_tag(key)?,
            head: Arc::new(Head { origin, ttl: TTL, cost_nano_usd: 0, headers: Vec::new() }),
            collector: ItemCollector::new(salt.short()),
        }))
    }

    /// Stores each item before the client sees its end, so that the next request finds it on any node.
    pub(super) async fn store(mut self: Box<Self>, response: Response) -> Response {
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
        let entry = |OutputItem { id, json }| {
            let entry = Entry::new(Arc::clone(&self.head), json.as_bytes(), self.clock.mono())?;
            Some((item_key(&self.owner, &id), entry))
        };
        let entries: Vec<_> = self.collector.take_finished().into_iter().filter_map(entry).collect();
        if !entries.is_empty() {
            Box::pin(self.cache.put_redundant(&entries)).await;
        }
    }
}
