//! Encodes a chat request for Cohere.

use super::messages::{Message, Messages};
use super::params::{JsonObject, TEMPERATURE_MAX, TOP_P, Thinking, penalty, response_format};
use super::tools::Tools;
use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat};
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;
use std::mem;

#[derive(Debug, Serialize)]
struct Request<'a> {
    model: Cow<'a, str>,
    messages: Vec<Message<'a>>,
    #[serde(flatten)]
    tools: Tools<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    response_format: Option<JsonObject<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thinking: Option<Thinking>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_tokens: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stop_sequences: Vec<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    temperature: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    p: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    k: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seed: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    frequency_penalty: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    presence_penalty: Option<f64>,
    stream: bool,
}

/// Encodes a chat request for Cohere.
///
/// # Errors
/// The request uses a feature that Cohere does not support.
pub(crate) fn encode(mut parsed: ParsedRequest<'_>) -> Result<TranslatedRequest, Untranslatable> {
    parsed.rest.reject("logprobs")?;
    let Messages { messages, ignored } = Messages::of(mem::take(&mut parsed.turns))?;
    let (tools, is_strict_ignored) = Tools::of(parsed.tools, parsed.tool_choice.as_ref());
    let effort = parsed.effort.as_deref();
    let rest = &mut parsed.rest;
    let (frequency, presence) =
        (rest.take::<f64>("frequency_penalty")?, rest.take::<f64>("presence_penalty")?);
    let is_sequential = rest.take("parallel_tool_calls")? == Some(false);
    // This field is in Anthropic's format.
    let thinking: Option<&RawValue> = rest.take("thinking")?;
    let is_off = thinking.is_some_and(|thinking| thinking.get().contains(r#""disabled""#));
    let tier = rest.take::<Cow<'_, str>>("service_tier")?;
    let hints = [
        ("tools.function.strict", is_strict_ignored),
        ("parallel_tool_calls", is_sequential),
        ("thinking", thinking.is_some() && !is_off),
        ("reasoning_effort", !matches!(effort, None | Some("none" | "high"))),
        ("frequency_penalty", frequency.is_some_and(|penalty| penalty < 0.0)),
        ("presence_penalty", presence.is_some_and(|penalty| penalty < 0.0)),
        // Every other tier that the gateway accepts has the standard price.
        ("service_tier", tier.as_deref() == Some("flex")),
        ("user", parsed.end_user.is_some()),
        ("response_format", matches!(parsed.format, ResponseFormat::Json) && !tools.is_empty()),
    ];
    let request = Request {
        model: parsed.model,
        messages,
        response_format: response_format(&parsed.format, !tools.is_empty())?,
        tools,
        thinking: (is_off || effort == Some("none")).then_some(Thinking { kind: "disabled" }),
        max_tokens: parsed.output_limit,
        stop_sequences: parsed.stops,
        temperature: rest.take::<f64>("temperature")?.map(|temperature| temperature.min(TEMPERATURE_MAX)),
        p: rest.take::<f64>("top_p")?.map(|top_p| top_p.clamp(TOP_P.0, TOP_P.1)),
        k: rest.take("top_k")?,
        seed: rest.take::<i64>("seed")?.map(i64::cast_unsigned),
        frequency_penalty: frequency.and_then(penalty),
        presence_penalty: presence.and_then(penalty),
        stream: parsed.is_stream,
    };
    let hints = hints.into_iter().filter(|(_, is_ignored)| *is_ignored).map(|(field, _)| field);
    let dropped = parsed.ignored.iter().map(String::as_str);
    let ignored =
        ignored.into_iter().chain(hints).chain(dropped).chain(rest.remaining()).map(str::to_owned).collect();
    TranslatedRequest::of("chat", (&request, parsed.n_bytes), ignored)
}
