//! Reads the words before a value, which may say what it is.
//!
//! A list of words is in lower case. A space in one stands for a space, `_`, `-`, `.` or nothing, so that
//! `api key` matches `API_KEY` and `apiKey`.

use super::scan::Input;
use aho_corasick::{AhoCorasick, MatchKind};

/// A name counts if it is within this many bytes before its value.
const NAME_DISTANCE_BYTES: usize = 48;
/// These add nothing to a name, as in `phone_number` and `Phone (home)`.
const FILLERS: &[&str] =
    &["number", "numbers", "nummer", "num", "nr", "no", "value", "home", "work", "office", "primary", "raw"];

/// Returns the text before a word or phrase that ends it, in any letter case.
#[inline]
fn strip_suffix<'a>(mut text: &'a [u8], phrase: &str) -> Option<&'a [u8]> {
    for expected in phrase.bytes().rev() {
        text = match (expected, text.split_last()?) {
            (b' ', (b' ' | b'_' | b'-' | b'.', rest)) => rest,
            (b' ', _) => text,
            (_, (last, rest)) if last.to_ascii_lowercase() == expected => rest,
            _ => return None,
        };
    }
    Some(text)
}

/// Returns the text before the first of these words that ends it, also as a part of an identifier.
pub(super) fn strip_word<'a>(text: &'a [u8], words: &[&str]) -> Option<&'a [u8]> {
    let last = text.last()?.to_ascii_lowercase();
    let possible = words.iter().filter(|word| word.as_bytes().last() == Some(&last));
    possible.filter_map(|word| strip_suffix(text, word)).find(|head| match (*head, &text[head.len()..]) {
        ([] | [.., b'\\', b'n' | b'r' | b't'], _) => true,
        // An iPhone has no number.
        ([b'i'] | [.., b' '..=b'@', b'i'], [b'P', ..]) => false,
        ([.., b'a'..=b'z'], [b'A'..=b'Z', ..]) | (_, [b'A'..=b'Z', b'a'..=b'z', ..]) => true,
        ([.., last], _) => !last.is_ascii_alphabetic(),
    })
}

/// Returns whether one of these words ends a text.
pub(super) fn ends_with_word(text: &[u8], words: &[&str]) -> bool {
    strip_word(text, words).is_some()
}

/// Returns whether a text has one of these words.
pub(super) fn has_word(text: &[u8], words: &[&str]) -> bool {
    let ends_word = |end: &usize| match text[end - 1..] {
        [b'a'..=b'z', b'a'..=b'z', ..] | [b'A'..=b'Z', b'a'..=b'z' | b'A'..=b'Z', ..] => false,
        _ => text[end - 1].is_ascii_alphabetic(),
    };
    (1..=text.len()).filter(ends_word).any(|end| ends_with_word(&text[..end], words))
}

/// Splits off the run of bytes at the end of a text.
#[inline]
pub(super) fn split_run(text: &[u8], is_part: impl Fn(u8) -> bool) -> (&[u8], &[u8]) {
    text.split_at(text.iter().rposition(|byte| !is_part(*byte)).map_or(0, |at| at + 1))
}

/// Splits a text after its last letter.
pub(super) fn split_gap(text: &[u8]) -> (&[u8], &[u8]) {
    split_run(text, |byte| !byte.is_ascii_alphabetic())
}

fn strip_filler(text: &[u8]) -> Option<&[u8]> {
    FILLERS.iter().find_map(|word| strip_suffix(text, word))
}

/// Returns whether a column's title is one of these names. `Home phone 2` is one, and `phone_id` is not.
pub(super) fn is_title(title: &[u8], names: &[&str]) -> bool {
    std::iter::successors(Some(split_gap(title).0), |text| Some(split_gap(strip_filler(text)?).0))
        .any(|text| ends_with_word(text, names))
}

/// Returns whether one of these names introduces the value at a position, as its field or in a sentence.
pub(super) fn is_named(input: Input<'_>, at: usize, names: &[&str]) -> bool {
    let (mut text, mut is_sentence) = (input.behind(at, NAME_DISTANCE_BYTES), false);
    loop {
        let (head, gap) = split_gap(text);
        // `phone2` is a name, but any other number takes the name for itself.
        let has_number = gap.iter().skip(1).any(u8::is_ascii_digit);
        let is_mask = gap.contains(&b']') && !gap.starts_with(b"\"") && !gap.starts_with(b"'");
        let is_space = gap.iter().all(|byte| matches!(byte, b' ' | b'\'' | b':' | 0x80..));
        if head.is_empty()
            || has_number
            || is_mask
            || gap.contains(&b'{')
            || gap == b"("
            || (is_sentence && !is_space)
        {
            return false;
        }
        if ends_with_word(head, names) {
            // The last title of a table does not name the first cell below it.
            return !gap.contains(&b'\n') || gap.iter().any(|byte| b":=?".contains(byte));
        }
        (text, is_sentence) = match strip_filler(head) {
            Some(rest) => (rest, false),
            None if gap.iter().any(|byte| b"=,;(/_.".contains(byte)) => return false,
            None if ends_with_word(head, &["id", "took", "time"]) => return false,
            None => (split_run(head, |byte| byte.is_ascii_alphabetic()).0, true),
        };
    }
}

/// Returns a word in lower case, in capitals, and with a capital first.
pub(super) fn spellings(word: &str) -> [String; 3] {
    [word.to_owned(), word.to_ascii_uppercase(), word[..1].to_ascii_uppercase() + &word[1..]]
}

/// Returns a searcher for the [`spellings`] of words.
///
/// One that ignores case would not use vector instructions.
pub(super) fn searcher<'a>(words: impl IntoIterator<Item = &'a str>) -> AhoCorasick {
    let spellings = words.into_iter().flat_map(spellings);
    AhoCorasick::builder()
        .match_kind(MatchKind::LeftmostFirst)
        .build(spellings)
        .expect("the words are few and short")
}
