//! Decodes Cohere's buffered responses and finish reasons into the internal format.

use super::error;
use super::usage::Usage;
use crate::chat::response::builder::{FinishReason, ResponseBuilder};
use crate::chat::response::metadata::ResponseMetadata;
use bytes::Bytes;
use serde::Deserialize;

#[derive(Deserialize)]
struct Answer<'a> {
    id: String,
    finish_reason: String,
    message: Said,
    #[serde(borrow, default)]
    usage: Option<Usage<'a>>,
}

#[derive(Deserialize)]
struct Said {
    #[serde(default)]
    content: Option<Vec<Content>>,
    /// What it is about to do with its tools.
    #[serde(default)]
    tool_plan: Option<String>,
    #[serde(default)]
    tool_calls: Option<Vec<Call>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Content {
    pub(super) text: Option<String>,
    pub(super) thinking: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Call {
    #[serde(default)]
    pub(super) id: String,
    pub(super) function: Function,
}

#[derive(Deserialize)]
pub(super) struct Function {
    #[serde(default)]
    pub(super) name: String,
    #[serde(default)]
    pub(super) arguments: String,
}

/// The answer; `None` if it is none.
pub(crate) fn decode(body: &[u8], heading: ResponseMetadata) -> Option<Bytes> {
    let Answer { id, finish_reason: reason, message, usage } = serde_json::from_slice(body).ok()?;
    let (heading, usage) = (ResponseMetadata { id, ..heading }, usage.as_ref().and_then(Usage::to_openai));
    let Some(reason) = finish_reason(&reason) else {
        return Some(error::failed_generation(&reason, None, usage));
    };
    let mut said = ResponseBuilder::default();
    for Content { text, thinking } in message.content.into_iter().flatten() {
        if let Some(text) = text {
            said.push_text(&text);
        }
        said.reasoning_content.push_str(&thinking.unwrap_or_default());
    }
    if let Some(plan) = message.tool_plan.filter(|plan| !plan.is_empty()) {
        said.push_text(&plan);
    }
    for Call { id, function } in message.tool_calls.into_iter().flatten() {
        said.push_tool_call(id.into(), function.name.into(), function.arguments.into());
    }
    Some(said.build(reason, &heading, usage))
}

/// Why an answer ended, in OpenAI's words; `None` if it broke off.
pub(super) fn finish_reason(reason: &str) -> Option<FinishReason> {
    match reason {
        "MAX_TOKENS" => Some("length".into()),
        "TOOL_CALL" => Some("tool_calls".into()),
        "STOP_SEQUENCE" => Some(FinishReason::STOP_SEQUENCE),
        "TIMEOUT" => None,
        reason if reason.starts_with("ERROR") => None,
        // `COMPLETE`, and what may come after it.
        _ => Some("stop".into()),
    }
}
