//! Rules for chat completions: OpenAI, Azure, DeepSeek, Mistral, Groq, xAI and OpenRouter.

use super::api_and_vendor_enums::Vendor;
use super::json_accessors::{among, first_set, is_base64, is_name, list, outside, text, unknown_key};
use super::model_family::{Family, Model};
use super::rule_and_rejection_types::{Checked, Request, rules};
use super::{openai_shared_request_rules, reasoning_signature};
use serde_json::Value;

rules! {
    NO_MESSAGES "chat.no_messages" "openai SDK: CompletionCreateParams.messages"
        "Invalid 'messages': empty array. Expected an array with minimum length 1." code "empty_array";
    CALL_WITHOUT_RESULT "chat.call_without_result" "github.com/QwenLM/qwen-code/issues/869"
        "An assistant message with 'tool_calls' must be followed by tool messages responding to each \
         'tool_call_id'. The following tool_call_ids did not have response messages: {found}";
    RESULT_WITHOUT_CALL "chat.result_without_call" "github.com/qwersyk/Newelle/issues/425"
        "Messages with role 'tool' must be a response to a preceding message with 'tool_calls'";
    RESPONSES_ONLY "chat.responses_only" "LiteLLM's model list: mode"
        "This model is only supported in v1/responses and not in v1/chat/completions.";
    LIMIT_NAME "chat.limit_name" "openai SDK: CompletionCreateParams.max_tokens"
        "Unsupported parameter: 'max_tokens' is not supported with this model. Use 'max_completion_tokens' \
         instead." code "unsupported_parameter";
    LIMIT "chat.output_limit" "LiteLLM's model list: max_output_tokens"
        "max_tokens is too large: {found}. This model supports at most {} completion tokens."
        code "invalid_value";
    TOOLS_WITH_EFFORT "chat.tools_with_effort" "github.com/genkit-ai/genkit/pull/6303"
        "Function tools with reasoning_effort are not supported for {} in /v1/chat/completions. To use \
         function tools, use /v1/responses or set reasoning_effort to 'none'.";
    NEEDS_TOOLS "chat.needs_tools" "github.com/openai/swarm/issues/30"
        "Invalid value for '{found}': '{found}' is only allowed when 'tools' are specified.";
    STOP_UNSUPPORTED "chat.stop_unsupported" "github.com/bolna-ai/bolna/pull/1019"
        "Unsupported parameter: 'stop' is not supported with this model." code "unsupported_parameter";
    STOP_COUNT "chat.stop_count" "openai SDK: CompletionCreateParams.stop"
        "Invalid 'stop': array too long. Expected an array with maximum length 4."
        code "array_above_max_length";
    WEB_SEARCH "chat.web_search" "recording: test_openai_web_search_tool_model_not_supported"
        "Web search options not supported with this model.";
    CALL_ID "chat.call_id" "github.com/vercel/ai/issues/5171"
        "Invalid 'messages[{}].tool_calls[{}].id': string too long. Expected a string with maximum length \
         40, but got a string with length {} instead." code "string_above_max_length";
    NULL_CONTENT "chat.null_content" "openai SDK: ChatCompletionAssistantMessageParam.content"
        "Invalid value for 'content': expected a string, got null.";
    PART_TYPE "chat.part_type"
        "recording: test_multimodal_tool_return_matrix (audio, openai_chat); openai SDK"
        "Invalid 'messages[{}]'. Content blocks are expected to be either text or image_url type."
        code "invalid_value";
    SYSTEM_ROLE "chat.system_role" "recording: test_openai_o1_mini_system_role"
        "Unsupported value: 'messages[{}].role' does not support '{}' with this model."
        code "unsupported_value";

    DEEPSEEK_ROLE "deepseek.role" "github.com/earendil-works/pi/issues/1048"
        "Failed to deserialize the JSON body into the target type: messages[{}].role: unknown variant `{}`, \
         expected one of `system`, `user`, `assistant`, `tool`";
    DEEPSEEK_PART "deepseek.part_type" "github.com/rikkahub/rikkahub/issues/1433"
        "Failed to deserialize the JSON body into the target type: messages[{}]: unknown variant `{found}`, \
         expected `text`";
    DEEPSEEK_FORMAT "deepseek.json_schema" "github.com/browser-use/browser-use/pull/215"
        "response_format.type `json_schema` is unavailable now";
    DEEPSEEK_FORCED "deepseek.forced_tool" "github.com/deepseek-ai/DeepSeek-V3/issues/1376"
        "Thinking mode does not support this tool_choice";
    DEEPSEEK_LIMIT "deepseek.output_limit" "github.com/nickscamara/open-deep-research/issues/19"
        "Invalid max_tokens value, the valid range of max_tokens is [1, {}]";
    DEEPSEEK_REASONING "deepseek.reasoning_missing" "github.com/danny-avila/LibreChat/issues/12836"
        "The `reasoning_content` in the thinking mode must be passed back to the API.";

    MISTRAL_FIELD "mistral.unknown_field"
        "mistralai SDK: ChatCompletionRequest; github.com/charmbracelet/crush/issues/1590"
        "{}{found}: Extra inputs are not permitted";
    MISTRAL_CALL_ID "mistral.call_id" "mistral-common: MistralRequestValidator"
        "Tool call id was {} but must be a-z, A-Z, 0-9, with a length of 9.";
    MISTRAL_TOOL_NAME "mistral.tool_name" "mistral-common: MistralRequestValidator"
        "Function name was {} but must be a-z, A-Z, 0-9, or contain underscores and dashes, with a maximum \
         length of 64.";
    MISTRAL_ORDER "mistral.role_order" "mistral-common: MistralRequestValidator"
        "Unexpected role '{}' after role '{}'";
    MISTRAL_LAST "mistral.last_role" "mistral-common: MistralRequestValidator"
        "Expected last role User or Tool (or Assistant with prefix) for serving but got {}";
    MISTRAL_EMPTY "mistral.empty_assistant" "mistral-common: MistralRequestValidator"
        "Assistant message must have either content or tool_calls, but not none.";

    GROQ_FIELD "groq.unknown_field"
        "groq SDK: CompletionCreateParams; github.com/SimonSchubert/Kai/issues/265"
        "{}property '{found}' is unsupported";
    GROQ_CHOICES "groq.choices" "groq SDK: CompletionCreateParams.n"
        "'n' : number must be at most 1";

    XAI_PARAMETER "xai.parameter"
        "github.com/miaoxworld/NativeTavern/issues/83; github.com/BerriAI/litellm/pull/16265"
        "Model {} does not support parameter {found}.";

    DETAILS_MISSING "openrouter.reasoning_missing" "github.com/massgen/MassGen/issues/624"
        "Gemini models require OpenRouter reasoning details to be preserved in each request. Upstream error: \
         Function call is missing a thought_signature in functionCall parts.";
    DETAILS_INVALID "openrouter.signature_invalid" "github.com/massgen/MassGen/issues/665"
        "{}";
}

