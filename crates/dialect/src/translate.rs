//! The entry points of translation, which select the module for a client API or a provider dialect.
//!
//! A request passes through `client_request`, `native_or_translated`, `provider_request`, `vendor_fields` and
//! `vendor_url_paths`. Its response returns through `provider_response` and `client_response`, or through
//! `provider_stream` and `client_stream`.
//!
//! Nothing is dropped silently: a field that the provider lacks is rejected, or reported as ignored.

mod client_request;
mod client_response;
pub(crate) mod client_stream;
mod count_tokens_request;
pub(crate) mod native_or_translated;
mod provider_request;
mod provider_response;
pub(crate) mod provider_stream;
mod strip_undecodable_conversation;
mod vendor_fields;
mod vendor_url_paths;
