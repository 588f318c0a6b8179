//! Rules for the Responses API.

use super::json_accessors::{among, first_set, list, text, unknown_key};
use super::rule_and_rejection_types::{Checked, Request, rules};
use super::{openai_shared_request_rules, reasoning_signature};
use serde_json::Value;

rules! {
    LIMIT "responses.output_limit_min" "github.com/vectorize-io/hindsight/issues/58"
        "Invalid 'max_output_tokens': integer below minimum value. Expected a value >= 16, but got {found} \
         instead." code "integer_below_min_value";
    REQUIRED "responses.missing_field" "openai SDK: ResponseInputItemParam, FunctionToolParam"
        "Missing required parameter: '{}.{found}'." code "missing_required_parameter";
    PART_TYPE "responses.part_type" "openai SDK: ResponseInputContentParam, ResponseOutputMessageParam"
        "Invalid value: '{}'. Supported values are: {}." code "invalid_value";
    CALL_ID "responses.call_id" "github.com/AnswerDotAI/fastllm/issues/45"
        "Invalid '{}.call_id': string too long. Expected a string with maximum length 64, but got a string \
         with length {} instead." code "string_above_max_length";
    ITEM_ID "responses.item_id" "github.com/nodetool-ai/nodetool/pull/4252"
        "Invalid '{}.id': '{found}'. Expected an ID that begins with '{}'." code "invalid_value";
    CALL_WITHOUT_RESULT "responses.call_without_result" "github.com/tjardoo/openai-client/pull/124"
        "No tool output found for function call {found}.";
    RESULT_WITHOUT_CALL "responses.result_without_call" "github.com/continuedev/continue/issues/10092"
        "No tool call found for function call output with call_id {}.";
    REASONING_ALONE "responses.reasoning_alone"
        "recording: test_openai_responses_thinking_with_modified_history"
        "Item '{}' of type 'reasoning' was provided without its required following item.";
    NOT_STORED "responses.reasoning_not_stored" "github.com/anomalyco/opencode/issues/7724"
        "Item with id '{}' not found. Items are not persisted when `store` is set to false. Try again with \
         `store` set to true, or remove this item from your input.";
    ENCRYPTED "responses.signature_invalid" "github.com/openai/codex/issues/35334"
        "The encrypted content for item {} could not be verified. Reason: Encrypted content could not be \
         decrypted or parsed." code "invalid_encrypted_content";
}

/// For each type of item: the prefix of its id, and its required fields.
const ITEMS: [(&str, &str, &str); 6] = [
    ("message", "msg", "role content"),
    ("reasoning", "rs", "summary"),
    ("function_call", "fc", "call_id name arguments"),
    ("function_call_output", "", "call_id output"),
    ("custom_tool_call", "ctc", "call_id name input"),
    ("custom_tool_call_output", "", "call_id output"),
];

pub(super) fn check(request: &Request<'_>) -> Checked {
    let Request { vendor, model, body, .. } = *request;
    let items = list(&body["input"]);
    if vendor.is_openai() {
        parameters(request)?;
        items.iter().enumerate().try_for_each(|(index, each)| item(&format!("input[{index}]"), each))?;
        reasoning(body, items)?;
    }
    pairing(body, items)?;
    for item in items.iter().filter(|item| item["type"] == "reasoning") {
        let is_valid = |content| reasoning_signature::is_valid(content, vendor, model, "");
        ENCRYPTED.require(item["encrypted_content"].as_str().is_none_or(is_valid), &[&text(&item["id"])])?;
    }
    Ok(())
}

