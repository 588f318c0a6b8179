//! Encodes a chat request for Gemini.

use super::messages::{Content, Messages, Part};
use super::params::{GenerationConfig, LogprobsConfig, thinking_level};
use super::tools::{ToolConfig, Tools, encode_tool_choice, encode_tools};
use super::url_path::method_path;
use crate::chat::request::parsed::ParsedRequest;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::mem;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Request<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    system_instruction: Option<System<'a>>,
    contents: Vec<Content<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tools: Option<[Tools<'a>; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_config: Option<ToolConfig<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    safety_settings: Option<&'a RawValue>,
    generation_config: GenerationConfig<'a>,
}

#[derive(Debug, Serialize)]
struct System<'a> {
    parts: Vec<Part<'a>>,
}

/// What Google's own layer for clients of OpenAI's API takes under `extra_body`. Of that, content that is cached there is missing here: no bound of
/// ours would cover it.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ExtraBody<'a> {
    #[serde(borrow)]
    google: OwnWords<'a>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct OwnWords<'a> {
    #[serde(borrow)]
    thinking_config: Option<&'a RawValue>,
    #[serde(borrow)]
    safety_settings: Option<&'a RawValue>,
}

/// The request in Gemini's words.
///
/// # Errors
/// It asks for something that Gemini does not have.
pub(crate) fn encode(body: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
    let mut fields = ObjectReader::of(body)?;
    let logprobs = LogprobsConfig::take(&mut fields)?;
    let mut dialogue = ParsedRequest::of(fields)?;
    let own = own_words(&mut dialogue.rest)?;
    let generation_config = GenerationConfig::take(&mut dialogue, own.thinking_config, logprobs)?;
    let Messages { system, contents, ignored, .. } = Messages::of(mem::take(&mut dialogue.turns))?;
    let hints = hints_ignored(&mut dialogue)?;
    let ignored =
        ignored.into_iter().chain(hints).chain(dialogue.ignored_fields()).map(str::to_owned).collect();
    let request = Request {
        system_instruction: (!system.is_empty()).then_some(System { parts: system }),
        contents,
        tool_config: encode_tool_choice(dialogue.tool_choice, &dialogue.tools),
        tools: encode_tools(dialogue.tools),
        safety_settings: own.safety_settings,
        generation_config,
    };
    let method = if dialogue.is_stream { "streamGenerateContent?alt=sse" } else { "generateContent" };
    let body = serde_json::to_vec(&request).map_err(|_| Untranslatable::Unreadable { field: "messages" })?;
    Ok(TranslatedRequest { path: method_path(&dialogue.model, method).into(), body: body.into(), ignored })
}

fn own_words<'a>(rest: &mut ObjectReader<'a>) -> Result<OwnWords<'a>, Untranslatable> {
    let Some(extra) = rest.take::<&RawValue>("extra_body")? else { return Ok(OwnWords::default()) };
    let extra = serde_json::from_str::<ExtraBody<'_>>(extra.get());
    extra.map(|extra| extra.google).map_err(|_| Untranslatable::Unsupported { field: "extra_body" })
}

/// Wishes that have a field, but cannot be granted as they are said.
fn hints_ignored(dialogue: &mut ParsedRequest<'_>) -> Result<Vec<&'static str>, Untranslatable> {
    let effort = dialogue.effort.as_deref();
    let one_at_a_time = dialogue.rest.take("parallel_tool_calls")? == Some(false);
    let tier = dialogue.rest.take::<Cow<'_, str>>("service_tier")?;
    let hints = [
        ("reasoning_effort", effort.is_some_and(|said| said == "none" || thinking_level(said).is_none())),
        ("parallel_tool_calls", one_at_a_time && !dialogue.tools.is_empty()),
        ("tools.cache_control", dialogue.tools.iter().any(|tool| tool.cache.is_some())),
        // All others that the gateway lets through mean the ordinary price.
        ("service_tier", tier.as_deref() == Some("flex")),
        ("user", dialogue.end_user.is_some()),
    ];
    Ok(hints.into_iter().filter(|(_, is_ignored)| *is_ignored).map(|(field, _)| field).collect())
}
