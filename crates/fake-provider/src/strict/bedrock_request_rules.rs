//! Rules for Bedrock's Converse API. A request for Claude must also pass Anthropic's rules.

use super::anthropic_request_rules;
use super::json_accessors::{among, duplicate, is_base64, is_name, keys, list, outside, text, unknown_key};
use super::model_family::{Family, Model};
use super::rule_and_rejection_types::{Checked, Rejection, Request, rules};
use serde_json::{Map, Value, json};

rules! {
    UNKNOWN_FIELD "bedrock.unknown_field"
        "botocore: bedrock-runtime ConverseRequest, ContentBlock, ToolChoice"
        "Malformed input request: #/{}: extraneous key [{found}] is not permitted, please reformat your \
         input and try again.";
    CONSTRAINT "bedrock.constraint"
        "botocore: bedrock-runtime InferenceConfiguration, ToolConfiguration, ImageBlock"
        "1 validation error detected: Value at '{}' failed to satisfy constraint: Member must {}";
    TOOL_NAME "bedrock.tool_name" "botocore: bedrock-runtime ToolName"
        "1 validation error detected: Value '{}' at 'name' failed to satisfy constraint: Member must satisfy \
         regular expression pattern: [a-zA-Z0-9_-]{1,64}";
    CALL_ID "bedrock.call_id" "botocore: bedrock-runtime ToolUseId"
        "1 validation error detected: Value '{}' at 'toolUseId' failed to satisfy constraint: Member must \
         satisfy regular expression pattern: [a-zA-Z0-9_.:-]{1,64}";
    FIRST_ROLE "bedrock.first_role" "github.com/strands-agents/harness-sdk/issues/2085"
        "A conversation must start with a user message. Try again with a conversation that starts with a \
         user message.";
    EMPTY_MESSAGE "bedrock.empty_message" "github.com/archestra-ai/archestra/pull/4220"
        "The content field in the Message object at messages.{} is empty.";
    BLANK_TEXT "bedrock.blank_text" "github.com/earendil-works/pi/issues/4975"
        "The text field in the ContentBlock object at {} is blank. Add text to the text field, and try \
         again.";
    EMPTY_ERROR "bedrock.empty_error_result"
        "github.com/aws-samples/sample-multi-agent-orchestration-chat-on-agentcore/issues/15"
        "The content field at {}.toolResult cannot be empty when status value is error.";
    TOOL_CONFIG "bedrock.history_without_tools" "github.com/anomalyco/opencode/issues/10259"
        "The toolConfig field must be defined when using toolUse and toolResult content blocks.";
    PAIRING "bedrock.result_count" "botocore: bedrock-runtime ToolResultBlock.toolUseId"
        "Expected toolResult blocks at messages.{}.content for the following Ids: {}";
    MIXED_TURN "bedrock.mixed_turn" "github.com/browser-use/browser-use/issues/710"
        "messages.{}.content: Conversation blocks and tool result blocks cannot be provided in the same \
         turn.";
    FORCED "bedrock.forced_tool" "github.com/run-llama/llama_index/issues/19886"
        "This model doesn't support the toolConfig.toolChoice.{found} field. Remove \
         toolConfig.toolChoice.{found} and try again.";
    BASE64 "bedrock.base64" "botocore: bedrock-runtime ImageSource.bytes"
        "Invalid base64 in the bytes at {}.";
    VIDEO "bedrock.video" "recording: test_multimodal_tool_return_matrix (video, bedrock_claude)"
        "This model doesn't support the video content block that you provided. Update the content block and \
         try again.";
    DOCUMENT_NAME "bedrock.document_name" "botocore: bedrock-runtime DocumentBlock.name"
        "The document file name can only contain alphanumeric characters, whitespace characters, hyphens, \
         parentheses, and square brackets. The name can't contain more than one consecutive whitespace \
         character.";
    DOCUMENT_UNIQUE "bedrock.document_unique" "github.com/maximhq/bifrost/issues/7003"
        "Messages can't contain duplicate document names. Rename the document and retry your request.";
    DOCUMENT_TEXT "bedrock.document_without_text" "github.com/maximhq/bifrost/pull/5817"
        "A text block must be included when using documents.";
    CACHE_MODEL "bedrock.cache_unsupported" "github.com/agentgateway/agentgateway/pull/2751"
        "You invoked an unsupported model or your request did not allow prompt caching.";
    CACHE_TOOLS "bedrock.cache_in_tools" "github.com/danny-avila/LibreChat/issues/13838"
        "Malformed input request: #/toolConfig/tools/0: extraneous key [cachePoint] is not permitted";
    CACHE_REASONING "bedrock.cache_after_reasoning" "github.com/0xPlaygrounds/rig/issues/1673"
        "Cache point cannot be inserted after reasoning block. Please remove the invalid cache point and try \
         again.";
    SIGNATURE "bedrock.signature_unsupported" "github.com/earendil-works/pi/pull/727"
        "This model doesn't support the reasoningContent.reasoningText.signature field. Remove \
         reasoningContent.reasoningText.signature and try again.";
}

