//! Converts a chat response's log probabilities for a Responses API client.

use quorate_raw_json::{RawValue, RawValueBuf};
use serde::{Deserialize, Serialize};

/// The log probability of one token, with its alternatives.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Logprob {
    token: RawValueBuf,
    logprob: RawValueBuf,
    /// The token's bytes. A chat response may have `null` here, but this API always has a list.
    #[serde(default, deserialize_with = "list_or_null")]
    bytes: Vec<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_logprobs: Option<Vec<Self>>,
}

fn list_or_null<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

impl Logprob {
    /// Parses the entries for the text from a choice's `logprobs`.
    pub(super) fn all_of(logprobs: Option<&RawValue>) -> Vec<Self> {
        #[derive(Deserialize)]
        struct ChoiceLogprobs {
            content: Vec<Logprob>,
        }
        let parsed =
            logprobs.and_then(|logprobs| serde_json::from_str::<ChoiceLogprobs>(logprobs.get()).ok());
        parsed.map(|parsed| parsed.content).unwrap_or_default()
    }
}
