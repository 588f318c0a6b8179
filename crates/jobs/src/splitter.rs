//! Finds the results in a provider's response as its chunks arrive, without holding any of them.

use crate::lexer::{Lexer, Token, ends_with_field};
use quorate_dialect::jobs::JobApi;

/// The most that is held of a response besides its results, and of one result for a guardrail.
pub(crate) const HELD_BYTES_MAX: usize = 128 << 20;

/// The place of the results in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// Each line is a result.
    Lines,
    /// The response is a job or a list of jobs. Gemini's has results in its lists named `inlinedResponses`.
    Object(JobApi),
}

/// A response whose results cannot be told apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the provider's results are cut short, malformed or too large")]
pub struct UnreadableResults;

/// A part of one result.
pub(crate) struct Piece<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) is_last: bool,
    /// The result's position in its list.
    pub(crate) position: usize,
}

/// A position in a response.
#[derive(Debug)]
pub(crate) struct Splitter {
    pub(crate) layout: Layout,
    /// What has come besides the results and the commas between them. The caller may take it.
    pub(crate) frame: Vec<u8>,
    lexer: Lexer,
    /// The depth within the open list of results.
    list_depth: Option<usize>,
    position: usize,
}

impl Splitter {
    pub(crate) fn new(layout: Layout) -> Self {
        Self { layout, frame: Vec::new(), lexer: Lexer::default(), list_depth: None, position: 0 }
    }

    /// Returns the chunk that stands for the end of the response.
    pub(crate) const fn last_chunk(&self) -> Result<&'static [u8], UnreadableResults> {
        match self.layout {
            Layout::Lines => Ok(b"\n"),
            Layout::Object(_) if self.lexer.depth == 0 => Ok(b""),
            Layout::Object(_) => Err(UnreadableResults),
        }
    }

    /// Takes the next piece of a result from a chunk. Returns `None` once the chunk is used up.
    pub(crate) fn take<'a>(&mut self, rest: &mut &'a [u8]) -> Result<Option<Piece<'a>>, UnreadableResults> {
        if self.frame.len() > HELD_BYTES_MAX {
            return Err(UnreadableResults);
        }
        let found = match self.layout {
            Layout::Lines => match memchr::memchr(b'\n', rest) {
                Some(end) => rest.split_off(..=end).map(|line| (line, true)),
                None => (!rest.is_empty()).then(|| (std::mem::take(rest), false)),
            },
            Layout::Object(JobApi::GeminiBatch) => self.take_inline(rest)?,
            Layout::Object(_) => {
                self.frame.extend_from_slice(std::mem::take(rest));
                None
            }
        };
        let piece = found.map(|(bytes, is_last)| Piece { bytes, is_last, position: self.position });
        self.position += usize::from(matches!(found, Some((_, true))));
        Ok(piece)
    }

    fn take_inline<'a>(
        &mut self,
        rest: &mut &'a [u8],
    ) -> Result<Option<(&'a [u8], bool)>, UnreadableResults> {
        while let Some(&first) = rest.first() {
            if let Some(depth) = self.list_depth.filter(|depth| self.lexer.depth > *depth || first == b'{') {
                let start = *rest;
                while self.lexer.take(rest).is_some() && self.lexer.depth > depth {}
                return Ok(Some((&start[..start.len() - rest.len()], self.lexer.depth == depth)));
            }
            let Some((token, bytes)) = self.lexer.take(rest) else { break };
            if self.list_depth.is_some() && token != Token::Close {
                let is_separator = bytes.iter().all(|byte| *byte == b',' || byte.is_ascii_whitespace());
                is_separator.ok_or(UnreadableResults)?;
                continue;
            }
            let opens_list = token == Token::Open
                && first == b'['
                && ends_with_field(&self.frame, r#""inlinedResponses""#);
            (self.list_depth, self.position) = (opens_list.then_some(self.lexer.depth), 0);
            self.frame.extend_from_slice(bytes);
        }
        Ok(None)
    }
}

/// Removes a byte order mark and the spaces around a result. Returns `None` for a blank line.
pub(crate) fn trimmed(result: Vec<u8>) -> Option<bytes::Bytes> {
    let result = bytes::Bytes::from(result);
    let text = result.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&result).trim_ascii();
    (!text.is_empty()).then(|| result.slice_ref(text))
}
