//! Encodes a chat request for Bedrock's Converse API. The model is part of the URL path.

use super::messages::{Block, Message, Messages};
use super::params::{ClaudeFields, InferenceConfig, OutputConfig};
use super::tools::Tools;
use crate::chat::request::parsed::{ParsedRequest, ResponseFormat};
use crate::wire::percent_encoding;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use serde::Serialize;
use std::borrow::Cow;
use std::mem;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Request<'a> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    system: Vec<Block<'a>>,
    messages: Vec<Message<'a>>,
    inference_config: InferenceConfig<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_config: Option<Tools<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    output_config: Option<OutputConfig<'a>>,
    #[serde(skip_serializing_if = "ClaudeFields::is_empty")]
    additional_model_request_fields: ClaudeFields<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    service_tier: Option<Tier>,
}

#[derive(Debug, Serialize)]
struct Tier {
    #[serde(rename = "type")]
    kind: &'static str,
}

/// The request in Bedrock's words.
///
/// # Errors
/// It asks for something that Bedrock does not have.
pub(crate) fn encode(body: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
    let mut dialogue = ParsedRequest::read(body)?;
    let Messages { system, messages, mut ignored, has_calls, .. } =
        Messages::of(&dialogue.model, mem::take(&mut dialogue.turns))?;
    let one_at_a_time = dialogue.rest.take("parallel_tool_calls")? == Some(false);
    let tier = dialogue.rest.take::<Cow<'_, str>>("service_tier")?;
    let of_claude = ClaudeFields::take(&mut dialogue, &mut ignored)?;
    let request = Request {
        system,
        messages,
        inference_config: InferenceConfig::take(&mut dialogue, of_claude.is_thinking(), &mut ignored)?,
        additional_model_request_fields: of_claude,
        output_config: OutputConfig::of(&dialogue.format),
        tool_config: Tools::of(mem::take(&mut dialogue.tools), dialogue.tool_choice.take(), has_calls)?,
        // All others that the gateway lets through mean the ordinary price.
        service_tier: (tier.as_deref() == Some("flex")).then_some(Tier { kind: "flex" }),
    };
    let hints = [
        ("parallel_tool_calls", one_at_a_time && request.tool_config.is_some()),
        ("reasoning_effort", dialogue.effort.is_some()),
        ("response_format", matches!(dialogue.format, ResponseFormat::Json)),
        ("user", dialogue.end_user.is_some()),
    ];
    let hints = hints.into_iter().filter(|(_, is_ignored)| *is_ignored).map(|(field, _)| field);
    let ignored =
        ignored.into_iter().chain(hints).chain(dialogue.ignored_fields()).map(str::to_owned).collect();
    let method = if dialogue.is_stream { "converse-stream" } else { "converse" };
    let path = format!("model/{}/{method}", percent_encoding::encode_segment(&dialogue.model)).into();
    let body = serde_json::to_vec(&request).map_err(|_| Untranslatable::Unreadable { field: "messages" })?;
    Ok(TranslatedRequest { path, body: body.into(), ignored })
}
