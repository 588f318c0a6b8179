//! Decodes Bedrock's stream events into chat chunks.

use super::error;
use super::response::finish_reason;
use super::usage::{ServiceTier, Usage};
use crate::chat::response::chunk_writer::{ChunkDelta, ChunkWriter, unreadable_event_error};
use crate::chat::response::metadata::ResponseMetadata;
use crate::wire::aws_event_stream::Message;
use crate::wire::error_body::{ErrorBody, ErrorKind};
use crate::wire::sse::{write_json_event, write_keep_alive};
use serde::Deserialize;

/// What is known of a stream so far.
#[derive(Debug)]
pub(crate) struct Decoder {
    chunks: ChunkWriter,
    /// After an error nothing is part of the answer.
    has_failed: bool,
}

#[derive(Deserialize)]
struct Begun {
    start: Start,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Start {
    #[serde(default)]
    tool_use: Option<Called>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Called {
    tool_use_id: String,
    name: String,
}

#[derive(Deserialize)]
struct Gone {
    delta: Delta,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Delta {
    #[serde(default)]
    text: Option<String>,
    #[serde(default)]
    tool_use: Option<Input>,
    #[serde(default)]
    reasoning_content: Option<Thought>,
}

#[derive(Deserialize)]
struct Input {
    input: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Thought {
    #[serde(default)]
    text: Option<String>,
    #[serde(default)]
    signature: Option<String>,
    #[serde(default)]
    redacted_content: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Stop {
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
    pub(crate) const fn new(heading: ResponseMetadata) -> Self {
        Self { chunks: ChunkWriter::new(heading), has_failed: false }
    }

    /// Says a message in OpenAI's words. One that has no counterpart keeps the connection alive.
    pub(crate) fn decode(&mut self, message: &[u8], into: &mut Vec<u8>) {
        if self.has_failed {
            return;
        }
        let told = match Message::read(message) {
            Some(Message::Event { name, said }) => {
                self.tell(name, said, into).ok_or_else(unreadable_event_error)
            }
            Some(Message::Exception { name, said }) => Err(error::decode_exception(name, said)),
            Some(Message::Error { code, message }) => {
                Err(ErrorBody::new(ErrorKind::ServerError, message.to_owned()).with_code(code.to_owned()))
            }
            None => Err(unreadable_event_error()),
        };
        if let Err(error) = told {
            self.has_failed = true;
            write_json_event(&error.to_bytes(), into);
        }
    }

    /// `None` if it cannot be read.
    fn tell(&mut self, name: &str, said: &[u8], into: &mut Vec<u8>) -> Option<()> {
        match name {
            "messageStart" => self.chunks.begin(into),
            "contentBlockStart" => match read::<Begun>(said)?.start.tool_use {
                Some(Called { tool_use_id, name }) => self.chunks.begin_tool_call(&tool_use_id, &name, into),
                None => write_keep_alive(into),
            },
            "contentBlockDelta" => self.grow(&read::<Gone>(said)?.delta, into),
            "messageStop" => {
                let reason = finish_reason(&read::<Stop>(said)?.stop_reason, self.chunks.has_called());
                self.chunks.end(reason, into);
            }
            "metadata" => {
                let Metadata { usage, service_tier } = read(said)?;
                self.chunks.close(Some(usage.into_openai(service_tier.as_ref())), into);
            }
            "contentBlockStop" => self.chunks.end_part(into),
            // What may be added some day.
            _ => write_keep_alive(into),
        }
        Some(())
    }

    fn grow(&mut self, delta: &Delta, into: &mut Vec<u8>) {
        let thought = delta.reasoning_content.as_ref();
        let said = [
            delta.text.as_deref().map(ChunkDelta::text),
            thought.and_then(|thought| thought.text.as_deref()).map(ChunkDelta::thinking),
            thought.and_then(|thought| thought.signature.as_deref()).map(ChunkDelta::signature),
            thought.and_then(|thought| thought.redacted_content.as_deref()).map(ChunkDelta::redacted),
        ];
        let before = into.len();
        said.into_iter().flatten().for_each(|grown| self.chunks.write_delta(grown, into));
        if let Some(Input { input }) = &delta.tool_use {
            self.chunks.write_arguments(input, into);
        }
        if into.len() == before {
            write_keep_alive(into);
        }
    }
}

fn read<'a, T: Deserialize<'a>>(said: &'a [u8]) -> Option<T> {
    serde_json::from_slice(said).ok()
}
