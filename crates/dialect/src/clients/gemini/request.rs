//! Decodes a Gemini API request into the internal format. The model and the streaming flag come from the URL.

use super::messages::MessageDecoder;
use super::params::GenerationConfig;
use super::tools::{decode_tool_choice, decode_tools};
use crate::chat::request::builder::RequestBuilder;
use crate::clients::unsupported_fields::DecodedRequest;
use crate::clients::url_model_and_stream::UrlParams;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;

/// The fields that only Gemini has, and without which the request would mean something else.
const ESSENTIAL_FIELDS: [&str; 3] = ["cachedContent", "continuationToken", "modelArmorConfig"];

/// Decodes the request.
///
/// # Errors
/// The request is malformed.
pub(crate) fn decode<'a>(
    root: Node<'a>,
    url_params: &'a UrlParams,
) -> Result<DecodedRequest<'a>, Untranslatable> {
    let mut rest = ObjectReader::of_node(root)?.in_camel_case()?;
    let generation = GenerationConfig::of(rest.take("generationConfig")?.unwrap_or_default())?;
    let mut decoder = MessageDecoder::new(root);
    rest.take_raw("systemInstruction").map(|system| decoder.system(system)).transpose()?;
    decoder.contents(rest.take_raw("contents").ok_or(Untranslatable::Unreadable { field: "contents" })?)?;
    let MessageDecoder { messages, mut losses, .. } = decoder;
    let mut builder = RequestBuilder::default();
    builder.messages = messages;
    let mut tools = decode_tools(rest.take_raw("tools"))?;
    let config = rest.take_raw("toolConfig").filter(|_| !tools.functions.is_empty());
    builder.tool_choice = config.and_then(|config| decode_tool_choice(config, &mut tools));
    builder.tools = tools.finish(&mut losses);
    builder.response_format = generation.format;
    builder.model = url_params.model.as_str().into();
    builder.max_tokens = generation.max_output_tokens;
    builder.stream(url_params.is_stream);
    for (field, value) in generation.common {
        builder.copy_field(field, value);
    }
    builder.copy_field("reasoning_effort", generation.effort);
    builder.thinking = generation.thinking;
    builder.logprobs = generation.wants_logprobs;
    let is_text = |modality: &String| modality.eq_ignore_ascii_case("text");
    losses.reject_if(!generation.modalities.iter().all(is_text), "responseModalities");
    // The model is the one in the URL.
    rest.take_raw("model");
    losses.add_remaining(&rest, &ESSENTIAL_FIELDS);
    losses.add_remaining(&generation.rest, &[]);
    Ok(losses.finish(builder))
}
