//! Bounds a prompt with a tokenizer: tighter than the bound by bytes, but a second pass over the body.
//!
//! Message text is counted as the model reads it. Tools, tool calls, schemas and unknown fields are counted
//! as the JSON they are written in, which has more tokens than the forms that OpenAI renders them into.
//! Fields that stay outside the prompt cost nothing.

use super::ChatRequest;
use super::prompt_token_bound::ModelBounds;
use super::unbounded_cost_reason::Unbounded;
use crate::wire::json_scan::borrowed_value::Node;
use quorate_domain::Tokens;
use std::ops::Range;

/// A function that counts a text's tokens. The count never exceeds the text's length in bytes.
pub type TokenCounter<'c> = &'c dyn Fn(&str) -> Tokens;

/// Request fields that no provider includes in the prompt.
pub(super) const NON_PROMPT_FIELDS: &[&str] = &[
    "dimensions",
    "encoding_format",
    "frequency_penalty",
    "logit_bias",
    "logprobs",
    "max_completion_tokens",
    "max_output_tokens",
    "max_tokens",
    "metadata",
    "model",
    "n",
    "presence_penalty",
    "prompt_cache_key",
    "safety_identifier",
    "seed",
    "service_tier",
    "stop",
    "store",
    "stream",
    "stream_options",
    "temperature",
    "top_logprobs",
    "top_p",
    "user",
];

/// Fields of any client API that hold text, or lists of messages and parts.
const TEXT_FIELDS: &[&str] = &[
    "content",
    "contents",
    "input",
    "instructions",
    "messages",
    "output",
    "parts",
    "system",
    "systemInstruction",
    "text",
];

/// Fields whose lists hold messages, which have an overhead of their own.
const MESSAGE_LISTS: &[&str] = &["contents", "messages"];

/// The most tokens added by joining two parts of a message.
const PART_SEPARATOR_TOKENS: u64 = 4;

/// Roles that are one token each, which is part of the overhead of a message.
const ROLES: &[&str] =
    &[r#""system""#, r#""developer""#, r#""user""#, r#""assistant""#, r#""tool""#, r#""function""#];

/// The tokens of a field's JSON syntax: two quotes, a colon and a comma.
const FIELD_SYNTAX_TOKENS: u64 = 4;

/// The start and end tokens that some tokenizers add to each input.
const INPUT_MARKER_TOKENS: u64 = 2;

impl ChatRequest {
    /// Returns the bound of the prompt with its text counted. It is never above the bound by bytes.
    ///
    /// # Errors
    /// As [`ChatRequest::prompt_bound`].
    pub fn tokenized_prompt_bound(
        &self,
        model: &ModelBounds,
        count: TokenCounter<'_>,
    ) -> Result<Tokens, Unbounded> {
        let counter = BodyCounter { body: self.native().1, media: &self.features().media_spans, count };
        let tokens = counter.request(|name, value| counter.field(name, value));
        // The count is of the client's body, while the bound by bytes is of its translation.
        let added = if self.is_translated() { self.features().translated_tool_tokens } else { 0 };
        let tokens = tokens.saturating_add(Tokens::new(added));
        self.with_media(tokens.min(self.text_bound()), model)
    }
}

/// A token counter for one body. A field that occurs twice counts twice.
pub(crate) struct BodyCounter<'a> {
    pub(crate) body: &'a [u8],
    /// The images, audio clips and files in the body, in order. They have bounds of their own.
    pub(crate) media: &'a [Range<usize>],
    pub(crate) count: TokenCounter<'a>,
}

impl BodyCounter<'_> {
    pub(crate) fn request(&self, field: impl Fn(&str, Node<'_>) -> u64) -> Tokens {
        let in_prompt =
            Node::of(self.body).fields().filter(|(name, _)| !NON_PROMPT_FIELDS.contains(&&**name));
        Tokens::new(in_prompt.map(|(name, value)| field(&name, value)).sum())
    }

    pub(crate) fn field(&self, name: &str, value: Node<'_>) -> u64 {
        match name {
            "role" if ROLES.contains(&value.raw()) => 0,
            "type" if value.raw() == r#""text""# => 0,
            _ if self.is_media(value) => 0,
            // The `input` of a tool call is an object of arguments, not a part.
            _ if TEXT_FIELDS.contains(&name) && !(name == "input" && value.is_object()) => {
                let separator = if MESSAGE_LISTS.contains(&name) { 0 } else { PART_SEPARATOR_TOKENS };
                value.items().map(|part| self.part(part) + separator).sum::<u64>().saturating_sub(separator)
            }
            _ => (self.count)(name).get() + (self.count)(value.raw()).get() + FIELD_SYNTAX_TOKENS,
        }
    }

    fn part(&self, part: Node<'_>) -> u64 {
        if self.is_media(part) {
            0
        } else if part.is_object() {
            part.fields().map(|(name, value)| self.field(&name, value)).sum()
        } else {
            // A text with half a surrogate pair does not decode, and each parser repairs it differently.
            part.text().map_or(part.raw().len() as u64, |text| (self.count)(&text).get())
        }
    }

    pub(crate) fn embedding_input(&self, input: Node<'_>) -> u64 {
        // Anything but a text is a token or a list of tokens, followed by a separator.
        input
            .text()
            .map_or(input.raw().len() as u64 + 1, |text| (self.count)(&text).get() + INPUT_MARKER_TOKENS)
    }

    fn is_media(&self, value: Node<'_>) -> bool {
        self.media.binary_search_by_key(&value.span(self.body).start, |span| span.start).is_ok()
    }
}

#[cfg(test)]
mod tests;
