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

/// Fields that cost nothing.
const WITHOUT_A_PRICE: [&str; 2] = ["labels", "safetySettings"];

/// The same of `generationConfig`: at most they say how media are looked at, whose bound is their dearest, or how those look that have a price themselves.
const OF_MANNER: [&str; 5] =
    ["audioTimestamp", "enableEnhancedCivicAnswers", "imageConfig", "mediaResolution", "speechConfig"];

/// The request for this reader.
///
/// # Errors
/// It cannot be read, or asks for something that its reader does not have.
pub(crate) fn decode(
    body: &Bytes,
    address: &UrlParams,
    reader: DecodeTarget,
) -> Result<DecodedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?.in_camel_case()?;
    let mut ignored = reader.ignored_fields();
    let manner = GenerationConfig::of(rest.take("generationConfig")?.unwrap_or_default())?;
    let mut written = RequestBuilder::default();
    written
        .messages
        .extend(rest.take("systemInstruction")?.map(|said| decode_system(said, reader)).transpose()?);
    let contents = rest.take("contents")?.ok_or(Untranslatable::Unreadable { field: "contents" })?;
    MessageDecoder::new(reader, &mut written.messages).decode(contents)?;
    written.tools = decode_tools(rest.take("tools")?.unwrap_or_default(), reader)?;
    let config = rest.take("toolConfig")?.filter(|_| !written.tools.is_empty());
    written.tool_choice = config.and_then(decode_tool_choice);
    written.response_format = manner.format;
    written.model = address.model.as_str().into();
    written.limit(reader.limit_field(), manner.max_output_tokens);
    written.stream(address.is_stream);
    for (field, value) in manner.alike {
        written.copy_field(field, value);
    }
    written.copy_field("reasoning_effort", manner.effort);
    for (field, name, value) in manner.hints {
        written.copy_field(name, ignored.keep_for_gateway(field, value));
    }
    if reader != DecodeTarget::Gateway {
        // Of several answers clients of this API would be told one.
        refuse_if(manner.n.is_some_and(|n| n.get() != "1"), "candidateCount")?;
    }
    written.copy_field("n", manner.n);
    written.logprobs = manner.wants_logprobs;
    written.plugins = ignored.unknown_fields(&rest, &WITHOUT_A_PRICE)?;
    written.plugins.extend(ignored.unknown_fields(&manner.rest, &OF_MANNER)?);
    let others = manner.modalities.into_iter().filter(|modality| !modality.eq_ignore_ascii_case("text"));
    written.plugins.extend(others);
    refuse_if(!written.plugins.is_empty() && reader != DecodeTarget::Gateway, "responseModalities")?;
    Ok(DecodedRequest { body: written.body()?, ignored: ignored.into_names() })
}

const fn refuse_if(is_asked: bool, field: &'static str) -> Result<(), Untranslatable> {
    if is_asked { Err(Untranslatable::Unsupported { field }) } else { Ok(()) }
}
