//! Finds a password that comes before its name in an English sentence, as in "hunter2 is my password".
//!
//! A match is tested at the start of a word, so a stream is held back for that word. It is held for longer
//! only if the word looks like a password.

use super::context::split_run;
use super::scan::{Decided, Finder, Input, Match};
use super::secret_values::{PASSWORD, is_evident_password};
use memchr::memmem;
use std::ops::Range;

const NAME: &str = " password";
const VALUE_BYTES_MAX: usize = 64;
/// The limit of the quote and the words between the value and [`NAME`].
const LINK_BYTES_MAX: usize = 24;
const VERBS: &[&str] = &[" is", " was", " as"];
const OWNERS: &[&str] = &[" my", " the", " our", " your"];
const ADJECTIVES: &[&str] = &[" new", " old", " current", " temporary", " admin", " root", " wifi"];
/// Any other word after the name may be the noun, as in "Keeper2 is my password manager".
const SEQUELS: &[&str] = &[" for ", " and ", " but ", " to ", " on ", " now", " if ", " so ", " i ", " I "];

pub(super) struct PasswordFirst(memmem::Finder<'static>);

impl PasswordFirst {
    pub(super) fn new() -> Self {
        Self(memmem::Finder::new(NAME))
    }
}

impl Finder for PasswordFirst {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        self.0.find_iter(&text[from..]).find_map(|offset| {
            let start = from + offset.saturating_sub(VALUE_BYTES_MAX + LINK_BYTES_MAX);
            let before = &text[start..from + offset];
            let before = strip(strip(strip(before, ADJECTIVES).unwrap_or(before), OWNERS)?, VERBS)?;
            let (head, value) = split_run(split_run(before, is_quote).0, is_value_byte);
            (!value.is_empty()).then_some(start + head.len()..start + head.len() + 1)
        })
    }

    fn lead(&self) -> usize {
        VALUE_BYTES_MAX + LINK_BYTES_MAX + NAME.len()
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        if is_value_byte(input.before(at, 1)) {
            return Ok(None);
        }
        let end = input.run(at, VALUE_BYTES_MAX, is_value_byte)?;
        let is_password = input.text.get(at..end).is_some_and(is_evident_password)
            && is_named_after(input, input.run(end, 1, is_quote)?)?;
        Ok(is_password.then(|| Match::new(at..end, PASSWORD)))
    }
}

const fn is_quote(byte: u8) -> bool {
    matches!(byte, b'"' | b'\'' | b'`')
}

const fn is_value_byte(byte: u8) -> bool {
    byte.is_ascii_graphic() && byte != b'(' && !is_quote(byte)
}

fn strip<'a>(text: &'a [u8], words: &[&str]) -> Option<&'a [u8]> {
    words.iter().find_map(|word| text.strip_suffix(word.as_bytes()))
}

/// Returns the end of the first of these words that starts here.
fn skip(input: Input<'_>, at: usize, words: &[&str]) -> Decided<Option<usize>> {
    for word in words {
        if input.starts_with(at, word)? {
            return Ok(Some(at + word.len()));
        }
    }
    Ok(None)
}

/// Returns whether words such as "is my password" start here.
fn is_named_after(input: Input<'_>, at: usize) -> Decided<bool> {
    let Some(at) = skip(input, at, VERBS)? else { return Ok(false) };
    let Some(at) = skip(input, at, OWNERS)? else { return Ok(false) };
    let at = skip(input, at, ADJECTIVES)?.unwrap_or(at);
    let Some(end) = skip(input, at, &[NAME])? else { return Ok(false) };
    Ok(b"\0\r\n.,;!?)\"".contains(&input.byte(end)?) || skip(input, end, SEQUELS)?.is_some())
}
