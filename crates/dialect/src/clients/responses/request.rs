//! Decodes a Responses API request into the internal format.

use super::messages::ItemDecoder;
use super::tools::{decode_tool_choice, decode_tools};
use crate::chat::request::builder::{RequestBuilder, ResponseFormat, Schema};
use crate::clients::unsupported_fields::DecodedRequest;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Deserialize;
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

/// The fields that only this API has, and without which the request would mean something else.
const ESSENTIAL_FIELDS: [&str; 4] = ["context_management", "conversation", "moderation", "prompt"];

/// The `include` value that asks for reasoning state, which a translated response always has.
const ENCRYPTED_REASONING: &str = "reasoning.encrypted_content";

/// The only `include` value that chat completions support.
const LOGPROBS: &str = "message.output_text.logprobs";

/// Decodes the request.
///
/// # Errors
/// The request is malformed.
pub(crate) fn decode(root: Node<'_>) -> Result<DecodedRequest<'_>, Untranslatable> {
    let mut rest = ObjectReader::of_node(root)?;
    let mut decoder = ItemDecoder { root, ..ItemDecoder::default() };
    let (instructions, input) = (rest.take_raw("instructions"), rest.take_raw("input"));
    // The prompt may consist only of instructions, tools or state that the provider has stored.
    if instructions.or(input).is_none()
        && !rest.remaining().any(|field| matches!(field, "previous_response_id" | "tools"))
    {
        return Err(Untranslatable::Unreadable { field: "input" });
    }
    decode_tools(root, rest.take("tools")?.unwrap_or_default(), None, &mut decoder.tools)?;
    instructions.map(|instructions| decoder.decode(instructions, "system")).transpose()?;
    input.map(|input| decoder.decode(input, "user")).transpose()?;
    let ItemDecoder { messages, mut tools, mut losses, .. } = decoder;
    let mut builder = RequestBuilder::default();
    builder.messages = messages;
    let choice =
        rest.take_raw("tool_choice").map_or(Ok(None), |choice| decode_tool_choice(root, choice, &mut tools));
    losses.reject_if(choice.is_err(), "tool_choice");
    if tools.web_search.is_some() {
        // The scan for billable features reads this limit, and it is sent with the search.
        rest.take_raw("max_tool_calls");
    }
    builder.tools = tools.finish(&mut losses);
    builder.tool_choice = choice.unwrap_or_default().filter(|_| !builder.tools.is_empty());
    let parallel = rest.take::<bool>("parallel_tool_calls")?;
    builder.parallel_tool_calls = parallel.filter(|_| !builder.tools.is_empty());
    let TextConfig { format, verbosity } = rest.take("text")?.unwrap_or_default();
    builder.response_format = format.map(self::format).transpose()?.flatten();
    builder.copy_field("verbosity", verbosity);
    let Reasoning { effort } = rest.take("reasoning")?.unwrap_or_default();
    builder.copy_field("reasoning_effort", effort);
    builder.user = rest.take("user")?;
    builder.model = rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?;
    builder.max_tokens = rest.take("max_output_tokens")?;
    builder.stream(rest.take("stream")?.unwrap_or(false));
    for field in COMMON_FIELDS {
        builder.copy_field(field, rest.take(field)?);
    }
    let included = rest.take::<Vec<String>>("include")?.unwrap_or_default();
    let top_logprobs = rest.take::<&RawValue>("top_logprobs")?.filter(|n| n.get() != "0");
    builder.logprobs = top_logprobs.is_some() || included.iter().any(|name| name == LOGPROBS);
    builder.copy_field("top_logprobs", top_logprobs);
    losses.ignore_if(included.iter().any(|name| name != LOGPROBS && name != ENCRYPTED_REASONING), "include");
    // Only a provider with a native Responses API receives these fields. See `StoredState`.
    rest.take::<bool>("background")?;
    rest.take::<String>("previous_response_id")?;
    losses.ignore_if(rest.take("store")? == Some(true), "store");
    losses.add_remaining(&rest, &ESSENTIAL_FIELDS);
    Ok(losses.finish(builder))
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
