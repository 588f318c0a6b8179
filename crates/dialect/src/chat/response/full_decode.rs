//! Decodes chat responses and chunks fully, for translation to a client of another API.

use super::citation::Citation;
use super::collect_citations::CitationCollector;
use super::decode_message_content::MessageContent;
use super::provider_error::ProviderError;
use crate::chat::request::decode_tools::CallForm;
use crate::chat::sealed_reasoning_state::is_token;
use crate::wire::json_scan;
use quorate_raw_json::{RawValue, RawValueBuf};
use serde::{Deserialize, Deserializer};

/// A buffered chat response.
#[derive(Deserialize)]
pub(crate) struct Completion<'a> {
    #[serde(default)]
    pub(crate) id: Option<String>,
    #[serde(default)]
    pub(crate) model: Option<String>,
    #[serde(default)]
    pub(crate) created: Option<u64>,
    #[serde(borrow)]
    pub(crate) choices: Vec<Choice<'a>>,
    #[serde(borrow, default)]
    pub(crate) usage: Option<&'a RawValue>,
    /// The addresses of the sources, at Perplexity and xAI.
    #[serde(borrow, default)]
    pub(crate) citations: Option<&'a RawValue>,
    #[serde(borrow, default)]
    pub(crate) search_results: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
pub(crate) struct Choice<'a> {
    #[serde(borrow)]
    pub(crate) message: Message<'a>,
    #[serde(borrow, default)]
    pub(crate) logprobs: Option<&'a RawValue>,
    #[serde(default)]
    pub(crate) finish_reason: Option<String>,
    /// The provider's original finish reason.
    #[serde(default)]
    pub(crate) native_finish_reason: Option<String>,
}

/// The assistant message of a choice.
#[derive(Default, Deserialize)]
pub(crate) struct Message<'a> {
    #[serde(borrow, default)]
    annotations: Option<&'a RawValue>,
    #[serde(default)]
    pub(crate) content: MessageContent,
    #[serde(default)]
    pub(crate) refusal: Option<String>,
    #[serde(default)]
    pub(crate) reasoning_content: Option<String>,
    /// Some providers' name for `reasoning_content`. Others send both fields.
    #[serde(default)]
    pub(crate) reasoning: Option<String>,
    /// The reasoning with signatures, in Anthropic's format.
    #[serde(borrow, default)]
    pub(crate) thinking_blocks: Option<Vec<&'a RawValue>>,
    #[serde(default)]
    pub(crate) tool_calls: Option<Vec<Call>>,
}

/// A tool call by the model.
#[derive(Deserialize)]
pub(crate) struct Call {
    #[serde(default, deserialize_with = "null_as_default")]
    pub(crate) id: String,
    pub(crate) function: Function,
}

#[derive(Deserialize)]
pub(crate) struct Function {
    #[serde(flatten)]
    pub(crate) tool: CalledTool,
    #[serde(default, deserialize_with = "null_as_default")]
    pub(crate) arguments: String,
}

/// The tool that a call is for, as the client declared it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct CalledTool {
    #[serde(deserialize_with = "null_as_default")]
    pub(crate) name: String,
    pub(crate) namespace: Option<String>,
    pub(crate) call_form: CallForm,
}

/// Returns a call's id. If the provider sent none, makes one from the response's id and the call's index.
pub(crate) fn call_id(id: String, response_id: &str, index: usize) -> String {
    if id.is_empty() { format!("call_{:08x}_{index}", crc32fast::hash(response_id.as_bytes())) } else { id }
}

/// A chunk of a stream.
#[derive(Default, Deserialize)]
pub(crate) struct Chunk<'a> {
    #[serde(default)]
    pub(crate) id: Option<String>,
    #[serde(default)]
    pub(crate) model: Option<String>,
    #[serde(default)]
    pub(crate) created: Option<u64>,
    #[serde(default, deserialize_with = "null_as_default")]
    pub(crate) choices: Vec<ChunkChoice>,
    #[serde(borrow, default)]
    pub(crate) usage: Option<&'a RawValue>,
    /// The addresses of the sources, at Perplexity and xAI.
    #[serde(borrow, default)]
    pub(crate) citations: Option<&'a RawValue>,
    #[serde(borrow, default)]
    pub(crate) search_results: Option<&'a RawValue>,
    /// `None` if the field is missing or `null`.
    #[serde(borrow, default)]
    pub(super) error: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
pub(crate) struct ChunkChoice {
    #[serde(default)]
    pub(super) error: Option<RawValueBuf>,
    #[serde(default, deserialize_with = "null_as_default")]
    pub(crate) delta: ParsedDelta,
    #[serde(default)]
    pub(crate) logprobs: Option<RawValueBuf>,
    #[serde(default)]
    pub(crate) finish_reason: Option<String>,
    #[serde(default)]
    pub(crate) native_finish_reason: Option<String>,
}

