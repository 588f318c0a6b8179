//! Encodes a chat request for Gemini.

use super::messages::{Content, Messages, Part};
use super::params::{GenerationConfig, LogprobsConfig};
use super::tools::{ToolConfig, Tools, encode_tool_choice, encode_tools};
use super::url_path::method_path;
use crate::chat::request::full_decode::{ParsedRequest, Turn};
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::mem;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Request<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    system_instruction: Option<SystemInstruction<'a>>,
    contents: Vec<Content<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tools: Vec<Tools<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_config: Option<ToolConfig<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    safety_settings: Option<&'a RawValue>,
    generation_config: GenerationConfig<'a>,
}

#[derive(Debug, Serialize)]
struct SystemInstruction<'a> {
    parts: Vec<Part<'a>>,
}

/// The `extra_body` of Google's OpenAI-compatible API. `cached_content` is not accepted, because the cost
/// bound would not cover it.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ExtraBody<'a> {
    #[serde(borrow)]
    google: GoogleOptions<'a>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct GoogleOptions<'a> {
    #[serde(borrow)]
    thinking_config: Option<&'a RawValue>,
    #[serde(borrow)]
    safety_settings: Option<&'a RawValue>,
}

/// Encodes a chat request for Gemini.
///
/// # Errors
/// The request uses a feature that Gemini does not support.
pub(crate) fn encode(
    mut parsed: ParsedRequest<'_>,
    is_vertex: bool,
) -> Result<TranslatedRequest, Untranslatable> {
    let logprobs = LogprobsConfig::take(&mut parsed.rest)?;
    let options = take_google_options(&mut parsed.rest)?;
    let generation_config = GenerationConfig::take(&mut parsed, options.thinking_config, logprobs)?;
    // The Gemini API requires the steps for a search beside functions, and Vertex AI rejects the option.
    let shows_search_steps = parsed.web_search.is_some() && !parsed.tools.is_empty() && !is_vertex;
    if !shows_search_steps {
        parsed
            .turns
            .iter_mut()
            .filter_map(Turn::as_assistant)
            .for_each(|turn| turn.reasoning.details.clear());
    }
    let Messages { system, contents, ignored, .. } = Messages::of(mem::take(&mut parsed.turns))?;
    let hints = ignored_hints(&mut parsed)?;
    let ignored =
        ignored.into_iter().chain(hints).map(str::to_owned).chain(parsed.ignored_fields()).collect();
    let request = Request {
        system_instruction: (!system.is_empty()).then_some(SystemInstruction { parts: system }),
        contents,
        tool_config: encode_tool_choice(parsed.tool_choice, &parsed.tools, shows_search_steps),
        tools: encode_tools(parsed.tools, parsed.web_search.is_some()),
        safety_settings: options.safety_settings,
        generation_config,
    };
    let method = if parsed.is_stream { "streamGenerateContent?alt=sse" } else { "generateContent" };
    TranslatedRequest::of(method_path(&parsed.model, method), (&request, parsed.n_bytes), ignored)
}

fn take_google_options<'a>(rest: &mut ObjectReader<'a>) -> Result<GoogleOptions<'a>, Untranslatable> {
    let Some(extra) = rest.take::<&RawValue>("extra_body")? else { return Ok(GoogleOptions::default()) };
    let extra = serde_json::from_str::<ExtraBody<'_>>(extra.get());
    extra.map(|extra| extra.google).map_err(|_| Untranslatable::Unsupported { field: "extra_body" })
}

/// Returns the names of the known parameters that Gemini cannot honour as given.
fn ignored_hints(parsed: &mut ParsedRequest<'_>) -> Result<Vec<&'static str>, Untranslatable> {
    let is_sequential = parsed.rest.take("parallel_tool_calls")? == Some(false);
    let tier = parsed.rest.take::<Cow<'_, str>>("service_tier")?;
    let hints = [
        ("parallel_tool_calls", is_sequential && !parsed.tools.is_empty()),
        // Every other tier that the gateway accepts has the standard price.
        ("service_tier", tier.as_deref() == Some("flex")),
        ("user", parsed.end_user.is_some()),
    ];
    Ok(hints.into_iter().filter(|(_, is_ignored)| *is_ignored).map(|(field, _)| field).collect())
}
