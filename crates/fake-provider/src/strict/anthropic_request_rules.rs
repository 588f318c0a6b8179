//! Rules for the structure of a Messages request, at Anthropic and on Vertex AI.

use super::api_and_vendor_enums::Vendor;
use super::json_accessors::{
    among, first_set, has_type, is_base64, is_name, keys, list, schemas, text, unknown_key,
};
use super::model_family::Family;
use super::rule_and_rejection_types::{Checked, Request, rules};
use super::{claude_version_rules, openai_shared_request_rules};
use serde_json::Value;

rules! {
    UNKNOWN_FIELD "anthropic.unknown_field" "anthropic SDK: MessageCreateParams and its block types"
        "{}{found}: Extra inputs are not permitted";
    REQUIRED "anthropic.missing_field" "anthropic SDK: MessageCreateParams, ToolParam, AnthropicVertex"
        "{}: Field required";
    BETA "anthropic.beta"
        "github.com/anthropics/claude-code/issues/21625; LiteLLM's anthropic_beta_headers_config"
        "Unexpected value(s) `{found}` for the `anthropic-beta` header. Please consult our documentation at \
         docs.anthropic.com or try again without the header.";
    NO_MESSAGES "anthropic.no_messages" "anthropic SDK: MessageCreateParams.messages"
        "messages: at least one message is required";
    ROLE "anthropic.role" "anthropic SDK: MessageParam.role"
        "messages: Unexpected role \"{}\". The Messages API accepts a top-level `system` parameter.";
    EMPTY_MESSAGE "anthropic.empty_message" "github.com/BiFangKNT/mtga/pull/68"
        "messages.{}: all messages must have non-empty content except for the optional final assistant \
         message";
    EMPTY_TEXT "anthropic.empty_text" "github.com/home-assistant/core/issues/175637"
        "{}: text content blocks must {}";
    TRAILING_SPACE "anthropic.trailing_whitespace" "LiteLLM: prompt_templates/factory.py"
        "messages: final assistant content cannot end with trailing whitespace";
    STOP "anthropic.stop_whitespace" "github.com/BerriAI/litellm/pull/3436"
        "stop_sequences: each stop sequence must contain non-whitespace";
    TOOL_NAME "anthropic.tool_name" "Anthropic's error message, as public repositories quote it"
        "tools.{}.custom.name: String should match pattern '^[a-zA-Z0-9_-]{1,128}$'";
    SCHEMA_TYPE "anthropic.schema_type" "anthropic SDK: ToolParam.input_schema"
        "tools.{}.custom.input_schema.type: Input should be 'object'";
    SCHEMA_ROOT "anthropic.schema_root" "github.com/anthropics/claude-code/issues/5973"
        "tools.{}.custom.input_schema: input_schema does not support oneOf, allOf, or anyOf at the top level";
    SCHEMA_CLOSED "anthropic.schema_closed" "anthropic SDK: transform_schema"
        "{}: For 'object' type, 'additionalProperties' must be explicitly set to false";
    SCHEMA_KEYWORD "anthropic.schema_keyword"
        "github.com/BerriAI/litellm/pull/20813; anthropic SDK: transform_schema"
        "{}: For '{}' type, property '{found}' is not supported";
    CALL_ID "anthropic.call_id" "github.com/maximhq/bifrost/issues/5097"
        "{}.tool_use.id: String should match pattern '^[a-zA-Z0-9_-]+$'";
    CALL_ID_UNIQUE "anthropic.call_id_unique" "github.com/trycua/cua/issues/524"
        "messages: `tool_use` ids must be unique";
    CALL_INPUT "anthropic.call_input" "anthropic SDK: ToolUseBlockParam.input"
        "{}.tool_use.input: Input should be a valid dictionary";
    CALL_WITHOUT_RESULT "anthropic.call_without_result" "github.com/anthropics/claude-code/issues/12526"
        "messages.{}: `tool_use` ids were found without `tool_result` blocks immediately after: {found}. \
         Each `tool_use` block must have a corresponding `tool_result` block in the next message.";
    RESULT_WITHOUT_CALL "anthropic.result_without_call" "anthropic SDK: ToolResultBlockParam.tool_use_id"
        "messages.{}: unexpected `tool_use_id` found in `tool_result` blocks: {}. Each `tool_result` block \
         must have a corresponding `tool_use` block in the previous message.";
    MEDIA_TYPE "anthropic.media_type" "anthropic SDK: Base64ImageSourceParam, Base64PDFSourceParam"
        "{}.source.base64.media_type: Input should be '{}'";
    BASE64 "anthropic.base64" "anthropic SDK: Base64ImageSourceParam.data"
        "{}.source.base64: invalid base64 data";
    CACHE_COUNT "anthropic.cache_count" "github.com/Wei-Shaw/sub2api/issues/176"
        "A maximum of 4 blocks with cache_control may be provided. Found {}.";
    CACHE_ORDER "anthropic.cache_order" "github.com/headroomlabs-ai/headroom/issues/2939"
        "cache_control.ttl: a ttl='1h' cache_control block must not come after a ttl='5m' cache_control \
         block. Note that blocks are processed in the following order: tools, system, messages.";
}

