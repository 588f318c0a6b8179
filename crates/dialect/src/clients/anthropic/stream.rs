//! Encodes chat chunks as Messages API events.
//!
//! A message is a sequence of blocks, of which one is open at a time. The encoder opens and closes blocks as
//! the kind of delta changes. Native Anthropic events pass through unchanged; the encoder only tracks their
//! position, so that the gateway can end the stream itself.

use super::error::ErrorResponse;
use super::response::{Block, Message, empty_object, stop_reason};
use super::usage::Usage;
use crate::chat::response::delta_sequencer::{DeltaSequencer, Fragment};
use crate::chat::response::message_content::{first_reasoning, non_empty};
use crate::chat::response::parsed::{Chunk, ParsedDelta, ThinkingDelta};
use crate::chat::response::provider_error::ProviderError;
use crate::wire::native_response;
use crate::wire::sse::{self, Event};
use serde::{Deserialize, Serialize};

/// How far a message is told.
#[derive(Debug, Default)]
pub(crate) struct Encoder {
    stage: Stage,
    open: Option<Open>,
    /// Blocks that were begun.
    n_blocks: u64,
    sequence: DeltaSequencer,
    has_called: bool,
    /// Why it ended, until that is told with its usage.
    stop_reason: Option<&'static str>,
    usage: Usage,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Unsaid,
    Begun,
    /// The client knows why it ended.
    Explained,
    Over,
}

