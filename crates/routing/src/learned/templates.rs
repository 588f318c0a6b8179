//! Counts sentences, and so separates an application's recurring text from what is new in a request.
//!
//! Each node counts its own traffic, in a table of fixed size that holds no text. A rare sentence loses its place
//! to the next one, and a frequent one keeps it.

use std::borrow::Cow;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A sentence recurs once this many requests have had it.
const RECURRING_MIN: u32 = 5;
/// In a user's text it must also be this many times as frequent as the rarest sentence, or a popular question
/// would count as a part of its template.
const RECURRING_RATIO: u32 = 4;
/// A shorter line next to a question, such as `Answer:`, belongs to that question even if it recurs.
const TEMPLATE_BYTES_MIN: usize = 40;
/// A full stop after fewer bytes ends no sentence, so that the items of a list stay whole.
const SENTENCE_BYTES_MIN: usize = 24;
/// Bounds the time that a text of very short lines takes.
const SENTENCES_MAX: usize = 256;
const ROWS: usize = 4_096;

/// The counts of recent sentences. Concurrent requests may lose a count, which does no harm.
pub struct Templates {
    /// A slot has 24 bits of a hash, 8 of the number of the last request that was counted, and the count.
    rows: Box<[[AtomicU64; 4]]>,
}

impl Default for Templates {
    fn default() -> Self {
        Self { rows: (0..ROWS).map(|_| Default::default()).collect() }
    }
}

/// One request's access to the counts.
#[derive(Clone, Copy)]
pub(super) struct Counter<'a> {
    pub(super) templates: &'a Templates,
    /// Keeps the sentences of different routes apart.
    pub(super) scope: u64,
    /// The request's number, or `None` if its sentences are only looked up.
    pub(super) request: Option<u64>,
}

/// A text, divided into what recurs and what does not.
pub(super) struct Split<'a> {
    pub(super) fresh: Cow<'a, str>,
    /// The hashes of the sentences that were taken out. They are a stored format.
    pub(super) recurring: Vec<u64>,
    /// Whether every sentence recurs, including those that are left.
    pub(super) is_repeated: bool,
}

struct Sentence<'a> {
    text: &'a str,
    hash: u64,
    count: u32,
}

impl Counter<'_> {
    /// Takes the template out of a user's text. Something always remains.
    pub(super) fn split_question(self, text: &str) -> Split<'_> {
        let sentences = self.count(text);
        let rarest = sentences.iter().map(|it| it.count).min().unwrap_or(0);
        let limit = RECURRING_MIN.max(rarest.saturating_mul(RECURRING_RATIO));
        split(text, &sentences, &template_marks(&sentences, limit))
    }

    /// Takes the recurring text out of a system prompt, which may be all of it.
    pub(super) fn split_instructions(self, text: &str) -> Split<'_> {
        let sentences = self.count(text);
        let is_fixed = sentences.iter().all(|it| it.count >= RECURRING_MIN);
        let marks =
            if is_fixed { vec![true; sentences.len()] } else { template_marks(&sentences, RECURRING_MIN) };
        split(text, &sentences, &marks)
    }

    fn count(self, text: &str) -> Vec<Sentence<'_>> {
        let hashed = sentences(text).map(|text| (text, hash(text.trim_ascii_end().as_bytes())));
        hashed.map(|(text, hash)| Sentence { text, hash, count: self.add(hash ^ self.scope) }).collect()
    }

    /// Counts a sentence once for each request, and returns its count.
    fn add(self, key: u64) -> u32 {
        let (row, tag) = (&self.templates.rows[key as usize % ROWS], key >> 40);
        let own = row.iter().map(|slot| (slot, slot.load(Relaxed))).find(|(_, value)| value >> 40 == tag);
        let Some(request) = self.request else { return own.map_or(0, |(_, value)| value as u32) };
        let head = tag << 8 | request & 0xFF;
        if let Some((slot, value)) = own {
            let count = (value as u32).saturating_add(u32::from(value >> 32 != head));
            slot.store(head << 32 | u64::from(count), Relaxed);
            return count;
        }
        let slots = row.iter().map(|slot| (slot, slot.load(Relaxed)));
        // Starting elsewhere each time, a newcomer does not always displace the previous one.
        let rarest = slots.cycle().skip(tag as usize % 4).take(4).min_by_key(|(_, value)| *value as u32);
        if let Some((slot, value)) = rarest {
            slot.store(if value as u32 > 1 { value - 1 } else { head << 32 | 1 }, Relaxed);
        }
        1
    }
}

/// Marks each run of sentences with a count of at least `limit`, without its short lines next to other text.
fn template_marks(sentences: &[Sentence<'_>], limit: u32) -> Vec<bool> {
    let mut marks = Vec::with_capacity(sentences.len());
    for run in sentences.chunk_by(|one, next| (one.count >= limit) == (next.count >= limit)) {
        let is_long = |it: &Sentence<'_>| it.count >= limit && it.text.len() >= TEMPLATE_BYTES_MIN;
        let (is_first, is_last) = (marks.is_empty(), marks.len() + run.len() == sentences.len());
        let ends = run.iter().position(is_long).zip(run.iter().rposition(is_long));
        let is_inside = |at| ends.is_some_and(|(from, to)| (is_first || at >= from) && (is_last || at <= to));
        marks.extend((0..run.len()).map(is_inside));
    }
    marks
}

fn split<'a>(text: &'a str, sentences: &[Sentence<'_>], is_template: &[bool]) -> Split<'a> {
    let marked = |mark| sentences.iter().zip(is_template).filter(move |it| *it.1 == mark).map(|it| it.0);
    let recurring: Vec<_> = marked(true).map(|it| it.hash).collect();
    let fresh = if recurring.is_empty() { text.into() } else { marked(false).map(|it| it.text).collect() };
    Split { fresh, recurring, is_repeated: sentences.iter().all(|it| it.count >= RECURRING_MIN) }
}

/// Returns the lines and sentences of a text, each with the white space after it.
fn sentences(text: &str) -> impl Iterator<Item = &str> {
    let (mut rest, mut n_left) = (text.trim_ascii_start(), SENTENCES_MAX);
    std::iter::from_fn(move || {
        let bytes = rest.as_bytes();
        let is_end =
            |at: &usize| bytes[*at] == b'\n' || *at >= SENTENCE_BYTES_MIN && bytes.get(at + 1) == Some(&b' ');
        n_left = n_left.checked_sub(1).filter(|_| !rest.is_empty())?;
        let end = memchr::memchr2_iter(b'\n', b'.', bytes).find(is_end).filter(|_| n_left > 0);
        let later = end.map_or("", |at| rest[at + 1..].trim_ascii_start());
        Some(&std::mem::replace(&mut rest, later)[..bytes.len() - later.len()])
    })
}

/// Multiplies and folds eight bytes at a time.
fn hash(bytes: &[u8]) -> u64 {
    let fold = |hash: u64, word: [u8; 8]| {
        let product = u128::from(hash ^ u64::from_le_bytes(word)) * 0x9E37_79B9_7F4A_7C15;
        product as u64 ^ (product >> 64) as u64
    };
    let ((words, tail), mut last) = (bytes.as_chunks::<8>(), [0; 8]);
    last[..tail.len()].copy_from_slice(tail);
    crate::seeded_rng::mix(words.iter().copied().chain([last]).fold(bytes.len() as u64, fold))
}
