//! Decodes Cohere's stream events into chat chunks.

use super::error::{self, failed_generation};
use super::response::{Call, Content, finish_reason};
use super::usage::Usage;
use crate::chat::response::chunk_writer::{ChunkDelta, ChunkWriter, unreadable_event_error};
use crate::chat::response::message_content::non_empty;
use crate::chat::response::metadata::ResponseMetadata;
use crate::wire::sse::{Event, write_json_event, write_keep_alive};
use serde::Deserialize;
use serde_json::value::RawValue;

/// What is known of a stream so far.
#[derive(Debug)]
pub(crate) struct Decoder {
    chunks: ChunkWriter,
    /// After its last word, or an error, nothing is part of the answer.
    has_ended: bool,
}

/// An event, of whichever kind.
#[derive(Deserialize)]
struct Said<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    id: Option<String>,
    #[serde(borrow, default)]
    delta: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Delta<T> {
    message: T,
}

#[derive(Deserialize)]
struct OfContent {
    content: Content,
}

#[derive(Deserialize)]
struct OfPlan {
    tool_plan: String,
}

#[derive(Deserialize)]
struct OfCall {
    tool_calls: Call,
}

#[derive(Deserialize)]
struct End<'a> {
    finish_reason: String,
    #[serde(default)]
    error: Option<String>,
    #[serde(borrow, default)]
    usage: Option<Usage<'a>>,
}

impl Decoder {
    pub(crate) const fn new(heading: ResponseMetadata) -> Self {
        Self { chunks: ChunkWriter::new(heading), has_ended: false }
    }

    /// Says an event in OpenAI's words. One that has no counterpart keeps the connection alive.
    pub(crate) fn decode(&mut self, event: &Event<'_>, into: &mut Vec<u8>) {
        if self.has_ended {
            return;
        }
        let Some(data) = &event.data else { return write_keep_alive(into) };
        if self.tell(data, into).is_none() {
            self.has_ended = true;
            write_json_event(
                &error::decode(500, data).unwrap_or_else(|| unreadable_event_error().to_bytes()),
                into,
            );
        }
    }

    /// `None` if it cannot be read.
    fn tell(&mut self, data: &[u8], into: &mut Vec<u8>) -> Option<()> {
        let Said { kind, id, delta } = serde_json::from_slice(data).ok()?;
        match kind.as_str() {
            "message-start" => {
                self.chunks.heading.id = id.unwrap_or_default();
                self.chunks.begin(into);
            }
            "content-start" | "content-delta" => {
                let Content { text, thinking } = read::<OfContent>(delta)?.content;
                match (non_empty(text), non_empty(thinking)) {
                    (Some(text), _) => self.chunks.write_delta(ChunkDelta::text(&text), into),
                    (None, Some(thought)) => self.chunks.write_delta(ChunkDelta::reasoning(&thought), into),
                    (None, None) => write_keep_alive(into),
                }
            }
            "tool-plan-delta" => {
                self.chunks.write_delta(ChunkDelta::text(&read::<OfPlan>(delta)?.tool_plan), into);
            }
            "tool-call-start" => {
                let Call { id, function } = read::<OfCall>(delta)?.tool_calls;
                self.chunks.begin_tool_call(&id, &function.name, into);
                if !function.arguments.is_empty() {
                    self.chunks.write_arguments(&function.arguments, into);
                }
            }
            "tool-call-delta" => {
                self.chunks.write_arguments(&read::<OfCall>(delta)?.tool_calls.function.arguments, into);
            }
            "message-end" => self.end(serde_json::from_str(delta?.get()).ok()?, into),
            "tool-call-end" => self.chunks.end_part(into),
            // Ends of other parts, citations, and what may come after them.
            _ => write_keep_alive(into),
        }
        Some(())
    }

    fn end(&mut self, end: End<'_>, into: &mut Vec<u8>) {
        self.has_ended = true;
        let usage = end.usage.as_ref().and_then(Usage::to_openai);
        match finish_reason(&end.finish_reason) {
            Some(reason) => {
                self.chunks.end(reason, into);
                self.chunks.close(usage, into);
            }
            None => write_json_event(&failed_generation(&end.finish_reason, end.error, usage), into),
        }
    }
}

fn read<'a, T: Deserialize<'a>>(delta: Option<&'a RawValue>) -> Option<T> {
    let Delta { message } = serde_json::from_str(delta?.get()).ok()?;
    Some(message)
}