const MISTRAL_FIELDS: &str = "model messages temperature top_p max_tokens stream stop random_seed metadata \
    response_format tools tool_choice presence_penalty frequency_penalty min_tokens repetition_penalty top_k \
    logprobs top_logprobs prompt_logprobs top_prompt_logprobs n prediction parallel_tool_calls \
    reasoning_effort prompt_mode guardrails prompt_cache_key service_tier watermarking safe_prompt";

/// The SDK lacks `stream_options`, but no source shows that Groq rejects it.
const GROQ_FIELDS: &str = "messages model citation_options compound_custom disable_tool_validation documents \
    exclude_domains frequency_penalty function_call functions include_domains include_reasoning logit_bias \
    logprobs max_completion_tokens max_tokens metadata n parallel_tool_calls presence_penalty \
    reasoning_effort reasoning_format response_format search_settings seed service_tier stop store stream \
    stream_options temperature tool_choice tools top_logprobs top_p user";

pub(super) fn check(request: &Request<'_>) -> Checked {
    let messages = list(&request.body["messages"]);
    NO_MESSAGES.require(!messages.is_empty(), &[])?;
    pairing(messages)?;
    match request.vendor {
        Vendor::OpenAi | Vendor::Azure => {
            openai_parameters(request)?;
            openai_tools(request)?;
            messages
                .iter()
                .enumerate()
                .try_for_each(|(index, each)| openai_message(request.model, index, each))
        }
        Vendor::DeepSeek => deepseek(request, messages),
        Vendor::Mistral => mistral(request.body, messages),
        Vendor::Groq => groq(request.body, messages),
        Vendor::Xai => xai(request),
        Vendor::OpenRouter => openrouter(request.model, messages),
        Vendor::Compatible | Vendor::Anthropic | Vendor::Gemini => Ok(()),
        Vendor::Vertex | Vendor::Bedrock | Vendor::Cohere => Ok(()),
    }
}

