//! The model's turn in strict mode: reasoning, text and tool calls, encoded as the vendor encodes them.
//!
//! Token counts, usage reports and stream faults are those of the [`Generation`].

mod accepted_request;
mod anthropic;
mod bedrock;
mod choose_tool_call_or_text;
mod cohere;
mod gemini;
mod model_turn;
mod offered_tools_and_call_ids;
mod openai_chat;
mod openai_responses;

pub(crate) use accepted_request::Accepted;
pub(crate) use model_turn::Encoded;

use crate::planned_tokens_tool_calls_and_usage::Generation;
use crate::seeded_text;
use crate::strict::Api;
use model_turn::{Turn, named_event};

impl Accepted {
    /// Plans and encodes the turn, and sets the calls of `generation`. Returns `None` for embeddings.
    ///
    /// A model that thinks spends a quarter of its tokens on reasoning.
    pub(crate) fn encode(&self, generation: &mut Generation) -> Option<Encoded> {
        let (calls, scripted_text) = choose_tool_call_or_text::next(self, generation);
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
}
