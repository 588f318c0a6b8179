//! Rules that depend on the version of Claude: sampling, thinking, effort, limits and signatures.
//!
//! They read a Messages request, and hold at every vendor that serves Claude.

use super::json_accessors::{among, list, outside, text};
use super::model_family::{Family::Claude, Model};
use super::reasoning_signature;
use super::rule_and_rejection_types::{Checked, Request, rules};
use serde_json::Value;

rules! {
    SAMPLING "claude.sampling" "platform.claude.com/docs/en/about-claude/models/whats-new-claude-4-7"
        "`{found}` is deprecated for this model.";
    TEMPERATURE "claude.temperature_range" "botocore: bedrock-runtime InferenceConfiguration.temperature"
        "temperature: range: 0..1";
    BOTH "claude.temperature_and_top_p" "github.com/OpenHands/software-agent-sdk/issues/1945"
        "`temperature` and `top_p` cannot both be specified for this model. Please use only one.";
    LIMIT "claude.output_limit" "LiteLLM's model list: max_output_tokens"
        "max_tokens: {found} > {}, which is the maximum allowed number of output tokens for {}";
    ADAPTIVE "claude.thinking_adaptive" "github.com/docker/docker-agent/issues/3381"
        "adaptive thinking is not supported on this model";
    MODE "claude.thinking_mode"
        "github.com/sausheong/harness/pull/2; LiteLLM's model list: thinking_always_on"
        "\"thinking.type.{}\" is not supported for this model. Use \"thinking.type.adaptive\" and \
         \"output_config.effort\" to control thinking behavior.";
    BUDGET_MIN "claude.budget_min" "anthropic SDK: ThinkingConfigEnabledParam.budget_tokens"
        "thinking.enabled.budget_tokens: Input should be greater than or equal to 1024";
    BUDGET_MAX "claude.budget_max" "anthropic SDK: ThinkingConfigEnabledParam.budget_tokens"
        "`max_tokens` must be greater than `thinking.budget_tokens`.";
    THINKING_SAMPLING "claude.thinking_sampling" "github.com/LostRuins/lite.koboldai.net/issues/108"
        "`{found}` may only be set to its default when thinking is enabled.";
    THINKING_FORCED "claude.thinking_forced_tool" "github.com/mastra-ai/mastra/issues/7507"
        "Thinking may not be enabled when tool_choice forces tool use.";
    FORCED "claude.forced_tool" "LiteLLM's model list: supports_forced_tool_use"
        "tool_choice: type \"tool\" and \"any\" are not supported for this model.";
    EFFORT "claude.effort" "github.com/docker/docker-agent/issues/3381"
        "This model does not support the effort parameter.";
    EFFORT_LEVEL "claude.effort_level"
        "recording: test_anthropic_explicit_effort_xhigh_unsupported_model_errors"
        "This model does not support effort level '{}'. Supported levels: {}.";
    PREFILL "claude.prefill" "github.com/cortexkit/magic-context/issues/511"
        "This model does not support assistant message prefill. The conversation must end with a user \
         message.";
    THINKING_MISSING "claude.thinking_missing" "github.com/anomalyco/opencode/issues/3077"
        "messages.{}.content.0.type: Expected `thinking` or `redacted_thinking`, but found `{}`. When \
         `thinking` is enabled, a final `assistant` message must start with a thinking block (preceeding the \
         lastmost set of `tool_use` and `tool_result` blocks).";
    SIGNATURE_MISSING "claude.signature_missing" "github.com/langchain-ai/langchain/pull/29971"
        "messages.{}.content.{}.thinking.signature: Field required";
    SIGNATURE "claude.signature_invalid" "github.com/lbjlaq/Antigravity-Manager/issues/498"
        "messages.{}.content.{}: Invalid `{}` in `{}` block";
}

