//! Writes stream chunks in the internal format, for providers of other dialects.

use super::builder::{Call, FinishReason, Function, ThinkingBlock};
use super::metadata::ResponseMetadata;
use super::usage_builder::UsageBuilder;
use crate::wire::error_body::{ErrorBody, ErrorKind};
use crate::wire::sse::{DONE, write_event, write_json_event, write_keep_alive};
use serde::Serialize;

/// What all chunks of a stream have in common, and how far it has come.
#[derive(Debug)]
pub(crate) struct ChunkWriter {
    pub(crate) heading: ResponseMetadata,
    /// Tools that were called.
    n_calls: u64,
    /// The last one has no arguments yet.
    is_bare: bool,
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
    native_finish_reason: Option<&'static str>,
}

/// What an answer grows by.
#[derive(Default, Serialize)]
pub(crate) struct ChunkDelta<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reasoning_content: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thinking_blocks: Option<[ThinkingBlock<'a>; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_calls: Option<[Call<'a>; 1]>,
}

impl<'a> ChunkDelta<'a> {
    pub(crate) fn text(text: &'a str) -> Self {
        Self { content: Some(text), ..Self::default() }
    }

    /// A thought that is shown, and nobody wants back.
    pub(crate) fn reasoning(thought: &'a str) -> Self {
        Self { reasoning_content: Some(thought), ..Self::default() }
    }

    /// A thought that is shown, and may have to be given back.
    pub(crate) fn thinking(thinking: &'a str) -> Self {
        let thought = ThinkingBlock::Thinking { thinking, signature: None };
        Self { reasoning_content: Some(thinking), ..Self::hidden(thought) }
    }

    /// What the thoughts before it were signed with.
    pub(crate) fn signature(signature: &'a str) -> Self {
        Self::hidden(ThinkingBlock::Thinking { thinking: "", signature: Some(signature) })
    }

    /// A thought that only its provider can read.
    pub(crate) fn redacted(data: &'a str) -> Self {
        Self::hidden(ThinkingBlock::RedactedThinking { data })
    }

    fn hidden(thought: ThinkingBlock<'a>) -> Self {
        Self { thinking_blocks: Some([thought]), ..Self::default() }
    }
}

impl ChunkWriter {
    pub(crate) const fn new(heading: ResponseMetadata) -> Self {
        Self { heading, n_calls: 0, is_bare: false }
    }

    /// Whether a tool was called.
    pub(crate) const fn has_called(&self) -> bool {
        self.n_calls > 0
    }

    /// The first chunk: who speaks.
    pub(crate) fn begin(&self, into: &mut Vec<u8>) {
        self.write_delta(ChunkDelta { role: Some("assistant"), ..ChunkDelta::text("") }, into);
    }

    pub(crate) fn write_delta(&self, delta: ChunkDelta<'_>, into: &mut Vec<u8>) {
        let choice = Choice { index: 0, delta, finish_reason: None, native_finish_reason: None };
        self.chunk(&[choice], None, into);
    }

    /// Begins the call of a tool.
    pub(crate) fn begin_tool_call(&mut self, id: &str, name: &str, into: &mut Vec<u8>) {
        let call = Call { index: Some(self.n_calls), ..Call::complete(id.into(), name.into(), "".into()) };
        (self.n_calls, self.is_bare) = (self.n_calls + 1, true);
        self.write_delta(ChunkDelta { tool_calls: Some([call]), ..ChunkDelta::default() }, into);
    }

    /// Goes on with the arguments of the last call.
    pub(crate) fn write_arguments(&mut self, arguments: &str, into: &mut Vec<u8>) {
        self.is_bare &= arguments.is_empty();
        let function = Function { name: None, arguments: arguments.into() };
        let call = Call { index: Some(self.n_calls.saturating_sub(1)), id: None, kind: None, function };
        self.write_delta(ChunkDelta { tool_calls: Some([call]), ..ChunkDelta::default() }, into);
    }

    /// A part of the answer is over. Of a call without arguments some providers say nothing; clients of OpenAI's read them as JSON.
    pub(crate) fn end_part(&mut self, into: &mut Vec<u8>) {
        if self.is_bare { self.write_arguments("{}", into) } else { write_keep_alive(into) }
    }

    /// Why the answer ends.
    pub(crate) fn end(&self, end: impl Into<FinishReason>, into: &mut Vec<u8>) {
        let FinishReason { finish_reason, native_finish_reason } = end.into();
        let finish_reason = Some(finish_reason);
        let choice = Choice { index: 0, delta: ChunkDelta::default(), finish_reason, native_finish_reason };
        self.chunk(&[choice], None, into);
    }

    /// The last words: what it cost.
    pub(crate) fn close(&self, usage: Option<UsageBuilder>, into: &mut Vec<u8>) {
        self.chunk(&[], usage, into);
        into.extend_from_slice(DONE);
    }

    fn chunk(&self, choices: &[Choice<'_>], usage: Option<UsageBuilder>, into: &mut Vec<u8>) {
        let ResponseMetadata { id, model, created } = &self.heading;
        let service_tier = usage.and_then(|usage| usage.tier);
        let object = "chat.completion.chunk";
        write_event(&Chunk { id, object, created: *created, model, choices, usage, service_tier }, into);
    }
}

/// Said in place of an event that was not understood: it would be missing in an answer that looks whole.
pub(crate) fn unreadable_event_error() -> ErrorBody {
    ErrorBody::new(ErrorKind::ServerError, "the provider sent an event that cannot be read")
}

/// The same as an event of a stream.
pub(crate) fn unreadable_event() -> Vec<u8> {
    let mut event = Vec::new();
    write_json_event(&unreadable_event_error().to_bytes(), &mut event);
    event
}
