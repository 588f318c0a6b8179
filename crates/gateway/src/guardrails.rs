//! Guardrails as this node runs them: which apply to a request, their compiled form, and the calls to services.

mod call_service;
mod compiled;
mod document;
mod new_messages;
mod remembered;
mod screen_stream;
mod select_for_request;
mod send_calls;

pub(crate) use call_service::{External, blocked};
pub(crate) use compiled::Detectors;
pub(crate) use document::Document;
pub(crate) use new_messages::EarlierTurns;
pub(crate) use remembered::{Remembered, salt_of};
pub(crate) use screen_stream::ExternalStream;
pub(crate) use select_for_request::{
    attached, attached_with, placeholders_of, refuse_unscreened, requested_in_header,
};
