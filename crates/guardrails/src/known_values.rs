//! Replaces the later occurrences of pseudonymized values that no detector recognises.
//!
//! Some values are found only by their context, such as a password after its variable's name. The model repeats the
//! placeholder in a sentence, the client gets the value, and the next turn would bring it to the provider.
//!
//! A value is replaced only after the first occurrence of its placeholder. So a new turn changes no earlier text, and
//! the provider's prompt cache still hits.

use crate::memory::Memory;
use crate::placeholders::Placeholders;
use crate::search::Search;
use bytes::Bytes;
use quorate_dialect::content::{Filter, WholeTexts};
use quorate_dialect::internal::{HashedRequest, RequestPart, rewrite_parts};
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
        let search = Search::new(pairs.iter().map(|it| it.1));
        let replace = WholeTexts::new(move |text: &str, out: &mut String| {
            let mut copied = 0;
            for (index, range) in search.matches_in(text).filter(|it| stands_alone(text, it.1.clone())) {
                out.extend([&text[copied..range.start], pairs[index].0]);
                copied = range.end;
            }
            out.push_str(&text[copied..]);
        });
        replace.decoding_json(true)
    }

    /// Returns a screened request with placeholders for the remaining occurrences of their values.
    #[must_use]
    pub fn replace_known_values(&self, screened: &Bytes) -> Bytes {
        let Some(mut values) = KnownValues::of(self) else { return screened.clone() };
        rewrite_parts(&JsonBody::new(screened.clone()), |part| _ = values.replace_in(part)).bytes().clone()
    }

    /// Does the same, and skips the parts in which it has found none of these values before. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn replace_known_values_in(&self, screened: HashedRequest, memory: Option<&Memory>) -> HashedRequest {
        let Some(mut values) = KnownValues::of(self) else { return screened };
        let salt = screened.salt(values.texts().chain(["known values"]).map(str::as_bytes));
        let has_none = |hash| memory.is_some_and(|memory| memory.contains(hash ^ salt));
        screened.rewrite(has_none, |hash, part| {
            let is_edited = values.replace_in(part);
            memory.filter(|_| is_edited.is_none()).inspect(|memory| memory.add(hash ^ salt));
            is_edited == Some(true)
        })
    }
}

/// The search for the values of one request.
struct KnownValues<'a> {
    /// Each placeholder with its value.
    pairs: Vec<(&'a str, &'a str)>,
    seen: Vec<Seen>,
    search: Search<'a>,
    /// A part can hold a text only if it has the text's plain characters, or an escape that stands for any.
    may_hold: Search<'a>,
}

impl<'a> KnownValues<'a> {
    /// Returns `None` if there is nothing to search for.
    fn of(placeholders: &'a Placeholders) -> Option<Self> {
        let is_searched = |value: &str| {
            VALUE_BYTES.contains(&value.len())
                && !DEFAULT_PASSWORDS.split(' ').any(|it| it.eq_ignore_ascii_case(value))
        };
        let (mut seen, mut pairs) = (Vec::new(), Vec::new());
        let searched = placeholders.pairs().enumerate().filter(|(_, pair)| is_searched(pair.1));
        for (age, pair) in searched.take(VALUES_MAX) {
            // Hidden turns may have used a word in its ordinary sense.
            let is_known = age < placeholders.inherited().len() && !is_plain_word(pair.1);
            seen.push(if is_known { Seen::Placeholder } else { Seen::Nothing });
            pairs.push(pair);
        }
        pairs.first()?;
        let texts = || pairs.iter().flat_map(|pair| <[&str; 2]>::from(*pair));
        let (search, may_hold) =
            (Search::new(texts()), Search::new(texts().map(longest_plain_run).chain(["\\u"])));
        Some(Self { pairs, seen, search, may_hold })
    }

    fn texts(&self) -> impl Iterator<Item = &'a str> {
        self.pairs.iter().flat_map(|pair| <[&str; 2]>::from(*pair))
    }

    /// Returns whether it has edited a part, or `None` if that has no value and no placeholder.
    fn replace_in(&mut self, part: RequestPart<'_, '_>) -> Option<bool> {
        self.may_hold.matches_in(part.json()).next()?;
        let mut has_any = false;
        let replace = WholeTexts::new(|text: &str, out: &mut String| {
            let mut copied = 0;
            for (pattern, range) in self.search.matches_in(text) {
                let ((placeholder, value), is_value) = (self.pairs[pattern / 2], pattern % 2 == 1);
                let seen = &mut self.seen[pattern / 2];
                has_any = true;
                match seen {
                    Seen::Nothing if !is_value => *seen = Seen::Placeholder,
                    _ if !is_value || !stands_alone(text, range.clone()) => {}
                    Seen::Nothing if is_plain_word(value) => *seen = Seen::Word,
                    Seen::Nothing | Seen::Word => {}
                    Seen::Placeholder => {
                        out.extend([&text[copied..range.start], placeholder]);
                        copied = range.end;
                    }
                }
            }
            out.push_str(&text[copied..]);
        });
        let is_edited = part.rewrite(&mut replace.decoding_json(true));
        (has_any || is_edited).then_some(is_edited)
    }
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
