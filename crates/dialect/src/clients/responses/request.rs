//! Decodes a Responses API request into the internal format.

use super::{messages, tools};
use crate::chat::request::builder::{Content, Message, RequestBuilder, ResponseFormat, Schema};
use crate::clients::decode_target::{DecodeTarget, DecodedRequest};
use crate::wire::json_scan::string_value;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// Fields with the same name and meaning in the Responses and chat APIs.
const COMMON_FIELDS: [&str; 8] = [
    "temperature",
    "top_p",
    "prompt_cache_key",
    "safety_identifier",
    "service_tier",
    "frequency_penalty",
    "presence_penalty",
    "metadata",
];

/// Fields that have no charge and do not affect a translated response.
const FREE_FIELDS: [&str; 4] = ["max_tool_calls", "store", "stream_options", "truncation"];

/// The only `include` value that chat completions support.
const LOGPROBS: &str = "message.output_text.logprobs";

/// Decodes the request for `target`.
///
/// # Errors
/// The request is malformed, or uses a feature that `target` does not support.
pub(crate) fn decode(body: &Bytes, target: DecodeTarget) -> Result<DecodedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let mut ignored = target.ignored_fields();
    let mut builder = RequestBuilder::default();
    if let Some(instructions) = rest.take::<&RawValue>("instructions")? {
        let content = Content::Text(instructions);
        builder.messages.push(Message { role: "system", content, ..Message::default() });
    }
    match rest.take::<&RawValue>("input")? {
        Some(input) if string_value(input).is_some() => {
            let content = Content::Text(input);
            builder.messages.push(Message { role: "user", content, ..Message::default() });
        }
        Some(input) => messages::decode_items(input, target, &mut builder.messages)?,
        // The prompt may consist only of instructions, tools or state that the provider has stored.
        None if !builder.messages.is_empty()
            || rest.remaining().any(|field| matches!(field, "previous_response_id" | "tools")) => {}
        None => return Err(Untranslatable::Unreadable { field: "input" }),
    }
    let tools = rest.take::<Vec<&RawValue>>("tools")?.unwrap_or_default();
    builder.tools =
        tools.into_iter().map(|tool| tools::decode_tool(tool, target)).collect::<Result<_, _>>()?;
    let choice = rest.take("tool_choice")?.filter(|_| !builder.tools.is_empty());
    builder.tool_choice = choice.map(tools::decode_tool_choice).transpose()?;
    let parallel = rest.take::<bool>("parallel_tool_calls")?;
    builder.parallel_tool_calls = parallel.filter(|_| !builder.tools.is_empty());
    let TextConfig { format, verbosity } = rest.take("text")?.unwrap_or_default();
    builder.response_format = format.map(self::format).transpose()?.flatten();
    builder.copy_field("verbosity", verbosity);
    let Reasoning { effort } = rest.take("reasoning")?.unwrap_or_default();
    builder.copy_field("reasoning_effort", effort);
    builder.user = rest.take("user")?;
    builder.model = rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?;
    builder.limit(target.limit_field(), rest.take("max_output_tokens")?);
    builder.stream(rest.take("stream")?.unwrap_or(false));
    for field in COMMON_FIELDS {
        builder.copy_field(field, rest.take(field)?);
    }
    let included = rest.take::<Vec<String>>("include")?.unwrap_or_default();
    let top_logprobs = rest.take::<&RawValue>("top_logprobs")?.filter(|n| n.get() != "0");
    builder.logprobs = top_logprobs.is_some() || included.iter().any(|name| name == LOGPROBS);
    builder.copy_field("top_logprobs", top_logprobs);
    ignored.add_if(included.iter().any(|name| name != LOGPROBS), "include");
    // Only a provider with a native Responses API receives these fields. See `StoredState`.
    rest.take::<bool>("background")?;
    rest.take::<String>("previous_response_id")?;
    builder.plugins = ignored.unknown_fields(&rest, &FREE_FIELDS)?;
    Ok(DecodedRequest { body: builder.body()?, ignored: ignored.into_names() })
}

#[derive(Default, Deserialize)]
struct TextConfig<'a> {
    #[serde(borrow, default)]
    format: Option<TextFormat<'a>>,
    #[serde(borrow, default)]
    verbosity: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct TextFormat<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow, default)]
    name: Cow<'a, str>,
    #[serde(borrow, default)]
    schema: Option<&'a RawValue>,
    #[serde(default)]
    strict: Option<bool>,
}

#[derive(Default, Deserialize)]
struct Reasoning<'a> {
    #[serde(borrow, default)]
    effort: Option<&'a RawValue>,
}

fn format(format: TextFormat<'_>) -> Result<Option<ResponseFormat<'_>>, Untranslatable> {
    let TextFormat { kind, name, schema, strict } = format;
    match (kind.as_str(), schema) {
        ("text", _) => Ok(None),
        ("json_object", _) => Ok(Some(ResponseFormat::JsonObject)),
        ("json_schema", Some(schema)) => Ok(Some(ResponseFormat::JsonSchema {
            json_schema: Schema { name, strict, schema: Cow::Borrowed(schema) },
        })),
        (_, _) => Err(Untranslatable::Unreadable { field: "text.format" }),
    }
}
