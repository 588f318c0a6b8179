//! Lists a client's batches in any of the three APIs.

use super::batch_objects::{anthropic_view, gemini_view};
use super::inline_api::{InlineApi, page_size, parameter};
use super::list_owned::list_own;
use super::owner_tag::owner_tags;
use super::results::{Chunks, listed_gemini};
use super::storage_provider::storage_provider;
use crate::billing::jobs::{PAGES_MAX, read_results};
use crate::endpoints::direct_call::{self, BufferError, DirectRequest, DirectResponse, ProviderCall};
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::request::streamed_body;
use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::header::CONTENT_TYPE;
use quorate_catalog::{Dialect, StoredObjectKind, StoredObjectRef};
use quorate_dialect::ClientApi;
use quorate_dialect::jobs::ListedJob;
use quorate_domain::Name;
use quorate_jobs::internal::Layout;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) async fn openai(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, async |request| {
        list_own(request, storage_provider(request, Dialect::OpenAi)?, "batches", &[StoredObjectKind::Batch])
            .await
    })
    .await
}

pub(super) async fn anthropic(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve_in(ClientApi::Anthropic, services, request, anthropic_page).await
}

pub(super) async fn gemini(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve_in(ClientApi::Gemini, services, request, gemini_page).await
}

async fn anthropic_page(request: &DirectRequest) -> Result<Response, RequestError> {
    let cursor =
        |name| parameter(request, name).map(|id| InlineApi::ANTHROPIC.unseal(request, id)).transpose();
    let (after, before, size) = (cursor("after_id")?, cursor("before_id")?, page_size(request, "limit", 20));
    let (provider, all) = match own_batches(request, InlineApi::ANTHROPIC).await {
        Ok(listed) => listed,
        Err(error) => return error.into_result(),
    };
    let position = |id: &str| all.iter().position(|job| job.id == id);
    let start = after.map_or(0, |after| position(&after.id).map_or(all.len(), |at| at + 1));
    let end = before.as_ref().map_or(all.len(), |before| position(&before.id).unwrap_or(0)).max(start);
    // A page before a cursor is the one that ends there.
    let skipped = if before.is_some() { (end - start).saturating_sub(size) } else { 0 };
    let view = |job: &ListedJob| {
        serde_json::from_slice::<Value>(&anthropic_view(request, &provider, &job.object)).unwrap_or_default()
    };
    let data: Vec<_> = all[start..end].iter().skip(skipped).take(size).map(view).collect();
    let [first_id, last_id] = [data.first(), data.last()].map(|batch| batch.map(|batch| &batch["id"]));
    let has_more = end - start > size;
    Ok(Json(json!({ "data": data, "has_more": has_more, "first_id": first_id, "last_id": last_id }))
        .into_response())
}

async fn gemini_page(request: &DirectRequest) -> Result<Response, RequestError> {
    let after =
        parameter(request, "pageToken").map(|id| InlineApi::GEMINI.unseal(request, id)).transpose()?;
    let size = page_size(request, "pageSize", 50);
    let (provider, mut jobs) = match own_batches(request, InlineApi::GEMINI).await {
        Ok(listed) => listed,
        Err(error) => return error.into_result(),
    };
    jobs.drain(
        ..after.map_or(0, |after| {
            jobs.iter().position(|job| job.id == after.id).map_or(jobs.len(), |at| at + 1)
        }),
    );
    let token = (jobs.len() > size).then(|| InlineApi::GEMINI.seal(request, &provider, &jobs[size - 1].id));
    let text = |text: Bytes| stream::iter([Ok(text)]).boxed();
    let mut page: Vec<Chunks> = vec![text(r#"{"operations":["#.into())];
    for (position, ListedJob { id, object }) in jobs.into_iter().take(size).enumerate() {
        page.extend((position > 0).then(|| text(",".into())));
        // The provider's list was read without its results.
        page.push(if String::from_utf8_lossy(&object).contains(r#""inlinedResponses""#) {
            listed_gemini(
                request,
                StoredObjectRef { kind: StoredObjectKind::Batch, provider: provider.clone(), id },
            )?
        } else {
            text(gemini_view(request, &provider, &object))
        });
    }
    let token = token.map(|token| format!(r#","nextPageToken":{}"#, json!(token))).unwrap_or_default();
    page.push(text(format!("]{token}}}").into()));
    Ok(([(CONTENT_TYPE, "application/json")], streamed_body(stream::iter(page).flatten())).into_response())
}

/// Returns the provider of a list, and the client's batches there, newest first.
async fn own_batches(request: &DirectRequest, api: InlineApi) -> Result<(Name, Vec<ListedJob>), BufferError> {
    let provider = storage_provider(request, api.dialect).map_err(BufferError::Failed)?;
    let known = request.services.jobs.of_owner(&owner_tags(request), &provider, None);
    let mut unseen: BTreeSet<_> = known.into_iter().map(|job| job.provider_id).collect();
    let (mut own, mut cursor) = (Vec::new(), None);
    for _ in 0..PAGES_MAX {
        let Some(path) = api.jobs.page_path(cursor.as_deref()).filter(|_| !unseen.is_empty()) else {
            break;
        };
        let response = ProviderCall::get(path).opaque().send(request, &provider).await;
        let body = match response.map_err(BufferError::Failed)? {
            DirectResponse::Success(response) => response.body,
            DirectResponse::Error(response) => return Err(BufferError::Provider(Box::new(response))),
        };
        let page = read_results(body, Layout::Object(api.jobs), |_, _| Ok(())).await.ok();
        let unreadable = || BufferError::Failed(RequestError::ProviderBadAnswer(provider.to_string()));
        let page = page.and_then(|page| api.jobs.read_page(&page)).ok_or_else(unreadable)?;
        own.extend(page.jobs.into_iter().filter(|job| unseen.remove(&job.id)));
        let Some(next) = page.next else { break };
        cursor = Some(next);
    }
    Ok((provider, own))
}
