//! A request of a client that speaks Google's Gemini API, in OpenAI's words. The model, and whether it wants a stream, it says in the address.

use super::heard_contents::{Conversation, system};
use super::heard_tools::{choice, tools};
use super::schema::json_schema;
use crate::Untranslatable;
use crate::openai::written::{Format, Schema, Written};
use crate::surface::{Address, Heard, Reader};
use crate::taken::Taken;
use bytes::Bytes;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// Fields that cost nothing.
const WITHOUT_A_PRICE: [&str; 2] = ["labels", "safetySettings"];
/// The same of `generationConfig`: at most they say how media are looked at, whose bound is their dearest, or how those look that have a price themselves.
const OF_MANNER: [&str; 5] =
    ["audioTimestamp", "enableEnhancedCivicAnswers", "imageConfig", "mediaResolution", "speechConfig"];

/// How the answer is to be.
struct Manner<'a> {
    max_output_tokens: Option<u64>,
    n: Option<&'a RawValue>,
    wants_logprobs: bool,
    format: Option<Format<'a>>,
    modalities: Vec<String>,
    effort: Option<&'static RawValue>,
    /// Wishes by the names that they have in OpenAI's dialect.
    alike: Vec<(&'static str, Option<&'a RawValue>)>,
    /// Wishes that this gateway alone hears, by the names that they have in both.
    hints: [(&'static str, &'static str, Option<&'a RawValue>); 2],
    rest: Taken<'a>,
}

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

/// Reads the limit as Protocol Buffers' JSON does: as `100`, `100.0` or `"100"`.
fn output_limit(value: &RawValue) -> Result<u64, Untranslatable> {
    let text = value.get().trim_matches('"');
    let whole = text.split_once('.').filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'));
    whole
        .map_or(text, |(whole, _)| whole)
        .parse()
        .map_err(|_| Untranslatable::Unreadable { field: "maxOutputTokens" })
}

const fn refuse_if(is_asked: bool, field: &'static str) -> Result<(), Untranslatable> {
    if is_asked { Err(Untranslatable::Unsupported { field }) } else { Ok(()) }
}

impl<'a> Manner<'a> {
    fn of(said: Taken<'a>) -> Result<Self, Untranslatable> {
        let mut rest = said.in_camel_case()?;
        let mut thinking = rest.take::<Taken<'_>>("thinkingConfig")?.unwrap_or_default().in_camel_case()?;
        let top_logprobs: Option<&RawValue> = rest.take("logprobs")?;
        Ok(Self {
            max_output_tokens: rest.take("maxOutputTokens")?.map(output_limit).transpose()?,
            n: rest.take("candidateCount")?,
            wants_logprobs: rest.take("responseLogprobs")?.unwrap_or(false) || top_logprobs.is_some(),
            format: format(&mut rest)?,
            modalities: rest.take("responseModalities")?.unwrap_or_default(),
            effort: thinking.take::<String>("thinkingLevel")?.and_then(|level| effort(&level)),
            alike: vec![
                ("temperature", rest.take("temperature")?),
                ("top_p", rest.take("topP")?),
                ("stop", rest.take("stopSequences")?),
                ("top_logprobs", top_logprobs),
                ("seed", rest.take("seed")?),
                ("presence_penalty", rest.take("presencePenalty")?),
                ("frequency_penalty", rest.take("frequencyPenalty")?),
            ],
            hints: [
                ("topK", "top_k", rest.take("topK")?),
                ("thinkingBudget", "thinkingBudget", thinking.take("thinkingBudget")?),
            ],
            rest,
        })
    }
}

fn format<'a>(rest: &mut Taken<'a>) -> Result<Option<Format<'a>>, Untranslatable> {
    let [new, old] = [rest.take::<&RawValue>("responseJsonSchema")?, rest.take("_responseJsonSchema")?];
    let schema = new.or(old).map(Cow::Borrowed);
    let openapis = rest.take::<&RawValue>("responseSchema")?.and_then(json_schema);
    let mime_type: Option<String> = rest.take("responseMimeType")?;
    Ok(match (schema.or(openapis.map(Cow::Owned)), mime_type.as_deref()) {
        (Some(schema), _) => {
            let json_schema = Schema { name: "answer".into(), strict: None, schema };
            Some(Format::JsonSchema { json_schema })
        }
        (None, Some("application/json")) => Some(Format::JsonObject),
        (None, _) => None,
    })
}

fn effort(level: &str) -> Option<&'static RawValue> {
    let effort = match level.to_ascii_uppercase().as_str() {
        "MINIMAL" | "LOW" => r#""low""#,
        "MEDIUM" => r#""medium""#,
        "HIGH" => r#""high""#,
        _ => return None,
    };
    serde_json::from_str(effort).ok()
}
