//! What an error response tells a client besides its code: who must act, and whether to retry.

use super::code::ErrorCode;
use http::StatusCode;
use quorate_dialect::ErrorKind;

/// Who has to do something about it. Told in `x-quorate-error-source`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The one who sent the request.
    Caller,
    /// This cluster.
    Gateway,
    /// The provider.
    Provider,
}

/// What sending the same request again would do. Told in `x-should-retry` and `retry-after`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Nothing: it fails again.
    Useless,
    /// It may succeed, and nothing was charged for this one.
    Safe,
    /// It may succeed, but the provider may bill both.
    MayChargeTwice,
}

/// How an answer is given: status, type, code, who, and whether to try again.
pub(super) type Row = (StatusCode, ErrorKind, ErrorCode, Source, Retry);

impl Retry {
    pub(super) const fn as_header(self) -> &'static str {
        match self {
            Self::Safe => "true",
            // A second bill is not ours to decide on.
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
