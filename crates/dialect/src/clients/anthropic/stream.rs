//! Encodes chat chunks as Messages API events.
//!
//! A message is a sequence of blocks, of which one is open at a time. The encoder opens and closes blocks as
//! the kind of delta changes. Native Anthropic events pass through unchanged; the encoder only tracks their
//! position, so that the gateway can end the stream itself.

use super::citations;
use super::error::ErrorResponse;
use super::response::{Block, Message, empty_object, stop_reason};
use super::usage::Usage;
use crate::chat::response::chunk_reader::ChunkReader;
use crate::chat::response::collect_citations::{CitationCollector, Rest};
use crate::chat::response::decode_message_content::{first_reasoning, non_empty};
use crate::chat::response::delta_sequencer::{DeltaSequencer, Fragment};
use crate::chat::response::finish_reason::early_end;
use crate::chat::response::full_decode::{ParsedDelta, ThinkingDelta};
use crate::chat::response::provider_error::ProviderError;
use crate::wire::attach_native_response;
use crate::wire::sse::{self, Event};
use serde::{Deserialize, Serialize};

/// The state of a message being streamed.
#[derive(Debug, Default)]
pub(crate) struct Encoder {
    stage: Stage,
    open: Option<OpenBlock>,
    /// The number of blocks started so far.
    n_blocks: u64,
    chunks: ChunkReader,
    sequence: DeltaSequencer,
    has_called: bool,
    /// The stop reason, held until it is sent together with the usage.
    stop_reason: Option<&'static str>,
    early_end: Option<String>,
    citations: CitationCollector,
    /// The offset of the last text block within all text.
    text_start: usize,
    usage: Usage,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    NotStarted,
    Started,
    /// The `message_delta` event with the stop reason has been sent.
    StopReasonSent,
    Finished,
}

