//! `/v1/conversations`: the conversations that OpenAI stores, and their items. These calls are free.

use super::creator::check_creator;
use super::responses::screening;
use super::result_screen::guardrails;
use super::storage_provider::{invalid_header, named_provider, usable_providers};
use crate::admission::Permit;
use crate::billing::{Access, ConversationClaim};
use crate::endpoints::direct_call::{
    self, DirectRequest, DirectReservation, DirectResponse, PathParams, Payload, ProviderCall, encode_id,
    is_definite_rejection,
};
use crate::error::{RequestError, excerpt};
use crate::guardrails::{Document, External, blocked, placeholders_of};
use crate::pipeline::{Services, stored_items, stored_values};
use crate::request::{DirectCall, Payer, RequestOptions, response_from, stored_id_mapping};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use bytes::Bytes;
use http::Method;
use quorate_catalog::internal::item_id_in;
use quorate_catalog::{Dialect, GuardrailAction, StoredObjectKind, StoredObjectRef};
use quorate_dialect::ClientApi;
use quorate_dialect::content::{rewrite_request, rewrite_response};
use quorate_dialect::internal::{input_as_items, items_as_input};
use quorate_dialect::operations::seal_ids;
use quorate_dialect::wire::{BodyFields, JsonBody};
use quorate_domain::Name;
use quorate_guardrails::service::Direction;
use quorate_guardrails::{Placeholders, Restorer, Screen};
use quorate_rules::internal::{Content, DirectTarget, Purpose};
use serde::Deserialize;
use std::sync::Arc;

const ID_PREFIX: &str = "conv_";
/// The vendors that are known to have conversations. A client can name any other provider.
const VENDORS: [&str; 2] = ["azure", "openai"];

#[derive(Default, Deserialize)]
struct Ids {
    conversation: String,
    item: Option<String>,
}

pub(super) fn routes() -> Router<Arc<Services>> {
    let create = async |State(services): State<Arc<Services>>, request: Request| {
        let forward = async |request: &DirectRequest| write(request, None, "conversations".to_owned()).await;
        Box::pin(direct_call::serve(services, request, forward)).await
    };
    Router::new()
        .route("/v1/conversations", post(create))
        .route("/v1/conversations/{conversation}", get(call).post(call).delete(call))
        .route("/v1/conversations/{conversation}/items", get(call).post(call))
        .route("/v1/conversations/{conversation}/items/{item}", get(call).delete(call))
}

async fn call(
    State(services): State<Arc<Services>>,
    PathParams(ids): PathParams<Ids>,
    request: Request,
) -> Response {
    // A client that disconnects must not cancel a change, because its outcome would stay unknown.
    let task = services.node.drain.spawn(Box::pin(serve_call(Arc::clone(&services), ids, request)));
    task.await.unwrap_or_else(|_stopped| RequestError::CutOff.into_response())
}

async fn serve_call(services: Arc<Services>, ids: Ids, request: Request) -> Response {
    let (method, mut retrieval) = (request.method().clone(), None);
    let forward = async |request: &DirectRequest| {
        let conversation = open(request, &ids.conversation)?;
        let below = match &ids.item {
            Some(item) => format!("/items/{}", open_item(item)?),
            None => if request.uri.path().ends_with("/items") { "/items" } else { "" }.to_owned(),
        };
        let path = format!("conversations/{}{below}{}", encode_id(&conversation.id), query(request)?);
        if method == Method::POST {
            return write(request, Some(&conversation), path).await;
        }
        let is_read = method != Method::DELETE;
        if !is_read {
            check_creator(request, &conversation.provider, &[&conversation.id]).await?;
        } else if !below.is_empty() {
            retrieval = screening(request, &conversation).await?;
        }
        let call = ProviderCall::new(if is_read { Method::GET } else { Method::DELETE }, path);
        // The deletion of a compaction can bring back the items that it replaced.
        let changed = (!is_read && ids.item.is_some()).then_some(&conversation);
        let response =
            with_claim(request, changed, Box::pin(call.send(request, &conversation.provider))).await?;
        let sealer = request.sealer(&conversation.provider);
        edit(response, |body| {
            if !is_read || ids.item.is_none() {
                return seal_ids(body, &sealer);
            }
            // The client may have chosen the item's own id, which is therefore not sealed, as in a list.
            const START: &[u8] = br#"{"data":"#;
            let list = seal_ids(&[START, body, b"}"].concat().into(), &sealer);
            list.slice(START.len()..list.len() - 1)
        })
        .await
    };
    let response = Box::pin(direct_call::serve(services, request, forward)).await;
    match retrieval {
        Some(retrieval) => Box::pin(retrieval.apply(response)).await,
        None => response,
    }
}