/// Checks the parameters. With `is_interleaved`, the thinking budget may exceed the output limit.
pub(super) fn parameters(request: &Request<'_>, is_interleaved: bool) -> Checked {
    let Request { model, body, .. } = *request;
    let (mode, limit) = (text(&body["thinking"]["type"]), body["max_tokens"].as_u64());
    sampling(model, body, mode)?;
    if model.is(Claude, 405..) {
        let max = if model.is(Claude, 406..) { 128_000 } else { 64_000 };
        LIMIT.forbid(limit.filter(|limit| *limit > max), &[&max, &model.name])?;
    }
    ADAPTIVE.require(mode != "adaptive" || !model.is(Claude, ..406), &[])?;
    MODE.require(mode != "enabled" || !model.is(Claude, 407..), &[&mode])?;
    MODE.require(mode != "disabled" || !model.claude_always_thinks(), &[&mode])?;
    let is_forced = among(text(&body["tool_choice"]["type"]), "any tool");
    FORCED.require(!(is_forced && model.claude_always_thinks() && model.is(Claude, 501..)), &[])?;
    if mode == "enabled" {
        let budget = body["thinking"]["budget_tokens"].as_u64().unwrap_or(0);
        BUDGET_MIN.require(budget >= 1024, &[])?;
        BUDGET_MAX.require(is_interleaved || limit.is_none_or(|limit| limit > budget), &[])?;
        THINKING_FORCED.require(!is_forced, &[])?;
    }
    let is_prefilled = list(&body["messages"]).last().is_some_and(is_prefill);
    PREFILL.require(!(is_prefilled && model.is(Claude, 406..)), &[])?;
    body["output_config"]["effort"].as_str().map_or(Ok(()), |level| effort(model, level))
}

/// Returns whether a last message is a prefill. A turn that a server-side tool paused is continued instead.
fn is_prefill(message: &Value) -> bool {
    let is_paused = list(&message["content"]).iter().any(|block| block["type"] == "server_tool_use");
    message["role"] == "assistant" && !is_paused
}

fn sampling(model: &Model, body: &Value, mode: &str) -> Checked {
    TEMPERATURE.forbid(outside(&body["temperature"], 0.0, 1.0), &[])?;
    let changed = |top_p_min| {
        let temperature = outside(&body["temperature"], 1.0, 1.0).map(|_| "temperature");
        let top_p = outside(&body["top_p"], top_p_min, 1.0).map(|_| "top_p");
        temperature.or(top_p).or(body["top_k"].as_f64().map(|_| "top_k"))
    };
    SAMPLING.forbid(changed(0.99).filter(|_| model.is(Claude, 407..)), &[])?;
    let has_both = !body["temperature"].is_null() && !body["top_p"].is_null();
    BOTH.require(!(has_both && model.is(Claude, 401..)), &[])?;
    THINKING_SAMPLING.forbid(changed(0.95).filter(|_| among(mode, "enabled adaptive")), &[])
}

fn effort(model: &Model, level: &str) -> Checked {
    let is_opus_4_5 = model.is(Claude, 405..=405) && model.has("opus");
    EFFORT.require(is_opus_4_5 || !model.is(Claude, ..406), &[])?;
    let levels = if is_opus_4_5 {
        "high, low, medium"
    } else if model.is(Claude, ..407) {
        "high, low, max, medium"
    } else {
        "high, low, max, medium, xhigh"
    };
    EFFORT_LEVEL.require(levels.split(", ").any(|known| known == level), &[&level, &levels])
}

/// Checks that thinking blocks come back where they must, and unchanged.
pub(super) fn signatures(request: &Request<'_>) -> Checked {
    let Request { vendor, model, body, .. } = *request;
    let messages = list(&body["messages"]);
    let has_result =
        |message: &Value| list(&message["content"]).iter().any(|block| block["type"] == "tool_result");
    let turn_start = messages.iter().rposition(|message| message["role"] == "user" && !has_result(message));
    let mut turn = messages.iter().enumerate().skip(turn_start.unwrap_or(0));
    if body["thinking"]["type"] == "enabled"
        && let Some((index, first)) = turn.find(|(_, message)| message["role"] == "assistant")
    {
        let kind = first["content"][0]["type"].as_str().unwrap_or("text");
        THINKING_MISSING.require(among(kind, "thinking redacted_thinking"), &[&index, &kind])?;
    }
    for (index, message) in messages.iter().enumerate() {
        for (position, block) in list(&message["content"]).iter().enumerate() {
            let kind = text(&block["type"]);
            let name = match kind {
                "thinking" => "signature",
                "redacted_thinking" => "data",
                _ => continue,
            };
            SIGNATURE_MISSING.require(block[name].is_string(), &[&index, &position])?;
            let is_valid =
                reasoning_signature::is_valid(text(&block[name]), vendor, model, text(&block["thinking"]));
            SIGNATURE.require(is_valid, &[&index, &position, &name, &kind])?;
        }
    }
    Ok(())
}
