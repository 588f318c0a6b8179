//! The ways in which an attempt can end without a response for the client.

use super::charged_amount::Charged;
use super::provider_fault::ProviderFault;
use crate::error::RequestError;
use axum::response::{IntoResponse, Response};
use quorate_routing::{AttemptFailure, Cause, CoolDown};
use std::sync::Arc;

/// An attempt that produced no successful response.
pub(crate) enum FailedAttempt {
    /// The target failed. The client gets `response` if no other target does better.
    Target { failure: AttemptFailure, response: Response, charged: Charged },
    /// Nothing was sent, because the target is cooling down or has no capacity.
    HeldBack(CoolDown),
    /// Nothing was sent, because the other leg of a hedged request is calling this model.
    TakenByOtherLeg,
    /// The gateway rejects the request. No other target would change that.
    Rejected(RequestError),
    /// The client disconnected, or the node cut the attempt off.
    Abandoned { charged: Charged },
}

impl FailedAttempt {
    /// Returns a failure of the target that the gateway reports with its own error.
    pub(crate) fn target(cause: Cause, error: RequestError, charged: Charged) -> Self {
        Self::Target { failure: cause.into(), response: error.into_response(), charged }
    }

    /// Returns the failure of a target that was not called, and so cost nothing.
    pub(crate) fn skipped(cause: Cause, error: RequestError) -> Self {
        Self::target(cause, error, Charged::NOTHING)
    }

    /// Attaches the provider's error to the response, with which it reaches the request's record.
    pub(crate) fn with_fault(mut self, fault: Arc<ProviderFault>) -> Self {
        if let Self::Target { response, .. } = &mut self {
            response.extensions_mut().insert(fault);
        }
        self
    }

    /// Returns the error that the provider reported.
    pub(super) fn fault(&self) -> Option<Arc<ProviderFault>> {
        let Self::Target { response, .. } = self else { return None };
        response.extensions().get().cloned()
    }

    /// Returns why the target failed, if the target is the reason.
    pub(crate) const fn cause(&self) -> Option<Cause> {
        match self {
            Self::Target { failure, .. } => Some(failure.cause),
            Self::HeldBack(_) | Self::TakenByOtherLeg | Self::Rejected(_) | Self::Abandoned { .. } => None,
        }
    }
}

impl From<RequestError> for FailedAttempt {
    fn from(error: RequestError) -> Self {
        Self::Rejected(error)
    }
}
