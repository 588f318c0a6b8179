//! Turns a prompt into features. Stored examples and routers depend on every constant here.

use quorate_catalog::learning::{Fixed, PromptFeatures};

const BUCKET_BITS: u32 = 13;
pub(super) const BUCKETS: usize = 1 << BUCKET_BITS;
pub(super) const LENGTH_FEATURES: usize = 4;
/// The bytes that are read at each end of a prompt, so that a book takes no longer than a paragraph.
const END_BYTES: usize = 384;

/// Returns the features of a prompt of `length` bytes. `text` may lack the middle of a long one.
#[must_use]
pub fn features(text: &str, length: usize) -> PromptFeatures {
    let mut words = Words { buckets: [0; BUCKETS / 64], n_words: 0, n_letters: 0 };
    if text.len() <= 2 * END_BYTES {
        words.read(text.as_bytes());
    } else {
        words.read(&text.as_bytes()[..text.floor_char_boundary(END_BYTES)]);
        words.read(&text.as_bytes()[text.ceil_char_boundary(text.len() - END_BYTES)..]);
    }
    let mut sorted = Vec::with_capacity(words.n_words + 8);
    for (block, mut bits) in (0_u16..).zip(words.buckets) {
        while bits != 0 {
            sorted.push(block * 64 + bits.trailing_zeros() as u16);
            bits &= bits - 1;
        }
    }
    PromptFeatures {
        words: sorted,
        bytes: u32::try_from(length).unwrap_or(u32::MAX),
        word_length: Fixed::new(words.n_letters as f64 / words.n_words.max(1) as f64),
    }
}

/// Returns a constant and three measures of length. They are near zero for a paragraph of English, and the
/// constant is large so that the ridge penalty hardly affects it.
pub(super) fn lengths(prompt: &PromptFeatures) -> [f64; LENGTH_FEATURES] {
    [
        3.0,
        f64::from(prompt.bytes).ln_1p() - 6.0,
        (prompt.words.len() as f64).ln_1p() - 3.5,
        prompt.word_length.get().clamp(2.0, 10.0) - 4.5,
    ]
}

/// Returns the value of each of a prompt's words. Forty form a vector of length one, and more a shorter one,
/// because most words of a long prompt say little about its difficulty.
pub(super) fn word_value(prompt: &PromptFeatures) -> f64 {
    2.5 * (prompt.words.len().max(1) as f64).powf(-0.75)
}

struct Words {
    buckets: [u64; BUCKETS / 64],
    n_words: usize,
    n_letters: usize,
}

impl Words {
    /// A token is a word, a number or a symbol. Characters of three or four bytes count as symbols, because most
    /// of their scripts have no spaces.
    fn read(&mut self, mut text: &[u8]) {
        let is_letter = |byte: &u8| byte.is_ascii_alphabetic() || (0x80..0xE0).contains(byte);
        while let Some(first) = text.first() {
            let length = if is_letter(first) {
                let length = text.iter().position(|byte| !is_letter(byte)).unwrap_or(text.len());
                (self.n_words, self.n_letters) = (self.n_words + 1, self.n_letters + length);
                self.add(&text[..length]);
                length
            } else if *first <= b' ' {
                1
            } else if first.is_ascii_digit() {
                // Only a number's size counts, so its digits are never stored.
                let length = text.iter().position(|byte| !byte.is_ascii_digit()).unwrap_or(text.len());
                self.add(&b"0000"[..length.min(4)]);
                length
            } else {
                let length = (first.leading_ones() as usize).clamp(1, text.len());
                self.add(&text[..length]);
                length
            };
            text = &text[length..];
        }
    }

    /// Hashes with FNV-1a. Setting one bit of each byte ignores the case of Latin letters.
    fn add(&mut self, token: &[u8]) {
        let step = |hash: u32, byte: &u8| (hash ^ u32::from(byte | 0x20)).wrapping_mul(0x0100_0193);
        let hash = token.iter().fold(0x811C_9DC5, step).wrapping_mul(0x9E37_79B9);
        let bucket = (hash >> (32 - BUCKET_BITS)) as usize;
        self.buckets[bucket / 64] |= 1 << (bucket % 64);
    }
}