/// The type of the block that is receiving deltas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OpenBlock {
    Text,
    Thinking,
    Tool,
    /// A block opened by a native event.
    Native,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum StreamEvent<'a> {
    MessageStart { message: Message<'a> },
    ContentBlockStart { index: u64, content_block: Block<'a> },
    ContentBlockDelta { index: u64, delta: Delta<'a> },
    ContentBlockStop { index: u64 },
    MessageDelta { delta: MessageDelta<'a>, usage: Usage },
    MessageStop,
}

#[derive(Serialize)]
#[serde(tag = "type")]
enum Delta<'a> {
    #[serde(rename = "thinking_delta")]
    Thinking { thinking: &'a str },
    #[serde(rename = "signature_delta")]
    Signature { signature: &'a str },
    #[serde(rename = "input_json_delta")]
    Input { partial_json: &'a str },
    #[serde(rename = "citations_delta")]
    Citation { citation: &'a serde_json::Value },
}

#[derive(Serialize)]
struct MessageDelta<'a> {
    stop_reason: &'a str,
    stop_sequence: Option<&'static str>,
    /// The provider's own word for an early end.
    #[serde(skip_serializing_if = "Option::is_none")]
    native_finish_reason: Option<&'a str>,
}

impl StreamEvent<'_> {
    const fn name(&self) -> &'static str {
        match self {
            Self::MessageStart { .. } => "message_start",
            Self::ContentBlockStart { .. } => "content_block_start",
            Self::ContentBlockDelta { .. } => "content_block_delta",
            Self::ContentBlockStop { .. } => "content_block_stop",
            Self::MessageDelta { .. } => "message_delta",
            Self::MessageStop => "message_stop",
        }
    }
}

impl Encoder {
    /// Encodes one event of the internal stream.
    pub(crate) fn encode(&mut self, event: &[u8], out: &mut Vec<u8>) {
        if let Some(original) = attach_native_response::extract_event(event, out) {
            return self.track_native_event(original);
        }
        match Event::read(event).data {
            _ if self.stage == Stage::Finished => {}
            // An SSE comment is a keep-alive in every API, so it passes through.
            None => out.extend_from_slice(event),
            Some(data) => {
                let result = if data.trim_ascii() == b"[DONE]" {
                    self.end(out)
                } else {
                    self.encode_chunk(&data, out)
                };
                result.unwrap_or_else(|error| self.fail(error, out));
            }
        }
    }

    /// Updates the encoder's position from a native event that passes through.
    fn track_native_event(&mut self, original: &[u8]) {
        #[derive(Deserialize)]
        struct NativeEvent {
            #[serde(rename = "type")]
            kind: String,
            #[serde(default)]
            index: u64,
        }
        if original.starts_with(b"event: content_block_delta\n") {
            return;
        }
        let Some(data) = Event::read(original).data else { return };
        let Ok(native) = serde_json::from_slice::<NativeEvent>(&data) else { return };
        match native.kind.as_str() {
            "message_start" => self.stage = Stage::Started,
            "content_block_start" => (self.open, self.n_blocks) = (Some(OpenBlock::Native), native.index + 1),
            "content_block_stop" => self.open = None,
            "message_delta" => self.stage = Stage::StopReasonSent,
            "message_stop" | "error" => self.stage = Stage::Finished,
            _ => {}
        }
    }

    fn encode_chunk(&mut self, data: &[u8], out: &mut Vec<u8>) -> Result<(), ProviderError> {
        if self.sequence.is_idle()
            && let Some(text) = self.chunks.next_text(data)
        {
            self.write_text(&text, out);
            return Ok(());
        }
        let chunk = self.chunks.read(data)?;
        self.usage = Usage::of(chunk.usage).unwrap_or(self.usage);
        if self.stage == Stage::NotStarted {
            self.begin(chunk.id.as_deref(), chunk.model.as_deref(), out);
        }
        self.citations.set_lists([chunk.citations, chunk.search_results]);
        for mut choice in chunk.choices {
            self.citations.add_annotations(choice.delta.annotations.take().as_deref());
            for fragment in self.sequence.feed(choice.delta)? {
                self.encode_fragment(fragment, out);
            }
            let (reason, native) = (choice.finish_reason.as_deref(), choice.native_finish_reason.as_deref());
            if reason.is_some() {
                self.stop_reason = stop_reason(reason, native, self.has_called);
                self.early_end = early_end(reason, native);
            }
        }
        Ok(())
    }

    fn fail(&mut self, error: ProviderError, out: &mut Vec<u8>) {
        self.stage = Stage::Finished;
        write("error", &ErrorResponse::of(error, None), out);
    }

    fn begin(&mut self, id: Option<&str>, model: Option<&str>, out: &mut Vec<u8>) {
        self.stage = Stage::Started;
        id.unwrap_or_default().clone_into(&mut self.sequence.response_id);
        let message = Message {
            id: id.unwrap_or_default(),
            kind: "message",
            role: "assistant",
            model: model.unwrap_or_default(),
            content: Vec::new(),
            stop_reason: None,
            native_finish_reason: None,
            stop_sequence: None,
            usage: self.usage,
        };
        write_stream_event(&StreamEvent::MessageStart { message }, out);
    }

    fn encode_delta(&mut self, delta: ParsedDelta, out: &mut Vec<u8>) {
        let ParsedDelta { content, reasoning_content, reasoning, .. } = delta;
        if let Some(thinking) = first_reasoning([reasoning_content, reasoning, content.thought]) {
            self.open(OpenBlock::Thinking, || Block::Thinking { thinking: "".into(), signature: "" }, out);
            self.write_delta(Delta::Thinking { thinking: &thinking }, out);
        }
        for thought in delta.thinking_blocks.unwrap_or_default() {
            self.finish_thinking(thought, out);
        }
        for text in [content.text, delta.refusal].into_iter().flatten() {
            self.write_text(&text, out);
        }
    }

    /// Writes a text delta. Most events are one, so only the values that vary go through serde.
    fn write_text(&mut self, text: &str, out: &mut Vec<u8>) {
        if text.is_empty() {
            return;
        }
        self.open_text(out);
        self.citations.add_text(text);
        out.extend_from_slice(b"event: content_block_delta\n");
        out.extend_from_slice(br#"data: {"type":"content_block_delta","index":"#);
        serde_json::to_writer(&mut *out, &self.n_blocks.saturating_sub(1)).expect("a number serialises");
        out.extend_from_slice(br#","delta":{"type":"text_delta","text":"#);
        serde_json::to_writer(&mut *out, text).expect("a string serialises");
        out.extend_from_slice(b"}}\n\n");
    }

    /// Ends a thinking block with its signature, or writes a redacted one. Each block has its own signature.
    fn finish_thinking(&mut self, thought: ThinkingDelta, out: &mut Vec<u8>) {
        if let Some(signature) = non_empty(thought.signature) {
            // Some thinking blocks have a signature but no text.
            self.open(OpenBlock::Thinking, || Block::Thinking { thinking: "".into(), signature: "" }, out);
            self.write_delta(Delta::Signature { signature: &signature }, out);
            self.close(out);
        }
        if let Some(data) = non_empty(thought.data) {
            self.close(out);
            self.open(OpenBlock::Thinking, || Block::RedactedThinking { data: data.into() }, out);
            self.close(out);
        }
    }

    fn encode_fragment(&mut self, fragment: Fragment, out: &mut Vec<u8>) {
        match fragment {
            Fragment::Content(delta) => self.encode_delta(delta, out),
            Fragment::Call { id, tool, arguments } => {
                self.close(out);
                self.open(
                    OpenBlock::Tool,
                    || Block::ToolUse { id: id.into(), name: tool.name.into(), input: empty_object() },
                    out,
                );
                self.has_called = true;
                if !arguments.is_empty() {
                    self.write_delta(Delta::Input { partial_json: &arguments }, out);
                }
            }
            Fragment::Arguments(arguments) => {
                self.write_delta(Delta::Input { partial_json: &arguments }, out);
            }
        }
    }

    fn open_text(&mut self, out: &mut Vec<u8>) {
        if self.open != Some(OpenBlock::Text) {
            self.open(OpenBlock::Text, || Block::Text { text: "".into(), citations: Vec::new() }, out);
            self.text_start = self.citations.text().len();
        }
    }

    /// Writes the citations of the last text block. If that is closed, they get an empty block.
    fn write_citations(&mut self, rest: Rest, out: &mut Vec<u8>) {
        let (start, end) = (self.text_start, self.citations.text().len());
        for citation in self.citations.take(start, end, rest) {
            self.open_text(out);
            let citation = &citations::encode(&citation, &self.citations.text()[start..]);
            self.write_delta(Delta::Citation { citation }, out);
        }
    }

    fn open<'b>(&mut self, kind: OpenBlock, block: impl FnOnce() -> Block<'b>, out: &mut Vec<u8>) {
        if self.open == Some(kind) {
            return;
        }
        self.close(out);
        write_stream_event(
            &StreamEvent::ContentBlockStart { index: self.n_blocks, content_block: block() },
            out,
        );
        (self.open, self.n_blocks) = (Some(kind), self.n_blocks + 1);
    }

    fn close(&mut self, out: &mut Vec<u8>) {
        if self.open == Some(OpenBlock::Text) {
            self.write_citations(Rest::Kept, out);
        }
        if self.open.take().is_some() {
            write_stream_event(
                &StreamEvent::ContentBlockStop { index: self.n_blocks.saturating_sub(1) },
                out,
            );
        }
    }

    fn write_delta(&self, delta: Delta<'_>, out: &mut Vec<u8>) {
        write_stream_event(
            &StreamEvent::ContentBlockDelta { index: self.n_blocks.saturating_sub(1), delta },
            out,
        );
    }

    fn end(&mut self, out: &mut Vec<u8>) -> Result<(), ProviderError> {
        if self.stage == Stage::NotStarted {
            self.begin(None, None, out);
        }
        for fragment in self.sequence.end()? {
            self.encode_fragment(fragment, out);
        }
        if !self.citations.text().is_empty() {
            self.write_citations(Rest::Included, out);
        }
        self.close(out);
        if self.stage == Stage::Started {
            let delta = MessageDelta {
                stop_reason: self.stop_reason.unwrap_or("end_turn"),
                native_finish_reason: self.early_end.as_deref(),
                stop_sequence: None,
            };
            write_stream_event(&StreamEvent::MessageDelta { delta, usage: self.usage }, out);
        }
        write_stream_event(&StreamEvent::MessageStop, out);
        self.stage = Stage::Finished;
        Ok(())
    }
}

fn write_stream_event(event: &StreamEvent<'_>, out: &mut Vec<u8>) {
    write(event.name(), event, out);
}

fn write(name: &str, event: &impl Serialize, out: &mut Vec<u8>) {
    ["event: ", name, "\n"].iter().for_each(|text| out.extend_from_slice(text.as_bytes()));
    sse::write_data(event, out);
    out.extend_from_slice(b"\n\n");
}
