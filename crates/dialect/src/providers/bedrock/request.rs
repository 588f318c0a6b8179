//! Encodes a chat request for Bedrock's Converse API. The model is part of the URL path.

use super::messages::{Block, Message, Messages};
use super::params::{ClaudeFields, InferenceConfig, OutputConfig};
use super::tools::Tools;
use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat};
use crate::wire::percent_encoding;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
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

/// Encodes a chat request for Bedrock. `base_model` is the model behind the request's, which may be a profile.
///
/// # Errors
/// The request uses a feature that Bedrock does not support.
pub(crate) fn encode(
    mut parsed: ParsedRequest<'_>,
    base_model: &str,
    is_claude: bool,
    cites_documents: bool,
) -> Result<TranslatedRequest, Untranslatable> {
    parsed.rest.reject("logprobs")?;
    let supports_error_status = is_claude || base_model.contains("amazon.nova");
    let Messages { system, messages, ignored, .. } =
        Messages::of(supports_error_status, cites_documents, mem::take(&mut parsed.turns))?;
    let is_sequential = parsed.rest.take("parallel_tool_calls")? == Some(false);
    let tier = parsed.rest.take::<Cow<'_, str>>("service_tier")?;
    let claude_fields = if is_claude { ClaudeFields::take(&mut parsed) } else { ClaudeFields::default() };
    let request = Request {
        system,
        messages,
        inference_config: InferenceConfig::take(&mut parsed)?,
        additional_model_request_fields: claude_fields,
        output_config: OutputConfig::of(&parsed.format),
        tool_config: Tools::of(mem::take(&mut parsed.tools), parsed.tool_choice.take()),
        // Every other tier that the gateway accepts has the standard price.
        service_tier: (tier.as_deref() == Some("flex")).then_some(Tier { kind: "flex" }),
    };
    let hints = [
        ("parallel_tool_calls", is_sequential && request.tool_config.is_some()),
        ("reasoning_effort", parsed.effort.is_some()),
        ("response_format", matches!(parsed.format, ResponseFormat::Json)),
        ("user", parsed.end_user.is_some()),
    ];
    let hints = hints.into_iter().filter(|(_, is_ignored)| *is_ignored).map(|(field, _)| field);
    let ignored =
        ignored.into_iter().chain(hints).map(str::to_owned).chain(parsed.ignored_fields()).collect();
    let method = if parsed.is_stream { "converse-stream" } else { "converse" };
    let path = format!("model/{}/{method}", percent_encoding::encode_segment(&parsed.model));
    TranslatedRequest::of(path, (&request, parsed.n_bytes), ignored)
}
