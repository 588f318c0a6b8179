//! How an attempt failed, and whether another attempt can do better.

use quorate_catalog::RetryRule;
use std::time::Duration;

/// An attempt that did not bring an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttemptFailure {
    /// What went wrong.
    pub cause: Cause,
    /// How long the provider asked us to stay away.
    pub retry_after: Option<Duration>,
    /// Whether the provider can be asked at once by another credential, with which it may go better.
    pub has_spare: bool,
}

/// What went wrong with an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// This node cannot use the target at all, as when its credential cannot be read here. Nothing was sent.
    Unusable,
    /// The target has no word for what is asked. Nothing was sent.
    Unsuited,
    /// No connection. Nothing was sent.
    Connect,
    /// No answer in time, or not all of it.
    Timeout,
    /// The connection broke before the first byte.
    Broken,
    /// The provider answered with this status.
    Status(u16),
    /// The provider answered with a status for which it has a rule of its own.
    Ruled(RetryRule),
    /// The request is longer than the context of the model.
    TooLong,
    /// The provider's policy forbids what the request says.
    Forbidden,
    /// A budget does not cover a whole answer of the model, and there are cheaper ones. Nothing was sent.
    OverBudget,
    /// This node cannot prove who it is by the credential. Nothing was sent.
    Unproven,
    /// The provider does not accept our credential, or its account is empty: not the caller's 401.
    CredentialsRefused,
    /// The provider accepts our credential, but not for this: a 403.
    NotPermitted,
    /// The answer was an error inside a good status, before any content; its code, where it is a status.
    ErrorInside(Option<u16>),
    /// The model gave up before the client had anything of its answer. A prompt can bring that about.
    BrokenOff,
    /// The answer had begun: what the client has cannot be taken back.
    AfterContent,
    /// The time for the whole request is over, whoever is asked.
    OutOfTime,
    /// The request has encrypted reasoning that another account produced. The provider did no work.
    OtherAccount,
}

/// What a failure leaves to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// Another target, or the same one after this pause: surely it did no work.
    AnyTarget { pause: Duration },
    /// The same target at once, by another credential.
    OtherCredential,
    /// Another target only.
    OtherTarget,
    /// A model that the route names for this reason.
    Fallback(Reason),
    /// Nothing: the next attempt would fail the same way, or come too late.
    None,
}

/// Why a model does not serve a request that another one may.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    ContextWindow,
    ContentPolicy,
    Budget,
}

/// Who is to blame for a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Blame {
    Provider,
    Model,
    Credential,
    /// Providers limit each account by itself, and in it the use of each model.
    CredentialAtModel,
    Nobody,
}

/// A refused connection is often a restart: long enough for one, short enough not to be noticed.
const RECONNECT_PAUSE: Duration = Duration::from_millis(100);

impl Cause {
    /// Whether the provider has refused us, rather than a request.
    #[must_use]
    pub const fn is_auth_rejection(self) -> bool {
        matches!(self, Self::CredentialsRefused | Self::NotPermitted)
    }

    /// Whether the provider limits how often it is asked.
    pub(crate) const fn is_rate_limit(self) -> bool {
        matches!(self, Self::Status(429) | Self::ErrorInside(Some(429)))
    }

    /// Whether it may go better with another credential.
    #[must_use]
    pub const fn is_credential_specific(self) -> bool {
        self.is_auth_rejection() || self.is_rate_limit() || matches!(self, Self::Unproven)
    }

    /// Whether it is the provider's own word, which it would give to other nodes as well. A connection may fail from here alone; a
    /// credential that is wrong on this machine alone has a name that others do not know.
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
    /// Whether no other attempt can follow it, so that it is what the client hears.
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

    /// Of whom it says something, rather than of the request.
    pub(crate) fn blame(self) -> Blame {
        match self.cause {
            Cause::Connect | Cause::Timeout | Cause::Broken | Cause::AfterContent => Blame::Provider,
            // Whoever issues proofs is asked again and again by itself.
            Cause::Unproven if !self.has_spare => Blame::Nobody,
            Cause::CredentialsRefused | Cause::Unproven => Blame::Credential,
            Cause::NotPermitted | Cause::Status(429) | Cause::ErrorInside(Some(429)) => {
                Blame::CredentialAtModel
            }
            Cause::Ruled(RetryRule::Elsewhere | RetryRule::Again) => Blame::Model,
            Cause::Status(409) | Cause::ErrorInside(Some(409)) => Blame::Nobody,
            Cause::Status(_) | Cause::ErrorInside(_) if self.remedy() != Remedy::None => Blame::Provider,
            Cause::Status(_) | Cause::ErrorInside(_) => Blame::Nobody,
            // It is the request that does not fit, nothing was sent, or it was the client who waited no longer.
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
