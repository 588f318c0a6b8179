//! Writes stream chunks in the internal format, for providers of other dialects.

use super::builder::{Call, FinishReason, Function, ThinkingBlock};
use super::citation::{Annotation, Citation, CitationList};
use super::default_id_and_model::ResponseMetadata;
use super::usage_builder::UsageBuilder;
use crate::wire::openai_error_body::{ErrorBody, ErrorKind};
use crate::wire::sse::{DONE, write_event, write_json_event, write_keep_alive};
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;
use std::mem;
use std::ops::Range;
use std::sync::LazyLock;

/// A writer of one stream's chunks, with their shared metadata and the state of tool calls.
#[derive(Debug)]
pub(crate) struct ChunkWriter {
    pub(crate) metadata: ResponseMetadata,
    /// The number of tool calls started.
    n_calls: u64,
    /// Whether the last tool call has no arguments yet.
    lacks_arguments: bool,
    /// Whether the open block is a tool call for the client. A hosted tool's input streams the same way.
    is_in_call: bool,
    /// The characters of the last block that had text, within all text so far.
    text_block: Range<usize>,
    is_in_text: bool,
    /// The citations of that block, which are written at its end.
    citations: CitationList,
    n_annotations: usize,
}

#[derive(Serialize)]
struct Chunk<'a> {
    id: &'a str,
    object: &'static str,
    created: u64,
    model: &'a str,
    choices: &'a [Choice<'a>],
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<UsageBuilder>,
    #[serde(skip_serializing_if = "Option::is_none")]
    service_tier: Option<&'static str>,
}

#[derive(Serialize)]
struct Choice<'a> {
    index: u64,
    delta: ChunkDelta<'a>,
    finish_reason: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    native_finish_reason: Option<Cow<'static, str>>,
}

/// The content that a chunk adds to the response.
#[derive(Default, Serialize)]
pub(crate) struct ChunkDelta<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    annotations: Option<&'a [Annotation]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reasoning_content: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reasoning_details: Option<[&'a RawValue; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thinking_blocks: Option<[ThinkingBlock<'a>; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_calls: Option<[Call<'a>; 1]>,
}

impl<'a> ChunkDelta<'a> {
    pub(crate) fn text(text: &'a str) -> Self {
        Self { content: Some(text), ..Self::default() }
    }

    pub(crate) fn refusal(text: &'a str) -> Self {
        Self { refusal: Some(text), ..Self::default() }
    }

    /// Creates a delta with a finished reasoning item of the Responses API.
    pub(crate) fn reasoning_details(item: &'a RawValue) -> Self {
        Self { reasoning_details: Some([item]), ..Self::default() }
    }

    /// Creates a delta of visible reasoning that the provider does not need back.
    pub(crate) fn reasoning(text: &'a str) -> Self {
        Self { reasoning_content: Some(text), ..Self::default() }
    }

    /// Creates a delta of visible reasoning that the client may have to send back.
    pub(crate) fn thinking(thinking: &'a str) -> Self {
        let block = ThinkingBlock::Thinking { thinking, signature: None };
        Self { reasoning_content: Some(thinking), ..Self::from_block(block) }
    }

    /// Creates a delta with the signature of the preceding reasoning.
    pub(crate) fn signature(signature: &'a str) -> Self {
        Self::from_block(ThinkingBlock::Thinking { thinking: "", signature: Some(signature) })
    }

    /// Creates a delta of redacted reasoning, which only its provider can read.
    pub(crate) fn redacted(data: &'a str) -> Self {
        Self::from_block(ThinkingBlock::RedactedThinking { data })
    }

    fn from_block(block: ThinkingBlock<'a>) -> Self {
        Self { thinking_blocks: Some([block]), ..Self::default() }
    }
}

impl ChunkWriter {
    pub(crate) const fn new(metadata: ResponseMetadata) -> Self {
        Self {
            metadata,
            n_calls: 0,
            lacks_arguments: false,
            is_in_call: false,
            text_block: 0..0,
            is_in_text: false,
            citations: CitationList::EMPTY,
            n_annotations: 0,
        }
    }

    /// Checks whether the stream has a tool call.
    pub(crate) const fn has_called(&self) -> bool {
        self.n_calls > 0
    }

    /// Checks whether a tool call for the client is open, and has begun its arguments.
    pub(crate) const fn is_in_arguments(&self) -> bool {
        self.is_in_call && !self.lacks_arguments
    }

    /// Writes the first chunk, which carries the role.
    pub(crate) fn begin(&mut self, into: &mut Vec<u8>) {
        self.write_delta(ChunkDelta { role: Some("assistant"), ..ChunkDelta::text("") }, into);
    }

    pub(crate) fn write_delta(&mut self, delta: ChunkDelta<'_>, into: &mut Vec<u8>) {
        if let Some(text) = delta.content.filter(|text| !text.is_empty()) {
            if !mem::replace(&mut self.is_in_text, true) {
                self.text_block.start = self.text_block.end;
            }
            self.text_block.end += text.chars().count();
        }
        let choice = Choice { index: 0, delta, finish_reason: None, native_finish_reason: None };
        self.chunk(&[choice], None, into);
    }

