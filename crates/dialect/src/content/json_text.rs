//! Filters the values inside JSON text, such as tool arguments and results, which may be cut anywhere.
//!
//! The filter sees strings decoded, so no escape hides a match, and its output is escaped again.

use super::filter::Filter;
use std::borrow::Cow;
use std::mem;

/// A longer string is not taken for the name of a field.
const NAME_BYTES_MAX: usize = 64;
/// A text must show within this many bytes that it is JSON.
const START_BYTES_MAX: usize = 256;

/// The state of one text. The default is for tool arguments.
#[derive(Default)]
pub(super) struct JsonText<S> {
    position: Position,
    /// Whether the text may be prose or code that only begins like JSON. Then it is plain from its first mistake on.
    is_guessed: bool,
    depth: usize,
    /// An incomplete escape, a number that may go on, or a start that is not decided.
    pending: String,
    string: S,
    /// The last string, or `None` if it is too long for a name.
    name: Option<String>,
    /// Whether a colon has followed it, so that the next string or token is its value.
    is_value_next: bool,
    /// Whether the filter has changed or held back anything.
    pub(super) is_changed: bool,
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

    /// Starts a text that may be anything.
    pub(super) fn of_text<F: Filter>() -> Self {
        let position = if F::DECODES_JSON_TEXTS { Position::Start } else { Position::NotJson };
        Self { position, is_guessed: true, ..Self::default() }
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
                Position::Start if self.is_guessed => self.guess(text, is_end),
                Position::Start => self.start(text, out),
                Position::BetweenStrings => self.token(filter, text, is_end, out),
                Position::InString => self.string(filter, text, is_end, out),
                Position::NotJson => {
                    let length = out.len();
                    filter.push(&mut self.string, text, is_end, out);
                    self.is_changed |= out[length..] != *text;
                    None
                }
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

    /// Takes opening brackets and then a quote for JSON. A link or a placeholder begins otherwise.
    fn guess<'a>(&mut self, text: &'a str, is_end: bool) -> Option<&'a str> {
        let head = &text.as_bytes()[..text.len().min(START_BYTES_MAX)];
        let first = head.iter().position(|byte| !b"{[ \t\r\n".contains(byte));
        if first.is_none() && !is_end && head.len() < START_BYTES_MAX {
            text.clone_into(&mut self.pending);
            return None;
        }
        let is_json = first.is_some_and(|at| head[at] == b'"' && !head[..at].trim_ascii().is_empty());
        (self.position, self.string) =
            (if is_json { Position::BetweenStrings } else { Position::NotJson }, S::default());
        Some(text)
    }

    /// Filters a number or another bare token, and copies the delimiter after it.
    fn token<'a>(
        &mut self,
        filter: &mut impl Filter<State = S>,
        text: &'a str,
        is_end: bool,
        out: &mut String,
    ) -> Option<&'a str> {
        let (space, text) = text.split_at(text.len() - text.trim_ascii_start().len());
        out.push_str(space);
        let end = text.bytes().position(|byte| byte.is_ascii_whitespace() || b"{}[],:\"".contains(&byte));
        if end.is_none() && !is_end {
            text.clone_into(&mut self.pending);
            return None;
        }
        let (token, rest) = text.split_at(end.unwrap_or(text.len()));
        if matches!(token, "" | "true" | "false" | "null") {
            out.push_str(token);
        } else if self.is_guessed && token.parse::<f64>().is_err() {
            (self.position, self.string) = (Position::NotJson, S::default());
            return Some(text);
        } else {
            let (mut state, mut filtered) = (self.next_state(filter), String::new());
            filter.push(&mut state, token, true, &mut filtered);
            self.is_changed |= filtered != token;
            // A number that is replaced becomes a string.
            out.push_str(&if filtered == token { filtered } else { encode(&filtered) });
        }
        let (delimiter, rest) = rest.split_at_checked(1)?;
        out.push_str(delimiter);
        match delimiter {
            "\"" => {
                self.string = self.next_state(filter);
                (self.position, self.name) = (Position::InString, Some(String::new()));
            }
            "{" | "[" => self.depth += 1,
            // Prose may follow, or the next line of JSON.
            "}" | "]" if self.is_guessed && self.depth <= 1 => {
                (self.position, self.depth) = (Position::Start, 0);
            }
            "}" | "]" => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        self.is_value_next = delimiter == ":";
        Some(rest)
    }

    fn next_state(&self, filter: &mut impl Filter<State = S>) -> S {
        self.name
            .as_deref()
            .filter(|_| self.is_value_next)
            .map_or_else(S::default, |name| filter.begin_value(name))
    }

    fn string<'a>(
        &mut self,
        filter: &mut impl Filter<State = S>,
        text: &'a str,
        is_end: bool,
        out: &mut String,
    ) -> Option<&'a str> {
        let ((decoded, rest), mut filtered) = (unescape(text, is_end, self.is_guessed), String::new());
        let is_over = rest.starts_with(['"', '\n']);
        filter.push(&mut self.string, &decoded, is_end || is_over, &mut filtered);
        self.is_changed |= filtered != decoded;
        let name = self.name.take().filter(|name| name.len() + decoded.len() <= NAME_BYTES_MAX);
        self.name = name.map(|name| name + &decoded);
        let (encoded, after) = (encode(&filtered), rest.strip_prefix('"'));
        out.push_str(&encoded[1..encoded.len() - usize::from(after.is_none())]);
        match after {
            Some(_) => self.position = Position::BetweenStrings,
            // No JSON string has a line break.
            None if is_over => (self.position, self.string) = (Position::NotJson, S::default()),
            None => rest.clone_into(&mut self.pending),
        }
        is_over.then_some(after.unwrap_or(rest))
    }
}

/// Returns a JSON string with its quotes.
pub(super) fn encode(text: &str) -> String {
    serde_json::to_string(text).expect("a string always serialises")
}

/// Decodes a JSON string with its quotes. Unlike a strict parser, it replaces lone surrogates.
pub(super) fn decode(string: &str) -> Cow<'_, str> {
    unescape(string.strip_prefix('"').unwrap_or(string), true, false).0
}

/// Decodes the inside of a string. The rest begins at the closing quote, at the end of the line if that ends it, or at an
/// escape that may be incomplete.
fn unescape(mut text: &str, is_end: bool, ends_with_line: bool) -> (Cow<'_, str>, &str) {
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