/// Creates or updates a conversation, or adds items to it.
async fn write(
    request: &DirectRequest,
    conversation: Option<&StoredObjectRef>,
    path: String,
) -> Result<Response, RequestError> {
    let (body, provider) = open_body(request, conversation).await?;
    let fields = BodyFields::read(&body);
    let end_user = fields.scalar_at(["safety_identifier"].into_iter()).map(String::from);
    let call = DirectCall {
        content: Content::Screened,
        ..DirectCall::to(DirectTarget::Storage(provider.clone(), None))
    };
    let mut payer = request.payer(Purpose::Upload, call, end_user.as_deref())?;
    let mut reservation = DirectReservation::admit(request, &mut payer).await?;
    // Blocked content still counts against rate limits, because a guardrail's service may have read it.
    let screened = screen(request, (&payer, &provider), conversation, body.clone()).await;
    let (body, placeholders) = screened.inspect_err(|_| drop(reservation.take()))?;
    reservation.permit = Permit::direct(&request.services.admission.keys, &payer)?;
    let payload = Payload::json(input_as_items(&JsonBody::new(body))?);
    let call =
        ProviderCall::new(Method::POST, path).send_with(request, &provider, &reservation.permit, payload);
    let response = with_claim(request, conversation, Box::pin(call)).await?;
    let (sealer, mut id) = (request.sealer(&provider), conversation.map(|it| it.id.clone()));
    let response = edit(response, |body| {
        id = id.take().or_else(|| BodyFields::read(body).scalar_at(["id"].into_iter()).map(String::from));
        let body = seal_ids(body, &sealer);
        rewrite_response(&body, &mut Restorer(&placeholders)).unwrap_or(body)
    })
    .await?;
    request.note_created(id.as_deref().filter(|_| conversation.is_none()));
    if let Some(id) = id.filter(|_| !placeholders.is_empty()) {
        stored_values::keep_for_conversation(
            &request.services,
            &request.key,
            (&provider, &id),
            &placeholders,
        )
        .await;
    }
    Ok(response)
}

/// Makes a call that changes a conversation, once no turn relies on its size.
async fn with_claim(
    request: &DirectRequest,
    changed: Option<&StoredObjectRef>,
    call: impl Future<Output = Result<DirectResponse, RequestError>>,
) -> Result<DirectResponse, RequestError> {
    let Some(StoredObjectRef { id, .. }) = changed else { return call.await };
    let (services, headers) = (&request.services, request.headers.expose());
    let options = RequestOptions::read(headers, &services.limits)?;
    let mut claim =
        ConversationClaim::take(&services.node, (&request.key, headers), &options, id, Access::Shared)
            .await?;
    claim.mark_sent();
    let result = call.await;
    if matches!(result, Ok(DirectResponse::Success(_))) || is_definite_rejection(&result) {
        claim.release().await;
    }
    result
}

/// Returns the body as a Responses request with the provider's ids, and the provider that it must go to.
async fn open_body(
    request: &DirectRequest,
    conversation: Option<&StoredObjectRef>,
) -> Result<(Bytes, Name), RequestError> {
    let DirectRequest { services, key, exchange, .. } = request;
    let body = JsonBody::new(if request.body.is_empty() { "{}".into() } else { request.body.clone() });
    exchange.lock().cover_json(&body)?;
    let body = stored_items::resolve_in_call(services, exchange, key, items_as_input(&body)?).await?;
    let (body, stored_at) = stored_id_mapping::open_in_body(&services.node, ClientApi::Responses, key, body)?;
    input_as_items(&body)?;
    let provider = match (conversation, stored_at) {
        (Some(conversation), Some(other)) if other != conversation.provider => {
            return Err(RequestError::Unsupported(
                "an item names an object at another provider than the conversation's",
            ));
        }
        (Some(conversation), _) => conversation.provider.clone(),
        (None, Some(provider)) => provider,
        (None, None) => choose_provider(request)?,
    };
    Ok((body.bytes().clone(), provider))
}

