//! The stage that serves a request from its route's cache, or prepares to store its response there.

mod controls;
mod embedding_lookup;
mod hit;
mod key;
mod lookup_context;
mod safe_to_replay;
mod semantic;
mod semantic_judge;
mod semantic_model_calls;
mod semantic_settings;
mod store_response;

pub(super) use safe_to_replay::is_repeatable;
pub(super) use store_response::Fill;

use super::parse::replace_body;
use super::run_input_guardrails::Screened;
use super::services::Services;
use crate::error::{ContentError, RequestError};
use crate::request::{CacheStatus, Endpoint, Exchange};
use axum::response::Response;
use controls::Controls;
use hit::Hit;
use lookup_context::Context;
use quorate_cache::Lookup;
use quorate_catalog::CachePolicy;
use quorate_dialect::content::{EmbeddingInputs, RequestEditor};
use quorate_dialect::wire::BodyFields;
use quorate_dialect::{ClientApi, Operation};
use quorate_routing::ProviderPreferences;
use std::sync::Arc;
use store_response::Found;

/// The result of the stage.
pub(super) enum Cached {
    /// The response, in the client's format.
    Hit(Response),
    /// The request goes to a provider, and its response is stored if there is a fill.
    Miss(Option<Box<Fill>>),
}

/// Looks a request up, if its route has a cache.
///
/// # Errors
/// A cache control is invalid, a request limit is exhausted, or the key was revoked meanwhile.
pub(super) async fn look_up(
    services: &Arc<Services>,
    endpoint: &Endpoint,
    exchange: &mut Exchange,
    request: &mut Screened,
) -> Result<Cached, RequestError> {
    match request.route.spec.cache.clone() {
        None => Ok(Cached::Miss(None)),
        Some(policy) => Box::pin(look_up_with(services, (endpoint, &policy), exchange, request)).await,
    }
}

async fn look_up_with(
    services: &Arc<Services>,
    (endpoint, policy): (&Endpoint, &CachePolicy),
    exchange: &mut Exchange,
    request: &mut Screened,
) -> Result<Cached, RequestError> {
    let json = request.indexed(&request.body);
    let mut editor = RequestEditor::for_fields_in(&json, &["cache"]);
    let field = editor.as_mut().and_then(|editor| editor.take("cache"));
    if let Some(body) = editor.and_then(|editor| editor.edited()) {
        replace_body(endpoint, request, body)?;
    }
    let controls = Controls::read(request.payer.headers.expose(), field.as_deref())?;
    let only_if_cached = controls.only_if_cached;
    // A response may depend on the caller's own account at the vendor.
    let is_used = (controls.reads || controls.stores)
        && is_cacheable(endpoint, request)
        && safe_to_replay::has_no_side_effects(&services.node, endpoint, &controls, request)
        && !services.targets.forwards_credential(&request.route.spec);
    let Some(cache) =
        request.caller().store_permit().filter(|_| is_used).and_then(|it| services.node.cache_for(it))
    else {
        exchange.notes().cache = Some(CacheStatus::Bypass);
        return if only_if_cached { Err(ContentError::NotCached.into()) } else { Ok(Cached::Miss(None)) };
    };
    let context = Context::new((services, cache), endpoint, policy, controls, request);
    let found = match embedding_lookup::are_cached_by_input(services, endpoint, request)
        .then(|| EmbeddingInputs::of(&request.body))
    {
        Some(Some(inputs)) => {
            Box::pin(embedding_lookup::look_up(context, &inputs, exchange, request)).await?
        }
        Some(None) | None => look_up_whole(context, exchange, request).await?,
    };
    match found {
        Found::Hit(hit) => hit.serve(services, exchange, request).await.map(Cached::Hit),
        Found::Miss(fill) => {
            exchange.notes().cache = Some(CacheStatus::Miss);
            if only_if_cached {
                return Err(ContentError::NotCached.into());
            }
            // The lookup may have waited.
            exchange.skip_wait();
            let (payer, model) = request.payer_and_model();
            services.admission.readmit(payer, model).await?;
            Ok(Cached::Miss(fill))
        }
    }
}

/// Leaves out requests that must be executed, or that depend on state outside their body.
fn is_cacheable(endpoint: &Endpoint, request: &Screened) -> bool {
    let has_own_state = || {
        let fields = BodyFields::read(&request.body);
        let is_set = |path: &str| fields.scalar_at(path.split('.')).is_some_and(|value| value != "false");
        ["background", "previous_response_id", "conversation", "conversation.id"].into_iter().any(is_set)
    };
    let is_left_out = request.idempotency_key.is_some()
        || request.is_compaction()
        || request.provider_preferences().is_some_and(ProviderPreferences::is_pinned)
        || (endpoint.api == ClientApi::Responses && has_own_state());
    matches!(endpoint.operation, Operation::Chat | Operation::Completions | Operation::Embeddings)
        && !is_left_out
}

async fn look_up_whole(
    context: Context<'_>,
    exchange: &mut Exchange,
    request: &mut Screened,
) -> Result<Found, RequestError> {
    let key = context.key(request, None);
    let flight = match context.get_or_claim(key, exchange).await {
        Lookup::Hit(entry) => match Hit::of(&entry, CacheStatus::Hit, context.services.node.now()) {
            Some(hit) => return Ok(Found::Hit(hit)),
            None => context.cache.solo_flight(key),
        },
        Lookup::Miss(flight) => flight,
    };
    let question = match Box::pin(semantic::look_up(&context, exchange, request)).await? {
        semantic::Similar::Hit(hit) => return Ok(Found::Hit(hit)),
        semantic::Similar::Miss(question) => question,
    };
    let fill = || Box::new(Fill::whole(context.destination(request), flight, question, context.endpoint));
    Ok(Found::Miss(context.controls.stores.then(fill)))
}
