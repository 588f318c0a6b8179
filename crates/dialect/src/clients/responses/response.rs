//! Encodes a buffered response for a Responses API client. The stream encoder reuses its wire types.

use super::error::ResponseError;
use super::logprobs::Logprob;
use super::usage::Usage;
use crate::chat::response::decode_message_content::{first_reasoning, non_empty};
use crate::chat::response::full_decode::{Completion, Message};
use bytes::Bytes;
use serde::Serialize;

/// The arguments of a tool call that has none. Clients parse the arguments as JSON.
pub(super) const NO_ARGUMENTS: &str = "{}";

/// A response object, in progress or finished.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Response<'a> {
    pub(super) id: &'a str,
    pub(super) object: &'static str,
    pub(super) created_at: u64,
    pub(super) status: &'static str,
    pub(super) error: Option<ResponseError>,
    pub(super) incomplete_details: Option<Incomplete>,
    pub(super) model: &'a str,
    pub(super) output: &'a [Item],
    pub(super) usage: Option<Usage>,
    /// Always empty. Request fields are not echoed, but SDKs expect this one and the next three to exist.
    pub(super) tools: [u8; 0],
    pub(super) tool_choice: &'static str,
    pub(super) parallel_tool_calls: bool,
    pub(super) metadata: Option<u8>,
    /// Always false: the response is not stored and cannot be retrieved later.
    pub(super) store: bool,
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct Incomplete {
    reason: &'static str,
}

/// An output item of a response.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Item {
    Reasoning { id: String, summary: Vec<Part>, status: &'static str },
    Message { id: String, role: &'static str, content: Vec<Part>, status: &'static str },
    FunctionCall { id: String, call_id: String, name: String, arguments: String, status: &'static str },
}

/// A content part of an output item.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Part {
    SummaryText {
        text: String,
    },
    OutputText {
        text: String,
        annotations: [u8; 0],
        #[serde(skip_serializing_if = "Vec::is_empty")]
        logprobs: Vec<Logprob>,
    },
    Refusal {
        refusal: String,
    },
}

/// The status of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    InProgress,
    Complete,
    /// Stopped by the output limit.
    Truncated,
    /// Stopped by a content filter.
    Filtered,
}

impl Status {
    pub(super) fn of(finish_reason: &str) -> Self {
        match finish_reason {
            "length" => Self::Truncated,
            "content_filter" => Self::Filtered,
            _ => Self::Complete,
        }
    }

    /// Returns the `status` value of a response or of its items.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::InProgress => "in_progress",
            Self::Complete => "completed",
            Self::Truncated | Self::Filtered => "incomplete",
        }
    }

    const fn incomplete(self) -> Option<Incomplete> {
        match self {
            Self::InProgress | Self::Complete => None,
            Self::Truncated => Some(Incomplete { reason: "max_output_tokens" }),
            Self::Filtered => Some(Incomplete { reason: "content_filter" }),
        }
    }
}

impl<'a> Response<'a> {
    pub(super) const fn new(id: &'a str, model: &'a str, created_at: u64, status: Status) -> Self {
        Self {
            id,
            object: "response",
            created_at,
            status: status.name(),
            error: None,
            incomplete_details: status.incomplete(),
            model,
            output: &[],
            usage: None,
            tools: [],
            tool_choice: "auto",
            parallel_tool_calls: true,
            metadata: None,
            store: false,
        }
    }
}

impl Part {
    pub(super) const fn output(text: String, logprobs: Vec<Logprob>) -> Self {
        Self::OutputText { text, annotations: [], logprobs }
    }
}

/// Encodes a buffered chat completion. Returns `None` if the body is not one.
pub(crate) fn encode(body: &[u8]) -> Option<Bytes> {
    let completion: Completion<'_> = serde_json::from_slice(body).ok()?;
    let choice = completion.choices.into_iter().next().unwrap_or_default();
    let status = Status::of(choice.finish_reason.as_deref().unwrap_or_default());
    let id = completion.id.unwrap_or_default();
    let output = items(choice.message, Logprob::all_of(choice.logprobs), &id, status.name());
    let model = completion.model.unwrap_or_default();
    let response = Response {
        output: &output,
        usage: Usage::of(completion.usage),
        ..Response::new(&id, &model, completion.created.unwrap_or(0), status)
    };
    serde_json::to_vec(&response).ok().map(Bytes::from)
}

fn items(message: Message<'_>, logprobs: Vec<Logprob>, id: &str, status: &'static str) -> Vec<Item> {
    let thought = first_reasoning([message.reasoning_content, message.reasoning, message.content.thought]);
    let thought = thought.map(|text| Item::Reasoning {
        id: format!("rs_{id}"),
        summary: vec![Part::SummaryText { text }],
        status,
    });
    let content: Vec<_> = [
        non_empty(message.content.text).map(|text| Part::output(text, logprobs)),
        non_empty(message.refusal).map(|refusal| Part::Refusal { refusal }),
    ]
    .into_iter()
    .flatten()
    .collect();
    let item = (!content.is_empty()).then(|| Item::Message {
        id: format!("msg_{id}"),
        role: "assistant",
        content,
        status,
    });
    let calls = message.tool_calls.unwrap_or_default().into_iter().map(|call| Item::FunctionCall {
        id: format!("fc_{}", call.id),
        call_id: call.id,
        name: call.function.name,
        arguments: non_empty(Some(call.function.arguments)).unwrap_or_else(|| NO_ARGUMENTS.to_owned()),
        status,
    });
    thought.into_iter().chain(item).chain(calls).collect()
}
