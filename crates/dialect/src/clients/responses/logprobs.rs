//! Converts a chat response's log probabilities for a Responses API client.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// How likely one token was, and its alternatives.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Logprob {
    token: Box<RawValue>,
    logprob: Box<RawValue>,
    /// A chat may have `null` here; this API always has a list.
    #[serde(default, deserialize_with = "list_or_null")]
    bytes: Vec<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_logprobs: Option<Vec<Self>>,
}

fn list_or_null<'de, D: serde::Deserializer<'de>>(said: D) -> Result<Vec<u8>, D::Error> {
    Option::deserialize(said).map(Option::unwrap_or_default)
}

impl Logprob {
    /// Those of the text in the `logprobs` of a choice.
    pub(super) fn all_of(logprobs: Option<&RawValue>) -> Vec<Self> {
        #[derive(Deserialize)]
        struct Said {
            content: Vec<Logprob>,
        }
        let said = logprobs.and_then(|logprobs| serde_json::from_str::<Said>(logprobs.get()).ok());
        said.map(|said| said.content).unwrap_or_default()
    }
}
