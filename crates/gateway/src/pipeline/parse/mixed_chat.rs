//! Rewrites a chat request that borrows from other APIs, as Cursor's do.

use crate::error::RequestError;
use crate::request::{Directives, Endpoint, Exchange, Inference, Kind};
use quorate_dialect::internal::MixedChat;
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{ClientApi, Operation};

/// Checks whether a request may need it, by what decoding has found. `decoded` is `None` if that has failed.
#[inline]
pub(super) fn may_apply(endpoint: &Endpoint, exchange: &Exchange, decoded: Option<&Inference>) -> bool {
    decoded.is_none_or(|it| it.as_chat().is_some_and(|chat| chat.has_named_tools()))
        && endpoint.api == ClientApi::OpenAi
        && exchange.kind == Kind::Inference(Operation::Chat)
}

/// Returns the ordinary chat request that means the same, unless the body already is one.
///
/// # Errors
/// A chat request cannot express the body.
pub(super) fn rewrite(
    body: &JsonBody,
    directives: &mut Option<Box<Directives>>,
) -> Result<Option<bytes::Bytes>, RequestError> {
    let Some(MixedChat { body, free_text_tools }) = MixedChat::of(body)? else { return Ok(None) };
    if !free_text_tools.is_empty() {
        directives.get_or_insert_default().free_text_tools = free_text_tools;
    }
    Ok(Some(body))
}
