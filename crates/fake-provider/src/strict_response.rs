//! The model's turn in strict mode: reasoning, text and tool calls, encoded as the vendor encodes them.
//!
//! Token counts, usage reports and stream faults are those of the [`Generation`].

mod anthropic;
mod bedrock;
mod cohere;
mod gemini;
mod openai_chat;
mod openai_responses;
mod tool_calls;
mod tool_script;

use crate::apis::openai_chat::Generation;
use crate::seeded_text;
use crate::strict::json_accessors::field;
use crate::strict::model_family::{Family, Model};
use crate::strict::{self, Api, Vendor};
use bytes::Bytes;
use serde_json::{Value, json};
use tool_calls::ToolCall;

/// A request that strict mode has accepted.
#[derive(Debug)]
pub(crate) struct Accepted {
    pub(crate) api: Api,
    pub(crate) vendor: Vendor,
    pub(crate) model: Model,
    pub(crate) body: Value,
    /// The response's id, without the vendor's prefix.
    pub(crate) id: String,
    /// Makes call ids and signatures unique.
    pub(crate) nonce: u64,
}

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
struct Turn<'a> {
    request: &'a Accepted,
    generation: &'a Generation,
    /// `None` if the model does not think.
    reasoning: Option<String>,
    reasoning_tokens: u64,
    /// The text, one piece for each chunk.
    pieces: Vec<String>,
    calls: Vec<ToolCall>,
}

impl Accepted {
    /// Plans and encodes the turn, and sets the calls of `generation`. Returns `None` for embeddings.
    ///
    /// A model that thinks spends a quarter of its tokens on reasoning.
    pub(crate) fn encode(&self, generation: &mut Generation) -> Option<Encoded> {
        let (calls, scripted_text) = tool_script::next(self, generation);
        generation.calls = calls.iter().map(|call| call.name.clone()).collect();
        let (seed, chunks) = (generation.behaviour.seed, generation.behaviour.chunks.max(1));
        let reasoning_tokens = if self.thinks() { generation.tokens / 4 } else { 0 };
        let reasoning = self.thinks().then(|| seeded_text::words(seed, 0, reasoning_tokens));
        let text = scripted_text.unwrap_or_else(|| {
            seeded_text::words(seed, reasoning_tokens, generation.tokens - reasoning_tokens)
        });
        let words: Vec<&str> = text.split_inclusive(' ').collect();
        let chunks = usize::try_from(chunks).unwrap_or(1);
        let piece =
            |index: usize| words[words.len() * index / chunks..words.len() * (index + 1) / chunks].concat();
        let pieces = (0..chunks).map(piece).collect();
        let turn = Turn { request: self, generation, reasoning, reasoning_tokens, pieces, calls };
        Some(match self.api {
            Api::Chat => openai_chat::encode(&turn),
            Api::Responses => openai_responses::encode(&turn),
            Api::Messages => anthropic::encode(&turn),
            Api::Gemini => gemini::encode(&turn),
            Api::Converse => bedrock::encode(&turn),
            Api::Cohere => cohere::encode(&turn),
            Api::Embeddings => return None,
        })
    }

    /// Returns whether the request turns thinking on, or leaves it on.
    fn thinks(&self) -> bool {
        let Self { model, body, .. } = self;
        match self.api {
            Api::Chat => self.thinks_with(&body["reasoning_effort"]),
            Api::Responses => self.thinks_with(&body["reasoning"]["effort"]),
            Api::Messages => model.claude_thinks(&body["thinking"]),
            Api::Gemini => model.gemini_thinks(self.gemini_thinking()),
            Api::Converse => {
                model.claude_thinks(self.claude_thinking()) || model.has("deepseek.r1 gpt-oss -thinking")
            }
            Api::Cohere => {
                body["thinking"]["type"].as_str().map_or(model.has("reasoning"), |mode| mode == "enabled")
            }
            Api::Embeddings => false,
        }
    }

    /// Returns whether a model behind one of OpenAI's APIs thinks.
    fn thinks_with(&self, effort: &Value) -> bool {
        let Self { model, body, .. } = self;
        let reasoning = &body["reasoning"];
        let effort = if effort.is_null() { &reasoning["effort"] } else { effort };
        if self.vendor == Vendor::DeepSeek {
            return model.deepseek_thinks(body);
        }
        if model.is_openai_reasoner() {
            return model.openai_thinks(effort);
        }
        let by_default = model.has("gpt-oss magistral qwen3 deepseek-r1 grok-3-mini :thinking")
            || (model.is(Family::Grok, 400..) && !model.has("non-reasoning"))
            || model.claude_thinks(&Value::Null)
            || model.gemini_thinks(&Value::Null);
        let is_asked =
            !effort.is_null() || reasoning["enabled"] == true || !reasoning["max_tokens"].is_null();
        effort != "none" && reasoning["enabled"] != false && (is_asked || by_default)
    }

    fn claude_thinking(&self) -> &Value {
        self.body
            .get("additionalModelRequestFields")
            .map_or(&self.body["thinking"], |fields| &fields["thinking"])
    }

    fn gemini_thinking(&self) -> &Value {
        field(field(&self.body, "generationConfig"), "thinkingConfig")
    }
}

impl Turn<'_> {
    fn text(&self) -> String {
        self.pieces.concat()
    }

    fn sign(&self, text: &str) -> String {
        strict::sign(self.request.vendor, &self.request.model.name, text, self.request.nonce)
    }

    /// Returns the thinking that Claude shows. Since 4.7 it is empty unless the request asks for a summary.
    fn claude_thinking(&self) -> Option<&str> {
        let Accepted { model, .. } = self.request;
        let display = self.request.claude_thinking()["display"].as_str();
        let is_omitted = display.map_or(model.is(Family::Claude, 407..), |display| display == "omitted");
        self.reasoning.as_deref().map(|reasoning| if is_omitted { "" } else { reasoning })
    }

    /// Returns the stream's chunks: `start`, and then what `encode` makes of each piece that is not empty.
    fn chunks(&self, mut start: Vec<u8>, mut encode: impl FnMut(&str) -> Vec<u8>) -> Vec<Bytes> {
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
fn named_event(kind: &str, mut data: Value) -> Vec<u8> {
    data["type"] = json!(kind);
    format!("event: {kind}\ndata: {data}\n\n").into()
}
