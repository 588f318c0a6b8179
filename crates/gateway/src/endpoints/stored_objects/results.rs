//! Streams the results of a batch to its client, through the output guardrails.

use super::inline_api::{InlineApi, api_of};
use super::owner_tag::{FILE_KINDS, describe, owner_tags};
use super::result_screen::{ResultScreen, guardrails};
use super::settle_seen_jobs::{self, batch_of_file, job_of};
use crate::billing::jobs::Account;
use crate::endpoints::direct_call::{
    self, DirectRequest, DirectResponse, PathParams, ProviderCall, encode_id,
};
use crate::error::RequestError;
use crate::guardrails::refuse_unscreened;
use crate::pipeline::Services;
use crate::pipeline::respond::retrieval::Origin;
use crate::request::{response_from, streamed_body};
use axum::BoxError;
use axum::extract::{Request, State};
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream::{BoxStream, try_unfold};
use futures_util::{StreamExt as _, TryFutureExt as _};
use quorate_catalog::StoredObjectRef;
use quorate_dialect::ClientApi;
use quorate_dialect::jobs::JobApi;
use quorate_domain::Name;
use quorate_jobs::internal::{Layout, ResultView, ViewItem, rename_gemini_batch};
use quorate_upstream::{UpstreamBody, UpstreamResponse};
use std::sync::Arc;

const GEMINI: JobApi = JobApi::GeminiBatch;

/// The body of a response. An error ends it without its last chunk, so that the client notices.
pub(super) type Chunks = BoxStream<'static, Result<Bytes, BoxError>>;

/// A provider's response on its way to the client.
struct Download {
    /// `None` after its end.
    body: Option<UpstreamBody>,
    view: ResultView,
    unsent: Vec<ViewItem>,
    screen: Option<ResultScreen>,
}

/// Relays a file's content. Guardrails screen the results of a batch, and the caller's refuse any other content.
pub(super) async fn file(
    State(services): State<Arc<Services>>,
    PathParams(id): PathParams<String>,
    request: Request,
) -> Response {
    let download = async |request: &DirectRequest| {
        let file = request.unseal(&id, &FILE_KINDS)?;
        let (provider, mut screen) = (&file.provider, None);
        if may_be_guarded(request, provider) {
            let purpose = match describe(request, &file).await {
                Ok(object) => object.purpose,
                Err(error) => return error.into_result(),
            };
            // Not every provider gives results OpenAI's purpose.
            let job = batch_of_file(request, provider, &file.id).await;
            if job.is_some() || purpose.as_deref() == Some("batch_output") {
                screen = ResultScreen::new(request, (JobApi::OpenAiBatch, provider), job)?;
            } else {
                refuse_guarded_content(request, provider)?;
            }
        }
        relay_lines(request, provider, format!("files/{}/content", encode_id(&file.id)), screen).await
    };
    direct_call::serve_in(api_of(request.headers()), services, request, download).await
}

/// Refuses the content of a file to a caller that has guardrails.
pub(super) fn refuse_guarded_content(request: &DirectRequest, provider: &Name) -> Result<(), RequestError> {
    refuse_unscreened(&guardrails(request, provider, Some(&Origin::default()))?, "the content of a file")
}

pub(super) async fn anthropic(
    State(services): State<Arc<Services>>,
    PathParams(id): PathParams<String>,
    request: Request,
) -> Response {
    let download = async |request: &DirectRequest| {
        let (api, batch) = (JobApi::AnthropicBatch, InlineApi::ANTHROPIC.unseal(request, &id)?);
        let screen = ResultScreen::new(request, (api, &batch.provider), job_of(request, &batch))?;
        relay_lines(request, &batch.provider, api.path(&batch.id) + "/results", screen).await
    };
    direct_call::serve_in(ClientApi::Anthropic, services, request, download).await
}

