//! A chat request as Gemini has it.

use super::messages::{Content, Conversation, Part};
use super::params::{Manner, WantedLogprobs, thinking_level};
use super::tools::{ToolConfig, Tools, calling, offered};
use super::url_path::path_of;
use crate::chat::request::parsed::Dialogue;
use crate::wire::object_reader::Taken;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::Translated;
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
    generation_config: Manner<'a>,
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
pub(crate) fn request(body: &Bytes) -> Result<Translated, Untranslatable> {
    let mut fields = Taken::of(body)?;
    let logprobs = WantedLogprobs::take(&mut fields)?;
    let mut dialogue = Dialogue::of(fields)?;
    let own = own_words(&mut dialogue.rest)?;
    let generation_config = Manner::take(&mut dialogue, own.thinking_config, logprobs)?;
    let Conversation { system, contents, ignored, .. } = Conversation::of(mem::take(&mut dialogue.turns))?;
    let hints = hints_ignored(&mut dialogue)?;
    let ignored = ignored.into_iter().chain(hints).chain(dialogue.left()).map(str::to_owned).collect();
    let request = Request {
        system_instruction: (!system.is_empty()).then_some(System { parts: system }),
        contents,
        tool_config: calling(dialogue.tool_choice, &dialogue.tools),
        tools: offered(dialogue.tools),
        safety_settings: own.safety_settings,
        generation_config,
    };
    let method = if dialogue.is_stream { "streamGenerateContent?alt=sse" } else { "generateContent" };
    let body = serde_json::to_vec(&request).map_err(|_| Untranslatable::Unreadable { field: "messages" })?;
    Ok(Translated { path: path_of(&dialogue.model, method).into(), body: body.into(), ignored })
}

fn own_words<'a>(rest: &mut Taken<'a>) -> Result<OwnWords<'a>, Untranslatable> {
    let Some(extra) = rest.take::<&RawValue>("extra_body")? else { return Ok(OwnWords::default()) };
    let extra = serde_json::from_str::<ExtraBody<'_>>(extra.get());
    extra.map(|extra| extra.google).map_err(|_| Untranslatable::Unsupported { field: "extra_body" })
}

/// Wishes that have a field, but cannot be granted as they are said.
fn hints_ignored(dialogue: &mut Dialogue<'_>) -> Result<Vec<&'static str>, Untranslatable> {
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