    /// Adds citations whose offsets refer to the open block's text, or to the last text if the block has none.
    pub(crate) fn cite(&mut self, citations: impl IntoIterator<Item = Citation>, into: &mut Vec<u8>) {
        self.citations.extend(citations);
        write_keep_alive(into);
    }

    /// Ends a block's text, and writes its citations.
    pub(crate) fn end_text(&mut self, into: &mut Vec<u8>) {
        self.is_in_text = false;
        if !self.citations.is_empty() {
            let placed = self.citations.take().into_iter().map(|it| it.placed_in(&self.text_block));
            let annotations = Annotation::numbered(placed, &mut self.n_annotations);
            self.write_delta(ChunkDelta { annotations: Some(&annotations), ..ChunkDelta::default() }, into);
        }
    }

    /// Writes the start of a tool call.
    pub(crate) fn begin_tool_call(&mut self, id: &str, name: &str, into: &mut Vec<u8>) {
        self.end_text(into);
        let call = Call { index: Some(self.n_calls), ..Call::complete(id.into(), name.into(), "".into()) };
        (self.n_calls, self.lacks_arguments, self.is_in_call) = (self.n_calls + 1, true, true);
        self.write_delta(ChunkDelta { tool_calls: Some([call]), ..ChunkDelta::default() }, into);
    }

    /// Appends to the arguments of the open tool call, if there is one.
    pub(crate) fn write_arguments(&mut self, arguments: &str, into: &mut Vec<u8>) {
        if !self.is_in_call {
            return write_keep_alive(into);
        }
        self.lacks_arguments &= arguments.is_empty();
        let function = Function { name: None, arguments: arguments.into() };
        let call = Call { index: Some(self.n_calls.saturating_sub(1)), id: None, kind: None, function };
        self.write_delta(ChunkDelta { tool_calls: Some([call]), ..ChunkDelta::default() }, into);
    }

    /// Ends a content block.
    ///
    /// Some providers send no arguments for a call that has none. OpenAI's clients parse them as JSON, so
    /// this writes `{}`.
    pub(crate) fn end_part(&mut self, into: &mut Vec<u8>) {
        self.end_call("", into);
    }

    /// Ends a content block. `arguments` are written if it is a tool call that has streamed none.
    pub(crate) fn end_call(&mut self, arguments: &str, into: &mut Vec<u8>) {
        self.end_text(into);
        let arguments = if arguments.is_empty() { "{}" } else { arguments };
        if self.lacks_arguments {
            self.write_arguments(arguments, into);
        } else {
            write_keep_alive(into);
        }
        self.is_in_call = false;
    }

    /// Writes the finish reason.
    pub(crate) fn end(&mut self, end: impl Into<FinishReason>, into: &mut Vec<u8>) {
        self.end_text(into);
        let FinishReason { finish_reason, native_finish_reason } = end.into();
        let finish_reason = Some(finish_reason);
        let choice = Choice { index: 0, delta: ChunkDelta::default(), finish_reason, native_finish_reason };
        self.chunk(&[choice], None, into);
    }

    /// Writes the usage chunk and `[DONE]`.
    pub(crate) fn close(&self, usage: Option<UsageBuilder>, into: &mut Vec<u8>) {
        self.chunk(&[], usage, into);
        into.extend_from_slice(DONE);
    }

    /// Returns the JSON of a chunk without choices.
    pub(crate) fn empty_chunk(&self) -> Vec<u8> {
        serde_json::to_vec(&self.build(&[], None)).expect("strings and numbers always serialise")
    }

    fn chunk(&self, choices: &[Choice<'_>], usage: Option<UsageBuilder>, into: &mut Vec<u8>) {
        write_event(&self.build(choices, usage), into);
    }

    fn build<'a>(&'a self, choices: &'a [Choice<'a>], usage: Option<UsageBuilder>) -> Chunk<'a> {
        let ResponseMetadata { id, model, created } = &self.metadata;
        let service_tier = usage.as_ref().and_then(|usage| usage.tier);
        Chunk { id, object: "chat.completion.chunk", created: *created, model, choices, usage, service_tier }
    }
}

/// Returns the error that replaces an unreadable event.
///
/// Skipping the event would make an incomplete response look complete.
pub(crate) fn unreadable_event_error() -> ErrorBody {
    ErrorBody::new(ErrorKind::ServerError, UNREADABLE_EVENT)
}

/// The message of the one error in a stream that is not the provider's own.
pub const UNREADABLE_EVENT: &str = "the provider sent an event that cannot be read";

/// Returns [`unreadable_event_error`] as a stream event.
pub(crate) fn unreadable_event() -> &'static [u8] {
    static EVENT: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let mut event = Vec::new();
        write_json_event(&unreadable_event_error().to_bytes(), &mut event);
        event
    });
    &EVENT
}
