//! `models/MODEL:batchGenerateContent` and `/v1beta/batches`: Gemini's batches (`docs/batches.md`).

use super::batch_cost_bound::BatchBound;
use super::choose_storage_provider::{batch_provider, batch_target};
use super::inline_batches::{InlineApi, page_size, parameter};
use super::reserve_and_create_batch::create_batch;
use super::screen_batch::{RequestScreen, ResultScreen};
use super::settle_seen_jobs;
use crate::endpoints::direct_call::{self, DirectRequest, PathParams, ProviderCall};
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::request::response_from;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Method};
use quorate_catalog::{Dialect, StoredObjectKind, StoredObjectRef};
use quorate_dialect::jobs::{GeminiBatch, JobApi};
use quorate_dialect::{ClientApi, Operation};
use quorate_domain::Name;
use serde_json::json;
use std::sync::Arc;

const API: InlineApi = InlineApi {
    client: ClientApi::Gemini,
    jobs: JobApi::GeminiBatch,
    dialect: Dialect::Gemini,
    kind: StoredObjectKind::Batch,
};
const PAGE_DEFAULT: usize = 50;

/// Returns whether a request is from Google's SDK, which also uses OpenAI's paths below `/v1`.
pub(super) fn is_from_gemini_client(headers: &HeaderMap) -> bool {
    headers.contains_key("x-goog-api-key")
}

pub(crate) async fn create(services: Arc<Services>, model: &str, request: Request) -> Response {
    direct_call::serve_in(API.client, services, request, async |request| create_inline(request, model).await)
        .await
}

pub(super) async fn list(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve_in(API.client, services, request, list_own).await
}

/// Retrieves or deletes a batch, or cancels it with `POST ID:cancel`.
pub(super) async fn call(
    State(services): State<Arc<Services>>,
    PathParams(name): PathParams<String>,
    request: Request,
) -> Response {
    let method = request.method().clone();
    let forward = async |request: &DirectRequest| match (name.split_once(':'), method) {
        (Some((id, "cancel")), Method::POST) => forward(request, Method::POST, id, ":cancel").await,
        (None, method @ (Method::GET | Method::DELETE)) => forward(request, method, &name, "").await,
        _ => Err(RequestError::MethodNotSupported),
    };
    direct_call::serve_in(API.client, services, request, forward).await
}

async fn create_inline(request: &DirectRequest, model: &str) -> Result<Response, RequestError> {
    InlineApi::check_available(request)?;
    let mut batch = GeminiBatch::parse(&request.body)?;
    let route = request.services.admission.keys.route(&request.key, model)?;
    let provider = batch_provider(request, &route.spec, API.dialect)?;
    let name = provider.spec.name.clone();
    let (candidate, upstream_model) = batch_target(request, &name, model)?;
    let mut bound = BatchBound::new(API.jobs, provider, (API.client, Operation::Chat))?;
    let mut screen = RequestScreen::new(request);
    for inline in &mut batch.requests {
        inline.body = candidate.limit_output(request, &upstream_model, (API.client, inline.body.clone()))?;
        API.add((request, &mut screen), &mut bound, inline, (candidate.clone(), &upstream_model)).await?;
    }
    let call = |marker: &str| {
        let (path, body) = batch.encode(&upstream_model, marker);
        ProviderCall { body: vec![body], ..ProviderCall::new(Method::POST, path).opaque() }
    };
    create_batch(request, &bound, call, |object| client_view(request, &name, &object)).await
}

async fn forward(
    request: &DirectRequest,
    method: Method,
    id: &str,
    suffix: &str,
) -> Result<Response, RequestError> {
    let batch = API.unseal(request, id)?;
    if method == Method::DELETE {
        // Its usage is deleted with it.
        settle_seen_jobs::settle(request, &batch).await;
    }
    let body = if method == Method::POST { vec![Bytes::from_static(b"{}")] } else { Vec::new() };
    let call = ProviderCall {
        body,
        ..ProviderCall::new(method, format!("{}{suffix}", API.jobs.path(&batch.id))).opaque()
    };
    let (object, status, headers) = match call.send(request, &batch.provider).await?.buffer().await {
        Ok(buffered) => buffered,
        Err(error) => return error.into_result(),
    };
    settle_seen_jobs::settle_if_ended(request, API.jobs, &batch, &object).await;
    Ok(response_from(status, headers, screened_view(request, &batch, object)?.into()))
}

async fn list_own(request: &DirectRequest) -> Result<Response, RequestError> {
    let after = parameter(request, "pageToken").map(|id| API.unseal(request, id)).transpose()?;
    let size = page_size(request, "pageSize", PAGE_DEFAULT);
    let (provider, mut jobs) = match API.list(request).await {
        Ok(listed) => listed,
        Err(error) => return error.into_result(),
    };
    jobs.drain(
        ..after.map_or(0, |after| {
            jobs.iter().position(|job| job.id == after.id).map_or(jobs.len(), |at| at + 1)
        }),
    );
    let token = (jobs.len() > size).then(|| API.seal(request, &provider, &jobs[size - 1].id));
    let views = jobs.into_iter().take(size).map(|job| {
        let batch = StoredObjectRef { kind: API.kind, provider: provider.clone(), id: job.id };
        screened_view(request, &batch, job.object)
    });
    let operations = views.collect::<Result<Vec<_>, _>>()?.join(&b',');
    let token = token.map(|token| format!(r#","nextPageToken":{}"#, json!(token))).unwrap_or_default();
    let page = [br#"{"operations":["#, &operations[..], b"]", token.as_bytes(), b"}"].concat();
    Ok(([(CONTENT_TYPE, "application/json")], page).into_response())
}

/// Converts a batch for the client, with its results as the guardrails let them pass.
fn screened_view(
    request: &DirectRequest,
    batch: &StoredObjectRef,
    mut object: Bytes,
) -> Result<Bytes, RequestError> {
    if !API.jobs.inline_results(&object).is_empty() {
        let job = settle_seen_jobs::job_of(request, batch);
        let screen =
            ResultScreen::new(request, (API.jobs, &batch.provider), job.as_ref().map(|job| &job.details))?;
        object = screen.map_or_else(|| Ok(object.clone()), |screen| screen.screen_object(&object))?;
    }
    Ok(client_view(request, &batch.provider, &object))
}

/// Seals a batch's name, and removes the marker from its display name. Its results can be large, so the object is
/// not decoded.
fn client_view(request: &DirectRequest, provider: &Name, object: &Bytes) -> Bytes {
    let Some(id) = API.jobs.id_in(object) else { return object.clone() };
    let sealed = API.seal(request, provider, &id);
    let text = String::from_utf8_lossy(object)
        .replace(&format!("\"batches/{id}\""), &format!("\"batches/{sealed}\""));
    match API.jobs.marker_in(object) {
        Some(marker) => {
            text.replace(&format!("\"{marker} "), "\"").replace(&format!("\"{marker}\""), "\"\"").into()
        }
        None => text.into(),
    }
}
