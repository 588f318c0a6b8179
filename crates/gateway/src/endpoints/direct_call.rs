//! Direct calls: requests for stored objects, and passthrough. They have no route, so each call goes to one
//! provider and is not retried.

mod client_request;
mod extract_and_encode_ids;
mod provider_call;
mod relay_response;
mod run_handler;

pub(super) use client_request::DirectRequest;
pub(super) use extract_and_encode_ids::{PathParams, encode_id};
pub(super) use provider_call::ProviderCall;
pub(super) use relay_response::DirectResponse;
pub(super) use run_handler::serve;
