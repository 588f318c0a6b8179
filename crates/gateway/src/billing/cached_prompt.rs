//! Bounds a prompt that continues one of Gemini's caches, by the size that the provider reports for that cache.

use super::token_counter::CountTimeout;
use crate::admission::{Keys, Permit};
use crate::request::{Admitted, Inference};
use crate::targets::Target;
use http::Method;
use quorate_dialect::internal::is_google_name;
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{ClientApi, Dialect, Operation, UpstreamBody, UrlParams};
use quorate_domain::{Span, Tokens};
use quorate_raw_json::RawValue;
use quorate_rules::internal::Purpose;
use serde_json::Value;
use std::collections::BTreeMap;

const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// Returns the cache's tokens plus the bound of the rest, or `None` if the request has no cache or the provider does
/// not describe it in time.
pub(super) async fn bound(
    keys: &Keys,
    request: &Admitted,
    target: &Target,
    limit: &CountTimeout<'_>,
) -> Option<Tokens> {
    let is_native = request.api == ClientApi::Gemini && target.provider.dialect() == Dialect::Gemini;
    request.inference.as_chat().filter(|chat| is_native && !chat.is_countable())?;
    let (name, rest) = split(request, target)?;
    let permit = Permit::for_model(keys, Purpose::Count, request, &target.model.spec).ok()?;
    let body = UpstreamBody::native_chunks(Vec::new(), name.into()).opaque();
    let deadline = keys.node.now().plus(Span::of(limit.timeout));
    let mut attempt = target.post(&permit, request.upstream_headers(&target.label), body, deadline);
    (attempt.method, attempt.credential) = (Method::GET, 0);
    let call = async {
        let response = target.provider.send(attempt).await.ok().filter(|it| it.status.is_success())?;
        let cache: Value =
            serde_json::from_slice(&response.body.read_to_end(RESPONSE_BYTES_MAX).await.ok()?).ok()?;
        cache["usageMetadata"]["totalTokenCount"].as_u64().map(Tokens::new)
    };
    Some(limit.wait_for(call).await?.saturating_add(rest))
}

/// Returns the provider's name for the request's cache, and the bound of the prompt without it.
fn split(request: &Admitted, target: &Target) -> Option<(String, Tokens)> {
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_slice(request.client_body()).ok()?;
    let field = fields.keys().find(|name| is_google_name(name, "cachedContent"))?.clone();
    let name: String = serde_json::from_str(fields.remove(&field)?.get()).ok()?;
    name.strip_prefix("cachedContents/").filter(|id| id.bytes().all(|byte| byte.is_ascii_alphanumeric()))?;
    let body = JsonBody::new(serde_json::to_vec(&fields).ok()?.into());
    let address = UrlParams { model: request.model().to_owned(), is_stream: false };
    let input = (request.payer.headers.expose(), &body, &address);
    let (mut rest, native) = Inference::decode(ClientApi::Gemini, Operation::Chat, input).ok()?;
    rest.bound_for(Dialect::Gemini, native.as_ref());
    rest.set_terms(*request.inference.as_chat()?.bound_options());
    Some((name, rest.prompt_by_bytes(&target.model.spec).ok()?))
}
