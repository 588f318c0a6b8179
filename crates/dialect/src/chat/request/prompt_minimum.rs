//! Computes a lower bound on a prompt's tokens that holds for every model.
//!
//! Current tokenizers split text at white space first, so each word is at least one token. Text without such
//! words, like base64 or Chinese, counts as almost nothing: the result is not an estimate.

use super::ChatRequest;
use super::prompt_text::sum_over_texts;
use quorate_domain::Tokens;

/// By these a request asks its provider to leave out, or to sum up, what is too long for the model.
const SHORTENED_BY: [&[u8]; 4] =
    [br#""context_management""#, br#""plugins""#, br#""transforms""#, br#""truncation""#];

/// A word, with what parts it from the next, has so many bytes at least.
const WORD_BYTES_MIN: usize = 2;

impl ChatRequest {
    /// Whether the body is long enough for more than so many words. Nobody has to count them in one that is not.
    #[must_use]
    pub const fn may_be_longer_than(&self, tokens: Tokens) -> bool {
        (self.body().len() / WORD_BYTES_MIN) as u64 > tokens.get()
    }

    /// The fewest tokens that a model can be told; none if the provider is asked to shorten them. `written` is the body as its client wrote it.
    #[must_use]
    pub fn prompt_minimum(&self, written: &[u8]) -> Tokens {
        if SHORTENED_BY.iter().any(|name| memchr::memmem::find(written, name).is_some()) {
            return Tokens::ZERO;
        }
        let is_word = |word: &&str| word.bytes().any(|byte| byte.is_ascii_alphanumeric());
        let n_words = |text: &str| text.split_ascii_whitespace().filter(is_word).count() as u64;
        Tokens::new(sum_over_texts(self.body(), n_words))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn least(body: &str) -> u64 {
        let body = Bytes::from(body.to_owned());
        let request = ChatRequest::parse(&body).unwrap();
        let least = request.prompt_minimum(&body);
        assert!(least == Tokens::ZERO || request.may_be_longer_than(Tokens::new(least.get() - 1)));
        least.get()
    }

    #[test]
    fn words_count_wherever_they_are_said_and_nothing_else_does() {
        let said = r#"{"model":"m","messages":[{"role":"system","content":"one two"},{"role":"user","content":[{"type":"text","text":"three\nfour - five"},{"type":"image_url","image_url":{"url":"data:a b c d e f g"}}]}]}"#;
        assert_eq!(least(said), 5);
    }

    #[test]
    fn who_has_the_prompt_shortened_may_go_anywhere() {
        let long =
            format!(r#"{{"model":"m","messages":[{{"role":"user","content":"{}"}}]"#, "hi ".repeat(99));
        assert_eq!(least(&format!("{long}}}")), 99);
        assert_eq!(least(&format!(r#"{long},"transforms":["middle-out"]}}"#)), 0);
    }
}
