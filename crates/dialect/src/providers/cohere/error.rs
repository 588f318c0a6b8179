//! Decodes Cohere's errors and failed generations into OpenAI's error format.

use crate::chat::response::usage_builder::UsageBuilder;
use crate::wire::error_body::{ErrorBody, ErrorKind};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

#[derive(Deserialize)]
struct Refusal {
    message: String,
}

/// An answer that broke off has its cost.
#[derive(Serialize)]
struct Failed {
    error: ErrorBody,
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<UsageBuilder>,
}

/// The body of a refusal of this status; `None` if it is none. What kind it is stands nowhere in it.
pub(crate) fn decode(status: u16, body: &[u8]) -> Option<Bytes> {
    let Refusal { message } = serde_json::from_slice(body).ok()?;
    Some(ErrorBody::new(ErrorKind::of_status(status), message).to_bytes())
}

/// An answer that broke off for this reason.
pub(super) fn failed_generation(reason: &str, message: Option<String>, usage: Option<UsageBuilder>) -> Bytes {
    let kind = if reason == "TIMEOUT" { ErrorKind::TimeoutError } else { ErrorKind::ServerError };
    let message = message.unwrap_or_else(|| "the provider broke its answer off".to_owned());
    let failed = Failed { error: ErrorBody::new(kind, message).with_code(reason.to_owned()), usage };
    serde_json::to_vec(&failed).expect("texts and numbers always serialise").into()
}
