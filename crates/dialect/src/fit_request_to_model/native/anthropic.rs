//! Fits a Messages API request to a provider of the same API.

use super::shared::{CallIds, add_cache_mark, has_token, may_have_tokens, mentions, needs_cache_marks};
use crate::chat::request::conversation::BILLING_LINE;
use crate::fit_request_to_model::params::forces_tool;
use crate::fit_request_to_model::target_and_dropped_fields::Fit;
use crate::fit_request_to_model::thinking::{Mode, Thinking, effort_name, effort_named};
use crate::wire::editable_json::Json;
use crate::wire::request_error::Untranslatable;

pub(super) fn fit(fit: &mut Fit<'_>, request: &mut Json<'_>) -> Result<(), Untranslatable> {
    let mut is_changed = drop_foreign_thinking(fit, request);
    if fit.rules.names_model() {
        let is_forced = forces_tool(request);
        fit.check_forced_tool(is_forced)?;
        let stated = Mode::of(request.get("thinking"));
        let thinking = thinking(fit, request, is_forced);
        is_changed |= thinking.mode != stated;
        fit.sampling(request, thinking.is_on(&fit.rules), true);
        fit.stop_sequences(request, "stop_sequences");
        if !fit.rules.allows(|rules| rules.late_system_messages) {
            request.items_of("messages").for_each(system_to_user);
        }
    }
    if is_changed {
        allow_turn_without_thinking(fit, request);
    }
    if let Some(mut ids) = CallIds::needed(fit, request, "tool_use_id") {
        for block in request.items_of("messages").flat_map(|message| message.items_of("content")) {
            if block.is("type", "tool_use") {
                ids.rewrite_call(block);
            } else {
                ids.rewrite_result(block, "tool_use_id");
            }
        }
    }
    if !fit.rules.has(|rules| rules.billing_line)
        && let Some(system) = request.get("system")
        && mentions(system, BILLING_LINE)
    {
        system.retain(|block| !block.get("text").is_some_and(|text| text.raw().starts_with(BILLING_LINE)));
    }
    if needs_cache_marks(fit, request) {
        add_cache_mark(request, "system");
        request.items_of("messages").next_back().into_iter().for_each(|last| add_cache_mark(last, "content"));
    }
    Ok(())
}

/// Drops the citations and thinking blocks of other models, or all thinking after a rejected signature. Returns
/// whether it dropped any thinking.
///
/// Releases without reasoning tokens gave such blocks an empty signature, which Claude rejects too.
fn drop_foreign_thinking(fit: &mut Fit<'_>, request: &mut Json<'_>) -> bool {
    let drops_unsigned = fit.rules.has(|rules| rules.billing_line)
        && (mentions(request, r#""signature":"""#) || mentions(request, r#""signature": """#));
    let drops_all = fit.drops_signatures;
    if !(drops_all || drops_unsigned || may_have_tokens(request)) {
        return false;
    }
    let is_own = |block: &mut Json<'_>| {
        let is_rejected =
            drops_all && (block.is("type", "thinking") || block.is("type", "redacted_thinking"));
        !(is_rejected || has_token(block, "signature") || (drops_unsigned && block.is("signature", "")))
    };
    let mut has_dropped = false;
    if let Some(messages) = request.get("messages") {
        messages.retain(|message| {
            let Some(content) = message.get("content") else { return true };
            let is_edited = content.retain(is_own);
            has_dropped |= is_edited;
            let had_empty_text = content.retain(|block| {
                let is_cited = block.items_of("citations").any(|it| has_token(it, "encrypted_index"));
                fit.ignore_if(is_cited && block.remove("citations").is_some(), "messages.content.citations");
                !(is_cited && block.is("text", ""))
            });
            !((is_edited || had_empty_text) && content.is_empty())
        });
    }
    fit.ignore_if(has_dropped, "messages.thinking_blocks");
    has_dropped
}

/// Converts `thinking` and the effort to what the model takes.
fn thinking(fit: &mut Fit<'_>, request: &mut Json<'_>, is_forced: bool) -> Thinking {
    let effort = request.at(&["output_config", "effort"]).and_then(|name| effort_named(&name.text()?));
    let wanted = Thinking { mode: Mode::of(request.get("thinking")), effort };
    let Some(controls) = fit.rules.get(|rules| rules.thinking.as_deref()) else { return wanted };
    // With interleaved thinking, a client's own budget may exceed the output limit.
    let limit = request.get("max_tokens").and_then(|limit| limit.raw().parse().ok());
    let mut fitted = wanted.fitted(controls, &fit.rules, limit.filter(|_| wanted.mode == Mode::Adaptive));
    if is_forced && fitted.mode != wanted.mode && matches!(fitted.mode, Mode::Budget(_)) {
        fitted.mode = Mode::Unset;
    }
    if fitted.mode != wanted.mode {
        fitted.mode.write(request);
        fit.ignore_if(fitted.mode == Mode::Unset, "thinking");
    }
    if fitted.effort != wanted.effort {
        let mut config = request.remove("output_config").unwrap_or_else(|| Json::object([]));
        match fitted.effort {
            Some(effort) => config.set("effort", Json::string(effort_name(effort))),
            None => {
                fit.ignore_if(config.remove("effort").is_some() && !fitted.mode.is_on(), "reasoning_effort");
            }
        }
        if !config.is_empty() {
            request.set("output_config", config);
        }
    }
    fitted
}

/// Turns a system message in the conversation into a user message, without its own settings.
fn system_to_user(message: &mut Json<'_>) {
    if message.is("role", "system") {
        message.set("role", Json::string("user"));
        message.remove("output_config");
    }
}

/// With a thinking budget, Claude requires that the turn in progress began with a thinking block. If it did
/// not, thinking is turned off, along with the context edits that require it.
fn allow_turn_without_thinking(fit: &mut Fit<'_>, request: &mut Json<'_>) {
    let (mut lacks_thinking, mut follows_result) = (None, false);
    for message in request.items_of("messages") {
        let is_assistant = message.is("role", "assistant");
        let mut has = |suffix: &str| {
            message
                .items_of("content")
                .any(|it| it.text_at("type").is_some_and(|kind| kind.ends_with(suffix)))
        };
        follows_result = !is_assistant && (follows_result || has("tool_result"));
        if is_assistant {
            lacks_thinking = lacks_thinking.or(Some(!has("thinking")));
        } else if !follows_result {
            lacks_thinking = None;
        }
    }
    if lacks_thinking == Some(true) && matches!(Mode::of(request.get("thinking")), Mode::Budget(_)) {
        Mode::Unset.write(request);
        fit.ignore_if(true, "thinking");
    }
    if request.get("thinking").is_none()
        && let Some(edits) = request.at(&["context_management", "edits"])
    {
        edits.retain(|edit| !edit.text_at("type").is_some_and(|kind| kind.starts_with("clear_thinking")));
    }
}
