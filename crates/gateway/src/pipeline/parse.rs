//! The stage that decodes a request's options and body, and expands its prompt template and item references.

mod guardrail_and_prompt_fields;
mod mixed_chat;
mod render_prompt;

pub(crate) use guardrail_and_prompt_fields::read as read_directives;

use super::authenticate::Authenticated;
use super::finish::ExchangeGuard;
use super::services::Services;
use super::stored_items::resolve_references;
use crate::error::RequestError;
use crate::request::{
    Admitted, BodyFormat, Directives, Endpoint, Inference, NativeCall, RequestOptions, interaction,
    stored_id_mapping,
};
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderMap, HeaderValue};
use quorate_catalog::ApiKey;
use quorate_dialect::internal::{HashedRequest, decode_interaction};
use quorate_dialect::operations::Compaction;
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{ClientApi, EmbedContent, NativeRequest, Operation};
use quorate_domain::{Name, Tokens};
use std::sync::Arc;

/// A decoded request.
pub(crate) struct Parsed {
    pub(crate) key: Arc<ApiKey>,
    pub(crate) head: Parts,
    /// The client's body, with the provider's ids for stored objects.
    pub(crate) body: Bytes,
    pub(crate) options: RequestOptions,
    pub(crate) directives: Option<Box<Directives>>,
    pub(crate) inference: Inference,
    /// The client's original request, if that is not in OpenAI's chat format.
    pub(crate) native: Option<Box<NativeRequest>>,
    /// The body to send instead, if the endpoint has a wire format of its own.
    pub(crate) native_call: Option<Box<NativeCall>>,
    /// The provider that stores the objects that the request names, if it names any.
    pub(crate) stored_at: Option<Name>,
}

/// Decodes a request to this endpoint, and sets its deadline.
///
/// # Errors
/// An option header or the body is invalid, the body names an unknown stored object, or the node is overloaded.
pub(crate) async fn parse(
    services: &Services,
    endpoint: &Endpoint,
    exchange: &mut ExchangeGuard,
    Authenticated { key, mut head, body }: Authenticated,
) -> Result<Parsed, RequestError> {
    let Services { node, limits, .. } = services;
    let Endpoint { api, operation, format, .. } = *endpoint;
    let mut options = RequestOptions::read(&head.headers, limits)?;
    exchange.set_timeout(options.timeout);
    let body = if format == BodyFormat::GeminiCount {
        quorate_dialect::operations::unwrap_count_request(body)
    } else {
        body
    };
    let mut json = index(exchange, &body)?;
    let mut directives =
        read_directives(node, endpoint, exchange, (&head.headers, &mut json), limits.body_bytes_max)?;
    if directives.as_ref().is_some_and(|it| it.original_body.is_some()) {
        exchange.cover_json(&json)?;
    }
    if api == ClientApi::Responses
        && let Some(resolved) = Box::pin(resolve_references(services, exchange, &key, &json)).await?
    {
        json = index(exchange, &resolved)?;
    }
    // Image generation has its own stream events, but its requests name files as chat requests do.
    let id_api = if operation == Operation::Images { ClientApi::OpenAi } else { api };
    let (mut body, stored_at) = if format == BodyFormat::Interaction {
        interaction::open_ids(node, &key, &json)?
    } else {
        stored_id_mapping::open_in_body(node, id_api, &key, json)?
    };
    let mut decoded = decode(endpoint, &head.headers, &body);
    if mixed_chat::may_apply(endpoint, exchange, decoded.as_ref().ok().map(|it| &it.0))
        && let Some(chat) = mixed_chat::rewrite(&body, &mut directives)?
    {
        body = index(exchange, &chat)?;
        decoded = decode(endpoint, &head.headers, &body);
    }
    let (inference, native, native_call) = decoded?;
    if native_call.is_some() {
        // These endpoints take no output limit, so the whole output must be covered.
        options.output_tokens_min = Tokens::new(u64::MAX);
    }
    exchange.is_stream = inference.is_stream();
    if exchange.is_stream {
        copy_values(&mut head.headers);
    }
    let body = body.bytes().clone();
    Ok(Parsed { key, head, body, options, directives, inference, native, native_call, stored_at })
}

