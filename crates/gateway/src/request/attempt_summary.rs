//! What is known about one attempt that was sent to a provider.

use super::charged_amount::Charged;
use super::provider_fault::ProviderFault;
use quorate_catalog::{Model, Provider};
use quorate_domain::Name;
use quorate_routing::Cause;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The error code of an attempt or a request that its client did not wait for.
pub(crate) const CLIENT_CLOSED: &str = "client_closed";
/// The error code of a provider's own error response.
pub(crate) const PROVIDER_ERROR: &str = "provider_error";
/// The error code of binary audio that was not relayed to its end.
pub(crate) const INCOMPLETE_AUDIO: &str = "incomplete_audio";
/// The error code of a response that ended at an output limit which a budget had lowered.
pub(crate) const CUT_BY_BUDGET: &str = "cut_by_budget";

/// One attempt that was sent to a provider.
#[derive(Clone, Debug)]
pub(crate) struct AttemptSummary {
    pub(crate) provider: Arc<Provider>,
    /// Direct calls have neither a model nor a route.
    pub(crate) model: Option<Arc<Model>>,
    pub(crate) route: Option<Name>,
    /// The time from the request's arrival to the attempt's start.
    pub(crate) start: Duration,
    /// The time until the first content of a stream, the end of a buffered response, or the failure.
    pub(crate) latency: Duration,
    /// The provider's HTTP status, if it responded.
    pub(crate) status: Option<u16>,
    /// The code of its failure. An attempt that never ends keeps the initial one.
    pub(crate) error: Option<&'static str>,
    /// The error that the provider reported, also within a stream.
    pub(crate) fault: Option<Arc<ProviderFault>>,
    pub(crate) charged: Charged,
    /// Whether the next call continues this attempt, as the parts of an embeddings request do.
    pub(crate) is_continued: bool,
}

/// Returns the error code with which records name a cause.
pub(crate) const fn error_code(cause: Cause) -> &'static str {
    match cause {
        Cause::Unusable | Cause::Unsuited | Cause::OverBudget | Cause::Unproven => "not_sent",
        Cause::Connect => "connect_failed",
        Cause::Timeout | Cause::OutOfTime => "timeout",
        Cause::Broken | Cause::AfterContent => "broken_response",
        Cause::Status(429) | Cause::ErrorInside(Some(429)) => "rate_limited",
        Cause::Status(_) | Cause::Ruled(_) | Cause::ErrorInside(_) => PROVIDER_ERROR,
        Cause::TooLong => "context_too_long",
        Cause::Forbidden => "content_policy",
        Cause::CredentialsRefused | Cause::NotPermitted => "credentials_rejected",
        Cause::BrokenOff => "model_aborted",
        Cause::OtherAccount => "undecryptable_reasoning",
    }
}

impl fmt::Display for AttemptSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.model.iter().try_for_each(|model| write!(f, "{} at ", model.spec.name))?;
        write!(f, "{}: {} ms", self.provider.spec.name, self.latency.as_millis())?;
        self.error.map_or(Ok(()), |code| write!(f, ", failed with {code}"))
    }
}
