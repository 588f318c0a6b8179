//! The model's reasoning, text and tool calls, before and after they are encoded.

use super::{Accepted, offered_tools_and_call_ids::ToolCall};
use crate::planned_tokens_tool_calls_and_usage::Generation;
use crate::strict::{self, model_family::Family};
use bytes::Bytes;
use serde_json::Value;

/// A turn in both of its encodings.
#[derive(Debug)]
pub(crate) struct Encoded {
    pub(crate) buffered: Value,
    /// The stream's events, one entry for each of [`Behaviour::chunks`](crate::Behaviour::chunks).
    pub(crate) chunks: Vec<Bytes>,
    /// The events after the last text.
    pub(crate) end: Bytes,
}

/// A turn before it is encoded.
pub(super) struct Turn<'a> {
    pub(super) request: &'a Accepted,
    pub(super) generation: &'a Generation,
    /// `None` if the model does not think.
    pub(super) reasoning: Option<String>,
    pub(super) reasoning_tokens: u64,
    /// The text, split into one part for each chunk.
    pub(super) pieces: Vec<String>,
    pub(super) calls: Vec<ToolCall>,
}

impl Turn<'_> {
    pub(super) fn text(&self) -> String {
        self.pieces.concat()
    }

    pub(super) fn sign(&self, text: &str) -> String {
        strict::sign(self.request.vendor, &self.request.model.name, text, self.request.nonce)
    }

    /// Returns the thinking that Claude shows. Since 4.7 it is empty unless the request asks for a summary.
    pub(super) fn claude_thinking(&self) -> Option<&str> {
        let Accepted { model, .. } = self.request;
        let display = self.request.claude_thinking()["display"].as_str();
        let is_omitted = display.map_or(model.is(Family::Claude, 407..), |display| display == "omitted");
        self.reasoning.as_deref().map(|reasoning| if is_omitted { "" } else { reasoning })
    }

    /// Returns the stream's chunks: `start`, and then the encoding of each part of the text that is not
    /// empty.
    pub(super) fn chunks(&self, mut start: Vec<u8>, mut encode: impl FnMut(&str) -> Vec<u8>) -> Vec<Bytes> {
        let chunk = |piece: &String| {
            let mut events = std::mem::take(&mut start);
            if !piece.is_empty() {
                events.extend(encode(piece));
            }
            events.into()
        };
        self.pieces.iter().map(chunk).collect()
    }
}

/// Encodes a server-sent event that has its type both as its name and in its data.
pub(super) fn named_event(kind: &str, data: Value) -> Vec<u8> {
    crate::http_reply::event(kind, data).into()
}