/// Decodes a line of a stored batch file, whose ids are already the provider's. Release 0.3.0 has left the gateway's
/// own fields in its files.
pub(super) fn parse_stored(
    Services { node, limits, .. }: &Services,
    endpoint: &Endpoint,
    exchange: &mut ExchangeGuard,
    Authenticated { key, head, body }: Authenticated,
) -> Result<Parsed, RequestError> {
    let (options, bytes_max) = (RequestOptions::read(&head.headers, limits)?, limits.body_bytes_max);
    let mut json = JsonBody::new(body);
    let directives = read_directives(node, endpoint, exchange, (&head.headers, &mut json), bytes_max)?;
    exchange.cover_json(&json)?;
    let (inference, native, native_call) = decode(endpoint, &head.headers, &json)?;
    let body = json.bytes().clone();
    Ok(Parsed { key, head, body, options, directives, inference, native, native_call, stored_at: None })
}

/// Header values point into the connection's buffer, which a stream would otherwise keep to its end.
fn copy_values(headers: &mut HeaderMap) {
    for value in headers.values_mut() {
        if let Ok(mut copy) = HeaderValue::from_bytes(value.as_bytes()) {
            copy.set_sensitive(value.is_sensitive());
            *value = copy;
        }
    }
}

/// Validates a body, and claims the memory for decoding it.
fn index(exchange: &mut ExchangeGuard, body: &Bytes) -> Result<JsonBody, RequestError> {
    let json = JsonBody::new(body.clone());
    exchange.cover_json(&json)?;
    Ok(json)
}

/// Replaces the body of a request that the gateway has edited.
///
/// # Errors
/// The new body is invalid.
pub(super) fn replace_body(
    endpoint: &Endpoint,
    request: &mut Admitted,
    body: Bytes,
) -> Result<(), RequestError> {
    replace_json(endpoint, request, &JsonBody::new(body))
}

/// Does the same for the body that guardrails have made of the request's own.
pub(super) fn replace_screened(
    endpoint: &Endpoint,
    request: &mut Admitted,
    screened: &HashedRequest,
) -> Result<(), RequestError> {
    let decoded = request.inference.as_chat().zip(request.native.as_deref());
    let Some((chat, native)) = decoded.and_then(|it| screened.decode_from(it)) else {
        return replace_json(endpoint, request, screened.body());
    };
    request.body = native.body().clone();
    (request.inference, request.native) = (Inference::Chat(chat), Some(Box::new(native)));
    Ok(())
}

fn replace_json(endpoint: &Endpoint, request: &mut Admitted, body: &JsonBody) -> Result<(), RequestError> {
    (request.inference, request.native, request.native_call) =
        decode(endpoint, request.payer.headers.expose(), body)?;
    request.body = body.bytes().clone();
    Ok(())
}

type Decoded = (Inference, Option<Box<NativeRequest>>, Option<Box<NativeCall>>);

#[inline]
fn decode(endpoint: &Endpoint, headers: &HeaderMap, body: &JsonBody) -> Result<Decoded, RequestError> {
    let Endpoint { api, operation, ref address, format } = *endpoint;
    let decode = |api, body: &JsonBody| Inference::decode(api, operation, (headers, body, address));
    // A native call is bounded and routed through a view of it as the ordinary operation.
    let ((inference, native), native_call) = match format {
        BodyFormat::Standard | BodyFormat::GeminiCount => (decode(api, body)?, None),
        BodyFormat::Interaction => {
            let (request, native) = decode_interaction(body)?;
            ((Inference::Chat(request), native), None)
        }
        BodyFormat::Compaction => {
            let (view, call) = Compaction::parse(body.bytes())?;
            (decode(ClientApi::Responses, &JsonBody::new(view))?, Some(NativeCall::Compaction(call)))
        }
        BodyFormat::GeminiEmbed(method) => {
            let (view, call) = EmbedContent::parse(method, &address.model, body.bytes())?;
            (decode(ClientApi::OpenAi, &JsonBody::new(view))?, Some(NativeCall::GeminiEmbed(call)))
        }
    };
    Ok((inference, native.map(Box::new), native_call.map(Box::new)))
}
