//! The errors of guardrails, prompt templates, the cache, stored items and media.

use super::code::ErrorCode;
use super::media::MediaError;
use super::source_and_retry_headers::{Classification, Retry, Source};
use http::StatusCode;
use quorate_dialect::wire::ErrorKind;
use quorate_domain::Name;

/// The reason why the work on a request's content fails. It never quotes screened text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ContentError {
    /// A guardrail blocked the request or its response.
    #[error("the guardrail {guardrail} blocked the {}{reason}", if *.is_output { "response" } else { "request" })]
    Blocked {
        /// The guardrail.
        guardrail: Name,
        /// Whether it blocked the response, which is still charged.
        is_output: bool,
        /// A colon and what it found, or nothing.
        reason: String,
    },
    /// A guardrail that fails closed could not do its work.
    #[error("the guardrail {guardrail} could not screen the {}", if *.is_output { "response" } else { "request" })]
    Unavailable {
        /// The guardrail.
        guardrail: Name,
        /// Whether it failed on the response, which is still charged.
        is_output: bool,
    },
    /// The client names a guardrail that does not exist.
    #[error("the guardrail {0:?} does not exist")]
    UnknownGuardrail(String),
    /// A guardrail applies, and the gateway cannot screen this kind of content.
    #[error("the guardrail {guardrail} applies to this request, and cannot screen {content}")]
    CannotScreen {
        /// The guardrail.
        guardrail: Name,
        /// The content.
        content: &'static str,
    },
    /// The prompt does not exist.
    #[error("the prompt {0:?} does not exist")]
    UnknownPrompt(String),
    /// The prompt has no such version or label.
    #[error("the prompt {0} has no version or label {1:?}")]
    UnknownPromptVersion(Name, String),
    /// A variable of the prompt has neither a value nor a default.
    #[error("the prompt needs the variable '{0}': set prompt.variables.{0}")]
    MissingVariable(String),
    /// A variable's value is not text.
    #[error("prompt.variables.{0} must be a string, a number, a boolean or an input_text object")]
    InvalidVariable(String),
    /// The client accepts only a cached response.
    #[error("the request has Cache-Control: only-if-cached, and no response is cached for it")]
    NotCached,
    /// The key's owner has no item with this id. Another owner's item looks the same, so ids cannot be probed.
    #[error(
        "no stored item of yours has the id {0:?}: it has expired, was not stored, or belongs to another owner; send the item itself, as SDKs do with store: false"
    )]
    UnknownItem(String),
    /// The item with this id is unknown, and the key never has any stored.
    #[error(
        "the item {0:?} is not stored, because this API key requires zero retention; send the item itself, as SDKs do with store: false"
    )]
    ItemNotRetained(String),
    /// The referenced items take the request beyond so many bytes.
    #[error("with the items that it refers to, the request exceeds {0} bytes")]
    ItemsTooLarge(usize),
    /// The media for this provider cannot be fetched.
    #[error("the gateway cannot fetch the media for provider {0}: {1}")]
    Media(Name, Box<MediaError>),
}

impl ContentError {
    pub(super) const fn classify(&self) -> Classification {
        const fn caller(status: StatusCode, code: ErrorCode) -> Classification {
            (status, ErrorKind::InvalidRequestError, code, Source::Caller, Retry::Useless)
        }
        match self {
            Self::Blocked { .. } => caller(StatusCode::BAD_REQUEST, ErrorCode::GuardrailBlocked),
            Self::Unavailable { is_output, .. } => {
                let retry = if *is_output { Retry::MayChargeTwice } else { Retry::Safe };
                let status = StatusCode::SERVICE_UNAVAILABLE;
                (status, ErrorKind::ServerError, ErrorCode::GuardrailUnavailable, Source::Gateway, retry)
            }
            Self::UnknownGuardrail(_) => caller(StatusCode::BAD_REQUEST, ErrorCode::GuardrailNotFound),
            Self::CannotScreen { .. } => caller(StatusCode::FORBIDDEN, ErrorCode::GuardrailUnsupported),
            Self::UnknownPrompt(_) | Self::UnknownPromptVersion(..) => {
                caller(StatusCode::NOT_FOUND, ErrorCode::PromptNotFound)
            }
            Self::MissingVariable(_) | Self::InvalidVariable(_) => {
                caller(StatusCode::BAD_REQUEST, ErrorCode::InvalidPromptVariable)
            }
            Self::NotCached => caller(StatusCode::GATEWAY_TIMEOUT, ErrorCode::NotCached),
            Self::UnknownItem(_) | Self::ItemNotRetained(_) => {
                caller(StatusCode::NOT_FOUND, ErrorCode::UnknownId)
            }
            Self::ItemsTooLarge(_) => caller(StatusCode::PAYLOAD_TOO_LARGE, ErrorCode::RequestTooLarge),
            Self::Media(..) => caller(StatusCode::BAD_REQUEST, ErrorCode::MediaNotFetched),
        }
    }

    /// Returns the request's field that is at fault.
    pub(super) fn param(&self) -> Option<String> {
        match self {
            Self::UnknownGuardrail(_) => Some("guardrails".to_owned()),
            Self::UnknownPrompt(_) => Some("prompt.id".to_owned()),
            Self::UnknownPromptVersion(..) => Some("prompt.version".to_owned()),
            Self::MissingVariable(name) | Self::InvalidVariable(name) => {
                Some(format!("prompt.variables.{name}"))
            }
            Self::UnknownItem(_) | Self::ItemNotRetained(_) | Self::ItemsTooLarge(_) => {
                Some("input".to_owned())
            }
            Self::Media(..)
            | Self::Blocked { .. }
            | Self::Unavailable { .. }
            | Self::CannotScreen { .. }
            | Self::NotCached => None,
        }
    }
}
