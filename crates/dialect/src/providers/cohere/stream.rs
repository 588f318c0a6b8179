//! Decodes Cohere's stream events into chat chunks.

use super::error::{self, failed_generation};
use super::response::{Call, Content, citations, finish_reason};
use super::usage::Usage;
use crate::chat::response::chunk_writer::{ChunkDelta, ChunkWriter, unreadable_event_error};
use crate::chat::response::decode_message_content::non_empty;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::sse::{Event, write_json_event, write_keep_alive};
use quorate_raw_json::RawValue;
use serde::Deserialize;

/// The state of a stream being decoded.
#[derive(Debug)]
pub(crate) struct Decoder {
    chunks: ChunkWriter,
    /// Whether the final event or an error has arrived. Later events are ignored.
    has_ended: bool,
}

/// A stream event of any type.
#[derive(Deserialize)]
struct StreamEvent<'a> {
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
struct ContentDelta {
    content: Content,
}

#[derive(Deserialize)]
struct ToolPlanDelta {
    tool_plan: String,
}

#[derive(Deserialize)]
struct ToolCallDelta {
    tool_calls: Call,
}

#[derive(Deserialize)]
struct MessageEnd<'a> {
    finish_reason: String,
    #[serde(default)]
    error: Option<String>,
    #[serde(borrow, default)]
    usage: Option<Usage<'a>>,
}

impl Decoder {
    pub(crate) const fn new(metadata: ResponseMetadata) -> Self {
        Self { chunks: ChunkWriter::new(metadata), has_ended: false }
    }

    /// Decodes one event into chat chunks. An event without an equivalent becomes a keep-alive.
    pub(crate) fn decode(&mut self, event: &Event<'_>, out: &mut Vec<u8>) {
        if self.has_ended {
            return;
        }
        let Some(data) = &event.data else { return write_keep_alive(out) };
        if self.decode_event(data, out).is_none() {
            self.has_ended = true;
            write_json_event(
                &error::decode(500, data).unwrap_or_else(|| unreadable_event_error().to_bytes()),
                out,
            );
        }
    }

    /// Decodes one event. Returns `None` if it cannot be parsed.
    fn decode_event(&mut self, data: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let StreamEvent { kind, id, delta } = serde_json::from_slice(data).ok()?;
        match kind.as_str() {
            "message-start" => {
                self.chunks.metadata.id = id.unwrap_or_default();
                self.chunks.begin(out);
            }
            "content-start" | "content-delta" => {
                let Content { text, thinking } = read::<ContentDelta>(delta)?.content;
                match (non_empty(text), non_empty(thinking)) {
                    (Some(text), _) => self.chunks.write_delta(ChunkDelta::text(&text), out),
                    (None, Some(thought)) => self.chunks.write_delta(ChunkDelta::reasoning(&thought), out),
                    (None, None) => write_keep_alive(out),
                }
            }
            "tool-plan-delta" => {
                self.chunks.write_delta(ChunkDelta::text(&read::<ToolPlanDelta>(delta)?.tool_plan), out);
            }
            "tool-call-start" => {
                let Call { id, function } = read::<ToolCallDelta>(delta)?.tool_calls;
                self.chunks.begin_tool_call(&id, &function.name, out);
                if !function.arguments.is_empty() {
                    self.chunks.write_arguments(&function.arguments, out);
                }
            }
            "tool-call-delta" => {
                self.chunks
                    .write_arguments(&read::<ToolCallDelta>(delta)?.tool_calls.function.arguments, out);
            }
            "message-end" => self.end(serde_json::from_str(delta?.get()).ok()?, out),
            "citation-start" => {
                let message =
                    delta.and_then(|delta| Node::of_text(delta.get()).get("message")).unwrap_or_default();
                self.chunks.cite(message.all("citations").flat_map(Node::items).flat_map(citations), out);
            }
            "content-end" | "tool-call-end" => self.chunks.end_part(out),
            // The ends of other parts, and event types added later.
            _ => write_keep_alive(out),
        }
        Some(())
    }

    fn end(&mut self, end: MessageEnd<'_>, out: &mut Vec<u8>) {
        self.has_ended = true;
        let usage = end.usage.as_ref().and_then(Usage::chat_to_openai);
        match finish_reason(&end.finish_reason) {
            Some(reason) => {
                self.chunks.end(reason, out);
                self.chunks.close(usage, out);
            }
            None => write_json_event(&failed_generation(&end.finish_reason, end.error, usage), out),
        }
    }
}

fn read<'a, T: Deserialize<'a>>(delta: Option<&'a RawValue>) -> Option<T> {
    let Delta { message } = serde_json::from_str(delta?.get()).ok()?;
    Some(message)
}
