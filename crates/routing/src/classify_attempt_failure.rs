//! Classifies a failed attempt: which retry may help, and which circuit breaker counts the failure.

use quorate_catalog::RetryRule;
use std::time::Duration;

/// An attempt that brought no usable response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttemptFailure {
    /// The cause of the failure.
    pub cause: Cause,
    /// The pause that the provider asked for.
    pub retry_after: Option<Duration>,
    /// Whether the provider has another credential that can be tried at once and may succeed.
    pub has_spare: bool,
}

/// The cause of a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// This node cannot use the target, for example because it cannot read the credential. Nothing was sent.
    Unusable,
    /// The request cannot be translated for the target. Nothing was sent.
    Unsuited,
    /// The connection could not be opened. Nothing was sent.
    Connect,
    /// The response did not arrive, or did not finish, in time.
    Timeout,
    /// The connection broke, or the response was invalid, before the client had any content.
    Broken,
    /// The provider responded with this status.
    Status(u16),
    /// The provider responded with a status for which it has a configured retry rule.
    Ruled(RetryRule),
    /// The request exceeds the model's context window.
    TooLong,
    /// The provider's content policy forbids the request.
    Forbidden,
    /// A budget does not cover the model's full output, and there are cheaper fallbacks. Nothing was sent.
    OverBudget,
    /// This node could not obtain a temporary credential from the identity service. Nothing was sent.
    Unproven,
    /// The provider rejects the gateway's credential, or its account has no funds. This is not the client's
    /// 401.
    CredentialsRefused,
    /// The provider accepts the gateway's credential, but not for this request (403).
    NotPermitted,
    /// A response with a success status held an error before any content. Holds its code, if that is a
    /// status.
    ErrorInside(Option<u16>),
    /// The model aborted before the client had any content. A prompt can cause this.
    BrokenOff,
    /// The response failed after content had reached the client, which cannot be taken back.
    AfterContent,
    /// The time limit of the whole request has passed, so no target can help.
    OutOfTime,
    /// The request has encrypted reasoning that another account produced. The provider did no work.
    OtherAccount,
}

/// The kind of further attempt that may succeed after a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// Another target, or the same one after this pause, since it certainly did no work.
    AnyTarget { pause: Duration },
    /// The same target at once, with another credential.
    OtherCredential,
    /// Another target only.
    OtherTarget,
    /// One of the route's fallback models for this reason.
    Fallback(Reason),
    /// No attempt, because it would fail in the same way or come too late.
    None,
}

/// The reason why a model cannot serve a request that a fallback model may.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    ContextWindow,
    ContentPolicy,
    Budget,
}

/// The circuit breaker that counts a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Blame {
    Provider,
    Model,
    Credential,
    /// One credential at one model, since providers set rate limits per account and model.
    CredentialAtModel,
    Nobody,
}

/// The pause after a refused connection, which often means a restart. It is long enough for one, and short
/// enough for the client not to notice.
const RECONNECT_PAUSE: Duration = Duration::from_millis(100);

impl Cause {
    /// Returns whether the provider rejected the gateway's credential, rather than the request.
    #[must_use]
    pub const fn is_auth_rejection(self) -> bool {
        matches!(self, Self::CredentialsRefused | Self::NotPermitted)
    }

    /// Returns whether the provider's rate limit was hit.
    #[must_use]
    pub const fn is_rate_limit(self) -> bool {
        matches!(self, Self::Status(429) | Self::ErrorInside(Some(429)))
    }

    /// Returns whether another credential may succeed.
    #[must_use]
    pub const fn is_credential_specific(self) -> bool {
        self.is_auth_rejection() || self.is_rate_limit() || matches!(self, Self::Unproven)
    }

