//! Direct calls: requests for stored objects, and passthrough. They have no route, so each call goes to one
//! provider and is not retried.

mod authenticated_request;
mod provider_call;
mod relay_response;
mod run_handler;
mod url_path_params;

pub(super) use authenticated_request::DirectRequest;
pub(super) use provider_call::ProviderCall;
pub(super) use relay_response::DirectResponse;
pub(super) use run_handler::serve;
pub(super) use url_path_params::{PathParams, encode_id};