/// Retrieves a Gemini batch, which holds its results.
pub(super) async fn gemini(
    request: &DirectRequest,
    batch: &StoredObjectRef,
) -> Result<Response, RequestError> {
    let screen = ResultScreen::new(request, (GEMINI, &batch.provider), job_of(request, batch))?;
    let call = ProviderCall::get(GEMINI.path(&batch.id)).opaque();
    let UpstreamResponse { status, headers, body, .. } = match call.send(request, &batch.provider).await? {
        DirectResponse::Success(response) => *response,
        DirectResponse::Error(response) => return Ok(response),
    };
    let mut download = Download::new(body, Layout::Object(GEMINI), screen);
    download.read().await.map_err(|_| RequestError::ProviderBadAnswer(batch.provider.to_string()))?;
    match &download.unsent[..] {
        [ViewItem::Frame(object)] if download.body.is_none() => {
            settle_seen_jobs::settle_if_ended(request, GEMINI, batch, object).await;
        }
        _ => settle_seen_jobs::settle(request, batch).await,
    }
    let id = InlineApi::GEMINI.seal(request, &batch.provider, &batch.id);
    Ok(response_from(status, headers, streamed_body(download.into_chunks(id))))
}

/// Retrieves a Gemini batch for a list, once the client has read that far.
pub(super) fn listed_gemini(request: &DirectRequest, batch: StoredObjectRef) -> Result<Chunks, RequestError> {
    let screen = ResultScreen::new(request, (GEMINI, &batch.provider), job_of(request, &batch))?;
    let account = Account::new(&request.services.node, &request.services.targets.providers, &batch.provider);
    let id = InlineApi::GEMINI.seal(request, &batch.provider, &batch.id);
    let chunks = async move {
        let body = account?.get(GEMINI.path(&batch.id)).await?;
        Ok::<_, BoxError>(Download::new(body, Layout::Object(GEMINI), screen).into_chunks(id))
    };
    Ok(chunks.try_flatten_stream().boxed())
}

/// Returns whether any guardrail may apply to a file that the key's owner has at a provider.
fn may_be_guarded(request: &DirectRequest, provider: &Name) -> bool {
    let jobs = request.services.jobs.of_owner(&owner_tags(request), provider, None);
    let mut origins = jobs.into_iter().map(|job| Some(Origin::from(job.details))).chain([None]);
    origins.any(|origin| !guardrails(request, provider, origin.as_ref()).is_ok_and(|all| all.is_empty()))
}

async fn relay_lines(
    request: &DirectRequest,
    provider: &Name,
    path: String,
    screen: Option<ResultScreen>,
) -> Result<Response, RequestError> {
    Ok(match ProviderCall::get(path).opaque().send(request, provider).await? {
        DirectResponse::Success(response) => {
            let chunks = Download::new(response.body, Layout::Lines, screen).into_chunks(String::new());
            response_from(response.status, response.headers, streamed_body(chunks))
        }
        DirectResponse::Error(response) => response,
    })
}

impl Download {
    fn new(body: UpstreamBody, layout: Layout, screen: Option<ResultScreen>) -> Self {
        Self { body: Some(body), view: ResultView::new(layout, screen.is_some()), unsent: Vec::new(), screen }
    }

    /// Reads until there is something to send, or to the end.
    async fn read(&mut self) -> Result<(), BoxError> {
        while let Some(body) = self.body.as_mut().filter(|_| self.unsent.is_empty()) {
            let chunk = body.next_chunk().await?;
            self.body.take_if(|_| chunk.is_none());
            self.unsent = self.view.feed(chunk)?;
        }
        Ok(())
    }

    /// Returns the client's body. `id` is the client's id for a Gemini batch.
    fn into_chunks(self, id: String) -> Chunks {
        let chunks = try_unfold((self, id), |(mut this, id)| async move {
            this.read().await?;
            let mut parts = Vec::new();
            for item in std::mem::take(&mut this.unsent) {
                parts.push(match (item, &this.screen) {
                    (ViewItem::Frame(frame), _) => rename_gemini_batch(&frame, &id),
                    (ViewItem::Result(entry), Some(screen)) => screen.screen(entry).await?,
                    (ViewItem::Result(bytes) | ViewItem::Verbatim(bytes), _) => bytes,
                });
                // Other requests share this thread.
                tokio::task::consume_budget().await;
            }
            Ok::<_, BoxError>((!parts.is_empty()).then(|| (Bytes::from(parts.concat()), (this, id))))
        });
        chunks.boxed()
    }
}
