//! Converts token log probabilities between Gemini's and OpenAI's formats, in both directions.
//!
//! Source: <https://ai.google.dev/api/generate-content#LogprobsResult>.

use quorate_raw_json::{RawValue, RawValueBuf};
use serde::{Deserialize, Serialize};

/// Gemini's format: two lists with one entry per token.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct LogprobsResult {
    chosen_candidates: Vec<Candidate>,
    top_candidates: Vec<TopCandidates>,
}

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
struct TopCandidates {
    candidates: Vec<Candidate>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Candidate {
    #[serde(default)]
    token: String,
    #[serde(default = "zero_logprob")]
    log_probability: RawValueBuf,
}

/// OpenAI's format.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Logprobs {
    content: Option<Vec<Token>>,
    refusal: Option<Vec<Token>>,
}

#[derive(Debug, Deserialize, Serialize)]
struct Token {
    token: String,
    logprob: RawValueBuf,
    /// Always `null`. Gemini does not report the bytes, and they cannot be recovered from a token that is a
    /// partial character.
    #[serde(skip_deserializing)]
    bytes: (),
    /// The alternatives, which only a chosen token has.
    #[serde(skip_serializing_if = "Option::is_none")]
    top_logprobs: Option<Vec<Self>>,
}

impl LogprobsResult {
    /// Converts a choice's `logprobs`. Returns `None` if they hold no token in OpenAI's format.
    pub(crate) fn read(logprobs: Option<&RawValue>) -> Option<Self> {
        let Logprobs { content, refusal } = serde_json::from_str(logprobs?.get()).ok()?;
        let mut result = Self::default();
        for mut token in content.into_iter().chain(refusal).flatten() {
            let candidates = token.top_logprobs.take().into_iter().flatten().map(Candidate::from).collect();
            result.top_candidates.push(TopCandidates { candidates });
            result.chosen_candidates.push(token.into());
        }
        (!result.chosen_candidates.is_empty()).then_some(result)
    }
}

impl From<LogprobsResult> for Logprobs {
    fn from(result: LogprobsResult) -> Self {
        let mut tops = result.top_candidates.into_iter();
        let chosen = result.chosen_candidates.into_iter().map(|chosen| {
            let top = tops.next().unwrap_or_default().candidates.into_iter().map(Token::from);
            Token { top_logprobs: Some(top.collect()), ..chosen.into() }
        });
        Self { content: Some(chosen.collect()), refusal: None }
    }
}

impl From<Candidate> for Token {
    fn from(Candidate { token, log_probability }: Candidate) -> Self {
        Self { token, logprob: log_probability, bytes: (), top_logprobs: None }
    }
}

impl From<Token> for Candidate {
    fn from(Token { token, logprob, .. }: Token) -> Self {
        Self { token, log_probability: logprob }
    }
}

/// Returns the default log probability. Google may omit a number that is 0.
fn zero_logprob() -> RawValueBuf {
    RawValue::from_string("0".to_owned()).expect("the literal is valid JSON")
}