fn parameters(request: &Request<'_>) -> Checked {
    let body = request.body;
    openai_shared_request_rules::UNKNOWN_FIELD
        .forbid(unknown_key(body, openai_shared_request_rules::RESPONSES_FIELDS), &[])?;
    let unknown = unknown_key(&body["reasoning"], "context effort generate_summary mode summary");
    openai_shared_request_rules::UNKNOWN_FIELD
        .forbid(unknown.map(|name| format!("reasoning.{name}")), &[])?;
    LIMIT.forbid(body["max_output_tokens"].as_i64().filter(|limit| *limit < 16), &[])?;
    openai_shared_request_rules::parameters(request, "reasoning.effort", &body["reasoning"]["effort"])?;
    for (index, tool) in
        list(&body["tools"]).iter().enumerate().filter(|(_, tool)| tool["type"] == "function")
    {
        let path = format!("tools[{index}]");
        REQUIRED.forbid(missing(tool, "name"), &[&path])?;
        openai_shared_request_rules::function(&path, tool)?;
    }
    let format = &body["text"]["format"];
    if format["type"] == "json_schema" {
        REQUIRED.forbid(missing(format, "name schema"), &[&"text.format"])?;
    }
    openai_shared_request_rules::format(format)
}

fn missing<'a>(object: &Value, names: &'a str) -> Option<&'a str> {
    names.split(' ').find(|name| object[*name].is_null())
}

fn item(path: &str, item: &Value) -> Checked {
    let kind =
        item["type"].as_str().unwrap_or(if item["role"].is_null() { "item_reference" } else { "message" });
    let Some((_, prefix, required)) = ITEMS.iter().find(|(name, ..)| *name == kind) else { return Ok(()) };
    REQUIRED.forbid(missing(item, required), &[&path])?;
    ITEM_ID.forbid(item["id"].as_str().filter(|id| !id.starts_with(prefix)), &[&path, prefix])?;
    let length = text(&item["call_id"]).len();
    CALL_ID.require(length <= 64, &[&path, &length])?;
    if kind == "reasoning" {
        return Ok(());
    }
    let is_output = item["role"] == "assistant";
    let types =
        if is_output { "output_text refusal" } else { "input_text input_image input_file encrypted_content" };
    let parts = list(&item["content"]).iter().chain(list(&item["output"]));
    let foreign = parts
        .clone()
        .chain([item])
        .find_map(|each| first_set(each, "cache_control tool_calls reasoning_content"));
    openai_shared_request_rules::UNKNOWN_FIELD.forbid(foreign.map(|name| format!("{path}.{name}")), &[])?;
    for part in parts {
        let kind = text(&part["type"]);
        PART_TYPE.require(among(kind, types), &[&kind, &types])?;
        openai_shared_request_rules::media(path, &part["image_url"])?;
        openai_shared_request_rules::media(path, &part["file_data"])?;
    }
    Ok(())
}

/// Checks that each reasoning item can be resolved and precedes some output of the model.
fn reasoning(body: &Value, items: &[Value]) -> Checked {
    for (index, item) in items.iter().enumerate().filter(|(_, item)| item["type"] == "reasoning") {
        let Some(id) = item["id"].as_str() else { continue };
        NOT_STORED.require(body["store"] != false || item["encrypted_content"].is_string(), &[&id])?;
        let is_followed = items.get(index + 1).is_some_and(|next| next["role"] != "user");
        REASONING_ALONE.require(is_followed || body["store"] == false, &[&id])?;
    }
    Ok(())
}

fn pairing(body: &Value, items: &[Value]) -> Checked {
    let ids = |types: &str| -> Vec<&str> {
        items
            .iter()
            .filter(|item| among(text(&item["type"]), types))
            .map(|item| text(&item["call_id"]))
            .collect()
    };
    let (calls, results) =
        (ids("function_call custom_tool_call"), ids("function_call_output custom_tool_call_output"));
    CALL_WITHOUT_RESULT.forbid(calls.iter().find(|id| !results.contains(id)), &[])?;
    let has_stored_history = first_set(body, "previous_response_id conversation").is_some()
        || items.iter().any(|item| item["type"] == "item_reference");
    let searches = ids("tool_search_call");
    let has_call = |id| has_stored_history || calls.contains(id) || searches.contains(id);
    results.iter().try_for_each(|id| RESULT_WITHOUT_CALL.require(has_call(id), &[id]))
}
