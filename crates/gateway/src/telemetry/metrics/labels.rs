//! The labels of the request path's metrics.
//!
//! Values are enums where possible, so that the type bounds the number of series. A variant's name is the
//! label's value, and each `ALL` lists the variants in declaration order, because metrics are indexed by
//! discriminant.

use crate::telemetry::overhead_stopwatch::Phase;
use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue};

/// The result of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(crate) enum RequestResult {
    /// The request succeeded.
    Answered,
    /// The request was invalid or not allowed.
    CallerError,
    /// A budget or rate limit rejected the request.
    TooMany,
    /// The gateway or the provider failed.
    ServerError,
    /// The client disconnected.
    ClientGone,
}

impl RequestResult {
    pub(super) const ALL: [Self; 5] =
        [Self::Answered, Self::CallerError, Self::TooMany, Self::ServerError, Self::ClientGone];

    /// Classifies an HTTP status.
    pub(crate) const fn of(status: u16) -> Self {
        match status {
            ..400 => Self::Answered,
            429 => Self::TooMany,
            499 => Self::ClientGone,
            400..500 => Self::CallerError,
            500.. => Self::ServerError,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct ResultLabel {
    pub(super) result: RequestResult,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct PhaseLabel {
    pub(super) phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(super) enum RefusalReason {
    Spent,
    Held,
    InDoubt,
    TooBig,
    Unavailable,
}

impl RefusalReason {
    pub(super) const ALL: [Self; 5] =
        [Self::Spent, Self::Held, Self::InDoubt, Self::TooBig, Self::Unavailable];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct RefusalLabel {
    pub(super) reason: RefusalReason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(super) enum KeyFault {
    Malformed,
    Unknown,
    WrongSecret,
    Revoked,
    Expired,
    Disabled,
    Token,
}

impl KeyFault {
    pub(super) const ALL: [Self; 7] = [
        Self::Malformed,
        Self::Unknown,
        Self::WrongSecret,
        Self::Revoked,
        Self::Expired,
        Self::Disabled,
        Self::Token,
    ];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct KeyFaultLabel {
    pub(super) reason: KeyFault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(super) enum AttemptFault {
    Unusable,
    Connect,
    Timeout,
    Broken,
    RateLimited,
    ClientError,
    ServerError,
    Credentials,
    ErrorInside,
    OutOfTime,
    CoolingDown,
}

impl AttemptFault {
    pub(super) const ALL: [Self; 11] = [
        Self::Unusable,
        Self::Connect,
        Self::Timeout,
        Self::Broken,
        Self::RateLimited,
        Self::ClientError,
        Self::ServerError,
        Self::Credentials,
        Self::ErrorInside,
        Self::OutOfTime,
        Self::CoolingDown,
    ];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct AttemptFaultLabel {
    pub(super) reason: AttemptFault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(super) enum UsageFault {
    Absent,
    Unreadable,
    Impossible,
}

impl UsageFault {
    pub(super) const ALL: [Self; 3] = [Self::Absent, Self::Unreadable, Self::Impossible];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct UsageFaultLabel {
    pub(super) reason: UsageFault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct MissingRateLabel {
    pub(super) rate: &'static str,
}

/// The result of a request with an `Idempotency-Key`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(crate) enum Idempotent {
    /// The request was the first with its key.
    Executed,
    /// The original's response was replayed, at once or after waiting for it.
    Replayed,
    /// The wait for the original timed out.
    InFlight,
    /// The outcome of the original is unknown.
    Unknown,
    /// The original's response was not stored.
    NotKept,
    /// The key was used for a different request.
    KeyReused,
    /// The limit of records was reached.
    Full,
    /// The record could not be written.
    Unavailable,
    /// The request was rejected for another reason, or its client disconnected.
    Refused,
}

impl Idempotent {
    pub(super) const ALL: [Self; 9] = [
        Self::Executed,
        Self::Replayed,
        Self::InFlight,
        Self::Unknown,
        Self::NotKept,
        Self::KeyReused,
        Self::Full,
        Self::Unavailable,
        Self::Refused,
    ];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct IdempotentLabel {
    pub(super) result: Idempotent,
}