const FIELDS: &str = "messages system inferenceConfig toolConfig guardrailConfig projectIdentifier \
    additionalModelRequestFields promptVariables additionalModelResponseFieldPaths requestMetadata \
    performanceConfig serviceTier outputConfig";
const BLOCKS: &str = "text image document video audio toolUse toolResult guardContent cachePoint \
    reasoningContent citationsContent searchResult toolAddition toolRemoval";
const RESULT_BLOCKS: &str = "json text image document video searchResult";
const FORMATS: [(&str, &str); 2] =
    [("image", "png jpeg gif webp"), ("document", "pdf csv doc docx xls xlsx html txt md")];

/// Makers whose models take neither cache points nor signatures.
const OTHER_MAKERS: &str =
    "meta. mistral. deepseek. openai. qwen. nvidia. minimax. moonshot. google. cohere.";

pub(super) fn check(request: &Request<'_>) -> Checked {
    let Request { model, body, .. } = *request;
    parameters(body)?;
    tools(model, &body["toolConfig"])?;
    let messages = list(&body["messages"]);
    let may_open = |first: &Value| first["role"] == "user" || model.is(Family::Claude, 400..);
    FIRST_ROLE.require(messages.first().is_some_and(may_open), &[])?;
    list(&body["system"]).iter().try_for_each(|each| block(model, "system", each))?;
    messages.iter().enumerate().try_for_each(|(index, each)| message(model, index, each))?;
    let outer = || messages.iter().flat_map(|message| list(&message["content"]));
    let all = outer().chain(outer().flat_map(|block| list(&block["toolResult"]["content"])));
    DOCUMENT_UNIQUE.forbid(duplicate(all.filter_map(|block| block["document"]["name"].as_str())), &[])?;
    TOOL_CONFIG
        .require(!body["toolConfig"].is_null() || outer().all(|block| block["toolUse"].is_null()), &[])?;
    pairing(messages)?;
    if model.family != Family::Claude {
        let is_signed = |block: &Value| !block["reasoningContent"]["reasoningText"]["signature"].is_null();
        return SIGNATURE.require(!(model.has(OTHER_MAKERS) && outer().any(is_signed)), &[]);
    }
    anthropic_request_rules::check(&Request { body: &to_messages(body), headers: &[], ..*request }).map_err(
        |rejection| Rejection {
            message: format!("The model returned the following errors: {}", rejection.message),
            ..rejection
        },
    )
}

fn parameters(body: &Value) -> Checked {
    let config = &body["inferenceConfig"];
    UNKNOWN_FIELD.forbid(unknown_key(body, FIELDS), &[&""])?;
    UNKNOWN_FIELD
        .forbid(unknown_key(config, "maxTokens temperature topP stopSequences"), &[&"inferenceConfig"])?;
    let temperature = outside(&config["temperature"], 0.0, 1.0);
    CONSTRAINT.forbid(temperature, &[&"inferenceConfig.temperature", &"have value between 0 and 1"])?;
    not_empty("inferenceConfig.stopSequences", list(&config["stopSequences"]).iter().all(|stop| stop != ""))
}

fn not_empty(path: &str, holds: bool) -> Checked {
    CONSTRAINT.require(holds, &[&path, &"have length greater than or equal to 1"])
}

fn tools(model: &Model, config: &Value) -> Checked {
    not_empty("toolConfig.tools", config.is_null() || !list(&config["tools"]).is_empty())?;
    UNKNOWN_FIELD.forbid(unknown_key(&config["toolChoice"], "auto any tool"), &[&"toolConfig/toolChoice"])?;
    FORCED.forbid(
        keys(&config["toolChoice"]).find(|choice| *choice != "auto" && model.has("meta.llama")),
        &[],
    )?;
    for tool in list(&config["tools"]) {
        if !tool["cachePoint"].is_null() {
            CACHE_MODEL.require(!model.has(OTHER_MAKERS), &[])?;
            CACHE_TOOLS.require(!model.has("amazon.nova"), &[])?;
        } else if let Some(spec) = tool.get("toolSpec") {
            TOOL_NAME.require(is_name(text(&spec["name"]), "_-", 64), &[&text(&spec["name"])])?;
            not_empty("toolSpec.description", spec["description"] != "")?;
        }
    }
    Ok(())
}

fn message(model: &Model, index: usize, message: &Value) -> Checked {
    let blocks = list(&message["content"]);
    EMPTY_MESSAGE.require(!blocks.is_empty(), &[&index])?;
    let has_words = blocks.iter().any(|block| !text(&block["text"]).trim().is_empty());
    for (position, each) in blocks.iter().enumerate() {
        let path = format!("messages.{index}.content.{position}");
        UNKNOWN_FIELD.forbid(unknown_key(each, BLOCKS), &[&path])?;
        BLANK_TEXT
            .require(each["text"].as_str().is_none_or(|text| has_words && !text.is_empty()), &[&path])?;
        block(model, &path, each)?;
    }
    let has = |kind: &str| blocks.iter().any(|block| !block[kind].is_null());
    DOCUMENT_TEXT.require(has("text") || !has("document"), &[])?;
    MIXED_TURN.require(
        !(has("toolResult") && has("text") && model.has("meta.llama3 mistral-large-24")),
        &[&index],
    )?;
    let marks_reasoning =
        |pair: &[Value]| !pair[0]["reasoningContent"].is_null() && !pair[1]["cachePoint"].is_null();
    CACHE_REASONING.require(!blocks.windows(2).any(marks_reasoning), &[])
}

