//! Decodes Bedrock's stream events into chat chunks.

use super::error;
use super::response::{citation, finish_reason, is_clients_call, texts_in};
use super::usage::{ServiceTier, Usage};
use crate::chat::response::chunk_writer::{ChunkDelta, ChunkWriter, unreadable_event_error};
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::wire::aws_event_stream::Message;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::openai_error_body::{ErrorBody, ErrorKind};
use crate::wire::sse::{write_json_event, write_keep_alive};
use quorate_raw_json::RawValueBuf;
use serde::Deserialize;

/// The state of a stream being decoded.
#[derive(Debug)]
pub(crate) struct Decoder {
    chunks: ChunkWriter,
    /// Whether an error ended the stream. Later events are ignored.
    has_failed: bool,
}

#[derive(Deserialize)]
struct ContentBlockStart {
    start: BlockStart,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BlockStart {
    #[serde(default)]
    tool_use: Option<ToolUseStart>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ToolUseStart {
    tool_use_id: String,
    name: String,
    #[serde(rename = "type", default)]
    kind: Option<String>,
}

#[derive(Deserialize)]
struct ContentBlockDelta {
    delta: Delta,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Delta {
    #[serde(default)]
    text: Option<String>,
    #[serde(default)]
    tool_use: Option<ToolUseDelta>,
    #[serde(default)]
    reasoning_content: Option<ReasoningDelta>,
    #[serde(default)]
    citation: Option<RawValueBuf>,
    #[serde(default)]
    citations_content: Option<RawValueBuf>,
}

#[derive(Deserialize)]
struct ToolUseDelta {
    input: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReasoningDelta {
    #[serde(default)]
    text: Option<String>,
    #[serde(default)]
    signature: Option<String>,
    #[serde(default)]
    redacted_content: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MessageStop {
    stop_reason: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    usage: Usage,
    #[serde(default)]
    service_tier: Option<ServiceTier>,
}

impl Decoder {
    pub(crate) const fn new(metadata: ResponseMetadata) -> Self {
        Self { chunks: ChunkWriter::new(metadata), has_failed: false }
    }

    /// Decodes one event-stream message into chat chunks. One without an equivalent becomes a keep-alive.
    pub(crate) fn decode(&mut self, message: &[u8], out: &mut Vec<u8>) {
        if self.has_failed {
            return;
        }
        let result = match Message::read(message) {
            Some(Message::Event { name, payload }) => {
                self.decode_event(name, payload, out).ok_or_else(unreadable_event_error)
            }
            Some(Message::Exception { name, payload }) => Err(error::decode_exception(name, payload)),
            Some(Message::Error { code, message }) => {
                Err(ErrorBody::new(ErrorKind::ServerError, message.to_owned()).with_code(code.to_owned()))
            }
            None => Err(unreadable_event_error()),
        };
        if let Err(error) = result {
            self.has_failed = true;
            write_json_event(&error.to_bytes(), out);
        }
    }

    /// Decodes one event. Returns `None` if its payload cannot be parsed.
    fn decode_event(&mut self, name: &str, payload: &[u8], out: &mut Vec<u8>) -> Option<()> {
        match name {
            "messageStart" => self.chunks.begin(out),
            "contentBlockStart" => match read::<ContentBlockStart>(payload)?.start.tool_use {
                Some(ToolUseStart { tool_use_id, name, kind }) if is_clients_call(kind.as_deref()) => {
                    self.chunks.begin_tool_call(&tool_use_id, &name, out);
                }
                Some(_) | None => write_keep_alive(out),
            },
            "contentBlockDelta" => self.decode_delta(&read::<ContentBlockDelta>(payload)?.delta, out),
            "messageStop" => {
                let reason =
                    finish_reason(&read::<MessageStop>(payload)?.stop_reason, self.chunks.has_called());
                self.chunks.end(reason, out);
            }
            "metadata" => {
                let Metadata { usage, service_tier } = read(payload)?;
                self.chunks.close(Some(usage.into_openai(service_tier.as_ref())), out);
            }
            "contentBlockStop" => self.chunks.end_part(out),
            // Event types added later.
            _ => write_keep_alive(out),
        }
        Some(())
    }

    fn decode_delta(&mut self, delta: &Delta, out: &mut Vec<u8>) {
        let reasoning = delta.reasoning_content.as_ref();
        let deltas = [
            delta.text.as_deref().map(ChunkDelta::text),
            reasoning.and_then(|reasoning| reasoning.text.as_deref()).map(ChunkDelta::thinking),
            reasoning.and_then(|reasoning| reasoning.signature.as_deref()).map(ChunkDelta::signature),
            reasoning.and_then(|reasoning| reasoning.redacted_content.as_deref()).map(ChunkDelta::redacted),
        ];
        let before = out.len();
        deltas.into_iter().flatten().for_each(|delta| self.chunks.write_delta(delta, out));
        if let Some(wire) = &delta.citation {
            self.chunks.cite([citation(Node::of_text(wire.get()))], out);
        }
        if let Some(cited) = delta.citations_content.as_ref().map(|it| Node::of_text(it.get())) {
            self.chunks.write_delta(ChunkDelta::text(&texts_in(cited, "content")), out);
            self.chunks.cite(cited.all("citations").flat_map(Node::items).map(citation), out);
        }
        if let Some(ToolUseDelta { input }) = &delta.tool_use {
            self.chunks.write_arguments(input, out);
        }
        if out.len() == before {
            write_keep_alive(out);
        }
    }
}

fn read<'a, T: Deserialize<'a>>(payload: &'a [u8]) -> Option<T> {
    serde_json::from_slice(payload).ok()
}