const FIELDS: &str = "max_tokens messages model cache_control container diagnostics inference_geo metadata \
    output_config service_tier speed stop_sequences stream system temperature thinking tool_choice tools \
    top_k top_p";

/// Prefixes of betas that Vertex AI and Bedrock lack.
const DIRECT_BETAS: &str = "prompt-caching- files-api- mcp-client- oauth- advisor-tool- skills-";

/// The fields of the block types that a translation writes.
const BLOCKS: [(&str, &str); 5] = [
    ("text", "type text cache_control citations"),
    ("tool_use", "type id name input cache_control caller toolset_name"),
    ("tool_result", "type tool_use_id content is_error status cache_control toolset_name"),
    ("thinking", "type thinking signature"),
    ("redacted_thinking", "type data"),
];

pub(super) fn check(request: &Request<'_>) -> Checked {
    let body = request.body;
    let header = request.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("anthropic-beta"));
    let in_header =
        header.flat_map(|(_, value)| value.split(',')).map(str::trim).filter(|beta| !beta.is_empty());
    let betas: Vec<&str> = in_header.chain(list(&body["anthropic_beta"]).iter().map(text)).collect();
    envelope(request, &betas)?;
    claude_version_rules::parameters(
        request,
        betas.iter().any(|beta| beta.starts_with("interleaved-thinking")),
    )?;
    STOP.require(list(&body["stop_sequences"]).iter().all(|stop| !text(stop).trim().is_empty()), &[])?;
    list(&body["tools"]).iter().enumerate().try_for_each(|(index, each)| tool(index, each))?;
    constrained_schema("output_config.format.schema", &body["output_config"]["format"]["schema"])?;
    blocks("system", &body["system"])?;
    messages(request)?;
    pairing(list(&body["messages"]))?;
    cache_marks(body)?;
    claude_version_rules::signatures(request)
}

fn envelope(request: &Request<'_>, betas: &[&str]) -> Checked {
    let Request { vendor, body, .. } = *request;
    let is_resold = matches!(vendor, Vendor::Vertex | Vendor::Bedrock);
    let is_known = |name: &str| match name {
        "model" => !is_resold,
        "anthropic_version" | "anthropic_beta" => is_resold,
        // A beta can add any field, so only the fields of OpenAI's APIs are certainly wrong beside one.
        _ if betas.is_empty() => among(name, FIELDS),
        "context_management" => true,
        _ => {
            among(name, FIELDS)
                || !(among(name, openai_shared_request_rules::CHAT_FIELDS)
                    || among(name, openai_shared_request_rules::RESPONSES_FIELDS))
        }
    };
    UNKNOWN_FIELD.forbid(keys(body).find(|name| !is_known(name)), &[&""])?;
    UNKNOWN_FIELD.forbid(unknown_key(&body["metadata"], "user_id"), &[&"metadata."])?;
    REQUIRED.require(vendor == Vendor::Bedrock || body["max_tokens"].is_u64(), &[&"max_tokens"])?;
    REQUIRED.require(
        vendor != Vendor::Vertex || body["anthropic_version"].is_string(),
        &[&"anthropic_version"],
    )?;
    let is_direct = |beta: &&&str| DIRECT_BETAS.split(' ').any(|prefix| beta.starts_with(prefix));
    BETA.forbid(betas.iter().find(is_direct).filter(|_| is_resold), &[])
}

fn tool(index: usize, tool: &Value) -> Checked {
    if tool["type"].as_str().is_some_and(|kind| kind != "custom") {
        return Ok(());
    }
    let (path, schema) = (format!("tools.{index}.custom"), &tool["input_schema"]);
    TOOL_NAME.require(is_name(text(&tool["name"]), "_-", 128), &[&index])?;
    REQUIRED.require(schema.is_object(), &[&format_args!("{path}.input_schema")])?;
    SCHEMA_TYPE.require(schema["type"] == "object", &[&index])?;
    SCHEMA_ROOT.require(first_set(schema, "oneOf allOf anyOf").is_none(), &[&index])?;
    if tool["strict"] == true { constrained_schema(&path, schema) } else { Ok(()) }
}

/// Checks a schema that constrains decoding: that of an output format or of a strict tool.
fn constrained_schema(path: &str, root: &Value) -> Checked {
    for schema in schemas(root) {
        SCHEMA_CLOSED
            .require(!has_type(schema, "object") || schema["additionalProperties"] == false, &[&path])?;
        let bound =
            first_set(schema, "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf maxItems oneOf");
        let min_items = schema["minItems"].as_u64().filter(|count| *count > 1).map(|_| "minItems");
        SCHEMA_KEYWORD.forbid(bound.or(min_items), &[&path, &text(&schema["type"])])?;
    }
    Ok(())
}

