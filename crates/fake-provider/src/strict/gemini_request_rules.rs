//! Rules for `generateContent`, in the Gemini API and on Vertex AI.

use super::api_and_vendor_enums::Vendor;
use super::json_accessors::{among, field, is_name, keys, list, outside, schemas, snake_case, text};
use super::model_family::{Family::Gemini, Model};
use super::reasoning_signature;
use super::rule_and_rejection_types::{Checked, Request, rules};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use serde_json::Value;

rules! {
    UNKNOWN_FIELD "gemini.unknown_field" "google-genai SDK: GenerationConfig, Part, FunctionDeclaration"
        "Invalid JSON payload received. Unknown name \"{found}\" at '{}': Cannot find field.";
    SCHEMA_KEYWORD "gemini.schema_keyword"
        "github.com/openswarm-ai/openswarm/issues/24; google-genai SDK: Schema"
        "Invalid JSON payload received. Unknown name \"{found}\" at '{}': Cannot find field.";
    SCHEMA_TYPE "gemini.schema_type_list" "github.com/zed-industries/zed/issues/53919"
        "Invalid JSON payload received. Unknown name \"type\" at '{}': Proto field is not repeating, cannot \
         start list.";
    VALUE "gemini.value_type"
        "google-genai SDK: Schema.enum, FunctionCall.args, FunctionResponse.response, Blob"
        "Invalid value at '{}' ({})";
    TOOL_NAME "gemini.tool_name" "google-genai SDK: FunctionDeclaration.name"
        "* GenerateContentRequest.{}.name: Invalid function name. Must start with a letter or an underscore. \
         Must be a-z, A-Z, 0-9, or contain underscores, dots, colons and dashes, with a maximum length of \
         128.";
    JSON_WITH_TOOLS "gemini.json_with_tools" "github.com/googleapis/python-genai/issues/867"
        "Function calling with a response mime type: 'application/json' is unsupported";
    SEARCH_WITH_TOOLS "gemini.search_with_tools" "github.com/cloudwego/eino-ext/pull/762"
        "Please enable tool_config.include_server_side_tool_invocations to use Built-in tools with Function \
         calling.";
    LIMIT "gemini.output_limit" "LiteLLM's model list: max_output_tokens"
        "Unable to submit request because it has a maxOutputTokens value of {found} but the supported range \
         is from 1 (inclusive) to 65537 (exclusive).";
    LEVEL "gemini.thinking_level" "github.com/Portkey-AI/gateway/issues/1646; LiteLLM's model list"
        "Thinking level {} is not supported for this model.";
    BUDGET "gemini.thinking_budget" "github.com/juspay/neurolink/pull/1707"
        "The thinking budget {} is invalid. Please choose a value between {} and {}.";
    BUDGET_ZERO "gemini.thinking_off" "github.com/vercel/ai/issues/8027"
        "Budget 0 is invalid. This model only works in thinking mode.";
    NO_CONTENTS "gemini.no_contents" "github.com/Calcium-Ion/new-api-horizon/issues/24"
        "Unable to submit request because at least one contents field is required.";
    ROLE "gemini.role" "google-genai SDK: Content.role"
        "Please use a valid role: user, model.";
    NO_PARTS "gemini.no_parts" "github.com/vercel/ai/issues/3775"
        "* GenerateContentRequest.contents[{}].parts: contents.parts must not be empty.";
    EMPTY_PART "gemini.empty_part" "github.com/router-for-me/CLIProxyAPI/issues/1292"
        "* GenerateContentRequest.{}.data: required oneof field 'data' must have one initialized field";
    RESULT_NAME "gemini.result_name" "google-genai SDK: FunctionResponse.name"
        "* GenerateContentRequest.{}.function_response.name: Name cannot be empty.";
    CALL_FIRST "gemini.call_first" "github.com/google-gemini/gemini-cli/issues/26486"
        "Please ensure that function call turn comes immediately after a user turn or after a function \
         response turn.";
    RESULT_COUNT "gemini.result_count" "github.com/google-gemini/gemini-cli/issues/3814"
        "Please ensure that the number of function response parts is equal to the number of function call \
         parts of the function call turn.";
    SIGNATURE_MISSING "gemini.signature_missing" "github.com/vercel/ai/issues/15550"
        "Function call is missing a thought_signature in functionCall parts. This is required for tools to \
         work correctly, and missing thought_signature may lead to degraded model performance. Additional \
         data, function call `default_api:{}` , position {}.";
    SIGNATURE "gemini.signature_invalid" "github.com/decolua/9router/issues/4136"
        "Corrupted thought signature.";
}

const FIELDS: &str = "model contents system_instruction tools tool_config generation_config safety_settings \
    cached_content labels model_armor_config service_tier store";
const CONFIG_FIELDS: &str = "model_selection_config model_config response_json_schema audio_timestamp \
    candidate_count enable_affective_dialog frequency_penalty logprobs max_output_tokens media_resolution \
    presence_penalty response_logprobs response_mime_type response_modalities response_schema routing_config \
    seed speech_config stop_sequences temperature thinking_config top_k top_p enable_enhanced_civic_answers \
    response_format translation_config audio_transcription_config image_config";
