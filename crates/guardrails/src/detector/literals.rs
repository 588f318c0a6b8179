//! Reads string literals, and the words of a command line.

use super::scan::{Decided, Input};
use std::ops::Range;

pub(super) const VALUE_BYTES_MAX: usize = 4_096;
pub(super) const SPACES_MAX: usize = 32;
const WORD_BYTES_MAX: usize = 256;

/// A word of a command line.
pub(super) struct Word<'a> {
    /// The word without its quotes.
    pub(super) text: &'a str,
    pub(super) range: Range<usize>,
    /// The position after its closing quote.
    pub(super) end: usize,
}

pub(super) fn spaces(input: Input<'_>, at: usize) -> Decided<usize> {
    input.run(at, SPACES_MAX, |byte| matches!(byte, b' ' | b'\t'))
}

/// Returns the end of white space that may have line breaks, also escaped ones.
pub(super) fn blank(input: Input<'_>, at: usize) -> Decided<usize> {
    let mut end = at;
    while end < at + 4 * SPACES_MAX {
        end += match input.byte(end)? {
            b' ' | b'\t' | b'\r' | b'\n' => 1,
            b'\\' if b"nrt".contains(&input.byte(end + 1)?) => 2,
            _ => break,
        };
    }
    Ok(end)
}

/// Returns the content of the string literal that starts here, which may itself be within a JSON string.
pub(super) fn quoted(input: Input<'_>, at: usize) -> Decided<Option<Range<usize>>> {
    let is_nested = input.byte(at)? == b'\\';
    let start = input.run(at, 1, |byte| b"\\br".contains(&byte))? + 1;
    let quote = input.byte(start - 1)?;
    if !b"\"'`".contains(&quote) {
        return Ok(None);
    }
    // The value of a field is decoded already, and has no closing quote.
    let (is_field, mut end) = (start == input.value_start, start);
    while end < start + VALUE_BYTES_MAX {
        match input.byte(end)? {
            0 | b'\n' | b'\r' => return Ok(is_field.then_some(start..end)),
            _ if is_field => end += 1,
            b'\\' if is_nested && input.byte(end + 1)? == quote => return Ok(Some(start..end)),
            b'\\' => end += 2,
            byte if byte == quote => return Ok(Some(start..end)),
            _ => end += 1,
        }
    }
    Ok(None)
}

/// Returns the word that starts here, or `None` at the end of the command.
pub(super) fn word(input: Input<'_>, at: usize) -> Decided<Option<Word<'_>>> {
    if b"`|;&>".contains(&input.byte(at)?) {
        return Ok(None);
    }
    if let Some(range) = quoted(input, at)? {
        let end = input.run(range.end, 1, |byte| byte == b'\\')?;
        let end = input.run(end, 1, |byte| b"\"'".contains(&byte))?;
        return Ok(input.text.get(range.clone()).map(|text| Word { text, range, end }));
    }
    let mut end = at;
    while end < at + WORD_BYTES_MAX {
        let is_over = match input.byte(end)? {
            ..=b' ' | b'"' | b'\'' | b'`' | b'|' => true,
            b'\\' => matches!(input.byte(end + 1)?, 0..=b' ' | b'n' | b'r' | b't' | b'"'),
            // People paste passwords with these and without quotes.
            b';' | b'&' | b')' | b',' | b'.' => {
                matches!(input.byte(end + 1)?, 0..=b' ' | b'&' | b';' | b'"' | b'\'' | b'`')
            }
            b'<' => input.byte(end + 1)? == b'/',
            // The punctuation of Chinese and Japanese.
            0xe3 | 0xef => true,
            _ => false,
        };
        if is_over {
            break;
        }
        end += 1;
    }
    Ok(input.text.get(at..end).filter(|it| !it.is_empty()).map(|text| Word { text, range: at..end, end }))
}

/// Returns the word after the spaces here. A backslash may continue the line.
pub(super) fn next_word(input: Input<'_>, at: usize) -> Decided<Option<Word<'_>>> {
    let mut start = spaces(input, at)?;
    if start == at {
        return Ok(None);
    }
    if input.byte(start)? == b'\\' && matches!(input.byte(start + 1)?, b'\r' | b'\n') {
        start = blank(input, start + 1)?;
    }
    word(input, start)
}

/// Returns the first word from here on that is no option.
pub(super) fn next_operand(input: Input<'_>, mut at: usize) -> Decided<Option<Word<'_>>> {
    const OPTIONS_MAX: usize = 4;
    for _ in 0..=OPTIONS_MAX {
        match next_word(input, at)? {
            Some(option) if option.text.starts_with('-') && option.end == option.range.end => at = option.end,
            other => return Ok(other),
        }
    }
    Ok(None)
}

/// Returns the operand that follows this many others.
pub(super) fn nth_operand(input: Input<'_>, mut at: usize, index: usize) -> Decided<Option<Word<'_>>> {
    for _ in 0..index {
        let Some(skipped) = next_operand(input, at)? else { return Ok(None) };
        at = skipped.end;
    }
    next_operand(input, at)
}

impl Word<'_> {
    /// Returns the part after the first separator, as in `USER:PASSWORD`.
    pub(super) fn after(&self, separator: char) -> Option<Self> {
        let text = self.text.split_once(separator)?.1;
        Some(Self { text, range: self.range.end - text.len()..self.range.end, end: self.end })
    }

    /// Returns the part before the first separator, or all of it.
    pub(super) fn before(&self, separator: &str) -> Self {
        let text = self.text.split_once(separator).map_or(self.text, |it| it.0);
        Self { text, range: self.range.start..self.range.start + text.len(), end: self.end }
    }
}
