//! Builds a buffered chat response in the internal format, for providers of other dialects.

use super::citation::{Annotation, Citation};
use super::default_id_and_model::ResponseMetadata;
use super::finish_reason::Finish;
use super::usage_builder::UsageBuilder;
use bytes::Bytes;
use quorate_raw_json::{RawValue, RawValueBuf, to_raw_value};
use serde::Serialize;
use std::borrow::Cow;

#[derive(Serialize)]
struct Completion<'a> {
    id: &'a str,
    object: &'static str,
    created: u64,
    model: &'a str,
    choices: [Choice<'a>; 1],
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<UsageBuilder>,
    #[serde(skip_serializing_if = "Option::is_none")]
    service_tier: Option<&'static str>,
}

#[derive(Serialize)]
struct Choice<'a> {
    index: u64,
    message: ResponseBuilder<'a>,
    #[serde(flatten)]
    end: FinishReason,
}

/// A finish reason in OpenAI's terms.
///
/// If the provider's reason is more specific, it is added in OpenRouter's field `native_finish_reason`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct FinishReason {
    pub(crate) finish_reason: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) native_finish_reason: Option<Cow<'static, str>>,
}

impl FinishReason {
    /// The finish at one of the client's stop sequences. OpenAI reports it as `stop`, like a normal end.
    pub(crate) const STOP_SEQUENCE: Self =
        Self { finish_reason: "stop", native_finish_reason: Some(Cow::Borrowed("stop_sequence")) };

    /// Converts a reason that OpenAI lacks. No client takes an unknown one for a normal end.
    pub(crate) fn other(reason: &str) -> Self {
        if reason.eq_ignore_ascii_case("error") {
            return "error".into();
        }
        Self { finish_reason: Finish::of(reason, None).word(), ..Self::filtered(reason) }
    }

    /// Creates the finish by the content filter that the provider calls `reason`.
    pub(crate) fn filtered(reason: &str) -> Self {
        Self { finish_reason: "content_filter", native_finish_reason: Some(reason.to_owned().into()) }
    }
}

impl From<&'static str> for FinishReason {
    fn from(finish_reason: &'static str) -> Self {
        Self { finish_reason, native_finish_reason: None }
    }
}

/// The assistant message of a response under construction.
#[derive(Serialize)]
pub(crate) struct ResponseBuilder<'a> {
    role: &'static str,
    pub(crate) content: Option<String>,
    /// The offset in `content` of the text that was added last.
    #[serde(skip)]
    last_text_at: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    annotations: Vec<Annotation>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) refusal: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) reasoning_content: String,
    /// The reasoning items of the Responses API.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) reasoning_details: Vec<RawValueBuf>,
    /// Signed reasoning, which the client must send back with its next request.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) thinking_blocks: Vec<Cow<'a, RawValue>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) tool_calls: Vec<Call<'a>>,
}

impl Default for ResponseBuilder<'_> {
    fn default() -> Self {
        Self {
            role: "assistant",
            content: None,
            last_text_at: 0,
            annotations: Vec::new(),
            refusal: String::new(),
            reasoning_content: String::new(),
            reasoning_details: Vec::new(),
            thinking_blocks: Vec::new(),
            tool_calls: Vec::new(),
        }
    }
}

impl<'a> ResponseBuilder<'a> {
    pub(crate) fn push_text(&mut self, text: &str) {
        let content = self.content.get_or_insert_default();
        if !text.is_empty() {
            self.last_text_at = content.len();
        }
        content.push_str(text);
    }

    /// Adds citations whose offsets refer to the text that was added last.
    pub(crate) fn cite(&mut self, citations: impl IntoIterator<Item = Citation>) {
        let mut citations = citations.into_iter().peekable();
        if citations.peek().is_some() {
            let (before, last) = self.content.as_deref().unwrap_or_default().split_at(self.last_text_at);
            let start = before.chars().count();
            let block = start..start + last.chars().count();
            self.annotations.extend(citations.map(|it| Annotation::new(it.placed_in(&block), None)));
        }
    }

    /// Adds a reasoning block that was converted from another provider's format to Anthropic's.
    pub(crate) fn push_thinking(&mut self, block: &ThinkingBlock<'_>) {
        let raw = to_raw_value(block).expect("strings always serialise");
        self.thinking_blocks.push(Cow::Owned(raw));
    }

    pub(crate) fn push_tool_call(&mut self, id: Cow<'a, str>, name: Cow<'a, str>, arguments: Cow<'a, str>) {
        self.tool_calls.push(Call::complete(id, name, arguments));
    }

    /// Serialises the response, with the id, model and creation time from `metadata`.
    pub(crate) fn build(
        self,
        end: impl Into<FinishReason>,
        metadata: &ResponseMetadata,
        usage: Option<UsageBuilder>,
    ) -> Bytes {
        let completion = Completion {
            id: &metadata.id,
            object: "chat.completion",
            created: metadata.created,
            model: &metadata.model,
            choices: [Choice { index: 0, message: self, end: end.into() }],
            service_tier: usage.as_ref().and_then(|usage| usage.tier),
            usage,
        };
        serde_json::to_vec(&completion).expect("strings and numbers always serialise").into()
    }
}

/// A reasoning block or a fragment of one, in Anthropic's format. Clients join fragments and send them back.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum ThinkingBlock<'a> {
    Thinking {
        thinking: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        signature: Option<&'a str>,
    },
    RedactedThinking {
        data: &'a str,
    },
}

/// A tool call, or the continuation of one in a stream.
#[derive(Serialize)]
pub(crate) struct Call<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) index: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) id: Option<Cow<'a, str>>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub(super) kind: Option<&'static str>,
    pub(super) function: Function<'a>,
}

#[derive(Serialize)]
pub(super) struct Function<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) name: Option<Cow<'a, str>>,
    pub(super) arguments: Cow<'a, str>,
}

impl<'a> Call<'a> {
    /// Creates a complete call, as in a buffered response.
    pub(super) const fn complete(id: Cow<'a, str>, name: Cow<'a, str>, arguments: Cow<'a, str>) -> Self {
        let function = Function { name: Some(name), arguments };
        Self { index: None, id: Some(id), kind: Some("function"), function }
    }
}
