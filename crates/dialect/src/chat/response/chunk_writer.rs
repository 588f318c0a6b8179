//! Streams as they are written here, chunk by chunk, for providers that say them in other words.

use super::builder::{Call, Ending, Function, Thought};
use super::metadata::Heading;
use super::usage_builder::Counted;
use crate::wire::error_body::{ErrorBody, ErrorKind};
use crate::wire::sse::{DONE, wait, write, write_json};
use serde::Serialize;

/// What all chunks of a stream have in common, and how far it has come.
#[derive(Debug)]
pub(crate) struct Chunks {
    pub(crate) heading: Heading,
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
    usage: Option<Counted>,
    #[serde(skip_serializing_if = "Option::is_none")]
    service_tier: Option<&'static str>,
}

#[derive(Serialize)]
struct Choice<'a> {
    index: u64,
    delta: Grown<'a>,
    finish_reason: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    native_finish_reason: Option<&'static str>,
}

/// What an answer grows by.
#[derive(Default, Serialize)]
pub(crate) struct Grown<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reasoning_content: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thinking_blocks: Option<[Thought<'a>; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_calls: Option<[Call<'a>; 1]>,
}

impl<'a> Grown<'a> {
    pub(crate) fn text(text: &'a str) -> Self {
        Self { content: Some(text), ..Self::default() }
    }

    /// A thought that is shown, and nobody wants back.
    pub(crate) fn aloud(thought: &'a str) -> Self {
        Self { reasoning_content: Some(thought), ..Self::default() }
    }

    /// A thought that is shown, and may have to be given back.
    pub(crate) fn thought(thinking: &'a str) -> Self {
        let thought = Thought::Thinking { thinking, signature: None };
        Self { reasoning_content: Some(thinking), ..Self::hidden(thought) }
    }

    /// What the thoughts before it were signed with.
    pub(crate) fn signature(signature: &'a str) -> Self {
        Self::hidden(Thought::Thinking { thinking: "", signature: Some(signature) })
    }

    /// A thought that only its provider can read.
    pub(crate) fn redacted(data: &'a str) -> Self {
        Self::hidden(Thought::RedactedThinking { data })
    }

    fn hidden(thought: Thought<'a>) -> Self {
        Self { thinking_blocks: Some([thought]), ..Self::default() }
    }
}

impl Chunks {
    pub(crate) const fn new(heading: Heading) -> Self {
        Self { heading, n_calls: 0, is_bare: false }
    }

    /// Whether a tool was called.
    pub(crate) const fn has_called(&self) -> bool {
        self.n_calls > 0
    }

    /// The first chunk: who speaks.
    pub(crate) fn begin(&self, into: &mut Vec<u8>) {
        self.grow(Grown { role: Some("assistant"), ..Grown::text("") }, into);
    }

    pub(crate) fn grow(&self, delta: Grown<'_>, into: &mut Vec<u8>) {
        let choice = Choice { index: 0, delta, finish_reason: None, native_finish_reason: None };
        self.chunk(&[choice], None, into);
    }

    /// Begins the call of a tool.
    pub(crate) fn call(&mut self, id: &str, name: &str, into: &mut Vec<u8>) {
        let call = Call { index: Some(self.n_calls), ..Call::whole(id.into(), name.into(), "".into()) };
        (self.n_calls, self.is_bare) = (self.n_calls + 1, true);
        self.grow(Grown { tool_calls: Some([call]), ..Grown::default() }, into);
    }

    /// Goes on with the arguments of the last call.
    pub(crate) fn argue(&mut self, arguments: &str, into: &mut Vec<u8>) {
        self.is_bare &= arguments.is_empty();
        let function = Function { name: None, arguments: arguments.into() };
        let call = Call { index: Some(self.n_calls.saturating_sub(1)), id: None, kind: None, function };
        self.grow(Grown { tool_calls: Some([call]), ..Grown::default() }, into);
    }

    /// A part of the answer is over. Of a call without arguments some providers say nothing; clients of OpenAI's read them as JSON.
    pub(crate) fn end_part(&mut self, into: &mut Vec<u8>) {
        if self.is_bare { self.argue("{}", into) } else { wait(into) }
    }

    /// Why the answer ends.
    pub(crate) fn end(&self, end: impl Into<Ending>, into: &mut Vec<u8>) {
        let Ending { finish_reason, native_finish_reason } = end.into();
        let finish_reason = Some(finish_reason);
        let choice = Choice { index: 0, delta: Grown::default(), finish_reason, native_finish_reason };
        self.chunk(&[choice], None, into);
    }

    /// The last words: what it cost.
    pub(crate) fn close(&self, usage: Option<Counted>, into: &mut Vec<u8>) {
        self.chunk(&[], usage, into);
        into.extend_from_slice(DONE);
    }

    fn chunk(&self, choices: &[Choice<'_>], usage: Option<Counted>, into: &mut Vec<u8>) {
        let Heading { id, model, created } = &self.heading;
        let service_tier = usage.and_then(|usage| usage.tier);
        let object = "chat.completion.chunk";
        write(&Chunk { id, object, created: *created, model, choices, usage, service_tier }, into);
    }
}

/// Said in place of an event that was not understood: it would be missing in an answer that looks whole.
pub(crate) fn unreadable() -> ErrorBody {
    ErrorBody::new(ErrorKind::ServerError, "the provider sent an event that cannot be read")
}

/// The same as an event of a stream.
pub(crate) fn unreadable_event() -> Vec<u8> {
    let mut event = Vec::new();
    write_json(&unreadable().to_bytes(), &mut event);
    event
}