/// Checks that the results of a message's calls follow it at once, and that each result has a call.
pub(super) fn pairing(messages: &[Value]) -> Checked {
    let mut open: Vec<&str> = Vec::new();
    for message in messages {
        if message["role"] == "tool" {
            let position = open.iter().position(|id| message["tool_call_id"] == *id);
            RESULT_WITHOUT_CALL.require(position.map(|position| open.remove(position)).is_some(), &[])?;
        } else {
            CALL_WITHOUT_RESULT.forbid(open.first(), &[])?;
            open.extend(calls(message).iter().map(|call| text(&call["id"])));
        }
    }
    CALL_WITHOUT_RESULT.forbid(open.first(), &[])
}

fn calls(message: &Value) -> &[Value] {
    list(&message["tool_calls"])
}

fn openai_parameters(request: &Request<'_>) -> Checked {
    let Request { vendor, model, body, .. } = *request;
    let is_azure_field =
        |name: &&str| vendor == Vendor::Azure && among(name, "data_sources user_security_context");
    openai_shared_request_rules::UNKNOWN_FIELD.forbid(
        unknown_key(body, openai_shared_request_rules::CHAT_FIELDS).filter(|name| !is_azure_field(name)),
        &[],
    )?;
    let is_reasoner = model.is_openai_reasoner();
    RESPONSES_ONLY.require(!(is_reasoner && model.has("-pro codex deep-research")), &[])?;
    LIMIT_NAME.require(!is_reasoner || body["max_tokens"].is_null(), &[])?;
    let limit = body["max_completion_tokens"].as_u64().or(body["max_tokens"].as_u64());
    let limits = [("gpt-4o", 16_384), ("gpt-4.1", 32_768), ("gpt-5 gpt-6", 128_000)];
    if let Some((_, max)) = limits.iter().find(|(names, _)| model.has(names)) {
        LIMIT.forbid(limit.filter(|limit| limit > max), &[max])?;
    }
    openai_shared_request_rules::parameters(request, "reasoning_effort", &body["reasoning_effort"])?;
    let is_max = body["reasoning_effort"] == "max" && model.is(Family::Gpt, 600..);
    openai_shared_request_rules::EFFORT.require(!is_max, &[&"reasoning_effort", &"max"])?;
    let takes_stop = !is_reasoner || model.has("o1 o3-mini") || body["reasoning_effort"] == "none";
    STOP_UNSUPPORTED.require(takes_stop || body["stop"].is_null(), &[])?;
    let may_search = model.has("search") || model.family == Family::Other;
    WEB_SEARCH.require(may_search || body["web_search_options"].is_null(), &[])?;
    STOP_COUNT.require(list(&body["stop"]).len() <= 4, &[])?;
    openai_shared_request_rules::format(&body["response_format"]["json_schema"])
}

