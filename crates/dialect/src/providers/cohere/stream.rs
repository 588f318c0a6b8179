//! The events of Cohere's stream, told as chunks of OpenAI's.

use super::error::{failed, refusal};
use super::response::{Call, Content, finish_reason};
use super::usage::Usage;
use crate::chat::response::chunk_writer::{Chunks, Grown, unreadable};
use crate::chat::response::message_content::says;
use crate::chat::response::metadata::Heading;
use crate::wire::sse::{Event, wait, write_json};
use serde::Deserialize;
use serde_json::value::RawValue;

/// What is known of a stream so far.
#[derive(Debug)]
pub(crate) struct Events {
    chunks: Chunks,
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

impl Events {
    pub(crate) const fn new(heading: Heading) -> Self {
        Self { chunks: Chunks::new(heading), has_ended: false }
    }

    /// Says an event in OpenAI's words. One that has no counterpart keeps the connection alive.
    pub(crate) fn say(&mut self, event: &Event<'_>, into: &mut Vec<u8>) {
        if self.has_ended {
            return;
        }
        let Some(data) = &event.data else { return wait(into) };
        if self.tell(data, into).is_none() {
            self.has_ended = true;
            write_json(&refusal(500, data).unwrap_or_else(|| unreadable().to_bytes()), into);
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
                match (says(text), says(thinking)) {
                    (Some(text), _) => self.chunks.grow(Grown::text(&text), into),
                    (None, Some(thought)) => self.chunks.grow(Grown::aloud(&thought), into),
                    (None, None) => wait(into),
                }
            }
            "tool-plan-delta" => self.chunks.grow(Grown::text(&read::<OfPlan>(delta)?.tool_plan), into),
            "tool-call-start" => {
                let Call { id, function } = read::<OfCall>(delta)?.tool_calls;
                self.chunks.call(&id, &function.name, into);
                if !function.arguments.is_empty() {
                    self.chunks.argue(&function.arguments, into);
                }
            }
            "tool-call-delta" => {
                self.chunks.argue(&read::<OfCall>(delta)?.tool_calls.function.arguments, into);
            }
            "message-end" => self.end(serde_json::from_str(delta?.get()).ok()?, into),
            "tool-call-end" => self.chunks.end_part(into),
            // Ends of other parts, citations, and what may come after them.
            _ => wait(into),
        }
        Some(())
    }

    fn end(&mut self, end: End<'_>, into: &mut Vec<u8>) {
        self.has_ended = true;
        let usage = end.usage.as_ref().and_then(Usage::counted);
        match finish_reason(&end.finish_reason) {
            Some(reason) => {
                self.chunks.end(reason, into);
                self.chunks.close(usage, into);
            }
            None => write_json(&failed(&end.finish_reason, end.error, usage), into),
        }
    }
}

fn read<'a, T: Deserialize<'a>>(delta: Option<&'a RawValue>) -> Option<T> {
    let Delta { message } = serde_json::from_str(delta?.get()).ok()?;
    Some(message)
}
