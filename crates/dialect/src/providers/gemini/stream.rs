//! Decodes Gemini's stream events into chat chunks.
//!
//! The stream has no final event. It ends when the connection closes, which the stream reader handles.

use super::citations::Grounding;
use super::error;
use super::interaction;
use super::logprobs::Logprobs;
use super::response::{Message, Response};
use crate::chat::response::chunk_writer::unreadable_event;
use crate::chat::response::citation::Annotation;
use crate::wire::sse::{DONE, Event, write_event, write_json_event, write_keep_alive};
use quorate_domain::ToolCalls;
use serde::Serialize;
use std::borrow::Cow;

const CHUNK: &str = "chat.completion.chunk";

/// The state of a stream being decoded.
#[derive(Debug, Default)]
pub(crate) struct Decoder {
    created: u64,
    /// The number of function calls so far.
    n_calls: u64,
    /// Searches so far. A later event may repeat those of an earlier one.
    tool_calls: ToolCalls,
    has_begun: bool,
    has_ended: bool,
    grounding: Grounding,
    n_annotations: usize,
    /// Takes the events that have no candidate, because they may be those of an interaction.
    interaction: Option<Box<interaction::Decoder>>,
}

#[derive(Serialize)]
struct Choice<'a> {
    index: u64,
    delta: Message<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    logprobs: Option<Logprobs>,
    finish_reason: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    native_finish_reason: Option<Cow<'static, str>>,
}

impl Decoder {
    pub(crate) fn new(created: u64) -> Self {
        Self { created, ..Self::default() }
    }

    pub(crate) fn decode(&mut self, event: &Event<'_>, out: &mut Vec<u8>) {
        let before = out.len();
        if let Some(data) = &event.data {
            match serde_json::from_slice(data) {
                Ok(response) => self.decode_event(response, out),
                Err(_) => out.extend_from_slice(unreadable_event()),
            }
            if out.len() == before {
                let new = || Box::new(interaction::Decoder::new(self.created));
                self.interaction.get_or_insert_with(new).decode(data, out);
            }
            if out.len() == before
                && let Some(error) = error::decode(data)
            {
                write_json_event(&error, out);
            }
        }
        if out.len() == before {
            write_keep_alive(out);
        }
    }

    fn decode_event(&mut self, mut response: Response<'_>, out: &mut Vec<u8>) {
        let is_blocked = response.is_blocked();
        self.tool_calls = self.tool_calls.max(response.tool_calls());
        while let Some(mut candidate) = response.next_candidate(&mut self.n_calls, &mut self.grounding) {
            candidate.message.role = (!self.has_begun).then_some("assistant");
            (self.has_begun, self.has_ended) = (true, self.has_ended || candidate.finish_reason.is_some());
            if self.has_ended {
                candidate.message.annotations =
                    Annotation::numbered(self.grounding.take(), &mut self.n_annotations);
            }
            let choice = Choice {
                index: candidate.index,
                delta: candidate.message,
                logprobs: candidate.logprobs,
                finish_reason: candidate.finish_reason.as_ref().map(|end| end.finish_reason),
                native_finish_reason: candidate.finish_reason.and_then(|end| end.native_finish_reason),
            };
            write_event(&response.to_completion(CHUNK, self.created, [choice]), out);
        }
        // Every event carries the running usage. It is reported only once a candidate has finished.
        if self.has_ended
            && let Some(usage) = response.usage(self.tool_calls)
        {
            let none: [Choice<'_>; 0] = [];
            write_event(&response.to_completion(CHUNK, self.created, none).with_usage(Some(usage)), out);
            if is_blocked {
                out.extend_from_slice(DONE);
            }
        }
    }
}
