//! Fits a chat completion request to a provider of the same API.

use super::shared::{
    CallIds, add_cache_mark, effort, has_token, may_have_tokens, mentions, needs_cache_marks,
};
use crate::chat::request::splice_model_and_limit::OutputLimitField;
use crate::fit_request_to_model::params::forces_tool;
use crate::fit_request_to_model::reasoning_history::unsigned_detail;
use crate::fit_request_to_model::target_and_dropped_fields::Fit;
use crate::fit_request_to_model::thinking::Mode;
use crate::wire::editable_json::Json;
use crate::wire::request_error::Untranslatable;
use quorate_domain::ReasoningHistory;

/// The message fields in which other providers return reasoning state.
const REASONING_FIELDS: [&str; 5] =
    ["extra_content", "reasoning", "reasoning_content", "reasoning_details", "thinking_blocks"];

/// Those of them that list signed blocks.
const SIGNED_FIELDS: [&str; 2] = ["reasoning_details", "thinking_blocks"];

/// The message fields of OpenAI's responses and SDKs that clients send back, mostly as `null`.
const ECHOED_FIELDS: [&str; 3] = ["audio", "function_call", "refusal"];

pub(super) fn fit(
    fit: &mut Fit<'_>,
    request: &mut Json<'_>,
    limit_field: OutputLimitField,
) -> Result<(), Untranslatable> {
    if fit.rules.names_model() {
        if fit.may_stop_thinking(request) && forces_tool(request) {
            Mode::Off.write(request);
        }
        // Models with their own `thinking` parameter can be forced once it is off.
        let is_off = Mode::of(request.get("thinking")) == Mode::Off;
        fit.check_forced_tool(!is_off && forces_tool(request))?;
        let thinking = effort(fit, Some(request), "reasoning_effort");
        fit.sampling(request, thinking.is_on(&fit.rules), true);
        fit.stop_sequences(request, "stop");
        if limit_field == OutputLimitField::MaxCompletionTokens
            && let Some(limit) = request.remove("max_tokens")
            && request.get("max_completion_tokens").is_none()
        {
            request.set("max_completion_tokens", limit);
        }
    }
    reasoning_history(fit, request);
    if let Some(mut ids) = CallIds::needed(fit, request, "tool_call_id") {
        for message in request.items_of("messages") {
            message.items_of("tool_calls").for_each(|call| ids.rewrite_call(call));
            ids.rewrite_result(message, "tool_call_id");
        }
    }
    if needs_cache_marks(fit, request) {
        let mut messages = request.items_of("messages");
        let (last, first) = (messages.next_back(), messages.next());
        let system = first.and_then(|first| first.is("role", "system").then_some(first));
        system.into_iter().chain(last).for_each(|message| add_cache_mark(message, "content"));
    }
    Ok(())
}

fn reasoning_history(fit: &mut Fit<'_>, request: &mut Json<'_>) {
    let history = fit.rules.get(|rules| rules.reasoning_history);
    let takes_reasoning = history == Some(ReasoningHistory::ReasoningOnly);
    let is_rejected = takes_reasoning || history == Some(ReasoningHistory::Rejected);
    let is_required = history == Some(ReasoningHistory::ReasoningContentRequired);
    let needs_details = history == Some(ReasoningHistory::ReasoningDetailsRequired);
    if !(is_rejected
        || fit.drops_signatures
        || ((is_required || needs_details) && mentions(request, "tool_calls"))
        || may_have_tokens(request))
    {
        return;
    }
    for message in request.items_of("messages") {
        let unusable = SIGNED_FIELDS.map(|field| {
            let has_tokens = message.items_of(field).any(|block| has_token(block, "signature"));
            (has_tokens || fit.drops_signatures).then_some(field)
        });
        for field in REASONING_FIELDS
            .into_iter()
            .filter(|field| !(takes_reasoning && *field == "reasoning"))
            .filter(|field| is_rejected || unusable.contains(&Some(field)))
        {
            let in_calls = message.items_of("tool_calls").filter_map(|call| call.remove(field)).count();
            fit.ignore_if(message.remove(field).is_some() || in_calls > 0, &format!("messages.{field}"));
        }
        if is_rejected {
            remove_echoed_fields(message);
        }
        if is_required && message.get("tool_calls").is_some() && message.get("reasoning_content").is_none() {
            message.set("reasoning_content", Json::string(" "));
        }
        let first_call = message.items_of("tool_calls").next().and_then(|call| call.text_at("id"));
        if let Some(id) = first_call.filter(|_| needs_details && message.get("reasoning_details").is_none()) {
            message.set("reasoning_details", Json::literal(format!("[{}]", unsigned_detail(&id))));
        }
    }
}

/// Removes what a client copied from a response and no model reads, for a provider that rejects unknown fields.
fn remove_echoed_fields(message: &mut Json<'_>) {
    for field in ECHOED_FIELDS {
        if message.get(field).is_none() {
            message.remove(field);
        }
    }
    message.remove("annotations");
    message.remove("parsed");
    for function in message.items_of("tool_calls").filter_map(|call| call.get("function")) {
        function.remove("parsed_arguments");
    }
}
