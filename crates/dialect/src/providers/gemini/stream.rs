//! Decodes Gemini's stream events into chat chunks.
//!
//! The stream has no final event. It ends when the connection closes, which the stream reader handles.

use super::error;
use super::logprobs::Logprobs;
use super::response::{Message, Response};
use crate::chat::response::chunk_writer::unreadable_event;
use crate::wire::sse::{DONE, Event, write_event, write_json_event, write_keep_alive};
use quorate_domain::ToolCalls;
use serde::Serialize;

const CHUNK: &str = "chat.completion.chunk";

/// What is known of a stream so far.
#[derive(Debug)]
pub(crate) struct Decoder {
    created: u64,
    /// Tools that were called.
    n_calls: u64,
    /// Searches so far. A later event may repeat those of an earlier one.
    tool_calls: ToolCalls,
    has_begun: bool,
    has_ended: bool,
}

#[derive(Serialize)]
struct Choice<'a> {
    index: u64,
    delta: Message<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    logprobs: Option<Logprobs>,
    finish_reason: Option<&'static str>,
}

impl Decoder {
    pub(crate) const fn new(created: u64) -> Self {
        Self { created, n_calls: 0, tool_calls: ToolCalls::NONE, has_begun: false, has_ended: false }
    }

    pub(crate) fn decode(&mut self, event: &Event<'_>, into: &mut Vec<u8>) {
        let before = into.len();
        if let Some(data) = &event.data {
            match serde_json::from_slice(data) {
                Ok(generated) => self.tell(generated, into),
                Err(_) => into.extend_from_slice(&unreadable_event()),
            }
            if into.len() == before
                && let Some(error) = error::decode(data)
            {
                write_json_event(&error, into);
            }
        }
        if into.len() == before {
            write_keep_alive(into);
        }
    }

    fn tell(&mut self, mut generated: Response<'_>, into: &mut Vec<u8>) {
        let is_blocked = generated.is_blocked();
        self.tool_calls = self.tool_calls.max(generated.tool_calls());
        while let Some(mut turn) = generated.next_candidate(&mut self.n_calls) {
            turn.said.role = (!self.has_begun).then_some("assistant");
            (self.has_begun, self.has_ended) = (true, self.has_ended || turn.finish_reason.is_some());
            let choice = Choice {
                index: turn.index,
                delta: turn.said,
                logprobs: turn.logprobs,
                finish_reason: turn.finish_reason,
            };
            write_event(&generated.to_completion(CHUNK, self.created, [choice]), into);
        }
        // What it has come to before its end, each event says.
        if self.has_ended
            && let Some(usage) = generated.usage(self.tool_calls)
        {
            let none: [Choice<'_>; 0] = [];
            write_event(&generated.to_completion(CHUNK, self.created, none).with_usage(Some(usage)), into);
            if is_blocked {
                into.extend_from_slice(DONE);
            }
        }
    }
}
