//! Decodes a Responses API request into the internal format.

use super::{messages, tools};
use crate::chat::request::builder::{Content, Message, RequestBuilder, ResponseFormat, Schema};
use crate::clients::decode_target::{DecodeTarget, DecodedRequest};
use crate::wire::json::string_value;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// Fields that say the same in both APIs.
const ALIKE: [&str; 8] = [
    "temperature",
    "top_p",
    "prompt_cache_key",
    "safety_identifier",
    "service_tier",
    "frequency_penalty",
    "presence_penalty",
    "metadata",
];

/// Fields that cost nothing and change no answer that can be given.
const WITHOUT_A_PRICE: [&str; 4] = ["max_tool_calls", "store", "stream_options", "truncation"];

/// Of all that `include` can name, chat completions have only this.
const LOGPROBS: &str = "message.output_text.logprobs";

/// The request for this reader.
///
/// # Errors
/// It cannot be read, or asks for something that its reader does not have.
pub(crate) fn decode(body: &Bytes, reader: DecodeTarget) -> Result<DecodedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let mut ignored = reader.ignored_fields();
    let mut written = RequestBuilder::default();
    if let Some(instructions) = rest.take::<&RawValue>("instructions")? {
        let content = Content::Text(instructions);
        written.messages.push(Message { role: "system", content, ..Message::default() });
    }
    match rest.take::<&RawValue>("input")? {
        Some(input) if string_value(input).is_some() => {
            let content = Content::Text(input);
            written.messages.push(Message { role: "user", content, ..Message::default() });
        }
        Some(input) => messages::decode_items(input, reader, &mut written.messages)?,
        // The prompt may consist of instructions or tools, or of what the provider has stored.
        None if !written.messages.is_empty()
            || rest.remaining().any(|field| matches!(field, "previous_response_id" | "tools")) => {}
        None => return Err(Untranslatable::Unreadable { field: "input" }),
    }
    let tools = rest.take::<Vec<&RawValue>>("tools")?.unwrap_or_default();
    written.tools =
        tools.into_iter().map(|tool| tools::decode_tool(tool, reader)).collect::<Result<_, _>>()?;
    let choice = rest.take("tool_choice")?.filter(|_| !written.tools.is_empty());
    written.tool_choice = choice.map(tools::decode_tool_choice).transpose()?;
    let parallel = rest.take::<bool>("parallel_tool_calls")?;
    written.parallel_tool_calls = parallel.filter(|_| !written.tools.is_empty());
    let Spelt { format, verbosity } = rest.take("text")?.unwrap_or_default();
    written.response_format = format.map(self::format).transpose()?.flatten();
    written.copy_field("verbosity", verbosity);
    let Reasoning { effort } = rest.take("reasoning")?.unwrap_or_default();
    written.copy_field("reasoning_effort", effort);
    written.user = rest.take("user")?;
    written.model = rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?;
    written.limit(reader.limit_field(), rest.take("max_output_tokens")?);
    written.stream(rest.take("stream")?.unwrap_or(false));
    for field in ALIKE {
        written.copy_field(field, rest.take(field)?);
    }
    let included = rest.take::<Vec<String>>("include")?.unwrap_or_default();
    let top_logprobs = rest.take::<&RawValue>("top_logprobs")?.filter(|n| n.get() != "0");
    written.logprobs = top_logprobs.is_some() || included.iter().any(|name| name == LOGPROBS);
    written.copy_field("top_logprobs", top_logprobs);
    ignored.add_if(included.iter().any(|name| name != LOGPROBS), "include");
    // Nobody hears of these but a provider that has this API itself, see `StoredState`.
    rest.take::<bool>("background")?;
    rest.take::<String>("previous_response_id")?;
    written.plugins = ignored.unknown_fields(&rest, &WITHOUT_A_PRICE)?;
    Ok(DecodedRequest { body: written.body()?, ignored: ignored.into_names() })
}

#[derive(Default, Deserialize)]
struct Spelt<'a> {
    #[serde(borrow, default)]
    format: Option<Asked<'a>>,
    #[serde(borrow, default)]
    verbosity: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Asked<'a> {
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

fn format(asked: Asked<'_>) -> Result<Option<ResponseFormat<'_>>, Untranslatable> {
    let Asked { kind, name, schema, strict } = asked;
    match (kind.as_str(), schema) {
        ("text", _) => Ok(None),
        ("json_object", _) => Ok(Some(ResponseFormat::JsonObject)),
        ("json_schema", Some(schema)) => Ok(Some(ResponseFormat::JsonSchema {
            json_schema: Schema { name, strict, schema: Cow::Borrowed(schema) },
        })),
        (_, _) => Err(Untranslatable::Unreadable { field: "text.format" }),
    }
}