fn messages(request: &Request<'_>) -> Checked {
    let messages = list(&request.body["messages"]);
    NO_MESSAGES.require(!messages.is_empty(), &[])?;
    // Claude takes system messages within the conversation since 4.8.
    let roles =
        if request.model.is(Family::Claude, ..408) { "user assistant" } else { "user assistant system" };
    for (index, message) in messages.iter().enumerate() {
        let (role, content) = (text(&message["role"]), &message["content"]);
        ROLE.require(among(role, roles), &[&role])?;
        if role == "system" {
            continue;
        }
        UNKNOWN_FIELD.forbid(unknown_key(message, "role content"), &[&format_args!("messages.{index}.")])?;
        let is_prefill = role == "assistant" && index + 1 == messages.len();
        let has_content = !list(content).is_empty() || !text(content).trim().is_empty();
        EMPTY_MESSAGE.require(has_content || is_prefill, &[&index])?;
        let end = list(content).last().map_or(content, |last| &last["text"]);
        TRAILING_SPACE.require(!(is_prefill && text(end).ends_with(char::is_whitespace)), &[])?;
        blocks(&format!("messages.{index}.content"), content)?;
    }
    Ok(())
}

/// Checks a list of blocks. A text of whitespace is accepted only beside another text.
fn blocks(path: &str, content: &Value) -> Checked {
    let section = path.split('.').next().unwrap_or(path);
    let texts: Vec<&str> = list(content)
        .iter()
        .filter(|block| block["type"] == "text")
        .map(|block| text(&block["text"]))
        .collect();
    EMPTY_TEXT.require(!texts.contains(&""), &[&section, &"be non-empty"])?;
    let has_words = texts.iter().any(|text| !text.trim().is_empty());
    EMPTY_TEXT.require(texts.is_empty() || has_words, &[&section, &"contain non-whitespace text"])?;
    list(content)
        .iter()
        .enumerate()
        .try_for_each(|(position, each)| block(&format!("{path}.{position}"), each))
}

fn block(path: &str, block: &Value) -> Checked {
    let (kind, source) = (text(&block["type"]), &block["source"]);
    if let Some((_, fields)) = BLOCKS.iter().find(|(name, _)| *name == kind) {
        UNKNOWN_FIELD.forbid(unknown_key(block, fields), &[&format_args!("{path}.{kind}.")])?;
    }
    match kind {
        "tool_use" => {
            CALL_ID.require(is_name(text(&block["id"]), "_-", usize::MAX), &[&path])?;
            CALL_INPUT.require(block["input"].is_object(), &[&path])
        }
        "tool_result" => blocks(&format!("{path}.tool_result.content"), &block["content"]),
        "image" | "document" if source["type"] == "base64" => {
            let types =
                if kind == "image" { "image/jpeg image/png image/gif image/webp" } else { "application/pdf" };
            let path = format!("{path}.{kind}");
            MEDIA_TYPE.require(among(text(&source["media_type"]), types), &[&path, &types])?;
            BASE64.require(is_base64(text(&source["data"])), &[&path])
        }
        _ => Ok(()),
    }
}

/// Checks that the user's turn after a call opens with its result. Messages of the same role form one turn.
fn pairing(messages: &[Value]) -> Checked {
    let mut open: Vec<&str> = Vec::new();
    let (mut caller, mut previous) = (0, "");
    for (index, message) in messages.iter().enumerate().filter(|(_, message)| message["role"] != "system") {
        let (role, content) = (text(&message["role"]), &message["content"]);
        let continues_calls = role == "assistant" && previous == "assistant";
        if !continues_calls && (role == "assistant" || content.is_string()) {
            CALL_WITHOUT_RESULT.forbid(open.first(), &[&caller])?;
        }
        for block in list(content) {
            if block["type"] == "tool_use" {
                caller = index;
                // An id may recur in a later turn.
                CALL_ID_UNIQUE.require(!open.contains(&text(&block["id"])), &[])?;
                open.push(text(&block["id"]));
            } else if block["type"] == "tool_result" {
                let id = text(&block["tool_use_id"]);
                RESULT_WITHOUT_CALL.require(open.contains(&id), &[&index, &id])?;
                open.retain(|other| *other != id);
            } else if role == "user" {
                CALL_WITHOUT_RESULT.forbid(open.first(), &[&caller])?;
            }
        }
        previous = role;
    }
    CALL_WITHOUT_RESULT.forbid(open.first(), &[&caller])
}

fn cache_marks(body: &Value) -> Checked {
    let blocks = list(&body["messages"]).iter().flat_map(|message| list(&message["content"]));
    let blocks = blocks.flat_map(|block| list(&block["content"]).iter().chain([block]));
    let marked = list(&body["tools"]).iter().chain(list(&body["system"])).chain(blocks);
    let marks: Vec<&Value> =
        marked.map(|each| &each["cache_control"]).filter(|mark| !mark.is_null()).collect();
    CACHE_COUNT.require(marks.len() <= 4, &[&marks.len()])?;
    CACHE_ORDER.require(marks.is_sorted_by_key(|mark| mark["ttl"] != "1h"), &[])
}
