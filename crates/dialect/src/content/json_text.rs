//! Filters the values inside JSON text, such as tool arguments, which may be cut anywhere.
//!
//! The filter sees strings decoded, so no escape hides a match, and its output is escaped again.

use super::filter::Filter;
use std::borrow::Cow;
use std::mem;

/// The state of one JSON text.
#[derive(Default)]
pub(super) struct JsonText<S> {
    position: Position,
    /// An incomplete escape, or a number that may go on.
    pending: String,
    string: S,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Position {
    #[default]
    Start,
    BetweenStrings,
    InString,
    /// The text is not JSON, and is filtered as it is.
    NotJson,
}

impl<S: Default> JsonText<S> {
    /// Starts a text that is known to be JSON.
    pub(super) fn of_value() -> Self {
        Self { position: Position::BetweenStrings, ..Self::default() }
    }

    pub(super) fn push(
        &mut self,
        filter: &mut impl Filter<State = S>,
        chunk: &str,
        is_end: bool,
        out: &mut String,
    ) {
        let input = match mem::take(&mut self.pending) {
            pending if pending.is_empty() => Cow::Borrowed(chunk),
            pending => Cow::Owned(pending + chunk),
        };
        let mut rest = Some(&*input);
        while let Some(text) = rest {
            rest = match self.position {
                Position::Start => self.start(text, out),
                Position::BetweenStrings => self.token(filter, text, is_end, out),
                Position::InString => self.string(filter, text, is_end, out),
                Position::NotJson => return filter.push(&mut self.string, text, is_end, out),
            };
        }
    }

    fn start<'a>(&mut self, text: &'a str, out: &mut String) -> Option<&'a str> {
        let trimmed = text.trim_start();
        out.push_str(&text[..text.len() - trimmed.len()]);
        let is_json = matches!(trimmed.bytes().next()?, b'{' | b'[' | b'"');
        self.position = if is_json { Position::BetweenStrings } else { Position::NotJson };
        Some(trimmed)
    }

    /// Filters a number or another bare token, and copies the delimiter after it.
    fn token<'a>(
        &mut self,
        filter: &mut impl Filter<State = S>,
        text: &'a str,
        is_end: bool,
        out: &mut String,
    ) -> Option<&'a str> {
        let end = text.bytes().position(|byte| b"{}[],:\"".contains(&byte));
        if end.is_none() && !is_end {
            text.clone_into(&mut self.pending);
            return None;
        }
        let (padded, rest) = text.split_at(end.unwrap_or(text.len()));
        let (token, mut filtered) = (padded.trim(), String::new());
        let is_content = !matches!(token, "" | "true" | "false" | "null");
        if is_content {
            filter.push(&mut S::default(), token, true, &mut filtered);
        }
        // A number that is replaced becomes a string.
        out.push_str(&if is_content && filtered != token {
            encode(&filtered).into()
        } else {
            Cow::from(padded)
        });
        let (delimiter, rest) = rest.split_at_checked(1)?;
        out.push_str(delimiter);
        if delimiter == "\"" {
            self.position = Position::InString;
        }
        Some(rest)
    }

    fn string<'a>(
        &mut self,
        filter: &mut impl Filter<State = S>,
        text: &'a str,
        is_end: bool,
        out: &mut String,
    ) -> Option<&'a str> {
        let ((decoded, rest), mut filtered) = (unescape(text, is_end), String::new());
        let after = rest.strip_prefix('"');
        filter.push(&mut self.string, &decoded, is_end || after.is_some(), &mut filtered);
        let encoded = encode(&filtered);
        out.push_str(&encoded[1..encoded.len() - usize::from(after.is_none())]);
        match after {
            Some(_) => (self.position, self.string) = (Position::BetweenStrings, S::default()),
            None => rest.clone_into(&mut self.pending),
        }
        after
    }
}

/// Returns a JSON string with its quotes.
pub(super) fn encode(text: &str) -> String {
    serde_json::to_string(text).expect("a string always serialises")
}

/// Decodes a JSON string with its quotes. Unlike a strict parser, it replaces lone surrogates.
pub(super) fn decode(string: &str) -> Cow<'_, str> {
    unescape(string.strip_prefix('"').unwrap_or(string), true).0
}

/// Decodes the inside of a string. The rest begins at the closing quote, or at an escape that may be incomplete.
fn unescape(mut text: &str, is_end: bool) -> (Cow<'_, str>, &str) {
    let mut decoded = String::new();
    loop {
        let (plain, rest) =
            text.split_at(memchr::memchr2(b'"', b'\\', text.as_bytes()).unwrap_or(text.len()));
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
fn read_escape(text: &str, is_end: bool) -> Option<(char, usize)> {
    const LITERAL_BACKSLASH: (char, usize) = ('\\', 1);
    let unit = |at: usize| {
        let digits = text.get(at..at + 6)?.strip_prefix("\\u").filter(|digits| !digits.starts_with('+'))?;
        u16::from_str_radix(digits, 16).ok()
    };
    let character = match text.as_bytes().get(1) {
        None => return is_end.then_some(LITERAL_BACKSLASH),
        Some(b'n') => '\n',
        Some(b't') => '\t',
        Some(b'r') => '\r',
        Some(b'b') => '\u{8}',
        Some(b'f') => '\u{c}',
        Some(byte @ (b'"' | b'\\' | b'/')) => char::from(*byte),
        Some(b'u') if text.len() < 6 && !is_end => return None,
        Some(b'u') => {
            let Some(first) = unit(0) else { return Some(LITERAL_BACKSLASH) };
            if (0xD800..0xDC00).contains(&first) && text.len() < 12 && !is_end {
                return None;
            }
            let decoded = char::decode_utf16([first].into_iter().chain(unit(6))).next()?;
            return Some(decoded.map_or((char::REPLACEMENT_CHARACTER, 6), |it| (it, 6 * it.len_utf16())));
        }
        Some(_) => return Some(LITERAL_BACKSLASH),
    };
    Some((character, 2))
}

#[cfg(test)]
mod tests {
    use super::super::filter::WholeTexts;
    use super::*;

    fn filtered(chunks: &[&str]) -> String {
        let mut filter = WholeTexts(|text: &str, out: &mut String| out.push_str(&text.replace('7', "\"")));
        let (mut state, mut out) = (JsonText::default(), String::new());
        chunks.iter().for_each(|chunk| state.push(&mut filter, chunk, false, &mut out));
        state.push(&mut filter, "", true, &mut out);
        out
    }

    #[test]
    fn values_are_filtered_decoded_wherever_the_text_is_cut() {
        let text = r#" {"a": "\u0037\n\ud83d\ude00\ud83d!", "b": [17, 18, null], "c": "\q"}"#;
        let expected = " {\"a\": \"\\\"\\n😀\u{fffd}!\", \"b\": [\"1\\\"\", 18, null], \"c\": \"\\\\q\"}";
        for cut in 0..text.len() {
            assert_eq!(filtered(&[&text[..cut], &text[cut..]]), expected, "cut at {cut}");
        }
    }

    #[test]
    fn text_that_is_not_json_is_filtered_as_it_is() {
        assert_eq!(filtered(&["ls ", "7, \\n"]), "ls \", \\n");
    }
}
