//! Rules for version 2 of Cohere's chat API.

use super::chat_completions_request_rules;
use super::json_accessors::{among, list, outside, text, unknown_key};
use super::rule_and_rejection_types::{Checked, Request, rules};
use serde_json::Value;

rules! {
    UNKNOWN_FIELD "cohere.unknown_field" "github.com/BerriAI/litellm/issues/24031; cohere SDK: V2Client.chat"
        "unknown field: parameter '{found}' is not a valid field. For proper usage, please refer to \
         https://docs.cohere.com/reference/chat";
    RANGE "cohere.range" "cohere SDK: V2Client.chat"
        "invalid request: {} must be between {} and {}";
    STOP_COUNT "cohere.stop_count" "cohere SDK: V2Client.chat, stop_sequences"
        "invalid request: too many stop sequences provided, the maximum is 5";
    TOOL_CHOICE "cohere.tool_choice" "cohere SDK: V2ChatRequestToolChoice"
        "invalid request: tool_choice must be one of REQUIRED, NONE";
    ROLE "cohere.role" "cohere SDK: ChatMessageV2"
        "invalid request: invalid role '{}'";
    EMPTY_MESSAGE "cohere.empty_message" "cohere SDK: ChatMessageV2"
        "invalid request: invalid message provided at index {}: must have non-empty content or tool calls.";
}

const FIELDS: &str = "model messages stream tools strict_tools documents citation_options response_format \
    safety_mode max_tokens stop_sequences temperature seed frequency_penalty presence_penalty k p logprobs \
    tool_choice thinking priority";
const RANGES: [(&str, f64, f64); 4] =
    [("p", 0.01, 0.99), ("k", 0.0, 500.0), ("frequency_penalty", 0.0, 1.0), ("presence_penalty", 0.0, 1.0)];

pub(super) fn check(request: &Request<'_>) -> Checked {
    let body = request.body;
    UNKNOWN_FIELD.forbid(unknown_key(body, FIELDS), &[])?;
    for (name, min, max) in RANGES {
        RANGE.forbid(outside(&body[name], min, max), &[&name, &min, &max])?;
    }
    STOP_COUNT.require(list(&body["stop_sequences"]).len() <= 5, &[])?;
    let choice = &body["tool_choice"];
    TOOL_CHOICE.require(choice.is_null() || among(text(choice), "REQUIRED NONE"), &[])?;
    for tool in list(&body["tools"]) {
        UNKNOWN_FIELD.forbid(unknown_key(&tool["function"], "name description parameters"), &[])?;
    }
    let messages = list(&body["messages"]);
    messages.iter().enumerate().try_for_each(|(index, each)| message(index, each))?;
    chat_completions_request_rules::pairing(messages)
}

fn message(index: usize, message: &Value) -> Checked {
    let (role, content, calls) = (text(&message["role"]), &message["content"], list(&message["tool_calls"]));
    ROLE.require(among(role, "system user assistant tool"), &[&role])?;
    UNKNOWN_FIELD
        .forbid(unknown_key(message, "role content tool_calls tool_plan citations tool_call_id"), &[])?;
    UNKNOWN_FIELD.forbid(calls.iter().find_map(|call| unknown_key(call, "id type function")), &[])?;
    let has_content = !text(content).is_empty() || list(content).iter().any(|part| part["text"] != "");
    EMPTY_MESSAGE.require(has_content || !calls.is_empty() || role == "tool", &[&index])
}
