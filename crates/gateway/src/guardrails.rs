//! Guardrails as this node runs them: which apply to a request, their compiled form, and the calls to services.

mod attached;
mod call_service;
mod compiled;

pub(crate) use attached::{attached, refuse_unscreened, requested_in_header};
pub(crate) use call_service::{Document, External, blocked};
pub(crate) use compiled::Detectors;
