//! Scans JSON text for what `serde_json` does not report: nesting depth and the byte ranges of values.
//!
//! A request is validated once, into a [`json_body::JsonBody`]. Its readers then jump over long values.

pub(crate) mod borrowed_value;
mod deserializer;
pub(crate) mod field_names;
pub(crate) mod json_body;
#[cfg(any(test, fuzzing))]
pub(super) mod same_as_serde_json;
mod validate;

use super::byte_masks::{Block, positions};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;
use std::ops::Range;
use validate::end_of_plain_string;

/// The deepest nesting accepted. A provider's parser may reject deeper JSON, or read it differently.
const DEPTH_MAX: usize = 128;

/// Checks whether `text`, which must be valid JSON, nests deeper than [`DEPTH_MAX`].
pub(crate) fn nests_too_deep(text: &str) -> bool {
    // Most bodies have fewer brackets than the limit, and counting them is much cheaper than skipping
    // strings.
    memchr::memchr2_iter(b'[', b'{', text.as_bytes()).count() > DEPTH_MAX
        && depth_of(text.as_bytes()) > DEPTH_MAX
}

fn depth_of(bytes: &[u8]) -> usize {
    let (mut depth, mut deepest, mut at) = (0_usize, 0, 0);
    while let Some(&byte) = bytes.get(at) {
        match byte {
            b'"' => at = end_of_string(bytes, at),
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
        at += 1;
    }
    deepest
}

/// Returns the offset of the quote that closes the string opened at `open`.
#[inline]
fn end_of_string(bytes: &[u8], open: usize) -> usize {
    end_of_plain_string(bytes, open).unwrap_or_else(|| end_of_any_string(bytes, open))
}

fn end_of_any_string(bytes: &[u8], open: usize) -> usize {
    match memchr::memchr(b'"', &bytes[open + 1..]).map(|found| open + 1 + found) {
        Some(quote) if bytes[quote - 1] == b'\\' => unescaped_quote(bytes, quote),
        quote => quote,
    }
    .unwrap_or(bytes.len())
}

/// Returns the first quote from `from` on that follows an even number of backslashes.
fn unescaped_quote(bytes: &[u8], from: usize) -> Option<usize> {
    let not_after_single_backslash = |block: Block| {
        let backslashes = block.equal(b'\\');
        // A backslash at the start of the block may follow another.
        let single = backslashes & !(backslashes << 1 | 1);
        block.equal(b'"') & !(single << 1)
    };
    positions(bytes, from, not_after_single_backslash)
        .find(|&quote| bytes[..quote].iter().rev().take_while(|byte| **byte == b'\\').count() % 2 == 0)
}

/// The byte ranges of an object field: its name, including the quotes, and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Field {
    pub(crate) name: Range<usize>,
    pub(crate) value: Range<usize>,
}

/// Returns the fields of an object, which must be valid JSON, in order.
pub(crate) fn fields(object: &[u8]) -> Vec<Field> {
    let (mut fields, mut at) = (Vec::new(), 0);
    // After a value, the next quote always opens a field name.
    while let Some(found) = object.get(at..).and_then(|rest| memchr::memchr(b'"', rest)) {
        let name = at + found..next_offset(end_of_string(object, at + found), object);
        let is_between = |byte: &u8| byte.is_ascii_whitespace() || *byte == b':';
        let value = name.end + object[name.end..].iter().take_while(|byte| is_between(byte)).count();
        at = end_of_value(object, value);
        fields.push(Field { name, value: value..at });
    }
    fields
}

/// Decodes a JSON string literal, given with its quotes. Returns an empty string if it is invalid.
pub(crate) fn text(string: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(string).ok().and_then(decode_string).unwrap_or_default()
}

/// Returns the content of a value if it is a string without escapes.
#[inline]
fn plain_text(value: &str) -> Option<&str> {
    let inner = value.strip_circumfix('"', '"')?;
    let bytes = inner.as_bytes();
    // A call of `memchr` costs more than a name has bytes.
    let is_plain =
        if bytes.len() < 16 { bytes.iter().all(|byte| *byte != b'\\') } else { !bytes.contains(&b'\\') };
    is_plain.then_some(inner)
}

#[inline]
fn decode_string(value: &str) -> Option<Cow<'_, str>> {
    let unescaped = || value.starts_with('"').then(|| serde_json::from_str(value).ok().map(Cow::Owned))?;
    plain_text(value).map(Cow::Borrowed).or_else(unescaped)
}

/// Returns the length of the string with which `bytes` start. They need not be valid JSON.
#[inline]
pub(crate) fn end_of_valid_string(bytes: &[u8]) -> Option<usize> {
    bytes.first().filter(|first| **first == b'"')?;
    validate::string(bytes, 0)
}

/// Decodes that string, and returns it with the rest.
pub(crate) fn split_string(bytes: &[u8]) -> Option<(Cow<'_, str>, &[u8])> {
    let (string, rest) = bytes.split_at(end_of_valid_string(bytes)?);
    Some((decode_string(str::from_utf8(string).ok()?)?, rest))
}

