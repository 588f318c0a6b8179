//! The events of Gemini's stream, told as chunks of OpenAI's. It has no last word: the stream is over when it is closed, which those who read chunks know.

use super::error::refusal;
use super::logprobs::Logprobs;
use super::response::{Generated, Said};
use crate::chat::response::chunk_writer::unreadable_event;
use crate::wire::sse::{DONE, Event, wait, write, write_json};
use quorate_domain::ToolCalls;
use serde::Serialize;

const CHUNK: &str = "chat.completion.chunk";

/// What is known of a stream so far.
#[derive(Debug)]
pub(crate) struct Events {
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
    delta: Said<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    logprobs: Option<Logprobs>,
    finish_reason: Option<&'static str>,
}

impl Events {
    pub(crate) const fn new(created: u64) -> Self {
        Self { created, n_calls: 0, tool_calls: ToolCalls::NONE, has_begun: false, has_ended: false }
    }

    pub(crate) fn say(&mut self, event: &Event<'_>, into: &mut Vec<u8>) {
        let before = into.len();
        if let Some(data) = &event.data {
            match serde_json::from_slice(data) {
                Ok(generated) => self.tell(generated, into),
                Err(_) => into.extend_from_slice(&unreadable_event()),
            }
            if into.len() == before
                && let Some(error) = refusal(data)
            {
                write_json(&error, into);
            }
        }
        if into.len() == before {
            wait(into);
        }
    }

    fn tell(&mut self, mut generated: Generated<'_>, into: &mut Vec<u8>) {
        let is_blocked = generated.is_blocked();
        self.tool_calls = self.tool_calls.max(generated.tool_calls());
        while let Some(mut turn) = generated.turn(&mut self.n_calls) {
            turn.said.role = (!self.has_begun).then_some("assistant");
            (self.has_begun, self.has_ended) = (true, self.has_ended || turn.finish_reason.is_some());
            let choice = Choice {
                index: turn.index,
                delta: turn.said,
                logprobs: turn.logprobs,
                finish_reason: turn.finish_reason,
            };
            write(&generated.told(CHUNK, self.created, [choice]), into);
        }
        // What it has come to before its end, each event says.
        if self.has_ended
            && let Some(usage) = generated.usage(self.tool_calls)
        {
            let none: [Choice<'_>; 0] = [];
            write(&generated.told(CHUNK, self.created, none).with_usage(Some(usage)), into);
            if is_blocked {
                into.extend_from_slice(DONE);
            }
        }
    }
}