fn choose_provider(request: &DirectRequest) -> Result<Name, RequestError> {
    if let Some(named) = named_provider(request, Dialect::OpenAi)? {
        return Ok(named);
    }
    let mut usable = usable_providers(request, Dialect::OpenAi, false)?;
    usable.retain(|name| {
        let vendor = request.provider(name).ok().and_then(|it| it.spec.vendor.clone());
        vendor.is_some_and(|vendor| VENDORS.contains(&vendor.as_str()))
    });
    match (usable.pop_first(), usable.is_empty()) {
        (Some(only), true) => Ok(only),
        (Some(_), false) => Err(invalid_header()),
        (None, _) => Err(RequestError::Unsupported(
            "conversations need a provider of the vendor openai or azure behind your models, or another in x-quorate-provider",
        )),
    }
}

/// Runs the input guardrails of the key, and of all its routes to the provider, since any of them may read the items.
async fn screen(
    request: &DirectRequest,
    (payer, provider): (&Payer, &Name),
    conversation: Option<&StoredObjectRef>,
    original: Bytes,
) -> Result<(Bytes, Placeholders), RequestError> {
    let (services, mut all) = (&*request.services, guardrails(request, provider, None)?);
    let (node, mut placeholders) = (&*services.node, Placeholders::default());
    all.retain(|it| it.spec.screens_input());
    if all.is_empty() {
        return Ok((original, placeholders));
    }
    if all.iter().any(|it| it.spec.action == GuardrailAction::Pseudonymize) {
        placeholders = placeholders_of(node, &request.key)?;
        if let Some(conversation) = conversation {
            stored_values::inherit_conversation(services, &request.key, &conversation.id, &mut placeholders)
                .await;
        }
    }
    let mut screen = Screen::new(services.detectors.rules(node, all.iter())?, placeholders);
    let external = External::among(
        all.iter(),
        Direction::Input,
        (node, &request.exchange.lock()),
        (payer.caller(), ""),
    )?;
    let screened = async {
        let body = rewrite_request(&original, &mut screen);
        if let Some(finding) = screen.findings.block() {
            return Err(blocked(finding, Direction::Input, None));
        }
        let mut body = screen.placeholders.replace_known_values(&body);
        if let Some(external) = external {
            body = external
                .screen((node, &services.targets.providers), (Document::Request, body), &mut screen)
                .await?;
        }
        Ok(screen.placeholders.replace_known_values(&body))
    };
    let screened = screened.await;
    request.exchange.lock().notes().input_findings = screen.findings;
    Ok((screen.placeholders.discard_edited_reasoning(&original, &screened?), screen.placeholders))
}

/// Buffers a response, and edits its body if it is a success.
async fn edit(
    response: DirectResponse,
    edit: impl FnOnce(&Bytes) -> Bytes,
) -> Result<Response, RequestError> {
    match response.buffer().await {
        Ok((body, status, headers)) => Ok(response_from(status, headers, edit(&body).into())),
        Err(error) => error.into_result(),
    }
}

fn open(request: &DirectRequest, sealed: &str) -> Result<StoredObjectRef, RequestError> {
    let mut provider = None;
    let id = stored_id_mapping::open(&request.services.node, sealed, &request.key, &mut provider);
    let found = id.filter(|id| id.starts_with(ID_PREFIX)).zip(provider);
    let (id, provider) = found.ok_or_else(|| RequestError::UnknownId(excerpt(sealed)))?;
    Ok(StoredObjectRef { kind: StoredObjectKind::Response, provider, id })
}

/// Returns the provider's id of an item, which a response may have sealed. The conversation decides who owns it.
fn open_item(id: &str) -> Result<String, RequestError> {
    let opened = item_id_in(id).unwrap_or_else(|| id.to_owned());
    if encode_id(&opened) == opened { Ok(opened) } else { Err(RequestError::UnknownId(excerpt(id))) }
}

/// Returns the query, with the provider's id in the cursor of a list.
fn query(request: &DirectRequest) -> Result<String, RequestError> {
    let mut query = String::new();
    for pair in request.uri.query().into_iter().flat_map(|query| query.split('&')) {
        query.push(if query.is_empty() { '?' } else { '&' });
        match pair.strip_prefix("after=") {
            Some(id) => query.extend(["after=", &open_item(id)?]),
            None => query.push_str(pair),
        }
    }
    Ok(query)
}
