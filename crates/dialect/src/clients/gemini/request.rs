//! A request of a client that speaks Google's Gemini API, in OpenAI's words. The model, and whether it wants a stream, it says in the address.

use super::messages::{Conversation, system};
use super::params::Manner;
use super::tools::{choice, tools};
use crate::chat::request::builder::Written;
use crate::clients::decode_target::{Heard, Reader};
use crate::clients::url_params::Address;
use crate::wire::object_reader::Taken;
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
pub(crate) fn heard(body: &Bytes, address: &Address, reader: Reader) -> Result<Heard, Untranslatable> {
    let mut rest = Taken::of(body)?.in_camel_case()?;
    let mut ignored = reader.ignoring();
    let manner = Manner::of(rest.take("generationConfig")?.unwrap_or_default())?;
    let mut written = Written::default();
    written.messages.extend(rest.take("systemInstruction")?.map(|said| system(said, reader)).transpose()?);
    let contents = rest.take("contents")?.ok_or(Untranslatable::Unreadable { field: "contents" })?;
    Conversation::new(reader, &mut written.messages).hear(contents)?;
    written.tools = tools(rest.take("tools")?.unwrap_or_default(), reader)?;
    let config = rest.take("toolConfig")?.filter(|_| !written.tools.is_empty());
    written.tool_choice = config.and_then(choice);
    written.response_format = manner.format;
    written.model = address.model.as_str().into();
    written.limit(reader.limit_field(), manner.max_output_tokens);
    written.stream(address.is_stream);
    for (field, value) in manner.alike {
        written.say_alike(field, value);
    }
    written.say_alike("reasoning_effort", manner.effort);
    for (field, name, value) in manner.hints {
        written.say_alike(name, ignored.unless_heard(field, value));
    }
    if reader != Reader::Gateway {
        // Of several answers clients of this API would be told one.
        refuse_if(manner.n.is_some_and(|n| n.get() != "1"), "candidateCount")?;
    }
    written.say_alike("n", manner.n);
    written.logprobs = manner.wants_logprobs;
    written.plugins = ignored.extras(&rest, &WITHOUT_A_PRICE)?;
    written.plugins.extend(ignored.extras(&manner.rest, &OF_MANNER)?);
    let others = manner.modalities.into_iter().filter(|modality| !modality.eq_ignore_ascii_case("text"));
    written.plugins.extend(others);
    refuse_if(!written.plugins.is_empty() && reader != Reader::Gateway, "responseModalities")?;
    Ok(Heard { body: written.body()?, ignored: ignored.named() })
}

const fn refuse_if(is_asked: bool, field: &'static str) -> Result<(), Untranslatable> {
    if is_asked { Err(Untranslatable::Unsupported { field }) } else { Ok(()) }
}
