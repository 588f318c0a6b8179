//! Decodes a Gemini API request into the internal format. The model and the streaming flag come from the URL.

use super::messages::{MessageDecoder, decode_system};
use super::params::GenerationConfig;
use super::tools::{decode_tool_choice, decode_tools};
use crate::chat::request::builder::RequestBuilder;
use crate::clients::decode_target::{DecodeTarget, DecodedRequest};
use crate::clients::url_params::UrlParams;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;

/// Fields that have no charge.
const FREE_FIELDS: [&str; 2] = ["labels", "safetySettings"];

/// Fields of `generationConfig` that have no charge of their own. They control how input media are processed,
/// where the bound assumes the most expensive setting, or configure output that is priced separately.
const FREE_CONFIG_FIELDS: [&str; 5] =
    ["audioTimestamp", "enableEnhancedCivicAnswers", "imageConfig", "mediaResolution", "speechConfig"];

/// Decodes the request for `target`.
///
/// # Errors
/// The request is malformed, or uses a feature that `target` does not support.
pub(crate) fn decode(
    body: &Bytes,
    url_params: &UrlParams,
    target: DecodeTarget,
) -> Result<DecodedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?.in_camel_case()?;
    let mut ignored = target.ignored_fields();
    let generation = GenerationConfig::of(rest.take("generationConfig")?.unwrap_or_default())?;
    let mut builder = RequestBuilder::default();
    builder
        .messages
        .extend(rest.take("systemInstruction")?.map(|raw| decode_system(raw, target)).transpose()?);
    let contents = rest.take("contents")?.ok_or(Untranslatable::Unreadable { field: "contents" })?;
    MessageDecoder::new(target, &mut builder.messages).decode(contents)?;
    builder.tools = decode_tools(rest.take("tools")?.unwrap_or_default(), target)?;
    let config = rest.take("toolConfig")?.filter(|_| !builder.tools.is_empty());
    builder.tool_choice = config.and_then(decode_tool_choice);
    builder.response_format = generation.format;
    builder.model = url_params.model.as_str().into();
    builder.limit(target.limit_field(), generation.max_output_tokens);
    builder.stream(url_params.is_stream);
    for (field, value) in generation.common {
        builder.copy_field(field, value);
    }
    builder.copy_field("reasoning_effort", generation.effort);
    for (field, name, value) in generation.hints {
        builder.copy_field(name, ignored.keep_for_gateway(field, value));
    }
    if target != DecodeTarget::Gateway {
        // The response encoder returns only one candidate.
        reject_if(generation.n.is_some_and(|n| n.get() != "1"), "candidateCount")?;
    }
    builder.copy_field("n", generation.n);
    builder.logprobs = generation.wants_logprobs;
    builder.plugins = ignored.unknown_fields(&rest, &FREE_FIELDS)?;
    builder.plugins.extend(ignored.unknown_fields(&generation.rest, &FREE_CONFIG_FIELDS)?);
    let others = generation.modalities.into_iter().filter(|modality| !modality.eq_ignore_ascii_case("text"));
    builder.plugins.extend(others);
    reject_if(!builder.plugins.is_empty() && target != DecodeTarget::Gateway, "responseModalities")?;
    Ok(DecodedRequest { body: builder.body()?, ignored: ignored.into_names() })
}

const fn reject_if(is_requested: bool, field: &'static str) -> Result<(), Untranslatable> {
    if is_requested { Err(Untranslatable::Unsupported { field }) } else { Ok(()) }
}
