//! Decodes the chunks of one stream. Most differ from the one before only in their text, and are not parsed.

use super::decode_message_content::MessageContent;
use super::full_decode::{Chunk, ChunkChoice, ParsedDelta};
use super::provider_error::ProviderError;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::split_string;
use std::borrow::Cow;

/// After this many unused templates in a row, the provider's chunks are taken to differ in more than their text.
const UNUSED_TEMPLATES_MAX: u8 = 4;
/// A longer chunk does not become a template, which an idle stream would keep.
const TEMPLATE_BYTES_MAX: usize = 1 << 10;

/// A decoder that remembers the last chunk, if that only added text.
#[derive(Debug, Default)]
pub(crate) struct ChunkReader {
    template: Option<Template>,
    n_unused: u8,
}

/// The bytes of a chunk around the strings that vary.
#[derive(Debug)]
struct Template {
    before_text: Box<[u8]>,
    /// The bytes up to the value of `obfuscation`, with which OpenAI pads each chunk.
    before_padding: Option<Box<[u8]>>,
    end: Box<[u8]>,
}

impl ChunkReader {
    /// Decodes the data of an event. The id, model and time are left out if they repeat those of the last chunk.
    ///
    /// # Errors
    /// As [`Chunk::read`].
    pub(crate) fn read<'a>(&mut self, data: &'a [u8]) -> Result<Chunk<'a>, ProviderError> {
        if let Some(text) = self.next_text(data) {
            let content = MessageContent { text: Some(text.into_owned()), thought: None };
            let choice = ChunkChoice {
                delta: ParsedDelta { content, ..ParsedDelta::default() },
                ..ChunkChoice::default()
            };
            return Ok(Chunk { choices: vec![choice], ..Chunk::default() });
        }
        self.template = None;
        let chunk = Chunk::read(data)?;
        if self.n_unused < UNUSED_TEMPLATES_MAX && data.len() <= TEMPLATE_BYTES_MAX && only_adds_text(&chunk)
        {
            (self.template, self.n_unused) = (Template::of(data), self.n_unused + 1);
        }
        Ok(chunk)
    }

    /// Returns the text of a chunk that is otherwise like the last one. Any other must go to [`Self::read`].
    pub(crate) fn next_text<'a>(&mut self, data: &'a [u8]) -> Option<Cow<'a, str>> {
        let Template { before_text, before_padding, end } = self.template.as_ref()?;
        let (text, mut rest) = split_string(data.strip_prefix(&**before_text)?)?;
        if let Some(before_padding) = before_padding {
            (_, rest) = split_string(rest.strip_prefix(&**before_padding)?)?;
        }
        (rest == &**end).then(|| {
            self.n_unused = 0;
            text
        })
    }
}

impl Template {
    fn of(data: &[u8]) -> Option<Self> {
        let root = Node::of(data);
        let string_span = |value: Node<'_>| value.raw().starts_with('"').then(|| value.span(data));
        let text = string_span(root.get("choices")?.items().next()?.get("delta")?.get("content")?)?;
        let padding = root.get("obfuscation").and_then(string_span).filter(|it| it.start > text.end);
        Some(Self {
            before_text: data[..text.start].into(),
            before_padding: padding.as_ref().map(|padding| data[text.end..padding.start].into()),
            end: data[padding.unwrap_or(text).end..].into(),
        })
    }
}

/// The patterns name every field, so that a new one must be considered here.
fn only_adds_text(chunk: &Chunk<'_>) -> bool {
    let Chunk {
        id: _,
        model: _,
        created: _,
        choices,
        usage: None,
        citations: None,
        search_results: None,
        error: None,
    } = chunk
    else {
        return false;
    };
    let [ChunkChoice { delta, error: None, logprobs: None, finish_reason: None, native_finish_reason: None }] =
        &**choices
    else {
        return false;
    };
    let ParsedDelta {
        content,
        annotations: None,
        refusal: None,
        reasoning_content: None,
        reasoning: None,
        thinking_blocks: None,
        tool_calls: None,
    } = delta
    else {
        return false;
    };
    content.text.as_ref().is_some_and(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHUNK: &str = r#"{"id":"c","choices":[{"delta":{"content":"a"}}],"usage":null,"obfuscation":"x"}"#;

    fn text_after(earlier: &[&str], chunk: &str) -> Option<String> {
        let mut reader = ChunkReader::default();
        earlier.iter().for_each(|chunk| assert!(reader.read(chunk.as_bytes()).is_ok()));
        reader.next_text(chunk.as_bytes()).map(Cow::into_owned)
    }

    #[test]
    fn only_the_text_and_the_padding_may_differ() {
        let with = |old, new| text_after(&[CHUNK], &CHUNK.replace(old, new));
        assert_eq!(with(r#""a""#, r#""\"é\u00e9\n""#).unwrap(), "\"éé\n");
        assert_eq!(with("x", "longer").unwrap(), "a");
        for other in [r#""a","refusal":"b""#, r#""\ud800""#, r#""\q""#, "\"\t\"", "7", r#""a\""#] {
            assert_eq!(with(r#""a""#, other), None, "{other}");
        }
        assert_eq!([with("null", "{}"), with(r#""c""#, r#""d""#), with("x\"}", "x\"}}")], [None, None, None]);
    }

    #[test]
    fn a_chunk_with_more_than_text_ends_the_template_and_does_not_become_one() {
        for other in [CHUNK.replace("null", "{}"), CHUNK.replace("}}", r#"},"finish_reason":"stop"}"#)] {
            assert_eq!([CHUNK, &other].map(|next| text_after(&[CHUNK, &other], next)), [None, None]);
        }
    }
}