const PART_DATA: &str = "text inline_data file_data function_call function_response executable_code \
    code_execution_result tool_call tool_response audio_transcription";
const PART_OPTIONS: &str = "thought thought_signature media_resolution video_metadata part_metadata \
    media_processing speech_metadata document_metadata spreadsheet_metadata audio_metadata image_metadata";
const DECLARATION_FIELDS: &str =
    "name description parameters parameters_json_schema response response_json_schema behavior";
const SCHEMA_KEYWORDS: &str = "any_of default description enum example format items max_items max_length \
    max_properties maximum min_items min_length min_properties minimum nullable pattern properties \
    property_ordering required title type";
const VERTEX_KEYWORDS: &str = "additional_properties defs ref";

/// Values that Google documents for calls that Gemini did not make.
const PLACEHOLDERS: &str = "skip_thought_signature_validator context_engineering_is_the_way_to_go";

pub(super) fn check(request: &Request<'_>) -> Checked {
    let (body, config) = (request.body, field(request.body, "generationConfig"));
    UNKNOWN_FIELD.forbid(unknown(body, &[FIELDS]), &[&""])?;
    UNKNOWN_FIELD.forbid(unknown(config, &[CONFIG_FIELDS]), &[&"generation_config"])?;
    if request.vendor == Vendor::Vertex && request.model.is(Gemini, 205..) {
        LIMIT.forbid(outside(field(config, "maxOutputTokens"), 1.0, 65_536.0), &[])?;
    }
    thinking(request.model, field(config, "thinkingConfig"))?;
    schema(request.vendor, "generation_config.response_schema", field(config, "responseSchema"))?;
    tools(request, config)?;
    let contents = list(&body["contents"]);
    NO_CONTENTS.require(!contents.is_empty(), &[])?;
    for (index, content) in contents.iter().enumerate() {
        ROLE.require(content["role"].as_str().is_none_or(|role| among(role, "user model function")), &[])?;
        NO_PARTS.require(!list(&content["parts"]).is_empty(), &[&index])?;
        for (position, each) in list(&content["parts"]).iter().enumerate() {
            part(&format!("contents[{index}].parts[{position}]"), each)?;
        }
    }
    let turns: Vec<&[Value]> = contents.chunk_by(|a, b| is_model(a) == is_model(b)).collect();
    pairing(&turns)?;
    signatures(request, &turns)
}

fn unknown<'a>(object: &'a Value, known: &[&str]) -> Option<&'a str> {
    keys(object).find(|key| !known.iter().any(|names| among(&snake_case(key), names)))
}

fn is_model(content: &Value) -> bool {
    content["role"] == "model"
}

fn parts(turn: &[Value]) -> impl Iterator<Item = &Value> {
    turn.iter().flat_map(|content| list(&content["parts"]))
}

fn count(turn: &[Value], kind: &str) -> usize {
    parts(turn).filter(|part| !field(part, kind).is_null()).count()
}

fn thinking(model: &Model, config: &Value) -> Checked {
    let known = "include_thoughts thinking_budget thinking_level";
    UNKNOWN_FIELD.forbid(unknown(config, &[known]), &[&"generation_config.thinking_config"])?;
    let is_pro = model.is(Gemini, 205..) && model.has("-pro");
    if let Some(level) = field(config, "thinkingLevel").as_str().map(str::to_ascii_uppercase) {
        let lacks_minimal = is_pro || (model.is(Gemini, 307..) && !model.has("lite"));
        let is_known = among(&level, "LOW MEDIUM HIGH") || (level == "MINIMAL" && !lacks_minimal);
        LEVEL.require(is_known && !model.is(Gemini, ..300), &[&level])?;
    }
    let Some(budget) = field(config, "thinkingBudget").as_i64() else { return Ok(()) };
    BUDGET_ZERO.require(budget != 0 || !is_pro, &[])?;
    let (min, max) = match (is_pro, model.has("lite")) {
        (true, _) => (128, 32_768),
        (false, true) => (512, 24_576),
        (false, false) => (1, 24_576),
    };
    let is_in_range = matches!(budget, -1 | 0) || (min..=max).contains(&budget);
    BUDGET.require(is_in_range || !model.is(Gemini, 205..300), &[&budget, &min, &max])
}

