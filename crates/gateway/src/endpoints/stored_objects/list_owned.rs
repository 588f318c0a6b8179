//! Lists a client's files or batches. A provider lists the objects of all the gateway's clients, so only
//! entries with the client's owner tag are returned.

use super::owner_tag::{StoredObject, client_view, owner_tags};
use crate::billing::jobs::PAGES_MAX;
use crate::endpoints::direct_call::{DirectRequest, ProviderCall, encode_id};
use crate::error::RequestError;
use crate::request::response_from;
use axum::response::Response;
use bytes::Bytes;
use quorate_catalog::StoredObjectKind;
use quorate_domain::Name;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A page of a provider's list.
#[derive(Deserialize)]
struct ProviderPage<'a> {
    #[serde(borrow)]
    data: Vec<&'a RawValue>,
    #[serde(default)]
    has_more: bool,
}

/// A page of the list for the client.
#[derive(Serialize)]
struct ClientPage<'a> {
    object: &'static str,
    data: Vec<&'a RawValue>,
    has_more: bool,
    first_id: Option<String>,
    last_id: Option<String>,
}

/// Returns the client's entries from the provider's list at `path`. A batch's output files have no owner tag, and
/// nor has a batch whose `metadata` is full, so those are recognised by their job.
pub(super) async fn list_own(
    request: &DirectRequest,
    provider: Name,
    path: &str,
    kinds: &[StoredObjectKind],
) -> Result<Response, RequestError> {
    let tags = owner_tags(request);
    let jobs = request.services.jobs.of_owner(&tags, &provider, None);
    let outputs: BTreeSet<_> =
        jobs.into_iter().flat_map(|job| job.details.files.into_iter().chain([job.provider_id])).collect();
    let (mut after, query) = split_query(request, kinds)?;
    let mut pages = 0;
    loop {
        pages += 1;
        let cursor = after.as_ref().map(|id| format!("&after={}", encode_id(id))).unwrap_or_default();
        let response = ProviderCall::get(format!("{path}?{query}{cursor}")).send(request, &provider).await?;
        let (body, status, headers) = match response.buffer().await {
            Ok(buffered) => buffered,
            Err(error) => return error.into_result(),
        };
        let bad_response = || RequestError::ProviderBadAnswer(provider.to_string());
        let page: ProviderPage<'_> = serde_json::from_slice(&body).map_err(|_| bad_response())?;
        let is_own = |entry: &&&RawValue| {
            tags.iter().any(|tag| entry.get().contains(tag))
                || id_of(entry.get().as_bytes()).is_some_and(|id| outputs.contains(&id))
        };
        let own: Vec<_> = page
            .data
            .iter()
            .filter(is_own)
            .map(|entry| {
                client_view(
                    request,
                    (kinds[0], &Bytes::copy_from_slice(entry.get().as_bytes())),
                    &provider,
                    &tags,
                )
            })
            .collect();
        // After that many pages, the client gets an empty one with the provider's `has_more`.
        let is_last = !page.has_more || page.data.is_empty() || pages == PAGES_MAX;
        if !own.is_empty() || is_last {
            let body = encode_page(&own, page.has_more).ok_or_else(bad_response)?;
            return Ok(response_from(status, headers, body.into()));
        }
        after = page.data.last().and_then(|last| id_of(last.get().as_bytes()));
    }
}

/// Returns the unsealed `after` cursor, and the rest of the query.
fn split_query(
    request: &DirectRequest,
    kinds: &[StoredObjectKind],
) -> Result<(Option<String>, String), RequestError> {
    let query = request.uri.query().unwrap_or_default();
    let (cursors, rest): (Vec<_>, Vec<_>) = query.split('&').partition(|part| part.starts_with("after="));
    let after = cursors.last().and_then(|cursor| cursor.strip_prefix("after=")).filter(|id| !id.is_empty());
    let after = after.map(|id| request.unseal(id, kinds)).transpose()?;
    Ok((after.map(|object| object.id), rest.join("&")))
}

fn id_of(entry: &[u8]) -> Option<String> {
    serde_json::from_slice::<StoredObject>(entry).ok().map(|entry| entry.id)
}

fn encode_page(own: &[Bytes], has_more: bool) -> Option<Vec<u8>> {
    let data = own.iter().map(|entry| serde_json::from_slice(entry)).collect::<Result<Vec<&RawValue>, _>>();
    let ids = [own.first(), own.last()].map(|entry| entry.and_then(|entry| id_of(entry)));
    let [first_id, last_id] = ids;
    serde_json::to_vec(&ClientPage { object: "list", data: data.ok()?, has_more, first_id, last_id }).ok()
}
