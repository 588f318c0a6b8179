//! Decodes a Messages API request into the internal format.
//!
//! The gateway's own copy keeps what OpenAI's dialect lacks: thinking blocks, cache markers, and blocks and
//! tools that only Anthropic has. The gateway can then bound the cost, or know that it has no bound, and
//! translate the request to another dialect. A provider of OpenAI's dialect receives none of these.

use super::{messages, tools};
use crate::chat::request::builder::{RequestBuilder, ResponseFormat, Schema};
use crate::clients::decode_target::{DecodeTarget, DecodedRequest};
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use quorate_domain::EndUserId;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// Fields that cost nothing beside the tokens they hold. Any other may have a price of its own, as those for speed or for a region have.
const WITHOUT_A_PRICE: [&str; 3] = ["cache_control", "diagnostics", "service_tier"];

/// The request for this reader.
///
/// # Errors
/// It cannot be read, or asks for something that its reader does not have.
pub(crate) fn decode(body: &Bytes, reader: DecodeTarget) -> Result<DecodedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let mut ignored = reader.ignored_fields();
    let mut written = RequestBuilder::default();
    if let Some(system) = rest.take("system")? {
        written.messages.push(messages::decode_system(system, &mut ignored)?);
    }
    for message in rest.take::<Vec<&RawValue>>("messages")?.unwrap_or_default() {
        messages::decode_message(message, &mut ignored, &mut written.messages)?;
    }
    let tools = rest.take::<Vec<&RawValue>>("tools")?.unwrap_or_default();
    written.tools =
        tools.into_iter().map(|tool| tools::decode_tool(tool, reader)).collect::<Result<_, _>>()?;
    if let Some(choice) = rest.take("tool_choice")?.filter(|_| !written.tools.is_empty()) {
        (written.tool_choice, written.parallel_tool_calls) = tools::decode_tool_choice(choice)?;
    }
    let Output { effort, format } = rest.take("output_config")?.unwrap_or_default();
    written.response_format = format.map(|Asked { schema }| ResponseFormat::JsonSchema {
        json_schema: Schema { name: "answer".into(), strict: Some(true), schema: Cow::Borrowed(schema) },
    });
    // Whoever is named in a way that no budget can know is named to Anthropic alone.
    let user = rest.take::<Metadata>("metadata")?.and_then(|metadata| metadata.user_id);
    written.user = user.filter(|user| EndUserId::parse(user).is_ok());
    written.model = rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?;
    // 0 only fills the prompt cache. Other APIs reject it or read it as no limit, so it counts as one token.
    written.limit(reader.limit_field(), rest.take::<u64>("max_tokens")?.map(|limit| limit.max(1)));
    written.stream(rest.take("stream")?.unwrap_or(false));
    written.copy_field("reasoning_effort", effort);
    written.copy_field("stop", rest.take("stop_sequences")?);
    for field in ["temperature", "top_p"] {
        written.copy_field(field, rest.take(field)?);
    }
    for field in ["top_k", "thinking"] {
        written.copy_field(field, ignored.keep_for_gateway(field, rest.take(field)?));
    }
    if rest.get("context_management").is_some_and(only_clears) {
        ignored.add_if(rest.take::<&RawValue>("context_management")?.is_some(), "context_management");
    }
    written.plugins = ignored.unknown_fields(&rest, &WITHOUT_A_PRICE)?;
    Ok(DecodedRequest { body: written.body()?, ignored: ignored.into_names() })
}

/// Whether a conversation that became too long is only shortened by leaving things out. Anything else, as a summary, the model writes first: that is
/// billed, and nobody knows how long it is.
fn only_clears(management: &RawValue) -> bool {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Management {
        #[serde(default)]
        edits: Vec<Edit>,
    }
    #[derive(Deserialize)]
    struct Edit {
        #[serde(rename = "type")]
        kind: String,
    }
    let read = serde_json::from_str::<Management>(management.get());
    read.is_ok_and(|management| management.edits.iter().all(|edit| edit.kind.starts_with("clear_")))
}

#[derive(Deserialize)]
struct Metadata {
    #[serde(default)]
    user_id: Option<String>,
}

#[derive(Default, Deserialize)]
struct Output<'a> {
    #[serde(borrow, default)]
    effort: Option<&'a RawValue>,
    #[serde(borrow, default)]
    format: Option<Asked<'a>>,
}

#[derive(Deserialize)]
struct Asked<'a> {
    #[serde(borrow)]
    schema: &'a RawValue,
}
