//! Guardrails as this node runs them: which apply to a request, their compiled form, and the calls to services.

mod call_service;
mod compiled;
mod select_for_request;

pub(crate) use call_service::{Document, External, blocked, service_caller};
pub(crate) use compiled::Detectors;
pub(crate) use select_for_request::{attached, attached_with, refuse_unscreened, requested_in_header};
