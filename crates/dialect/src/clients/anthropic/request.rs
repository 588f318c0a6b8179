//! Decodes a Messages API request into the internal format.

use super::messages::{InputMessage, MessageDecoder};
use super::tools::{decode_tool, decode_tool_choice};
use crate::chat::request::builder::{RequestBuilder, ResponseFormat, Schema};
use crate::clients::unsupported_fields::DecodedRequest;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use quorate_domain::EndUserId;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;

/// The fields that only Anthropic has, and without which the request would mean something else.
const ESSENTIAL_FIELDS: [&str; 6] =
    ["compaction", "container", "context_management", "inference_geo", "mcp_servers", "thread"];

/// Decodes the request.
///
/// # Errors
/// The request is malformed.
pub(crate) fn decode(root: Node<'_>) -> Result<DecodedRequest<'_>, Untranslatable> {
    let mut rest = ObjectReader::of_node(root)?;
    let mut decoder = MessageDecoder { root, ..MessageDecoder::default() };
    for tool in rest.take::<Vec<&RawValue>>("tools")?.unwrap_or_default() {
        decode_tool(root, tool, &mut decoder.tools)?;
    }
    rest.take_raw("system").map(|system| decoder.system(system)).transpose()?;
    let inputs = rest.take::<Vec<InputMessage<'_>>>("messages")?.unwrap_or_default();
    decoder.messages.reserve(inputs.len());
    inputs.iter().try_for_each(|message| decoder.message(message))?;
    let MessageDecoder { mut messages, mut tools, mut losses, needs_scan, .. } = decoder;
    // A mark on the request as a whole stands for one on its last block.
    if let (Some(mark), Some(last)) = (rest.take_raw("cache_control"), messages.last_mut()) {
        last.cache_control = Some(mark);
    }
    let mut builder = RequestBuilder::default();
    builder.messages = messages;
    builder.n_text_messages = inputs.len().try_into().ok().filter(|_| !needs_scan);
    let has_tools = !tools.functions.is_empty() || tools.web_search.is_some();
    if let Some(choice) = rest.take_raw("tool_choice").filter(|_| has_tools) {
        (builder.tool_choice, builder.parallel_tool_calls) = decode_tool_choice(choice, &mut tools)?;
    }
    builder.tools = tools.finish(&mut losses);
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
    builder.max_tokens = rest.take::<u64>("max_tokens")?.map(|limit| limit.max(1));
    builder.stream(rest.take("stream")?.unwrap_or(false));
    builder.copy_field("reasoning_effort", effort);
    builder.copy_field("stop", rest.take("stop_sequences")?);
    for field in ["temperature", "top_p", "top_k"] {
        builder.copy_field(field, rest.take_raw(field));
    }
    builder.thinking = rest.take_raw("thinking").map(Cow::Borrowed);
    if rest.get("context_management").is_some_and(only_clears) {
        losses.ignore_if(rest.take_raw("context_management").is_some(), "context_management");
    }
    if rest.get("inference_geo").is_some_and(|region| region.get() == r#""global""#) {
        rest.take_raw("inference_geo");
    }
    losses.add_remaining(&rest, &ESSENTIAL_FIELDS);
    Ok(losses.finish(builder))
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
