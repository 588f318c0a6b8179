//! A chat request as Bedrock has it. The model stands in the address.

use super::messages::{Block, Conversation, Message};
use super::params::{Manner, OfClaude, Output};
use super::tools::Tools;
use crate::chat::request::parsed::{Dialogue, Format};
use crate::wire::percent_encoding;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::Translated;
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
    inference_config: Manner<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_config: Option<Tools<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    output_config: Option<Output<'a>>,
    #[serde(skip_serializing_if = "OfClaude::is_empty")]
    additional_model_request_fields: OfClaude<'a>,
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
pub(crate) fn request(body: &Bytes) -> Result<Translated, Untranslatable> {
    let mut dialogue = Dialogue::read(body)?;
    let Conversation { system, messages, mut ignored, has_calls, .. } =
        Conversation::of(&dialogue.model, mem::take(&mut dialogue.turns))?;
    let one_at_a_time = dialogue.rest.take("parallel_tool_calls")? == Some(false);
    let tier = dialogue.rest.take::<Cow<'_, str>>("service_tier")?;
    let of_claude = OfClaude::take(&mut dialogue, &mut ignored)?;
    let request = Request {
        system,
        messages,
        inference_config: Manner::take(&mut dialogue, of_claude.thinks(), &mut ignored)?,
        additional_model_request_fields: of_claude,
        output_config: Output::of(&dialogue.format),
        tool_config: Tools::of(mem::take(&mut dialogue.tools), dialogue.tool_choice.take(), has_calls)?,
        // All others that the gateway lets through mean the ordinary price.
        service_tier: (tier.as_deref() == Some("flex")).then_some(Tier { kind: "flex" }),
    };
    let hints = [
        ("parallel_tool_calls", one_at_a_time && request.tool_config.is_some()),
        ("reasoning_effort", dialogue.effort.is_some()),
        ("response_format", matches!(dialogue.format, Format::Json)),
        ("user", dialogue.end_user.is_some()),
    ];
    let hints = hints.into_iter().filter(|(_, is_ignored)| *is_ignored).map(|(field, _)| field);
    let ignored = ignored.into_iter().chain(hints).chain(dialogue.left()).map(str::to_owned).collect();
    let method = if dialogue.is_stream { "converse-stream" } else { "converse" };
    let path = format!("model/{}/{method}", percent_encoding::escaped(&dialogue.model)).into();
    let body = serde_json::to_vec(&request).map_err(|_| Untranslatable::Unreadable { field: "messages" })?;
    Ok(Translated { path, body: body.into(), ignored })
}
