//! Encodes a buffered response for a Responses API client. The stream encoder reuses its wire types.

use super::call_item::{CallItem, NO_ARGUMENTS, id_prefix};
use super::error::ResponseError;
use super::logprobs::Logprob;
use super::usage::Usage;
use crate::chat::response::citation::Citation;
use crate::chat::response::decode_message_content::{first_reasoning, non_empty};
use crate::chat::response::finish_reason::{Finish, early_end};
use crate::chat::response::full_decode::{Completion, Message, call_id};
use crate::chat::sealed_reasoning_state::CITATION_MARK;
use bytes::Bytes;
use serde::Serialize;

/// A response object, in progress or finished.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Response<'a> {
    pub(super) id: &'a str,
    pub(super) object: &'static str,
    pub(super) created_at: u64,
    pub(super) status: &'static str,
    pub(super) error: Option<ResponseError>,
    pub(super) incomplete_details: Option<Incomplete>,
    /// The provider's own word for an early end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) native_finish_reason: Option<&'a str>,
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
    Reasoning {
        id: String,
        summary: Vec<Part>,
        #[serde(skip_serializing_if = "Option::is_none")]
        encrypted_content: Option<String>,
        status: &'static str,
    },
    Message {
        id: String,
        role: &'static str,
        content: Vec<Part>,
        status: &'static str,
    },
    #[serde(untagged)]
    Call(CallItem),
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
        annotations: Vec<Annotation>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        logprobs: Vec<Logprob>,
    },
    Refusal {
        refusal: String,
    },
}

/// A citation in an output text.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "type", rename = "url_citation")]
pub(super) struct Annotation {
    #[serde(flatten)]
    citation: Citation,
    /// Marks a citation with the source's words, for which OpenAI has no field.
    #[serde(skip_serializing_if = "Option::is_none")]
    encrypted_index: Option<&'static str>,
}

impl From<Citation> for Annotation {
    fn from(citation: Citation) -> Self {
        Self { encrypted_index: (!citation.content.is_empty()).then_some(CITATION_MARK), citation }
    }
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
    /// Stopped for a reason that this API has no name for.
    Interrupted,
}

impl Status {
    pub(super) fn of(finish_reason: &str, native: Option<&str>) -> Self {
        match Finish::of(finish_reason, native) {
            Finish::Stop | Finish::ToolCalls => Self::Complete,
            Finish::Length => Self::Truncated,
            Finish::ContentFilter => Self::Filtered,
            Finish::Other(_) => Self::Interrupted,
        }
    }

    /// Returns the `status` value of a response or of its items.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::InProgress => "in_progress",
            Self::Complete => "completed",
            Self::Truncated | Self::Filtered | Self::Interrupted => "incomplete",
        }
    }

    const fn incomplete(self) -> Option<Incomplete> {
        match self {
            Self::InProgress | Self::Complete | Self::Interrupted => None,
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
            native_finish_reason: None,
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

/// Encodes a buffered chat completion. Returns `None` if the body is not one.
pub(crate) fn encode(body: &[u8]) -> Option<Bytes> {
    let completion: Completion<'_> = serde_json::from_slice(body).ok()?;
    let annotations = completion.cited().into_iter().map(Annotation::from).collect();
    let choice = completion.choices.into_iter().next().unwrap_or_default();
    let (reason, native) = (choice.finish_reason.as_deref(), choice.native_finish_reason.as_deref());
    let (status, early_end) = (Status::of(reason.unwrap_or_default(), native), early_end(reason, native));
    let id = completion.id.unwrap_or_default();
    let output = items(choice.message, annotations, Logprob::all_of(choice.logprobs), &id, status.name());
    let model = completion.model.unwrap_or_default();
    let response = Response {
        output: &output,
        native_finish_reason: early_end.as_deref(),
        usage: Usage::of(completion.usage),
        ..Response::new(&id, &model, completion.created.unwrap_or(0), status)
    };
    serde_json::to_vec(&response).ok().map(Bytes::from)
}

fn items(
    message: Message<'_>,
    annotations: Vec<Annotation>,
    logprobs: Vec<Logprob>,
    id: &str,
    status: &'static str,
) -> Vec<Item> {
    let encrypted_content = message.reasoning_token();
    let thought = first_reasoning([message.reasoning_content, message.reasoning, message.content.thought]);
    let thought = (thought.is_some() || encrypted_content.is_some()).then(|| Item::Reasoning {
        id: format!("rs_{id}"),
        summary: thought.into_iter().map(|text| Part::SummaryText { text }).collect(),
        encrypted_content,
        status,
    });
    let content: Vec<_> = [
        non_empty(message.content.text).map(|text| Part::OutputText { text, annotations, logprobs }),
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
    let calls = message.tool_calls.unwrap_or_default().into_iter().enumerate().map(|(index, call)| {
        let (call_id, tool) = (call_id(call.id, id, index), call.function.tool);
        let arguments = non_empty(Some(call.function.arguments)).unwrap_or_else(|| NO_ARGUMENTS.to_owned());
        Item::Call(CallItem::new(
            format!("{}_{call_id}", id_prefix(tool.call_form)),
            call_id,
            tool,
            arguments,
            status,
        ))
    });
    thought.into_iter().chain(item).chain(calls).collect()
}
