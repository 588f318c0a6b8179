//! Encodes a chat request for Anthropic's Messages API.

use super::messages::{Content, Message, encode_messages};
use super::params::{Sampling, Thinking, encode_thinking};
use super::tools::{Choice, ToolDefinition, encode_tool, encode_tool_choice};
use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat, ToolChoice};
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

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
    thinking: Option<Thinking<'a>>,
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
pub(crate) fn encode(body: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
    let ParsedRequest {
        model,
        is_stream,
        output_limit,
        turns,
        tools,
        tool_choice,
        stops,
        format,
        effort,
        end_user,
        unknown_fields,
        mut rest,
    } = ParsedRequest::read(body)?;
    let (system, messages) = encode_messages(turns)?;
    let parallel = rest.take::<bool>("parallel_tool_calls")?;
    let is_forced = !tools.is_empty() && matches!(tool_choice, Some(ToolChoice::Any | ToolChoice::Only(_)));
    let (thinking, effort) = encode_thinking(rest.take("thinking")?, effort, is_forced);
    let mut ignored = Vec::from_iter(unknown_fields);
    let sampling = Sampling::take(&mut rest, thinking.as_ref(), &mut ignored)?;
    let (schema, is_json) = match format {
        ResponseFormat::Text => (None, false),
        ResponseFormat::Json => (None, true),
        ResponseFormat::Schema(schema) => (Some(Schema { kind: "json_schema", schema }), false),
    };
    let request = Request {
        model,
        max_tokens: output_limit.ok_or(Untranslatable::Unreadable { field: "max_tokens" })?,
        system,
        messages,
        tool_choice: encode_tool_choice(tool_choice, parallel, !tools.is_empty()),
        tools: tools.into_iter().map(encode_tool).collect(),
        stop_sequences: stops,
        sampling,
        thinking,
        output_config: OutputConfig { effort, format: schema },
        metadata: end_user.map(|user_id| Metadata { user_id }),
        stream: is_stream,
    };
    let body = serde_json::to_vec(&request).map_err(|_| Untranslatable::Unreadable { field: "messages" })?;
    ignored.extend(ignored_fields(&rest, is_json));
    Ok(TranslatedRequest { path: "messages".into(), body: body.into(), ignored })
}

fn ignored_fields(rest: &ObjectReader<'_>, is_json: bool) -> impl Iterator<Item = String> {
    // Anthropic's tiers differ from OpenAI's. The gateway accepts only those with the standard price.
    let fields = rest.remaining().filter(|field| *field != "service_tier").map(str::to_owned);
    fields.chain(is_json.then(|| "response_format".to_owned()))
}
