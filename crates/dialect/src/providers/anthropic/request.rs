//! Encodes a chat request for Anthropic's Messages API.

use super::messages::{Content, Message, encode_messages};
use super::params::Sampling;
use super::tools::{Choice, ToolDefinition, encode_tool_choice, encode_tools};
use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat};
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;
use std::mem;

#[derive(Debug, Serialize)]
struct Request<'a> {
    model: Cow<'a, str>,
    max_tokens: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    system: Vec<Content<'a>>,
    messages: Vec<Message<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tools: Vec<ToolDefinition<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_choice: Option<Choice<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stop_sequences: Vec<Cow<'a, str>>,
    #[serde(flatten)]
    sampling: Sampling<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thinking: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "OutputConfig::is_empty")]
    output_config: OutputConfig<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<Metadata<'a>>,
    stream: bool,
}

#[derive(Debug, Default, Serialize)]
struct OutputConfig<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    effort: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    format: Option<Schema<'a>>,
}

#[derive(Debug, Serialize)]
struct Schema<'a> {
    #[serde(rename = "type")]
    kind: &'static str,
    schema: &'a RawValue,
}

#[derive(Debug, Serialize)]
struct Metadata<'a> {
    user_id: Cow<'a, str>,
}

impl OutputConfig<'_> {
    const fn is_empty(&self) -> bool {
        self.effort.is_none() && self.format.is_none()
    }
}

/// Encodes a chat request for Anthropic.
///
/// # Errors
/// The request uses a feature that Anthropic does not support, or has no output limit.
pub(crate) fn encode(mut parsed: ParsedRequest<'_>) -> Result<TranslatedRequest, Untranslatable> {
    parsed.rest.reject("logprobs")?;
    // Anthropic's tiers differ from OpenAI's. The gateway accepts only those with the standard price.
    parsed.rest.take_raw("service_tier");
    parsed.ignore_if(matches!(parsed.format, ResponseFormat::Json), "response_format");
    let (system, messages) = encode_messages(mem::take(&mut parsed.turns))?;
    let parallel = parsed.rest.take::<bool>("parallel_tool_calls")?;
    let (sampling, thinking) = (Sampling::take(&mut parsed.rest)?, parsed.rest.take_raw("thinking"));
    let ignored = parsed.ignored_fields();
    let format = match parsed.format {
        ResponseFormat::Text | ResponseFormat::Json => None,
        ResponseFormat::Schema(named) => Some(Schema { kind: "json_schema", schema: named.schema }),
    };
    let request = Request {
        model: parsed.model,
        max_tokens: parsed.output_limit.ok_or(Untranslatable::Unreadable { field: "max_tokens" })?,
        system,
        messages,
        tool_choice: encode_tool_choice(parsed.tool_choice, parallel, !parsed.tools.is_empty()),
        tools: encode_tools(parsed.tools, parsed.web_search),
        stop_sequences: parsed.stops,
        sampling,
        thinking,
        output_config: OutputConfig { effort: parsed.effort, format },
        metadata: parsed.end_user.map(|user_id| Metadata { user_id }),
        stream: parsed.is_stream,
    };
    TranslatedRequest::of("messages", (&request, parsed.n_bytes), ignored)
}