/// The content that a chunk adds to a choice.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct ParsedDelta {
    #[serde(default)]
    pub(crate) annotations: Option<RawValueBuf>,
    #[serde(default)]
    pub(crate) content: MessageContent,
    #[serde(default)]
    pub(crate) refusal: Option<String>,
    #[serde(default)]
    pub(crate) reasoning_content: Option<String>,
    #[serde(default)]
    pub(crate) reasoning: Option<String>,
    #[serde(default)]
    pub(crate) thinking_blocks: Option<Vec<ThinkingDelta>>,
    #[serde(default)]
    pub(crate) tool_calls: Option<Vec<CallDelta>>,
}

#[derive(Debug, Default, Deserialize)]
pub(crate) struct ThinkingDelta {
    #[serde(default)]
    pub(crate) signature: Option<String>,
    /// Redacted reasoning, which only its provider can read.
    #[serde(default)]
    pub(crate) data: Option<String>,
}

/// The start or continuation of a tool call. Some providers omit `index`.
#[derive(Debug, Deserialize)]
pub(crate) struct CallDelta {
    #[serde(default)]
    pub(super) index: Option<u64>,
    #[serde(default)]
    pub(crate) id: Option<String>,
    #[serde(default, deserialize_with = "null_as_default")]
    pub(crate) function: FunctionDelta,
}

#[derive(Debug, Default, Deserialize)]
pub(crate) struct FunctionDelta {
    #[serde(flatten)]
    pub(crate) tool: CalledTool,
    #[serde(default)]
    pub(crate) arguments: Option<String>,
}

impl Completion<'_> {
    /// Returns the citations of the first choice.
    pub(crate) fn cited(&self) -> Vec<Citation> {
        let Some(Choice { message, .. }) = self.choices.first() else { return Vec::new() };
        let text = message.content.text.as_deref().unwrap_or_default();
        CitationCollector::all_of(text, message.annotations, [self.citations, self.search_results])
    }
}

impl<'a> Chunk<'a> {
    /// Decodes the data of an event.
    ///
    /// # Errors
    /// The data is not a chunk, or reports that the response failed.
    pub(crate) fn read(data: &'a [u8]) -> Result<Self, ProviderError> {
        let chunk: Self = json_scan::from_slice(data)
            .map_err(|_| ProviderError::of_stream("the provider sent an event that cannot be read"))?;
        if let Some(error) =
            chunk.error.or_else(|| chunk.choices.iter().find_map(|choice| choice.error.as_deref()))
        {
            return Err(ProviderError::read(error.get()));
        }
        if chunk.choices.iter().any(|choice| choice.finish_reason.as_deref() == Some("error")) {
            return Err(ProviderError::of_stream("the provider ended its answer with an error"));
        }
        Ok(chunk)
    }
}

impl Message<'_> {
    /// Returns the reasoning token, which is the signature of the last thinking block.
    pub(crate) fn reasoning_token(&self) -> Option<String> {
        serde_json::from_str::<ThinkingDelta>(self.thinking_blocks.as_ref()?.last()?.get()).ok()?.token()
    }
}

impl ThinkingDelta {
    fn token(self) -> Option<String> {
        self.signature.filter(|signature| is_token(signature))
    }
}

impl ParsedDelta {
    /// Removes the reasoning token.
    pub(crate) fn take_reasoning_token(&mut self) -> Option<String> {
        self.thinking_blocks.take()?.pop()?.token()
    }

    /// Checks whether the delta's tokens belong to the text.
    ///
    /// An empty delta counts too, because its tokens may be only part of a character.
    pub(crate) fn is_text(&self) -> bool {
        let is_empty = self.content_bytes() == 0 && self.tool_calls.as_ref().is_none_or(Vec::is_empty);
        is_empty || self.content.text.as_ref().is_some_and(|text| !text.is_empty())
    }

    /// Returns the memory used by everything except the tool calls.
    pub(super) fn content_bytes(&self) -> usize {
        let blocks = self.thinking_blocks.as_deref().unwrap_or_default();
        let block_texts = blocks.iter().flat_map(|block| [&block.signature, &block.data]);
        let texts = [
            &self.content.text,
            &self.content.thought,
            &self.refusal,
            &self.reasoning_content,
            &self.reasoning,
        ];
        size_of_val(blocks) + texts.into_iter().chain(block_texts).flatten().map(String::len).sum::<usize>()
    }
}

/// Deserialises `null` as the default value.
fn null_as_default<'a, D: Deserializer<'a>, T: Default + Deserialize<'a>>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}
