//! Replaces the later occurrences of pseudonymized values that no detector recognises.
//!
//! Some values are found only by their context, such as a password after its variable's name. The model repeats the
//! placeholder in a sentence, the client gets the value, and the next turn would bring it to the provider.
//!
//! A value is replaced only after the first occurrence of its placeholder. So a new turn changes no earlier text, and
//! the provider's prompt cache still hits.

use crate::placeholders::Placeholders;
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use bytes::Bytes;
use quorate_dialect::content::{Filter, WholeTexts, rewrite_parts};
use quorate_dialect::wire::JsonBody;
use std::ops::{Range, RangeInclusive};

/// A shorter value occurs by chance. A longer one would make a search slow, and is a key or a token with a form of
/// its own.
const VALUE_BYTES: RangeInclusive<usize> = 4..=256;
/// The oldest so many values are searched for, which bounds the automaton's memory.
const VALUES_MAX: usize = 4_096;
/// From this length on, a value that is no word is also replaced within one.
const DISTINCTIVE_BYTES: usize = 8;
/// Passwords that are also everyday words in code. Replacing those words would only reveal them.
const DEFAULT_PASSWORDS: &str =
    "admin example guest mysql pass password postgres redis root secret test token user";

/// What the texts so far have shown of a value.
#[derive(Clone, Copy)]
enum Seen {
    Nothing,
    Placeholder,
    /// The conversation has used it as an ordinary word.
    Word,
}

impl Placeholders {
    /// Returns a filter that replaces each of its values, wherever that stands alone. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn hider(&self) -> impl Filter + '_ {
        let pairs: Vec<_> =
            self.pairs().filter(|it| VALUE_BYTES.contains(&it.1.len())).take(VALUES_MAX).collect();
        let search = search_for(pairs.iter().map(|it| it.1));
        let replace = WholeTexts::new(move |text: &str, out: &mut String| {
            let mut copied = 0;
            for found in search.find_iter(text).filter(|it| stands_alone(text, it.range())) {
                out.extend([&text[copied..found.start()], pairs[found.pattern().as_usize()].0]);
                copied = found.end();
            }
            out.push_str(&text[copied..]);
        });
        replace.decoding_json(true)
    }

    /// Returns a screened request with placeholders for the remaining occurrences of their values.
    #[must_use]
    pub fn replace_known_values(&self, screened: &Bytes) -> Bytes {
        if self.is_empty() {
            screened.clone()
        } else {
            self.replace_known_values_in(&JsonBody::new(screened.clone()))
        }
    }

    /// Does the same for a body that has an index. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn replace_known_values_in(&self, screened: &JsonBody) -> Bytes {
        let is_searched = |value: &str| {
            VALUE_BYTES.contains(&value.len())
                && !DEFAULT_PASSWORDS.split(' ').any(|it| it.eq_ignore_ascii_case(value))
        };
        let (mut seen, mut pairs) = (Vec::new(), Vec::new());
        for (age, pair) in self.pairs().enumerate().filter(|(_, pair)| is_searched(pair.1)).take(VALUES_MAX) {
            // Hidden turns may have used a word in its ordinary sense.
            let is_known = age < self.inherited().len() && !is_plain_word(pair.1);
            seen.push(if is_known { Seen::Placeholder } else { Seen::Nothing });
            pairs.push(pair);
        }
        if pairs.is_empty() {
            return screened.bytes().clone();
        }
        let texts = || pairs.iter().flat_map(|pair| <[&str; 2]>::from(*pair));
        // A part can hold a text only if it has the text's plain characters, or an escape that stands for any.
        let (search, may_hold) =
            (search_for(texts()), search_for(texts().map(longest_plain_run).chain(["\\u"])));
        let replace = WholeTexts::new(|text: &str, out: &mut String| {
            let mut copied = 0;
            for found in search.find_iter(text) {
                let (index, is_value) = (found.pattern().as_usize() / 2, found.pattern().as_usize() % 2 == 1);
                let (placeholder, value) = pairs[index];
                match seen[index] {
                    Seen::Nothing if !is_value => seen[index] = Seen::Placeholder,
                    _ if !is_value || !stands_alone(text, found.range()) => {}
                    Seen::Nothing if is_plain_word(value) => seen[index] = Seen::Word,
                    Seen::Nothing | Seen::Word => {}
                    Seen::Placeholder => {
                        out.extend([&text[copied..found.start()], placeholder]);
                        copied = found.end();
                    }
                }
            }
            out.push_str(&text[copied..]);
        });
        let mut replace = replace.decoding_json(true);
        let replaced = rewrite_parts(screened, |part| {
            if may_hold.is_match(part.json()) {
                part.rewrite(&mut replace);
            }
        });
        replaced.bytes().clone()
    }
}

fn search_for<'a>(texts: impl Iterator<Item = &'a str>) -> AhoCorasick {
    AhoCorasick::builder()
        .match_kind(MatchKind::LeftmostLongest)
        .kind(Some(AhoCorasickKind::ContiguousNFA))
        .build(texts)
        .expect("the patterns are within the automaton's limits")
}

/// Returns the longest run of characters that JSON has no short escape for.
fn longest_plain_run(text: &str) -> &str {
    let runs = text.split(|it: char| it.is_ascii_control() || matches!(it, '"' | '\\' | '/'));
    runs.max_by_key(|run| run.len()).unwrap_or_default()
}

fn is_plain_word(value: &str) -> bool {
    value.bytes().all(|byte| byte.is_ascii_lowercase())
}

/// Returns whether a value is not just a part of a longer word or number.
fn stands_alone(text: &str, Range { start, end }: Range<usize>) -> bool {
    let (value, bytes) = (&text[start..end], text.as_bytes());
    let is_word = value.len() < DISTINCTIVE_BYTES || value.chars().all(|it| it.is_alphabetic() || it == ' ');
    let joins = |byte: &u8| byte.is_ascii_digit() || (is_word && byte.is_ascii_alphabetic());
    let is_joined_at = |at: usize| bytes[..at].last().is_some_and(joins) && bytes.get(at).is_some_and(joins);
    let follows_escape_or_flag =
        matches!(bytes[..start], [.., b'\\', b'n' | b'r' | b't'] | [.., b' ', b'-', _]);
    (follows_escape_or_flag || !is_joined_at(start)) && !is_joined_at(end)
}
