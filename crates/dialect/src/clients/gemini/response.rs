//! Encodes a buffered response for a Gemini API client. The stream encoder reuses its wire types.

use super::grounding;
use super::usage::Usage;
use crate::chat::response::decode_message_content::{first_reasoning, non_empty};
use crate::chat::response::finish_reason::{Finish, early_end};
use crate::chat::response::full_decode::{Completion, Message, call_id};
use crate::providers::gemini::logprobs::LogprobsResult;
use bytes::Bytes;
use quorate_raw_json::{RawValue, RawValueBuf};
use serde::Serialize;

/// A buffered response, or one event of a stream.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Response<'a> {
    pub(super) candidates: [Candidate; 1],
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) usage_metadata: Option<Usage>,
    pub(super) model_version: &'a str,
    pub(super) response_id: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Candidate {
    pub(super) content: Content,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) finish_reason: Option<&'static str>,
    /// The provider's own word for an early end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) finish_message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) grounding_metadata: Option<serde_json::Value>,
    pub(super) index: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) logprobs_result: Option<LogprobsResult>,
}

#[derive(Serialize)]
pub(super) struct Content {
    pub(super) parts: Vec<Part>,
    pub(super) role: &'static str,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Part {
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    thought: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    function_call: Option<Call>,
    /// A reasoning token.
    #[serde(skip_serializing_if = "Option::is_none")]
    thought_signature: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Call {
    id: String,
    name: String,
    args: RawValueBuf,
}

impl Part {
    /// Adds a reasoning token, if there is one.
    pub(super) fn signed(self, token: Option<String>) -> Self {
        Self { thought_signature: token, ..self }
    }

    /// Builds the empty part that carries a token which no call took, as Gemini does at the end of a text.
    pub(super) fn carrying(token: Option<String>) -> Option<Self> {
        token.is_some().then(|| Self { text: Some(String::new()), ..Self::default() }.signed(token))
    }

    pub(super) fn text(text: Option<String>) -> Option<Self> {
        non_empty(text).map(|text| Self { text: Some(text), ..Self::default() })
    }

    pub(super) fn thought(text: Option<String>) -> Option<Self> {
        Self::text(text).map(|part| Self { thought: true, ..part })
    }

    /// Builds a function call part. Returns `None` if the arguments are not an object, as when the output
    /// limit truncated them. This API cannot express a partial call.
    pub(super) fn call(id: String, name: String, arguments: String) -> Option<Self> {
        let arguments = if arguments.trim().is_empty() { "{}".to_owned() } else { arguments };
        let args = RawValue::from_string(arguments).ok()?;
        args.get()
            .starts_with('{')
            .then(|| Self { function_call: Some(Call { id, name, args }), ..Self::default() })
    }
}

pub(super) fn finish_reason(reason: &str, native: Option<&str>) -> &'static str {
    match Finish::of(reason, native) {
        Finish::Stop | Finish::ToolCalls => "STOP",
        Finish::Length => "MAX_TOKENS",
        Finish::ContentFilter => "SAFETY",
        Finish::Other("malformed_tool_use" | "malformed_function_call" | "MALFORMED_FUNCTION_CALL") => {
            "MALFORMED_FUNCTION_CALL"
        }
        Finish::Other(_) => "OTHER",
    }
}

/// Returns the finish reason of a response with an incomplete tool call, so that the client does not mistake
/// it for a normal stop.
pub(super) fn finish_reason_for_partial_call(reason: &'static str) -> &'static str {
    if reason == "STOP" { "MALFORMED_FUNCTION_CALL" } else { reason }
}

/// Encodes a buffered chat completion. Returns `None` if the body is not one.
pub(crate) fn encode(body: &[u8]) -> Option<Bytes> {
    let completion: Completion<'_> = serde_json::from_slice(body).ok()?;
    let cited = completion.cited();
    let choice = completion.choices.into_iter().next().unwrap_or_default();
    let (mut token, id) = (choice.message.reasoning_token(), completion.id.as_deref().unwrap_or_default());
    let Message { content, refusal, reasoning_content, reasoning, tool_calls, .. } = choice.message;
    let thought = Part::thought(first_reasoning([reasoning_content, reasoning, content.thought]));
    let grounding_metadata =
        grounding::encode(&cited, content.text.as_deref().unwrap_or_default(), thought.is_some().into());
    let texts = [thought, Part::text(content.text), Part::text(refusal)].into_iter().flatten();
    let calls = tool_calls.unwrap_or_default().into_iter().enumerate();
    let calls = calls.map(|(index, call)| {
        let part = Part::call(call_id(call.id, id, index), call.function.tool.name, call.function.arguments)?;
        Some(part.signed(token.take()))
    });
    let calls: Vec<_> = calls.collect();
    let (reason, native) = (choice.finish_reason.as_deref(), choice.native_finish_reason.as_deref());
    let (reason, finish_message) =
        (finish_reason(reason.unwrap_or_default(), native), early_end(reason, native));
    let reason =
        if calls.iter().all(Option::is_some) { reason } else { finish_reason_for_partial_call(reason) };
    let response = Response {
        candidates: [Candidate {
            content: Content {
                parts: texts.chain(calls.into_iter().flatten()).chain(Part::carrying(token)).collect(),
                role: "model",
            },
            finish_reason: Some(reason),
            finish_message,
            grounding_metadata,
            index: 0,
            logprobs_result: LogprobsResult::read(choice.logprobs),
        }],
        usage_metadata: Usage::of(completion.usage),
        model_version: completion.model.as_deref().unwrap_or_default(),
        response_id: id,
    };
    serde_json::to_vec(&response).ok().map(Bytes::from)
}
