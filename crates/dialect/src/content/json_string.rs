//! Decodes and encodes JSON strings that may be cut anywhere.

use crate::wire::byte_masks::{Block, positions};
use std::borrow::Cow;

/// How a backslash that begins no valid escape is read.
const LITERAL_BACKSLASH: (char, usize) = ('\\', 1);

/// Encodes a filtered string. Up to the filter's first change, it keeps the input's own escapes.
#[derive(Default)]
pub(super) struct Reencoder {
    /// The input, still encoded, that the filter holds back.
    held: String,
    is_changed: bool,
}

impl Reencoder {
    /// Takes the next part of the input, and writes the output that the filter has returned for it.
    pub(super) fn push(&mut self, (raw, decoded): (&str, &str), mut filtered: &str, out: &mut String) {
        if !self.is_changed {
            if self.held.is_empty() && filtered == decoded {
                return out.push_str(raw);
            }
            self.held.push_str(raw);
            let mut kept = 0;
            while let Some((character, length)) = first_character(&self.held[kept..])
                && let Some(rest) = filtered.strip_prefix(character)
            {
                (kept, filtered) = (kept + length, rest);
            }
            out.push_str(self.held.drain(..kept).as_str());
            self.is_changed = !filtered.is_empty();
        }
        let encoded = encode(filtered);
        out.push_str(&encoded[1..encoded.len() - 1]);
    }
}

/// Returns the first character of an encoded text, and its length there.
fn first_character(raw: &str) -> Option<(char, usize)> {
    match raw.chars().next()? {
        '\\' => read_escape(raw, true),
        plain => Some((plain, plain.len_utf8())),
    }
}

/// Returns a JSON string with its quotes.
pub(super) fn encode(text: &str) -> String {
    let needs_escape = |block: Block| block.within(&(0..=0x1F)) | block.equal(b'"') | block.equal(b'\\');
    let (mut encoded, mut copied) = (String::with_capacity(text.len() + text.len() / 8 + 2), 0);
    encoded.push('"');
    for at in positions(text.as_bytes(), 0, needs_escape) {
        encoded.push_str(&text[copied..at]);
        match text.as_bytes()[at] {
            b'\n' => encoded.push_str(r"\n"),
            b'\r' => encoded.push_str(r"\r"),
            b'\t' => encoded.push_str(r"\t"),
            b'"' => encoded.push_str(r#"\""#),
            b'\\' => encoded.push_str(r"\\"),
            _ => encoded.push_str(serde_json::Value::from(&text[at..=at]).to_string().trim_matches('"')),
        }
        copied = at + 1;
    }
    encoded + &text[copied..] + "\""
}

/// Decodes a JSON string with its quotes. Unlike a strict parser, it replaces lone surrogates.
pub(super) fn decode(string: &str) -> Cow<'_, str> {
    let Some(text) = string.strip_circumfix('"', '"') else {
        return unescape(string, true, false).0;
    };
    let Some(first) = memchr::memchr(b'\\', text.as_bytes()) else { return text.into() };
    let (mut decoded, mut copied) = (String::with_capacity(text.len()), 0);
    for at in positions(text.as_bytes(), first, |block| block.equal(b'\\')) {
        // The previous escape may include this backslash.
        let Some(plain) = text.get(copied..at) else { continue };
        let (character, length) = read_escape(&text[at..], true).unwrap_or(LITERAL_BACKSLASH);
        decoded.push_str(plain);
        decoded.push(character);
        copied = at + length;
    }
    (decoded + &text[copied..]).into()
}

/// Decodes the inside of a string. The rest begins at the closing quote, at the end of the line if that ends it, or at an
/// escape that may be incomplete.
pub(super) fn unescape(mut text: &str, is_end: bool, ends_with_line: bool) -> (Cow<'_, str>, &str) {
    let (mut decoded, stop) = (String::new(), if ends_with_line { b'\n' } else { b'"' });
    loop {
        let (plain, rest) =
            text.split_at(memchr::memchr3(b'"', b'\\', stop, text.as_bytes()).unwrap_or(text.len()));
        let escape = rest.starts_with('\\').then(|| read_escape(rest, is_end)).flatten();
        if escape.is_none() && decoded.is_empty() {
            return (plain.into(), rest);
        }
        decoded.push_str(plain);
        let Some((character, length)) = escape else { return (decoded.into(), rest) };
        decoded.push(character);
        text = &rest[length..];
    }
}

/// Returns the character of an escape and its length, or `None` if more input could complete it.
#[inline]
fn read_escape(text: &str, is_end: bool) -> Option<(char, usize)> {
    let character = match text.as_bytes().get(1) {
        None => return is_end.then_some(LITERAL_BACKSLASH),
        Some(b'n') => '\n',
        Some(b't') => '\t',
        Some(b'r') => '\r',
        Some(b'b') => '\u{8}',
        Some(b'f') => '\u{c}',
        Some(byte @ (b'"' | b'\\' | b'/')) => char::from(*byte),
        Some(b'u') => return read_unicode_escape(text, is_end),
        Some(_) => return Some(LITERAL_BACKSLASH),
    };
    Some((character, 2))
}

#[inline(never)]
fn read_unicode_escape(text: &str, is_end: bool) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits = text.get(at..at + 6)?.strip_prefix("\\u").filter(|digits| !digits.starts_with('+'))?;
        u16::from_str_radix(digits, 16).ok()
    };
    if text.len() < 6 && !is_end {
        return None;
    }
    let Some(first) = unit(0) else { return Some(LITERAL_BACKSLASH) };
    if (0xD800..0xDC00).contains(&first) && text.len() < 12 && !is_end {
        return None;
    }
    let decoded = char::decode_utf16([first].into_iter().chain(unit(6))).next()?;
    Some(decoded.map_or((char::REPLACEMENT_CHARACTER, 6), |it| (it, 6 * it.len_utf16())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_encoded_and_decoded_as_serde_does_wherever_a_block_ends() {
        for padding in 0..70 {
            let text = "x".repeat(padding) + "\\\\\"😀" + &('\0'..='ÿ').collect::<String>();
            let expected = serde_json::to_string(&text).unwrap();
            assert_eq!(encode(&text), expected);
            assert_eq!(decode(&expected.replace('😀', r"\ud83d\ude00")), text);
        }
    }
}
