//! Turns a prompt into features. Stored examples and routers depend on every constant here.
//!
//! The hash buckets form three ranges: the words of the question, the sentences that recur in many requests, and
//! the words at the ends of all the text around the question.

use quorate_catalog::learning::{Fixed, PromptFeatures};
use std::ops::Range;

pub(super) const QUESTION: Range<usize> = 0..8_192;
pub(super) const SENTENCES: Range<usize> = 8_192..10_240;
pub(super) const CONTEXT: Range<usize> = 10_240..12_288;
pub(super) const BUCKETS: usize = CONTEXT.end;
pub(super) const LENGTH_FEATURES: usize = 4;
/// The bytes that are read at each end of a question, so that a book takes no longer than a paragraph.
const END_BYTES: usize = 384;
/// The same for the text around it.
const CONTEXT_END_BYTES: usize = 128;

/// Returns the features of a prompt of `length` bytes. `text` may lack the middle of a long one.
#[must_use]
pub fn features(text: &str, length: usize) -> PromptFeatures {
    Buckets::default().with_question(text, length)
}

/// Returns a prompt's buckets in each of the three ranges.
pub(super) fn by_range(prompt: &PromptFeatures) -> [&[u16]; 3] {
    let below = |words: &[u16], end: usize| words.partition_point(|word| usize::from(*word) < end);
    let (question, rest) = prompt.words.split_at(below(&prompt.words, QUESTION.end));
    let (sentences, context) = rest.split_at(below(rest, SENTENCES.end));
    [question, sentences, &context[..below(context, CONTEXT.end)]]
}

/// Returns a constant and three measures of length. They are near zero for a paragraph of English, and the
/// constant is large so that the ridge penalty hardly affects it.
pub(super) fn lengths(prompt: &PromptFeatures) -> [f64; LENGTH_FEATURES] {
    [
        3.0,
        f64::from(prompt.bytes).ln_1p() - 6.0,
        (by_range(prompt)[0].len() as f64).ln_1p() - 3.5,
        prompt.word_length.get().clamp(2.0, 10.0) - 4.5,
    ]
}

/// Returns the value of each bucket in the three ranges, given how many of each a prompt has.
///
/// Forty words of a question form a vector of length one, and more a shorter one, because most words of a long
/// prompt say little about its difficulty. Instructions weigh the same whatever their length.
pub(super) fn bucket_values(counts: [usize; 3]) -> [f64; 3] {
    let [question, sentences, context] = counts.map(|count| count.max(1) as f64);
    [2.5 * question.powf(-0.75), 0.7 / sentences.sqrt(), 0.5 / context.sqrt()]
}

/// The buckets that a prompt fills.
pub(super) struct Buckets {
    bits: [u64; BUCKETS / 64],
    n_words: usize,
    n_letters: usize,
}

impl Default for Buckets {
    fn default() -> Self {
        Self { bits: [0; BUCKETS / 64], n_words: 0, n_letters: 0 }
    }
}

impl Buckets {
    /// Adds a recurring sentence by its hash.
    pub(super) fn add_sentence(&mut self, hash: u64) {
        self.set(&SENTENCES, (hash >> 32) as u32);
    }

    /// Adds the text around the question, given its first and its last part.
    pub(super) fn add_context(&mut self, first: &str, last: &str) {
        if std::ptr::eq(first, last) {
            return self.read_ends(&CONTEXT, first, CONTEXT_END_BYTES);
        }
        self.read(&CONTEXT, &first.as_bytes()[..first.floor_char_boundary(CONTEXT_END_BYTES)]);
        self.read(
            &CONTEXT,
            &last.as_bytes()[last.ceil_char_boundary(last.len().saturating_sub(CONTEXT_END_BYTES))..],
        );
    }

    /// Adds the question, and returns the features.
    pub(super) fn with_question(mut self, text: &str, length: usize) -> PromptFeatures {
        (self.n_words, self.n_letters) = (0, 0);
        self.read_ends(&QUESTION, text, END_BYTES);
        let mut sorted = Vec::with_capacity(self.n_words + 8);
        for (block, mut bits) in (0_u16..).zip(self.bits) {
            while bits != 0 {
                sorted.push(block * 64 + bits.trailing_zeros() as u16);
                bits &= bits - 1;
            }
        }
        PromptFeatures {
            words: sorted,
            bytes: u32::try_from(length).unwrap_or(u32::MAX),
            word_length: Fixed::new(self.n_letters as f64 / self.n_words.max(1) as f64),
        }
    }

    fn read_ends(&mut self, range: &Range<usize>, text: &str, count: usize) {
        if text.len() <= 2 * count {
            return self.read(range, text.as_bytes());
        }
        self.read(range, &text.as_bytes()[..text.floor_char_boundary(count)]);
        self.read(range, &text.as_bytes()[text.ceil_char_boundary(text.len() - count)..]);
    }

    /// A token is a word, a number or a symbol. Characters of three or four bytes count as symbols, because most
    /// of their scripts have no spaces.
    fn read(&mut self, range: &Range<usize>, mut text: &[u8]) {
        let is_letter = |byte: &u8| byte.is_ascii_alphabetic() || (0x80..0xE0).contains(byte);
        while let Some(first) = text.first() {
            let length = if is_letter(first) {
                let length = text.iter().position(|byte| !is_letter(byte)).unwrap_or(text.len());
                (self.n_words, self.n_letters) = (self.n_words + 1, self.n_letters + length);
                self.add(range, &text[..length]);
                length
            } else if *first <= b' ' {
                1
            } else if first.is_ascii_digit() {
                // Only a number's size counts, so its digits are never stored.
                let length = text.iter().position(|byte| !byte.is_ascii_digit()).unwrap_or(text.len());
                self.add(range, &b"0000"[..length.min(4)]);
                length
            } else {
                let length = (first.leading_ones() as usize).clamp(1, text.len());
                self.add(range, &text[..length]);
                length
            };
            text = &text[length..];
        }
    }

    /// Hashes with FNV-1a. Setting one bit of each byte ignores the case of Latin letters.
    fn add(&mut self, range: &Range<usize>, token: &[u8]) {
        let step = |hash: u32, byte: &u8| (hash ^ u32::from(byte | 0x20)).wrapping_mul(0x0100_0193);
        self.set(range, token.iter().fold(0x811C_9DC5, step).wrapping_mul(0x9E37_79B9));
    }

    fn set(&mut self, range: &Range<usize>, hash: u32) {
        let bucket = range.start + ((u64::from(hash) * range.len() as u64) >> 32) as usize;
        self.bits[bucket / 64] |= 1 << (bucket % 64);
    }
}
