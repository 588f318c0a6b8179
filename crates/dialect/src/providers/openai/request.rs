//! Encodes a translated request as a chat completion request, without the internal format's extensions.

use super::messages::{Message, encode_messages};
use crate::chat::request::decode_tools::{Tool, ToolChoice};
use crate::chat::request::full_decode::{NamedSchema, ParsedRequest, ResponseFormat};
use crate::chat::request::splice_model_and_limit::OutputLimitField;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use quorate_raw_json::RawValue;
use serde::Serialize;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::mem;

#[derive(Serialize)]
struct Request<'a> {
    model: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_tokens: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_completion_tokens: Option<u64>,
    messages: Vec<Message<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tools: Vec<ToolDefinition<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_choice: Option<Choice<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parallel_tool_calls: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    response_format: Option<Format<'a>>,
    #[serde(flatten)]
    end_user: BTreeMap<&'static str, Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reasoning_effort: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stop: Vec<Cow<'a, str>>,
    /// The fields that the client's decoder wrote under their chat names.
    #[serde(flatten)]
    rest: ObjectReader<'a>,
    stream: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    stream_options: Option<Value>,
}

#[derive(Serialize)]
#[serde(tag = "type", rename = "function")]
struct ToolDefinition<'a> {
    function: Function<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cache_control: Option<&'a RawValue>,
}

#[derive(Default, Serialize)]
struct Function<'a> {
    name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parameters: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    strict: Option<&'a RawValue>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Choice<'a> {
    Mode(&'static str),
    Only(ToolDefinition<'a>),
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Format<'a> {
    JsonObject,
    JsonSchema { json_schema: NamedSchema<'a> },
}

/// Encodes a request, with its output limit in `limit_field`.
///
/// # Errors
/// The request has content that chat completions cannot carry.
pub(crate) fn encode(
    mut parsed: ParsedRequest<'_>,
    limit_field: OutputLimitField,
) -> Result<TranslatedRequest, Untranslatable> {
    let messages = encode_messages(mem::take(&mut parsed.turns), &mut parsed.ignored)?;
    let top_k = parsed.rest.take_raw("top_k");
    parsed.ignore_if(top_k.is_some(), "top_k");
    let has_tools = !parsed.tools.is_empty();
    let limit_in = |field| parsed.output_limit.filter(|_| field == limit_field);
    let request = Request {
        model: parsed.model,
        max_tokens: limit_in(OutputLimitField::MaxTokens),
        max_completion_tokens: limit_in(OutputLimitField::MaxCompletionTokens),
        messages,
        tools: parsed.tools.into_iter().map(encode_tool).collect(),
        tool_choice: parsed.tool_choice.filter(|_| has_tools).map(encode_tool_choice),
        parallel_tool_calls: parsed.rest.take("parallel_tool_calls")?.filter(|_| has_tools),
        response_format: match parsed.format {
            ResponseFormat::Text => None,
            ResponseFormat::Json => Some(Format::JsonObject),
            ResponseFormat::Schema(json_schema) => Some(Format::JsonSchema { json_schema }),
        },
        end_user: parsed.end_user.into_iter().map(|id| (parsed.end_user_field, id)).collect(),
        reasoning_effort: parsed.effort,
        stop: parsed.stops,
        rest: parsed.rest,
        stream: parsed.is_stream,
        stream_options: parsed.is_stream.then(|| json!({ "include_usage": true })),
    };
    TranslatedRequest::of(
        "chat/completions",
        (&request, parsed.n_bytes),
        parsed.ignored.into_iter().collect(),
    )
}

fn encode_tool(tool: Tool<'_>) -> ToolDefinition<'_> {
    let Tool { name, description, parameters, strict, cache, .. } = tool;
    ToolDefinition { function: Function { name, description, parameters, strict }, cache_control: cache }
}

fn encode_tool_choice(choice: ToolChoice<'_>) -> Choice<'_> {
    match choice {
        ToolChoice::Auto => Choice::Mode("auto"),
        ToolChoice::None => Choice::Mode("none"),
        ToolChoice::Any => Choice::Mode("required"),
        ToolChoice::Only(tool) => Choice::Only(ToolDefinition {
            function: Function { name: tool.name, ..Function::default() },
            cache_control: None,
        }),
    }
}
