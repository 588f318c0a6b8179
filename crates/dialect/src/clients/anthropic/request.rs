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

/// Fields with no charge beyond their tokens. Any other field may have its own price, as the speed and region
/// options do.
const FREE_FIELDS: [&str; 3] = ["cache_control", "diagnostics", "service_tier"];

/// Decodes the request for `target`.
///
/// # Errors
/// The request is malformed, or uses a feature that `target` does not support.
pub(crate) fn decode(body: &Bytes, target: DecodeTarget) -> Result<DecodedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let mut ignored = target.ignored_fields();
    let mut builder = RequestBuilder::default();
    if let Some(system) = rest.take("system")? {
        builder.messages.push(messages::decode_system(system, &mut ignored)?);
    }
    for message in rest.take::<Vec<&RawValue>>("messages")?.unwrap_or_default() {
        messages::decode_message(message, &mut ignored, &mut builder.messages)?;
    }
    let tools = rest.take::<Vec<&RawValue>>("tools")?.unwrap_or_default();
    builder.tools =
        tools.into_iter().map(|tool| tools::decode_tool(tool, target)).collect::<Result<_, _>>()?;
    if let Some(choice) = rest.take("tool_choice")?.filter(|_| !builder.tools.is_empty()) {
        (builder.tool_choice, builder.parallel_tool_calls) = tools::decode_tool_choice(choice)?;
    }
    let OutputConfig { effort, format } = rest.take("output_config")?.unwrap_or_default();
    builder.response_format = format.map(|OutputFormat { schema }| ResponseFormat::JsonSchema {
        json_schema: Schema { name: "answer".into(), strict: Some(true), schema: Cow::Borrowed(schema) },
    });
    // A user id that is not a valid end-user id cannot have a budget. Only Anthropic receives it, in the
    // native request.
    let user = rest.take::<Metadata>("metadata")?.and_then(|metadata| metadata.user_id);
    builder.user = user.filter(|user| EndUserId::parse(user).is_ok());
    builder.model = rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?;
    // 0 only fills the prompt cache. Other APIs reject it or read it as no limit, so it counts as one token.
    builder.limit(target.limit_field(), rest.take::<u64>("max_tokens")?.map(|limit| limit.max(1)));
    builder.stream(rest.take("stream")?.unwrap_or(false));
    builder.copy_field("reasoning_effort", effort);
    builder.copy_field("stop", rest.take("stop_sequences")?);
    for field in ["temperature", "top_p"] {
        builder.copy_field(field, rest.take(field)?);
    }
    for field in ["top_k", "thinking"] {
        builder.copy_field(field, ignored.keep_for_gateway(field, rest.take(field)?));
    }
    if rest.get("context_management").is_some_and(only_clears) {
        ignored.add_if(rest.take::<&RawValue>("context_management")?.is_some(), "context_management");
    }
    builder.plugins = ignored.unknown_fields(&rest, &FREE_FIELDS)?;
    Ok(DecodedRequest { body: builder.body()?, ignored: ignored.into_names() })
}

/// Returns whether `context_management` only removes content. Any other edit, such as a summary, makes the
/// model generate billed output of unknown length.
fn only_clears(management: &RawValue) -> bool {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct ContextManagement {
        #[serde(default)]
        edits: Vec<Edit>,
    }
    #[derive(Deserialize)]
    struct Edit {
        #[serde(rename = "type")]
        kind: String,
    }
    let parsed = serde_json::from_str::<ContextManagement>(management.get());
    parsed.is_ok_and(|management| management.edits.iter().all(|edit| edit.kind.starts_with("clear_")))
}

#[derive(Deserialize)]
struct Metadata {
    #[serde(default)]
    user_id: Option<String>,
}

#[derive(Default, Deserialize)]
struct OutputConfig<'a> {
    #[serde(borrow, default)]
    effort: Option<&'a RawValue>,
    #[serde(borrow, default)]
    format: Option<OutputFormat<'a>>,
}

#[derive(Deserialize)]
struct OutputFormat<'a> {
    #[serde(borrow)]
    schema: &'a RawValue,
}
