//! The three enums that every layer uses: the client's API, the provider's dialect and the operation.

pub(crate) mod client_api;
pub(crate) mod dialect;
pub(crate) mod operation;
