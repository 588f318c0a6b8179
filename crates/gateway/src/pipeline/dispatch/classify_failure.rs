//! Classifies a provider's failure into the cause that routing acts on. Pure.

use http::StatusCode;
use quorate_dialect::chat::{ProviderError, RejectionReason};
use quorate_routing::Cause;
use quorate_upstream::AttemptError;

/// Returns why an attempt got no usable response.
pub(super) const fn cause_of_attempt_error(error: &AttemptError) -> Cause {
    match error {
        AttemptError::Untranslatable { .. } => Cause::Unsuited,
        AttemptError::Misled { .. } => Cause::Unusable,
        AttemptError::Unproven { .. } => Cause::Unproven,
        AttemptError::Connect { .. } | AttemptError::Withheld { .. } => Cause::Connect,
        AttemptError::Broken { .. } | AttemptError::Cut { .. } => Cause::Broken,
        AttemptError::FirstByteTimeout { .. }
        | AttemptError::IdleTimeout { .. }
        | AttemptError::TotalTimeout { .. } => Cause::Timeout,
        AttemptError::OutOfTime { .. } => Cause::OutOfTime,
        AttemptError::TooLong { .. } => Cause::AfterContent,
    }
}

/// Returns whether a status means that a server on the way stopped waiting. The provider may still have done
/// the work.
pub(crate) fn is_proxy_timeout(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 499 | 504 | 524)
}

/// Returns the cause that an error body gives for a rejected request, if another target may accept it.
pub(crate) fn cause_in_body(error: &ProviderError) -> Option<Cause> {
    if error.is_undecryptable() { Some(Cause::OtherAccount) } else { error.rejection_reason().map(cause_of) }
}

const fn cause_of(objection: RejectionReason) -> Cause {
    match objection {
        RejectionReason::ContextWindow => Cause::TooLong,
        RejectionReason::ContentPolicy => Cause::Forbidden,
    }
}

/// Returns the cause of an error inside a response with a success status.
pub(crate) fn cause_of_embedded(error: &ProviderError) -> Cause {
    if error.is_account_error() {
        return Cause::CredentialsRefused;
    }
    match (cause_in_body(error), error.status()) {
        (Some(cause), _) => cause,
        (None, Some(401 | 402 | 407)) => Cause::CredentialsRefused,
        (None, Some(403)) => Cause::NotPermitted,
        (None, status) => Cause::ErrorInside(status),
    }
}

/// Returns the status that such an error should have had.
pub(crate) fn status_of_embedded(error: &ProviderError) -> StatusCode {
    error.status().and_then(|status| StatusCode::from_u16(status).ok()).unwrap_or(StatusCode::BAD_GATEWAY)
}