fn openai_tools(request: &Request<'_>) -> Checked {
    let Request { model, body, .. } = *request;
    let (tools, effort) = (list(&body["tools"]), &body["reasoning_effort"]);
    if tools.is_empty() {
        return NEEDS_TOOLS.forbid(first_set(body, "tool_choice parallel_tool_calls"), &[]);
    }
    // GPT-5.4 and 5.5 reject only an explicit effort.
    let is_limited = model.is(Family::Gpt, 506..) || (model.is(Family::Gpt, 504..) && !effort.is_null());
    for (index, tool) in tools.iter().enumerate().filter(|(_, tool)| tool["type"] != "custom") {
        TOOLS_WITH_EFFORT.require(!(is_limited && model.openai_thinks(effort)), &[&model.name])?;
        openai_shared_request_rules::function(&format!("tools[{index}].function"), &tool["function"])?;
    }
    Ok(())
}

fn openai_message(model: &Model, index: usize, message: &Value) -> Checked {
    let role = text(&message["role"]);
    SYSTEM_ROLE.require(!(model.has("o1-mini") && among(role, "system developer")), &[&index, &role])?;
    let has_content = first_set(message, "content function_call audio refusal").is_some();
    NULL_CONTENT.require(has_content || !calls(message).is_empty(), &[])?;
    for (position, call) in calls(message).iter().enumerate() {
        let length = text(&call["id"]).len();
        CALL_ID.require(length <= 40, &[&index, &position, &length])?;
    }
    let takes_audio = model.has("audio") || model.family == Family::Other;
    let types = match role {
        "user" if takes_audio => "text image_url file input_audio",
        "user" => "text image_url file",
        "assistant" => "text refusal",
        _ => "text",
    };
    for (position, part) in list(&message["content"]).iter().enumerate() {
        PART_TYPE.require(among(text(&part["type"]), types), &[&index])?;
        let path = format!("messages[{index}].content[{position}]");
        openai_shared_request_rules::media(&path, &part["image_url"]["url"])?;
        openai_shared_request_rules::media(&path, &part["file"]["file_data"])?;
        openai_shared_request_rules::BASE64
            .require(part["input_audio"]["data"].as_str().is_none_or(is_base64), &[&path])?;
    }
    Ok(())
}

fn deepseek(request: &Request<'_>, messages: &[Value]) -> Checked {
    let Request { model, body, .. } = *request;
    for (index, message) in messages.iter().enumerate() {
        let role = text(&message["role"]);
        DEEPSEEK_ROLE.require(among(role, "system user assistant tool latest_reminder"), &[&index, &role])?;
        let other =
            list(&message["content"]).iter().map(|part| text(&part["type"])).find(|kind| *kind != "text");
        DEEPSEEK_PART.forbid(other.filter(|_| !model.has("vision deepseek-flash")), &[&index])?;
    }
    DEEPSEEK_FORMAT.require(body["response_format"]["type"] != "json_schema", &[])?;
    let limits = [("deepseek-chat", 8_192), ("deepseek-reasoner", 65_536), ("deepseek-v4", 393_216)];
    if let Some((_, max)) = limits.iter().find(|(name, _)| model.has(name)) {
        DEEPSEEK_LIMIT.require(body["max_tokens"].as_u64().is_none_or(|limit| limit <= *max), &[max])?;
    }
    if !model.deepseek_thinks(body) {
        return Ok(());
    }
    DEEPSEEK_FORCED.require(body["tool_choice"] != "required" && !body["tool_choice"].is_object(), &[])?;
    // DeepSeek accepts any text here, even an empty one.
    let has_reasoning =
        |message: &Value| calls(message).is_empty() || message["reasoning_content"].is_string();
    DEEPSEEK_REASONING.require(messages.iter().all(has_reasoning), &[])
}

