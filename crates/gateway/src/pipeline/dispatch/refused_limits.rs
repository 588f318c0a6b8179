//! Serves a provider that refuses a limit which the gateway has added for a budget, as ChatGPT's backend does.
//!
//! The attempt is repeated without the limit, and with a bound that does not rely on it.

use super::state::DispatchState;
use crate::request::ProviderFault;
use axum::response::Response;
use quorate_domain::Tokens;
use std::sync::Arc;

/// The words with which providers say that they do not know a field.
const REFUSALS: [&str; 5] = ["not permitted", "not supported", "unknown", "unrecognized", "unsupported"];

/// Notes the added limit that this response refuses. Returns whether there is a new one.
pub(super) fn note(state: &mut DispatchState<'_>, rejection: &Response) -> bool {
    let fault =
        rejection.extensions().get::<Arc<ProviderFault>>().filter(|it| matches!(it.status, Some(400 | 422)));
    let message = fault.and_then(|it| it.message.as_deref()).unwrap_or_default().to_ascii_lowercase();
    let refuses = |field| message.contains(field) && REFUSALS.iter().any(|word| message.contains(word));
    let request = &mut *state.request;
    let Some(chat) = request.inference.as_chat() else { return false };
    let has_added_output = chat.output_limit().is_none()
        && (state.exchange.lowered_limit.is_some() || chat.bound_options().adds_output_limit);
    let before = request.refused_limits;
    request.refused_limits.calls |= chat.imposed_calls().is_some() && refuses("max_tool_calls");
    if has_added_output && refuses("max_output_tokens") {
        // The reservation must cover the longest answer, because no limit can be sent.
        (request.refused_limits.output, request.options.output_tokens_min) = (true, Tokens::new(u64::MAX));
    }
    request.refused_limits != before
}
