//! Rules of OpenAI and Azure that chat completions and Responses share.

use super::json_accessors::{
    among, data_url, first_set, has_type, is_base64, is_name, keys, list, outside, schemas, text,
};
use super::model_family::{Family, Model};
use super::rule_and_rejection_types::{Checked, Request, rules};
use serde_json::Value;

rules! {
    UNKNOWN_FIELD "openai.unknown_field" "openai SDK: CompletionCreateParams, ResponseCreateParams"
        "Unknown parameter: '{found}'." code "unknown_parameter";
    TEMPERATURE "openai.temperature_range" "recording: test_openai_responses_model_http_error"
        "Invalid 'temperature': Expected a value >= 0 and <= 2, but got {found} instead."
        code "invalid_value";
    SAMPLING "openai.sampling" "github.com/BerriAI/litellm/pull/39631"
        "Unsupported parameter: '{found}' is not supported with this model." code "unsupported_parameter";
    EFFORT "openai.effort" "github.com/BerriAI/litellm-docs/pull/1173; LiteLLM's model list"
        "Unsupported value: '{}' does not support '{}' with this model." code "unsupported_value";
    TOOL_NAME "openai.tool_name" "openai SDK: FunctionDefinition.name"
        "Invalid '{}.name': string does not match pattern '^[a-zA-Z0-9_-]{1,64}$'." code "invalid_value";
    SCHEMA_ROOT "openai.schema_root" "github.com/langchain-ai/langchainjs/issues/9804"
        "Invalid schema for function '{}': schema must have type 'object' and not have \
         'oneOf'/'anyOf'/'allOf'/'enum'/'not' at the top level." code "invalid_function_parameters";
    SCHEMA_ITEMS "openai.schema_items" "github.com/modelscope/ms-agent/pull/610"
        "Invalid schema for {}: array schema missing items." code "invalid_function_parameters";
    SCHEMA_TYPE "openai.schema_type" "JSON Schema 2020-12: the type keyword"
        "Invalid schema for {}: '{found}' is not valid under any of the given schemas.";
    STRICT_CLOSED "openai.strict_schema_closed" "openai SDK: lib._pydantic.to_strict_json_schema"
        "Invalid schema for {}: 'additionalProperties' is required to be supplied and to be false.";
    STRICT_REQUIRED "openai.strict_schema_required" "openai SDK: lib._pydantic.to_strict_json_schema"
        "Invalid schema for {}: 'required' is required to be supplied and to be an array including every key \
         in properties. Missing '{found}'.";
    BASE64 "openai.base64" "RFC 2397; openai SDK: ResponseInputImageParam.image_url"
        "Invalid '{}'. Expected a base64-encoded data URL, but got an invalid base64-encoded value."
        code "invalid_value";
    FILE_TYPE "openai.file_type" "recording: test_multimodal_tool_return_matrix (audio, openai_responses)"
        "Invalid file data: '{}'. Expected a base64-encoded data URL with a valid file MIME type (e.g. \
         'data:text/plain;base64,SGVsbG8sIFdvcmxkIQ=='), but got unsupported MIME type '{found}'."
        code "invalid_value";
}

/// The top-level fields of a chat completion request.
pub(super) const CHAT_FIELDS: &str = "messages model audio frequency_penalty function_call functions \
    logit_bias logprobs max_completion_tokens max_tokens metadata modalities moderation n \
    parallel_tool_calls prediction presence_penalty prompt_cache_key prompt_cache_options \
    prompt_cache_retention reasoning_effort response_format safety_identifier seed service_tier stop store \
    stream stream_options temperature tool_choice tools top_logprobs top_p user verbosity \
    web_search_options";

/// The top-level fields of a Responses request. The SDK lacks `client_metadata`, which Codex sends.
pub(super) const RESPONSES_FIELDS: &str = "access_programs background background_options client_metadata \
    context_management conversation image include input instructions max_output_tokens max_tool_calls \
    metadata model moderation parallel_tool_calls previous_response_id prompt prompt_cache_key \
    prompt_cache_options prompt_cache_retention reasoning safety_identifier service_tier store stream \
    stream_options temperature text tool_choice tools top_logprobs top_p truncation user";