    /// Returns whether the provider itself reported the failure, and would report it to other nodes too.
    ///
    /// A connection may fail from this node alone. A credential that is wrong only on this machine has an id
    /// that other nodes do not know, so a notice about it is harmless.
    pub(crate) const fn applies_to_all_nodes(self) -> bool {
        match self {
            Self::Status(_) | Self::Ruled(_) | Self::ErrorInside(_) | Self::CredentialsRefused => true,
            Self::Unusable
            | Self::Unproven
            | Self::Unsuited
            | Self::Connect
            | Self::Timeout
            | Self::Broken
            | Self::BrokenOff
            | Self::TooLong
            | Self::Forbidden
            | Self::OverBudget
            | Self::OtherAccount
            | Self::NotPermitted
            | Self::AfterContent
            | Self::OutOfTime => false,
        }
    }
}

impl From<Cause> for AttemptFailure {
    fn from(cause: Cause) -> Self {
        Self { cause, retry_after: None, has_spare: false }
    }
}

impl AttemptFailure {
    /// Returns whether no attempt can follow, so that the client receives this failure.
    #[must_use]
    pub fn is_final(self) -> bool {
        self.remedy() == Remedy::None
    }

    pub(crate) fn remedy(self) -> Remedy {
        if self.has_spare {
            return Remedy::OtherCredential;
        }
        match self.cause {
            Cause::Connect => Remedy::AnyTarget { pause: RECONNECT_PAUSE },
            Cause::Unusable
            | Cause::Unsuited
            | Cause::OtherAccount
            | Cause::Timeout
            | Cause::Broken
            | Cause::BrokenOff
            | Cause::Unproven
            | Cause::CredentialsRefused
            | Cause::NotPermitted => Remedy::OtherTarget,
            Cause::Status(status) | Cause::ErrorInside(Some(status)) => self.of_status(status),
            Cause::ErrorInside(None) | Cause::Ruled(RetryRule::Elsewhere) => Remedy::OtherTarget,
            Cause::Ruled(RetryRule::Again) => {
                Remedy::AnyTarget { pause: self.retry_after.unwrap_or(RECONNECT_PAUSE) }
            }
            Cause::Ruled(RetryRule::Never) => Remedy::None,
            Cause::TooLong => Remedy::Fallback(Reason::ContextWindow),
            Cause::Forbidden => Remedy::Fallback(Reason::ContentPolicy),
            Cause::OverBudget => Remedy::Fallback(Reason::Budget),
            Cause::AfterContent | Cause::OutOfTime => Remedy::None,
        }
    }

    fn of_status(self, status: u16) -> Remedy {
        match (status, self.retry_after) {
            (429 | 503, Some(pause)) => Remedy::AnyTarget { pause },
            (408 | 409 | 429 | 500..=599, _) => Remedy::OtherTarget,
            _ => Remedy::None,
        }
    }

    /// Returns which circuit breaker counts this failure, if any.
    pub(crate) fn blame(self) -> Blame {
        match self.cause {
            Cause::Connect | Cause::Timeout | Cause::Broken | Cause::AfterContent => Blame::Provider,
            // The credential refresher retries the identity service on its own.
            Cause::Unproven if !self.has_spare => Blame::Nobody,
            Cause::CredentialsRefused | Cause::Unproven => Blame::Credential,
            Cause::NotPermitted | Cause::Status(429) | Cause::ErrorInside(Some(429)) => {
                Blame::CredentialAtModel
            }
            Cause::Ruled(RetryRule::Elsewhere | RetryRule::Again) => Blame::Model,
            Cause::Status(409) | Cause::ErrorInside(Some(409)) => Blame::Nobody,
            Cause::Status(_) | Cause::ErrorInside(_) if self.remedy() != Remedy::None => Blame::Provider,
            Cause::Status(_) | Cause::ErrorInside(_) => Blame::Nobody,
            // The request itself is at fault, nothing was sent, or the client's time ran out.
            Cause::Ruled(RetryRule::Never) | Cause::TooLong | Cause::Forbidden | Cause::BrokenOff => {
                Blame::Nobody
            }
            Cause::OverBudget
            | Cause::Unusable
            | Cause::Unsuited
            | Cause::OtherAccount
            | Cause::OutOfTime => Blame::Nobody,
        }
    }
}