/// The block that grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Open {
    Text,
    Thinking,
    Tool,
    /// One that the provider opened in its own words.
    Providers,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Told<'a> {
    MessageStart { message: Message<'a> },
    ContentBlockStart { index: u64, content_block: Block<'a> },
    ContentBlockDelta { index: u64, delta: Delta<'a> },
    ContentBlockStop { index: u64 },
    MessageDelta { delta: End, usage: Usage },
    MessageStop,
}

#[derive(Serialize)]
#[serde(tag = "type")]
enum Delta<'a> {
    #[serde(rename = "text_delta")]
    Text { text: &'a str },
    #[serde(rename = "thinking_delta")]
    Thinking { thinking: &'a str },
    #[serde(rename = "signature_delta")]
    Signature { signature: &'a str },
    #[serde(rename = "input_json_delta")]
    Input { partial_json: &'a str },
}

#[derive(Serialize)]
struct End {
    stop_reason: &'static str,
    stop_sequence: Option<&'static str>,
}

impl Told<'_> {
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
    /// Tells what one event of the stream says.
    pub(crate) fn encode(&mut self, event: &[u8], into: &mut Vec<u8>) {
        if let Some(original) = native_response::extract_event(event) {
            self.follow(&original);
            into.extend_from_slice(&original);
            return;
        }
        match Event::read(event).data {
            _ if self.stage == Stage::Over => {}
            // A comment keeps the connection alive, whatever is spoken on it.
            None => into.extend_from_slice(event),
            Some(data) => {
                let told = if data.trim_ascii() == b"[DONE]" {
                    self.end(into)
                } else {
                    self.tell_chunk(&data, into)
                };
                told.unwrap_or_else(|error| self.fail(error, into));
            }
        }
    }

    /// Keeps the place in what the provider says in its own words.
    fn follow(&mut self, original: &[u8]) {
        #[derive(Deserialize)]
        struct Said {
            #[serde(rename = "type")]
            kind: String,
            #[serde(default)]
            index: u64,
        }
        let Some(data) = Event::read(original).data else { return };
        let Ok(said) = serde_json::from_slice::<Said>(&data) else { return };
        match said.kind.as_str() {
            "message_start" => self.stage = Stage::Begun,
            "content_block_start" => (self.open, self.n_blocks) = (Some(Open::Providers), said.index + 1),
            "content_block_stop" => self.open = None,
            "message_delta" => self.stage = Stage::Explained,
            "message_stop" | "error" => self.stage = Stage::Over,
            _ => {}
        }
    }

    fn tell_chunk(&mut self, data: &[u8], into: &mut Vec<u8>) -> Result<(), ProviderError> {
        let chunk = Chunk::read(data)?;
        self.usage = Usage::of(chunk.usage).unwrap_or(self.usage);
        if self.stage == Stage::Unsaid {
            self.begin(chunk.id.as_deref(), chunk.model.as_deref(), into);
        }
        for choice in chunk.choices {
            for piece in self.sequence.feed(choice.delta)? {
                self.tell_piece(piece, into);
            }
            let (reason, native) = (choice.finish_reason.as_deref(), choice.native_finish_reason.as_deref());
            self.stop_reason = stop_reason(reason, native, self.has_called).or(self.stop_reason);
        }
        Ok(())
    }

    fn fail(&mut self, error: ProviderError, into: &mut Vec<u8>) {
        self.stage = Stage::Over;
        write("error", &ErrorResponse::of(error, None), into);
    }

    fn begin(&mut self, id: Option<&str>, model: Option<&str>, into: &mut Vec<u8>) {
        self.stage = Stage::Begun;
        let message = Message {
            id: id.unwrap_or_default(),
            kind: "message",
            role: "assistant",
            model: model.unwrap_or_default(),
            content: Vec::new(),
            stop_reason: None,
            stop_sequence: None,
            usage: self.usage,
        };
        say(&Told::MessageStart { message }, into);
    }

    fn grow(&mut self, grown: ParsedDelta, into: &mut Vec<u8>) {
        let ParsedDelta { content, reasoning_content, reasoning, .. } = grown;
        if let Some(thinking) = first_reasoning([reasoning_content, reasoning, content.thought]) {
            self.open(Open::Thinking, || Block::Thinking { thinking: "".into(), signature: "" }, into);
            self.say_more(Delta::Thinking { thinking: &thinking }, into);
        }
        for thought in grown.thinking_blocks.unwrap_or_default() {
            self.sign(thought, into);
        }
        for text in [non_empty(content.text), non_empty(grown.refusal)].into_iter().flatten() {
            self.open(Open::Text, || Block::Text { text: "".into() }, into);
            self.say_more(Delta::Text { text: &text }, into);
        }
    }

    /// Ends a thought. The next one has a signature of its own.
    fn sign(&mut self, thought: ThinkingDelta, into: &mut Vec<u8>) {
        if let Some(signature) = non_empty(thought.signature) {
            // Of some thoughts nothing is shown but this.
            self.open(Open::Thinking, || Block::Thinking { thinking: "".into(), signature: "" }, into);
            self.say_more(Delta::Signature { signature: &signature }, into);
            self.close(into);
        }
        if let Some(data) = non_empty(thought.data) {
            self.close(into);
            self.open(Open::Thinking, || Block::RedactedThinking { data: data.into() }, into);
            self.close(into);
        }
    }

    fn tell_piece(&mut self, piece: Fragment, into: &mut Vec<u8>) {
        match piece {
            Fragment::Content(grown) => self.grow(grown, into),
            Fragment::Call { id, name, arguments } => {
                self.close(into);
                self.open(
                    Open::Tool,
                    || Block::ToolUse { id: id.into(), name: name.into(), input: empty_object() },
                    into,
                );
                self.has_called = true;
                if !arguments.is_empty() {
                    self.say_more(Delta::Input { partial_json: &arguments }, into);
                }
            }
            Fragment::Arguments(more) => self.say_more(Delta::Input { partial_json: &more }, into),
        }
    }

    fn open<'b>(&mut self, what: Open, block: impl FnOnce() -> Block<'b>, into: &mut Vec<u8>) {
        if self.open == Some(what) {
            return;
        }
        self.close(into);
        say(&Told::ContentBlockStart { index: self.n_blocks, content_block: block() }, into);
        (self.open, self.n_blocks) = (Some(what), self.n_blocks + 1);
    }

    fn close(&mut self, into: &mut Vec<u8>) {
        if self.open.take().is_some() {
            say(&Told::ContentBlockStop { index: self.n_blocks.saturating_sub(1) }, into);
        }
    }

    fn say_more(&self, delta: Delta<'_>, into: &mut Vec<u8>) {
        say(&Told::ContentBlockDelta { index: self.n_blocks.saturating_sub(1), delta }, into);
    }

    fn end(&mut self, into: &mut Vec<u8>) -> Result<(), ProviderError> {
        if self.stage == Stage::Unsaid {
            self.begin(None, None, into);
        }
        for piece in self.sequence.end()? {
            self.tell_piece(piece, into);
        }
        self.close(into);
        if self.stage == Stage::Begun {
            let delta = End { stop_reason: self.stop_reason.unwrap_or("end_turn"), stop_sequence: None };
            say(&Told::MessageDelta { delta, usage: self.usage }, into);
        }
        say(&Told::MessageStop, into);
        self.stage = Stage::Over;
        Ok(())
    }
}

fn say(told: &Told<'_>, into: &mut Vec<u8>) {
    write(told.name(), told, into);
}

fn write(name: &str, told: &impl Serialize, into: &mut Vec<u8>) {
    into.extend_from_slice(format!("event: {name}\n").as_bytes());
    sse::write_data(told, into);
    into.extend_from_slice(b"\n\n");
}
