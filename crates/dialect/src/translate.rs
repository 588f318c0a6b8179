//! The entry points of translation, which select the module for a client API or a provider dialect.
//!
//! A request passes through `client_request`, `target_model`, `prepare_request` and `vendor_url_paths`. Its
//! response returns through `provider_response` or `provider_stream`, then `restore_response`, and then
//! `client_response` or `client_stream`.
//!
//! Nothing is dropped silently: a field that the provider lacks is rejected, or reported as ignored.

mod client_request;
mod client_response;
pub(crate) mod client_stream;
mod count_tokens_request;
pub(crate) mod native_or_translated;
pub(crate) mod prepare_request;
mod provider_request;
mod provider_response;
pub(crate) mod provider_stream;
pub(crate) mod restore_response;
mod strip_undecodable_conversation;
pub(crate) mod target_model;
mod vendor_fields;
mod vendor_url_paths;
