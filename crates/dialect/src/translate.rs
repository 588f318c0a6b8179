//! The entry points of translation, which select the module for a client API or a provider dialect.
//!
//! A request passes through `decode_client_request`, `target_model`, `build_target_request` and
//! `vendor_url_paths`. Its response returns through `decode_provider_response` or `decode_provider_stream`,
//! then `restore_tools_and_reasoning`, and then `encode_client_response` or `encode_client_stream`.
//!
//! Nothing is dropped silently: a field that the provider lacks is rejected, or reported as ignored.

mod answer_call_to_text;
pub(crate) mod build_target_request;
mod count_tokens_request;
pub(crate) mod decode_client_request;
mod decode_provider_response;
pub(crate) mod decode_provider_stream;
pub(crate) mod edit_parameters;
mod encode_client_response;
pub(crate) mod encode_client_stream;
mod encode_for_dialect_only;
pub(crate) mod endpoint_options;
pub(crate) mod native_or_translated;
mod rename_or_drop_vendor_fields;
pub(crate) mod restore_tools_and_reasoning;
mod strip_undecodable_conversation;
pub(crate) mod target_model;
mod tool_call_to_function_call;
mod vendor_url_paths;