fn mistral(body: &Value, messages: &[Value]) -> Checked {
    MISTRAL_FIELD.forbid(unknown_key(body, MISTRAL_FIELDS), &[&""])?;
    for name in list(&body["tools"]).iter().filter_map(|tool| tool["function"]["name"].as_str()) {
        MISTRAL_TOOL_NAME.require(is_name(name, "_-", 64), &[&name])?;
    }
    let mut previous = "system";
    for (index, message) in messages.iter().enumerate() {
        let role = text(&message["role"]);
        let fields = match role {
            "assistant" => "role content tool_calls prefix",
            "tool" => "role content tool_call_id name",
            _ => "role content",
        };
        MISTRAL_FIELD.forbid(unknown_key(message, fields), &[&format_args!("messages.{index}.{role}.")])?;
        let may_follow =
            among(role, "user assistant tool") || (role == "system" && among(previous, "system user"));
        MISTRAL_ORDER.require(may_follow, &[&role, &previous])?;
        let is_empty = text(&message["content"]).is_empty() && list(&message["content"]).is_empty();
        MISTRAL_EMPTY.require(role != "assistant" || !is_empty || !calls(message).is_empty(), &[])?;
        for id in calls(message).iter().map(|call| text(&call["id"])) {
            MISTRAL_CALL_ID.require(id.len() == 9 && is_name(id, "", 9), &[&id])?;
        }
        previous = role;
    }
    let is_prefix = messages.last().is_some_and(|last| last["prefix"] == true);
    MISTRAL_LAST.require(previous != "assistant" || is_prefix, &[&previous])
}

fn groq(body: &Value, messages: &[Value]) -> Checked {
    GROQ_FIELD.forbid(unknown_key(body, GROQ_FIELDS), &[&""])?;
    GROQ_CHOICES.forbid(outside(&body["n"], 1.0, 1.0), &[])?;
    for (index, message) in messages.iter().enumerate() {
        let unknown =
            unknown_key(message, "role content name reasoning function_call tool_calls tool_call_id");
        GROQ_FIELD.forbid(unknown, &[&format_args!("'messages.{index}' : ")])?;
    }
    Ok(())
}

fn xai(request: &Request<'_>) -> Checked {
    let Request { model, body, .. } = *request;
    let rejects_penalties = model.is(Family::Grok, 400..) || model.has("grok-3-mini");
    let rejects_effort = model.is(Family::Grok, 400..=401) || model.has("non-reasoning");
    let parameters = [
        ("presence_penalty", "presencePenalty", rejects_penalties),
        ("frequency_penalty", "frequencyPenalty", rejects_penalties),
        ("reasoning_effort", "reasoningEffort", rejects_effort),
    ];
    let rejected = parameters.iter().find(|(name, _, is_rejected)| *is_rejected && !body[*name].is_null());
    XAI_PARAMETER.forbid(rejected.map(|(_, spelling, _)| spelling), &[&model.name])
}

/// Checks the reasoning that OpenRouter passes on to the model's maker. It adapts or drops all other
/// parameters itself.
fn openrouter(model: &Model, messages: &[Value]) -> Checked {
    let turn_start = messages.iter().rposition(|message| message["role"] == "user").unwrap_or(0);
    let upstream_error = match model.family {
        Family::Claude => "Invalid `signature` in `thinking` block",
        Family::Gemini => "Corrupted thought signature.",
        Family::Gpt | Family::OSeries | Family::Grok | Family::Other => {
            "The encrypted content could not be verified."
        }
    };
    for (index, message) in messages.iter().enumerate() {
        // A client may return the text in the chunks in which it was streamed, with the signature last.
        let (mut thinking, mut is_signed) = (String::new(), false);
        for detail in list(&message["reasoning_details"]) {
            thinking += text(&detail["text"]);
            let signed = detail["signature"].as_str().or(detail["data"].as_str());
            let Some(signed) = signed.filter(|signed| !signed.is_empty()) else { continue };
            let covered = if model.family == Family::Claude { thinking.as_str() } else { "" };
            // Google's placeholder passes here too, as Roo Code and Cline send it
            // (github.com/RooCodeInc/Roo-Code).
            let is_placeholder =
                model.family == Family::Gemini && signed == "skip_thought_signature_validator";
            DETAILS_INVALID.require(
                is_placeholder || reasoning_signature::is_valid(signed, Vendor::OpenRouter, model, covered),
                &[&upstream_error],
            )?;
            (thinking, is_signed) = (String::new(), true);
        }
        let needs_signature =
            model.is(Family::Gemini, 300..) && index > turn_start && !calls(message).is_empty();
        DETAILS_MISSING.require(is_signed || !needs_signature, &[])?;
    }
    Ok(())
}
