//! Encodes a chat request for the Responses API.

use super::messages::{Item, encode_items};
use crate::chat::request::decode_tools::{Tool, ToolChoice, WebSearch};
use crate::chat::request::full_decode::{NamedSchema, ParsedRequest, ResponseFormat};
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use quorate_raw_json::RawValue;
use serde::Serialize;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::mem;

/// Fields with the same name and meaning in chat completions.
const COMMON_FIELDS: [&str; 8] = [
    "metadata",
    "parallel_tool_calls",
    "prompt_cache_key",
    "prompt_cache_options",
    "prompt_cache_retention",
    "service_tier",
    "temperature",
    "top_p",
];

#[derive(Serialize)]
struct Request<'a> {
    model: Cow<'a, str>,
    input: Vec<Item<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_output_tokens: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tools: Vec<ToolDefinition<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_choice: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_tool_calls: Option<u32>,
    #[serde(skip_serializing_if = "TextConfig::is_empty")]
    text: TextConfig<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reasoning: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    include: Option<[&'static str; 1]>,
    #[serde(flatten)]
    end_user: BTreeMap<&'static str, Cow<'a, str>>,
    #[serde(flatten)]
    common: BTreeMap<&'static str, &'a RawValue>,
    store: bool,
    stream: bool,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum ToolDefinition<'a> {
    Function {
        name: Cow<'a, str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        description: Option<&'a RawValue>,
        parameters: Cow<'a, RawValue>,
        /// Always written, because this API is strict by default and the others are not.
        strict: bool,
    },
    WebSearch {
        #[serde(skip_serializing_if = "Option::is_none")]
        filters: Option<BTreeMap<&'static str, &'a RawValue>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        user_location: Option<&'a RawValue>,
    },
}

#[derive(Serialize)]
struct TextConfig<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    format: Option<Format<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verbosity: Option<&'a RawValue>,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Format<'a> {
    JsonObject,
    JsonSchema(NamedSchema<'a>),
}

impl TextConfig<'_> {
    const fn is_empty(&self) -> bool {
        self.format.is_none() && self.verbosity.is_none()
    }
}

/// Encodes a request. A model that does not reason rejects the option for encrypted reasoning.
///
/// # Errors
/// The request uses a feature that the Responses API does not support.
pub(crate) fn encode(
    mut parsed: ParsedRequest<'_>,
    reasons: bool,
    has_summaries: bool,
) -> Result<TranslatedRequest, Untranslatable> {
    parsed.rest.reject("logprobs")?;
    parsed.ignore_if(!parsed.stops.is_empty(), "stop");
    let input = encode_items(mem::take(&mut parsed.turns), &mut parsed.ignored)?;
    let common = COMMON_FIELDS.into_iter().filter_map(|name| Some((name, parsed.rest.take_raw(name)?)));
    let (common, verbosity) = (common.collect(), parsed.rest.take_raw("verbosity"));
    let ignored = parsed.ignored_fields();
    let format = match parsed.format {
        ResponseFormat::Text => None,
        ResponseFormat::Json => Some(Format::JsonObject),
        ResponseFormat::Schema(schema) => Some(Format::JsonSchema(schema)),
    };
    let request = Request {
        model: parsed.model,
        input,
        max_output_tokens: parsed.output_limit,
        tool_choice: parsed.tool_choice.filter(|_| !parsed.tools.is_empty()).map(encode_tool_choice),
        max_tool_calls: parsed.web_search.as_ref().and_then(|search| search.max_uses),
        tools: parsed
            .tools
            .into_iter()
            .map(encode_tool)
            .chain(parsed.web_search.as_ref().map(encode_search))
            .collect(),
        text: TextConfig { format, verbosity },
        reasoning: parsed.effort.map(|effort| {
            if has_summaries && effort != "none" {
                json!({ "effort": effort, "summary": "auto" })
            } else {
                json!({ "effort": effort })
            }
        }),
        include: reasons.then_some(["reasoning.encrypted_content"]),
        end_user: parsed.end_user.into_iter().map(|id| (parsed.end_user_field, id)).collect(),
        common,
        store: false,
        stream: parsed.is_stream,
    };
    TranslatedRequest::of("responses", (&request, parsed.n_bytes), ignored)
}

fn encode_tool(tool: Tool<'_>) -> ToolDefinition<'_> {
    let (parameters, strict) = (tool.schema(), tool.is_strict());
    ToolDefinition::Function { name: tool.name, description: tool.description, parameters, strict }
}

fn encode_search<'a>(search: &WebSearch<'a>) -> ToolDefinition<'a> {
    let lists = [("allowed_domains", search.allowed_domains), ("blocked_domains", search.blocked_domains)];
    let filters: BTreeMap<_, _> = lists.into_iter().filter_map(|(name, list)| Some((name, list?))).collect();
    let filters = Some(filters).filter(|filters| !filters.is_empty());
    ToolDefinition::WebSearch { filters, user_location: search.user_location }
}

fn encode_tool_choice(choice: ToolChoice<'_>) -> Value {
    match choice {
        ToolChoice::Auto => json!("auto"),
        ToolChoice::None => json!("none"),
        ToolChoice::Any => json!("required"),
        ToolChoice::Only(tool) => json!({ "type": "function", "name": tool.name }),
    }
}
