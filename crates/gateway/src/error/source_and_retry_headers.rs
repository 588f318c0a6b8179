//! What an error response tells a client besides its code: who must act, and whether to retry.

use super::code::ErrorCode;
use http::StatusCode;
use quorate_dialect::wire::ErrorKind;

/// The party that must act on an error. Sent in `x-quorate-error-source`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The client.
    Caller,
    /// This cluster.
    Gateway,
    /// The provider.
    Provider,
}

/// The effect of retrying a request. Sent in `x-should-retry` and `retry-after`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// A retry fails again.
    Useless,
    /// A retry may succeed, and the failed request was not charged.
    Safe,
    /// A retry may succeed, but the provider may bill both requests.
    MayChargeTwice,
}

/// The status, type, code, source and retry advice of an error.
pub(super) type Classification = (StatusCode, ErrorKind, ErrorCode, Source, Retry);

impl Retry {
    pub(super) const fn as_header(self) -> &'static str {
        match self {
            Self::Safe => "true",
            // Only the client may decide to risk a second charge.
            Self::Useless | Self::MayChargeTwice => "false",
        }
    }
}

impl Source {
    pub(super) const fn as_header(self) -> &'static str {
        match self {
            Self::Caller => "caller",
            Self::Gateway => "gateway",
            Self::Provider => "provider",
        }
    }
}
