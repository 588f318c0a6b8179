//! Decodes Anthropic's stream events into chat chunks.

use super::error::ErrorResponse;
use super::response::finish_reason;
use super::usage::Usage;
use crate::chat::response::chunk_writer::{ChunkDelta, ChunkWriter, unreadable_event};
use crate::chat::response::metadata::ResponseMetadata;
use crate::wire::sse::{Event, write_event, write_keep_alive};
use serde::Deserialize;

/// What is known of a stream so far.
#[derive(Debug)]
pub(crate) struct Decoder {
    chunks: ChunkWriter,
    usage: Usage,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Said {
    MessageStart {
        message: Start,
    },
    ContentBlockStart {
        content_block: Block,
    },
    ContentBlockDelta {
        delta: Delta,
    },
    ContentBlockStop,
    MessageDelta {
        delta: End,
        #[serde(default)]
        usage: Usage,
    },
    MessageStop,
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
struct Start {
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
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
struct End {
    #[serde(default)]
    stop_reason: Option<String>,
}

impl Decoder {
    pub(crate) const fn new(heading: ResponseMetadata) -> Self {
        Self { chunks: ChunkWriter::new(heading), usage: Usage::EMPTY }
    }

    /// Says an event in OpenAI's words. One that has no counterpart keeps the connection alive.
    pub(crate) fn decode(&mut self, event: &Event<'_>, into: &mut Vec<u8>) {
        let Some(data) = &event.data else { return };
        if event.is_error {
            return match serde_json::from_slice::<ErrorResponse>(data) {
                Ok(failure) => write_event(&failure.into_openai(), into),
                // Whoever reads it sees that it is an error, whatever it says.
                Err(_) => write_event(&serde_json::json!({"error": String::from_utf8_lossy(data)}), into),
            };
        }
        match serde_json::from_slice(data) {
            Ok(said) => self.tell(said, into),
            // An event that was not understood would be missing in an answer that looks whole.
            Err(_) => into.extend_from_slice(&unreadable_event()),
        }
    }

    fn tell(&mut self, said: Said, into: &mut Vec<u8>) {
        match said {
            Said::MessageStart { message } => {
                let Start { id, model, usage } = message;
                (self.chunks.heading.id, self.chunks.heading.model, self.usage) = (id, model, usage);
                self.chunks.begin(into);
            }
            Said::ContentBlockStart { content_block: Block::ToolUse { id, name } } => {
                self.chunks.begin_tool_call(&id, &name, into);
            }
            Said::ContentBlockStart { content_block: Block::RedactedThinking { data } } => {
                self.chunks.write_delta(ChunkDelta::redacted(&data), into);
            }
            Said::ContentBlockDelta { delta } => self.tell_delta(&delta, into),
            Said::ContentBlockStop => self.chunks.end_part(into),
            Said::MessageDelta { delta, usage } => {
                self.usage.update(usage);
                if let Some(reason) = delta.stop_reason {
                    self.chunks.end(finish_reason(&reason), into);
                }
            }
            Said::MessageStop => self.chunks.close(self.usage.to_openai(), into),
            Said::ContentBlockStart { content_block: Block::Other } | Said::Other => write_keep_alive(into),
        }
    }

    fn tell_delta(&mut self, delta: &Delta, into: &mut Vec<u8>) {
        let grown = match delta {
            Delta::Text { text } => ChunkDelta::text(text),
            Delta::Thinking { thinking } => ChunkDelta::thinking(thinking),
            Delta::Signature { signature } => ChunkDelta::signature(signature),
            Delta::Input { partial_json } => return self.chunks.write_arguments(partial_json, into),
            Delta::Other => return,
        };
        self.chunks.write_delta(grown, into);
    }
}