/// Checks the reasoning effort, which is in the field `name`, and the sampling parameters that depend on it.
pub(super) fn parameters(request: &Request<'_>, name: &str, effort: &Value) -> Checked {
    let Request { model, body, .. } = *request;
    TEMPERATURE.forbid(outside(&body["temperature"], 0.0, 2.0), &[])?;
    if let Some(effort) = effort.as_str() {
        EFFORT.require(takes_effort(model, effort), &[&name, &effort])?;
    }
    if !model.openai_thinks(effort) {
        return Ok(());
    }
    for (name, default) in
        [("temperature", 1.0), ("top_p", 1.0), ("presence_penalty", 0.0), ("frequency_penalty", 0.0)]
    {
        SAMPLING.forbid(outside(&body[name], default, default).map(|_| name), &[])?;
    }
    Ok(())
}

fn takes_effort(model: &Model, effort: &str) -> bool {
    if !model.is_openai_reasoner() {
        return !model.is(Family::Gpt, ..500);
    }
    let is_pro = model.family == Family::Gpt && model.has("-pro");
    let always_thinks = is_pro
        || model.has("astra")
        || (model.has("-sol") && model.is(Family::Gpt, 601..))
        || (model.has("codex") && model.is(Family::Gpt, ..503));
    match effort {
        "none" => model.is(Family::Gpt, 501..) && !always_thinks,
        "minimal" => model.is(Family::Gpt, 500..=500) && !always_thinks,
        "low" => !is_pro,
        "medium" => !model.has("gpt-5-pro"),
        "xhigh" => model.is(Family::Gpt, 502..) || model.has("codex-max"),
        "max" => model.is(Family::Gpt, 506..),
        other => other == "high",
    }
}

/// Checks the definition of a function, which is at `path`.
pub(super) fn function(path: &str, function: &Value) -> Checked {
    let (name, parameters) = (text(&function["name"]), &function["parameters"]);
    TOOL_NAME.require(is_name(name, "_-", 64), &[&path])?;
    let is_object = parameters["type"].is_null() || parameters["type"] == "object";
    SCHEMA_ROOT
        .require(is_object && first_set(parameters, "oneOf anyOf allOf enum not").is_none(), &[&name])?;
    let owner = format!("function '{name}'");
    let lacks_items = |schema: &&Value| has_type(schema, "array") && first_set(schema, "items").is_none();
    SCHEMA_ITEMS.require(!schemas(parameters).iter().any(lacks_items), &[&owner])?;
    schema(&owner, parameters, function["strict"] == true)
}

/// Checks a structured output format: its `name`, `schema` and `strict`.
pub(super) fn format(format: &Value) -> Checked {
    schema(
        &format!("response_format '{}'", text(&format["name"])),
        &format["schema"],
        format["strict"] == true,
    )
}

fn schema(owner: &str, root: &Value, is_strict: bool) -> Checked {
    for schema in schemas(root) {
        let is_unknown = |name: &&str| !among(name, "object array string number integer boolean null");
        SCHEMA_TYPE.forbid(schema["type"].as_str().filter(is_unknown), &[&owner])?;
        if is_strict && has_type(schema, "object") {
            STRICT_CLOSED.require(schema["additionalProperties"] == false, &[&owner])?;
            let is_optional =
                |name: &&str| !list(&schema["required"]).iter().any(|required| required == name);
            STRICT_REQUIRED.forbid(keys(&schema["properties"]).find(is_optional), &[&owner])?;
        }
    }
    Ok(())
}

/// Checks the payload of `url`, if it is a data URL.
pub(super) fn media(path: &str, url: &Value) -> Checked {
    let Some((media_type, data)) = data_url(text(url)) else { return Ok(()) };
    let is_unsupported = media_type.starts_with("audio/") || media_type.starts_with("video/");
    FILE_TYPE.forbid(is_unsupported.then_some(media_type), &[&path])?;
    BASE64.require(is_base64(data), &[&path])
}