/// Decodes JSON as `serde_json` does. It checks the encoding once, where that checks it for each string.
pub(crate) fn from_slice<'a, T: Deserialize<'a>>(json: &'a [u8]) -> serde_json::Result<T> {
    simdutf8::basic::from_utf8(json).map_or_else(|_| serde_json::from_slice(json), serde_json::from_str)
}

/// Parses a token count, which may be written as `37.0`.
pub(crate) fn token_count(number: &RawValue) -> Option<u64> {
    number.get().split('.').next()?.parse().ok()
}

/// Returns the offset just past the value that begins at `start`.
#[expect(clippy::inline_always, reason = "as a call, it adds 1 % to the instructions of a relayed stream")]
#[inline(always)]
fn end_of_value(bytes: &[u8], start: usize) -> usize {
    let (mut depth, mut at) = (0_usize, start);
    while let Some(&byte) = bytes.get(at) {
        match byte {
            b'"' => at = end_of_string(bytes, at),
            b'[' | b'{' => depth += 1,
            b']' | b'}' | b',' if depth == 0 => return at,
            b']' | b'}' => depth -= 1,
            _ if depth == 0 && byte.is_ascii_whitespace() => return at,
            _ => {}
        }
        at = next_offset(at, bytes);
        if depth == 0 && matches!(byte, b'"' | b']' | b'}') {
            return at;
        }
    }
    at
}

/// Returns the next offset, clamped to the end of `bytes`.
fn next_offset(at: usize, bytes: &[u8]) -> usize {
    (at + 1).min(bytes.len())
}

/// Returns the byte range of `part` within `whole`, from which it must be borrowed.
pub(crate) fn span_of(part: &str, whole: &(impl AsRef<[u8]> + ?Sized)) -> Range<usize> {
    let whole = whole.as_ref();
    let start = part.as_ptr() as usize - whole.as_ptr() as usize;
    debug_assert!(start + part.len() <= whole.len(), "the part was borrowed from the whole");
    start..start + part.len()
}

/// Checks whether a value is the literal `null`.
pub(crate) fn is_null(value: &RawValue) -> bool {
    value.get() == "null"
}

/// Decodes a value if it is a string. Allocates only if the string has escapes.
pub(crate) fn string_value(value: &RawValue) -> Option<Cow<'_, str>> {
    decode_string(value.get())
}

#[cfg(test)]
mod against_serde_json;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_string_ends_at_its_closing_quote_wherever_a_block_ends() {
        for (padding, backslashes) in (0..140).flat_map(|it| (0..4).map(move |count| (it, count))) {
            let escapes = r"\\".repeat(backslashes);
            let string = format!(r#""\"{}{escapes}\"{escapes}""#, "x".repeat(padding));
            assert_eq!(end_of_string(format!(r#"{string},"""#).as_bytes(), 0), string.len() - 1, "{string}");
        }
    }

    #[test]
    fn brackets_inside_strings_do_not_nest() {
        let text = format!(r#"{{"a":"{}\"{}"}}"#, "[".repeat(200), "{".repeat(200));
        assert!(!nests_too_deep(&text));
        assert_eq!(depth_of(br#"[{"a":["\\"]},[]]"#), 3);
    }

    proptest::proptest! {
        #[test]
        fn a_string_ends_where_its_encoding_does(text in r#"[a"\\\n]{0,12}"#) {
            let encoded = serde_json::to_string(&text).unwrap();
            proptest::prop_assert_eq!(end_of_string(format!(r#"{encoded},"b""#).as_bytes(), 0), encoded.len() - 1);
        }
    }

    #[test]
    fn depth_is_rejected_only_past_the_limit() {
        let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
        assert!(!nests_too_deep(&nested(DEPTH_MAX)));
        assert!(nests_too_deep(&nested(DEPTH_MAX + 1)));
    }

    #[test]
    fn field_ranges_cover_names_and_values() {
        let object = br#" { "a\u0062" : "x\"}," ,"n":-1.5e3
            ,"l": [ {"a":"]"} , 2 ], "o":{},"last":null } "#;
        let decode = |field: &Field| {
            let value = String::from_utf8_lossy(&object[field.value.clone()]).into_owned();
            (text(&object[field.name.clone()]).into_owned(), value)
        };
        let fields: Vec<_> = fields(object).iter().map(decode).collect();
        let expected = [
            ("ab", r#""x\"},""#),
            ("n", "-1.5e3"),
            ("l", r#"[ {"a":"]"} , 2 ]"#),
            ("o", "{}"),
            ("last", "null"),
        ];
        assert_eq!(fields, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }

    #[test]
    fn a_string_is_copied_only_if_it_has_escapes() {
        let raw = |text: &'static str| serde_json::from_str::<&'static RawValue>(text).expect("JSON");
        assert!(matches!(string_value(raw(r#""plain""#)), Some(Cow::Borrowed("plain"))));
        assert_eq!(string_value(raw(r#""a\nb""#)).as_deref(), Some("a\nb"));
        assert_eq!(string_value(raw("7")), None);
    }

    #[test]
    fn many_shallow_brackets_are_fine() {
        assert!(!nests_too_deep(&format!("[{}[]]", "[],".repeat(1_000))));
    }
}
