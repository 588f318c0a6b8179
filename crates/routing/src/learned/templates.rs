//! Counts sentences, and so separates an application's recurring text from what is new in a request.
//!
//! Each node counts its own traffic, in a table of fixed size that holds no text. A rare sentence loses its place
//! to the next one, and a frequent one keeps it. A line that recurs as a whole counts as one sentence.

use crate::seeded_rng::mix;
use std::collections::VecDeque;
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
const PIECES_MAX: usize = 256;
/// The search for a template ends at each side after this much text that no other request has had.
const UNSEEN_BYTES_MAX: usize = 384;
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
    /// What is left, if anything was taken out.
    pub(super) fresh: Option<String>,
    /// The sentences that were taken out, with their hashes. The hashes are a stored format.
    pub(super) template: Vec<(&'a str, u64)>,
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
        split(&sentences, &template_marks(&sentences, limit))
    }

    /// Takes the recurring text out of a system prompt, which may be all of it.
    pub(super) fn split_instructions(self, text: &str) -> Split<'_> {
        let sentences = self.count(text);
        let is_fixed = sentences.iter().all(|it| it.count >= RECURRING_MIN);
        let marks =
            if is_fixed { vec![true; sentences.len()] } else { template_marks(&sentences, RECURRING_MIN) };
        split(&sentences, &marks)
    }

    /// Returns a text's sentences. Those in the middle of a new text are not counted.
    fn count(self, text: &str) -> Vec<Sentence<'_>> {
        let mut unread: VecDeque<_> =
            pieces(text.trim_ascii_start(), line_end).map(|line| (line, true)).collect();
        let (mut sentences, mut n_first) = (Vec::with_capacity(unread.len() + 4), 0);
        for is_forward in [true, false] {
            let mut n_unseen = 0;
            n_first = sentences.len();
            while n_unseen < UNSEEN_BYTES_MAX
                && let Some((text, is_line)) = if is_forward { unread.pop_front() } else { unread.pop_back() }
            {
                let hash = hash(text.trim_ascii_end().as_bytes());
                let count = self.add(hash ^ self.scope);
                if is_line
                    && count < RECURRING_MIN
                    && sentence_end(text.trim_ascii_end().as_bytes()).is_some()
                {
                    let n_before = unread.len();
                    unread.extend(pieces(text, sentence_end).map(|sentence| (sentence, false)));
                    unread.rotate_right(if is_forward { unread.len() - n_before } else { 0 });
                    continue;
                }
                n_unseen = if count > 1 { 0 } else { n_unseen + text.len() };
                sentences.push(Sentence { text, hash, count });
            }
        }
        sentences.extend(unread.into_iter().rev().map(|(text, _)| Sentence { text, hash: 0, count: 0 }));
        sentences[n_first..].reverse();
        sentences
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
        // Starting elsewhere each time, a newcomer does not always displace the previous one.
        let slots =
            [0, 1, 2, 3].map(|at| &row[(at + tag as usize) % 4]).map(|slot| (slot, slot.load(Relaxed)));
        if let Some((slot, value)) = slots.into_iter().min_by_key(|(_, value)| *value as u32) {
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

fn split<'a>(sentences: &[Sentence<'a>], is_template: &[bool]) -> Split<'a> {
    let marked = |mark| sentences.iter().zip(is_template).filter(move |it| *it.1 == mark).map(|it| it.0);
    let template: Vec<_> = marked(true).map(|it| (it.text, it.hash)).collect();
    let fresh = (!template.is_empty()).then(|| marked(false).map(|it| it.text).collect());
    Split { fresh, template, is_repeated: sentences.iter().all(|it| it.count >= RECURRING_MIN) }
}

/// Cuts a text after each position that `end_of` finds, and after the white space that follows it.
fn pieces(mut rest: &str, end_of: fn(&[u8]) -> Option<usize>) -> impl Iterator<Item = &str> {
    (0..PIECES_MAX).rev().map_while(move |n_left| {
        let end = end_of(rest.as_bytes()).filter(|_| n_left > 0);
        let later = end.map_or("", |at| rest[at + 1..].trim_ascii_start());
        let length = rest.len() - later.len();
        (length > 0).then(|| &std::mem::replace(&mut rest, later)[..length])
    })
}

fn line_end(text: &[u8]) -> Option<usize> {
    memchr::memchr(b'\n', text)
}

fn sentence_end(text: &[u8]) -> Option<usize> {
    let stops = memchr::memchr_iter(b'.', text.get(SENTENCE_BYTES_MIN..)?);
    stops.map(|at| at + SENTENCE_BYTES_MIN).find(|at| text.get(at + 1) == Some(&b' '))
}

/// Multiplies and folds sixteen bytes at a time, as wyhash does.
fn hash(bytes: &[u8]) -> u64 {
    let fold = |hash: u64, block: [u8; 16]| {
        let block = u128::from_le_bytes(block);
        let product =
            u128::from(block as u64 ^ hash) * u128::from((block >> 64) as u64 ^ 0x9E37_79B9_7F4A_7C15);
        product as u64 ^ (product >> 64) as u64
    };
    let ((blocks, tail), mut last) = (bytes.as_chunks::<16>(), [0; 16]);
    last[..tail.len()].copy_from_slice(tail);
    mix(fold(blocks.iter().copied().fold(mix(bytes.len() as u64), fold), last))
}
