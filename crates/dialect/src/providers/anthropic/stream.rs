//! Decodes Anthropic's stream events into chat chunks.

use super::error::ErrorResponse;
use super::response::{self, finish_reason};
use super::usage::Usage;
use crate::chat::response::chunk_writer::{ChunkDelta, ChunkWriter, unreadable_event};
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::chat::response::parse_usage::{self, ReportedUsage};
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::sse::{Event, write_event, write_keep_alive};
use memchr::memmem::Finder;
use quorate_domain::ServiceTier;
use serde::Deserialize;
use std::sync::LazyLock;

/// The state of a stream being decoded.
#[derive(Debug)]
pub(crate) struct Decoder {
    chunks: ChunkWriter,
    usage: Usage,
    /// Whether any text or thinking has arrived. Until then an empty delta differs from others: the gateway can
    /// still fail over.
    has_text: bool,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum StreamEvent {
    MessageStart {
        message: MessageStart,
    },
    ContentBlockStart {
        content_block: Block,
    },
    ContentBlockDelta {
        delta: Delta,
    },
    ContentBlockStop,
    MessageDelta {
        delta: MessageDelta,
        #[serde(default)]
        usage: Usage,
    },
    MessageStop,
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
struct MessageStart {
    id: String,
    model: String,
    #[serde(default)]
    usage: Usage,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Block {
    ToolUse {
        id: String,
        name: String,
    },
    RedactedThinking {
        data: String,
    },
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type")]
enum Delta {
    #[serde(rename = "text_delta")]
    Text { text: String },
    #[serde(rename = "thinking_delta")]
    Thinking { thinking: String },
    #[serde(rename = "signature_delta")]
    Signature { signature: String },
    #[serde(rename = "input_json_delta")]
    Input { partial_json: String },
    #[serde(rename = "citations_delta")]
    Citation { citation: serde_json::Value },
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
struct MessageDelta {
    #[serde(default)]
    stop_reason: Option<String>,
}

impl Decoder {
    pub(crate) const fn new(metadata: ResponseMetadata) -> Self {
        Self { chunks: ChunkWriter::new(metadata), usage: Usage::EMPTY, has_text: false }
    }

    /// Returns the usage that the events so far have reported.
    pub(crate) fn usage_so_far(&self) -> Option<parse_usage::Usage> {
        let usage = self.usage.to_openai()?;
        let tier = usage.tier.map(ServiceTier::named).unwrap_or_default();
        let usage = ReportedUsage::read(&serde_json::to_string(&usage).ok()?).found()?;
        Some(parse_usage::Usage { tier, ..usage })
    }

    /// Checks, without parsing it, whether an event only continues a text, thinking or a call's arguments.
    pub(crate) fn only_adds_output(&self, event: &[u8]) -> bool {
        static FINDERS: LazyLock<[Finder<'static>; 4]> = LazyLock::new(|| {
            [r#""text_delta""#, r#""thinking_delta""#, r#""input_json_delta""#, r#""""#].map(Finder::new)
        });
        let Some(data) = event.strip_prefix(b"event: content_block_delta\n") else { return false };
        let [text, thinking, arguments, empty] = &*FINDERS;
        // An empty delta must not count as a token.
        if empty.find(data).is_some() {
            return false;
        }
        if self.chunks.is_in_arguments() {
            return arguments.find(data).is_some();
        }
        self.has_text && (text.find(data).is_some() || thinking.find(data).is_some())
    }

    /// Decodes one event into chat chunks. An event without an equivalent becomes a keep-alive.
    pub(crate) fn decode(&mut self, event: &Event<'_>, out: &mut Vec<u8>) {
        let Some(data) = &event.data else { return };
        if event.is_error {
            return match serde_json::from_slice::<ErrorResponse>(data) {
                Ok(error) => write_event(&error.into_openai(), out),
                // The `error` key marks the event as an error, whatever its content.
                Err(_) => write_event(&serde_json::json!({"error": String::from_utf8_lossy(data)}), out),
            };
        }
        match serde_json::from_slice(data) {
            Ok(event) => self.decode_event(event, out),
            // Skipping an unreadable event would make an incomplete response look complete.
            Err(_) => out.extend_from_slice(unreadable_event()),
        }
    }

    fn decode_event(&mut self, event: StreamEvent, out: &mut Vec<u8>) {
        match event {
            StreamEvent::MessageStart { message } => {
                let MessageStart { id, model, usage } = message;
                (self.chunks.metadata.id, self.chunks.metadata.model, self.usage) = (id, model, usage);
                self.chunks.begin(out);
            }
            StreamEvent::ContentBlockStart { content_block: Block::ToolUse { id, name } } => {
                self.chunks.begin_tool_call(&id, &name, out);
            }
            StreamEvent::ContentBlockStart { content_block: Block::RedactedThinking { data } } => {
                self.chunks.write_delta(ChunkDelta::redacted(&data), out);
            }
            StreamEvent::ContentBlockDelta { delta } => self.decode_delta(&delta, out),
            StreamEvent::ContentBlockStop => self.chunks.end_part(out),
            StreamEvent::MessageDelta { delta, usage } => {
                self.usage.update(usage);
                if let Some(reason) = delta.stop_reason {
                    self.chunks.end(finish_reason(&reason), out);
                }
            }
            StreamEvent::MessageStop => self.chunks.close(self.usage.to_openai(), out),
            StreamEvent::ContentBlockStart { content_block: Block::Other } | StreamEvent::Other => {
                write_keep_alive(out);
            }
        }
    }

    fn decode_delta(&mut self, delta: &Delta, out: &mut Vec<u8>) {
        self.has_text |=
            matches!(delta, Delta::Text { text } | Delta::Thinking { thinking: text } if !text.is_empty());
        let chunk_delta = match delta {
            Delta::Text { text } => ChunkDelta::text(text),
            Delta::Thinking { thinking } => ChunkDelta::thinking(thinking),
            Delta::Signature { signature } => ChunkDelta::signature(signature),
            Delta::Input { partial_json } => return self.chunks.write_arguments(partial_json, out),
            Delta::Citation { citation } => {
                return self.chunks.cite([response::citation(Node::of_text(&citation.to_string()))], out);
            }
            Delta::Other => return,
        };
        self.chunks.write_delta(chunk_delta, out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_delta_is_not_counted_as_output() {
        let decoder = Decoder { has_text: true, ..Decoder::new(ResponseMetadata::default()) };
        for kind in ["text", "thinking"] {
            let adds_output = |text| {
                let data = format!(r#"{{"delta":{{"type":"{kind}_delta","{kind}": "{text}"}}}}"#);
                decoder.only_adds_output(format!("event: content_block_delta\ndata: {data}\n\n").as_bytes())
            };
            assert_eq!(["a", ""].map(adds_output), [true, false]);
        }
    }
}
