//! Direct calls: requests for stored objects, and passthrough. They have no route, so each call goes to one
//! provider and is not retried.

mod call;
mod request;
mod response;
mod serve;
mod url;

pub(super) use call::ProviderCall;
pub(super) use request::DirectRequest;
pub(super) use response::DirectResponse;
pub(super) use serve::serve;
pub(super) use url::{PathParams, encode_id};