fn block(model: &Model, path: &str, block: &Value) -> Checked {
    CACHE_MODEL.require(block["cachePoint"].is_null() || !model.has(OTHER_MAKERS), &[])?;
    VIDEO.require(block["video"].is_null() || model.family != Family::Claude, &[])?;
    for (kind, formats) in FORMATS {
        let is_known = block[kind]["format"].as_str().is_none_or(|format| among(format, formats));
        CONSTRAINT.require(is_known, &[&path, &format_args!("satisfy enum value set: [{formats}]")])?;
        BASE64.require(block[kind]["source"]["bytes"].as_str().is_none_or(is_base64), &[&path])?;
    }
    if let Some(name) = block.get("document").map(|document| text(&document["name"])) {
        DOCUMENT_NAME.require(is_name(name, " -_()[]", 200) && !name.contains("  "), &[])?;
    }
    if let Some(call) = block.get("toolUse") {
        let (id, name) = (text(&call["toolUseId"]), text(&call["name"]));
        CALL_ID.require(is_name(id, "_.:-", 64), &[&id])?;
        TOOL_NAME.require(is_name(name, "_-", 64), &[&name])?;
    }
    let results = list(&block["toolResult"]["content"]);
    EMPTY_ERROR.require(block["toolResult"]["status"] != "error" || !results.is_empty(), &[&path])?;
    results.iter().try_for_each(|inner| {
        UNKNOWN_FIELD.forbid(unknown_key(inner, RESULT_BLOCKS), &[&path])?;
        self::block(model, path, inner)
    })
}

/// Checks that each user turn has exactly the results of the turn before it.
fn pairing(messages: &[Value]) -> Checked {
    let (mut calls, mut index) = (Vec::new(), 0);
    for turn in messages.chunk_by(|a, b| a["role"] == b["role"]) {
        let ids = |kind: &str| {
            let blocks = turn.iter().flat_map(|message| list(&message["content"]));
            let mut ids: Vec<&str> = blocks.filter_map(|block| block[kind]["toolUseId"].as_str()).collect();
            ids.sort_unstable();
            ids
        };
        let results = ids("toolResult");
        if turn[0]["role"] == "assistant" {
            // The results of server-side tools are in the assistant's own turn.
            calls = ids("toolUse").into_iter().filter(|id| !results.contains(id)).collect();
        } else {
            PAIRING.require(results == calls, &[&index, &calls.join(", ")])?;
            calls.clear();
        }
        index += turn.len();
    }
    Ok(())
}

/// Converts a request to the Messages format, as Bedrock does for Claude. Media become placeholders.
fn to_messages(body: &Value) -> Value {
    let (config, choice) = (&body["inferenceConfig"], &body["toolConfig"]["toolChoice"]);
    let message =
        |message: &Value| json!({"role": message["role"], "content": to_blocks(&message["content"])});
    let mut converted = json!({
        "max_tokens": config["maxTokens"], "temperature": config["temperature"], "top_p": config["topP"],
        "stop_sequences": config["stopSequences"], "system": to_blocks(&body["system"]),
        "messages": list(&body["messages"]).iter().map(message).collect::<Vec<_>>(),
        "tools": to_blocks(&body["toolConfig"]["tools"]), "tool_choice": {"type": keys(choice).next()},
        "output_config": {"effort": body["outputConfig"]["effort"]},
    });
    for (name, value) in body["additionalModelRequestFields"].as_object().unwrap_or(&Map::new()) {
        converted[name] = value.clone();
    }
    converted
}

fn to_blocks(blocks: &Value) -> Vec<Value> {
    let mut converted: Vec<Value> = Vec::new();
    for (kind, value) in list(blocks).iter().filter_map(Value::as_object).flatten() {
        let thought = &value["reasoningText"];
        converted.push(match kind.as_str() {
            "cachePoint" => {
                if let Some(marked) = converted.last_mut() {
                    marked["cache_control"] = json!({"ttl": value["ttl"]});
                }
                continue;
            }
            "text" => json!({"type": "text", "text": value}),
            "toolUse" => json!({"type": "tool_use", "id": value["toolUseId"], "input": value["input"]}),
            "toolResult" => {
                let content = to_blocks(&value["content"]);
                json!({"type": "tool_result", "tool_use_id": value["toolUseId"], "content": content})
            }
            "reasoningContent" if thought.is_null() => {
                json!({"type": "redacted_thinking", "data": value["redactedContent"]})
            }
            "reasoningContent" => {
                json!({"type": "thinking", "thinking": thought["text"], "signature": thought["signature"]})
            }
            "toolSpec" => {
                json!({"name": value["name"], "input_schema": value["inputSchema"]["json"], "strict": value["strict"]})
            }
            other => json!({"type": other}),
        });
    }
    converted
}