fn tools(request: &Request<'_>, config: &Value) -> Checked {
    const STEPS: &str = "includeServerSideToolInvocations";
    let has = |kind| list(&request.body["tools"]).iter().any(|tool| !field(tool, kind).is_null());
    let (shows_steps, is_vertex) =
        (field(field(request.body, "toolConfig"), STEPS) == true, request.vendor == Vendor::Vertex);
    UNKNOWN_FIELD.forbid((shows_steps && is_vertex).then_some(STEPS), &[&"tool_config"])?;
    SEARCH_WITH_TOOLS
        .require(shows_steps || is_vertex || !(has("googleSearch") && has("functionDeclarations")), &[])?;
    let wants_json = field(config, "responseMimeType") == "application/json";
    for (index, tool) in list(&request.body["tools"]).iter().enumerate() {
        for (position, function) in list(field(tool, "functionDeclarations")).iter().enumerate() {
            let (path, name) =
                (format!("tools[{index}].function_declarations[{position}]"), text(&function["name"]));
            UNKNOWN_FIELD.forbid(unknown(function, &[DECLARATION_FIELDS]), &[&path])?;
            let starts_well = name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
            TOOL_NAME.require(starts_well && is_name(name, "_.:-", 128), &[&path])?;
            schema(request.vendor, &format!("{path}.parameters"), &function["parameters"])?;
            JSON_WITH_TOOLS.require(!(wants_json && request.model.is(Gemini, ..300)), &[])?;
        }
    }
    Ok(())
}

/// Checks a schema in Google's subset of OpenAPI. The fields that take JSON Schema have no such limits.
fn schema(vendor: Vendor, path: &str, root: &Value) -> Checked {
    let known = [SCHEMA_KEYWORDS, if vendor == Vendor::Vertex { VERTEX_KEYWORDS } else { "" }];
    for schema in schemas(root) {
        SCHEMA_KEYWORD.forbid(unknown(schema, &known), &[&path])?;
        SCHEMA_TYPE.require(!schema["type"].is_array(), &[&path])?;
        VALUE.require(
            list(&schema["enum"]).iter().all(Value::is_string),
            &[&format_args!("{path}.enum"), &"TYPE_STRING"],
        )?;
    }
    Ok(())
}

fn part(path: &str, part: &Value) -> Checked {
    UNKNOWN_FIELD.forbid(unknown(part, &[PART_DATA, PART_OPTIONS]), &[&path])?;
    let has_data = keys(part).any(|key| among(&snake_case(key), PART_DATA) && !part[key].is_null());
    EMPTY_PART.require(has_data || !field(part, "thoughtSignature").is_null(), &[&path])?;
    let (call, result) = (field(part, "functionCall"), field(part, "functionResponse"));
    UNKNOWN_FIELD.forbid(unknown(call, &["id name args partial_args will_continue"]), &[&path])?;
    UNKNOWN_FIELD.forbid(unknown(result, &["id name response parts scheduling will_continue"]), &[&path])?;
    RESULT_NAME.require(result.is_null() || !text(&result["name"]).is_empty(), &[&path])?;
    let are_objects =
        [&call["args"], &result["response"]].iter().all(|value| value.is_null() || value.is_object());
    VALUE.require(are_objects, &[&path, &"type.googleapis.com/google.protobuf.Struct"])?;
    let data = field(part, "inlineData")["data"].as_str();
    VALUE.require(data.is_none_or(|data| bytes(data).is_some()), &[&path, &"TYPE_BYTES"])
}

/// Decodes base64 as Protocol Buffers do: in either alphabet, with or without padding.
fn bytes(data: &str) -> Option<Vec<u8>> {
    STANDARD_NO_PAD.decode(data.trim_end_matches('=').replace('-', "+").replace('_', "/")).ok()
}

/// Checks that each turn has a result for each call of the turn before it.
fn pairing(turns: &[&[Value]]) -> Checked {
    CALL_FIRST.require(turns.first().is_none_or(|first| count(first, "functionCall") == 0), &[])?;
    let mut calls = 0;
    for turn in turns {
        let follows_at_once = calls == 0 || count(&turn[..1], "functionResponse") > 0;
        RESULT_COUNT.require(follows_at_once && count(turn, "functionResponse") == calls, &[])?;
        calls = count(turn, "functionCall");
    }
    Ok(())
}

/// Checks that signatures are Gemini's own, and that Gemini 3 gets one for each step since the user's last
/// prompt.
fn signatures(request: &Request<'_>, turns: &[&[Value]]) -> Checked {
    let is_prompt =
        |content: &Value| !is_model(content) && count(std::slice::from_ref(content), "functionResponse") == 0;
    let last_prompt = turns.iter().rposition(|turn| turn.iter().any(is_prompt)).unwrap_or(0);
    for (index, turn) in turns.iter().enumerate() {
        for signature in parts(turn).filter_map(|part| field(part, "thoughtSignature").as_str()) {
            let bytes = bytes(signature).unwrap_or_default();
            let is_placeholder =
                among(signature, PLACEHOLDERS) || among(&String::from_utf8_lossy(&bytes), PLACEHOLDERS);
            let is_own =
                reasoning_signature::is_valid(&STANDARD.encode(bytes), request.vendor, request.model, "");
            SIGNATURE.require(signature.is_empty() || is_placeholder || is_own, &[])?;
        }
        let first_call = parts(turn).find(|part| !field(part, "functionCall").is_null());
        if let Some(call) = first_call.filter(|_| index > last_prompt && request.model.is(Gemini, 300..)) {
            let name = text(&field(call, "functionCall")["name"]);
            SIGNATURE_MISSING
                .require(!text(field(call, "thoughtSignature")).is_empty(), &[&name, &(index + 1)])?;
        }
    }
    Ok(())
}
