//! Computes a lower bound on a prompt's tokens that holds for every model.
//!
//! Current tokenizers split text at white space first, so each word is at least one token. Text without such
//! words, like base64 or Chinese, counts as almost nothing: the result is not an estimate.

use super::ChatRequest;
use super::prompt_text::sum_over_texts;
use crate::wire::byte_masks::Block;
use quorate_domain::Tokens;

/// Fields that ask the provider to truncate or summarise a prompt that is too long.
const TRUNCATION_FIELDS: [&[u8]; 4] =
    [br#""context_management""#, br#""plugins""#, br#""transforms""#, br#""truncation""#];

/// The fewest bytes of a word and its separator.
const WORD_BYTES_MIN: usize = 2;

impl ChatRequest {
    /// Checks whether the client's body can hold more than `tokens` words. If not, counting is needless.
    #[must_use]
    pub fn may_be_longer_than(&self, tokens: Tokens) -> bool {
        let body = self.native().1;
        (body.len() / WORD_BYTES_MIN) as u64 > tokens.get() && word_starts_max(body) > tokens.get()
    }

    /// Returns the fewest tokens that the prompt can have, or zero if the provider is asked to shorten it.
    ///
    /// `client_body` is the body as the client sent it.
    #[must_use]
    pub fn prompt_minimum(&self, client_body: &[u8]) -> Tokens {
        if TRUNCATION_FIELDS.iter().any(|name| memchr::memmem::find(client_body, name).is_some()) {
            return Tokens::ZERO;
        }
        let is_word = |word: &&str| word.bytes().any(|byte| byte.is_ascii_alphanumeric());
        let n_words = |text: &str| text.split_ascii_whitespace().filter(is_word).count() as u64;
        Tokens::new(sum_over_texts(self.whole_body().root(), n_words))
    }
}

/// Counts the places in JSON at which a word can start: after spaces, a quote or an escape.
fn word_starts_max(json: &[u8]) -> u64 {
    let starts = |block: Block| {
        let spaces = block.equal(b' ');
        spaces & !(spaces >> 1) | block.equal(b'"') | block.equal(b'\\')
    };
    json.chunks(64).map(|bytes| u64::from(starts(Block::of(bytes)).count_ones())).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn minimum(body: &str) -> u64 {
        let body = Bytes::from(body.to_owned());
        let request = ChatRequest::parse(&body).unwrap();
        let minimum = request.prompt_minimum(&body);
        assert!(minimum == Tokens::ZERO || request.may_be_longer_than(Tokens::new(minimum.get() - 1)));
        minimum.get()
    }

    #[test]
    fn counts_only_words_in_message_text() {
        let body = r#"{"model":"m","messages":[{"role":"system","content":"one two"},{"role":"user","content":[{"type":"text","text":"three\nfour - five"},{"type":"image_url","image_url":{"url":"data:a b c d e f g"}}]}]}"#;
        assert_eq!(minimum(body), 5);
    }

    #[test]
    fn minimum_is_zero_when_truncation_is_requested() {
        let long =
            format!(r#"{{"model":"m","messages":[{{"role":"user","content":"{}"}}]"#, "hi ".repeat(99));
        assert_eq!(minimum(&format!("{long}}}")), 99);
        assert_eq!(minimum(&format!(r#"{long},"transforms":["middle-out"]}}"#)), 0);
    }
}
