//! Provider wire formats, as bytes in and events out. Pure.
//!
//! A request is looked at, never rebuilt: what a client sent reaches the provider byte for byte, but for the few
//! values the gateway has to change. An answer is read for what it cost and passed on as it came. Start with
//! [`openai::ChatRequest`], then [`openai::StreamReader`].

mod api;
pub mod chat;
mod clients;
mod compat;
pub mod operations;
mod providers;
mod translate;
mod vendors;
pub mod wire;

pub use api::client_api::ClientApi;
pub use api::dialect::Dialect;
pub use api::operation::Operation;
pub use chat::response::error_classification::ErrorHints;
pub use chat::response::metadata::ResponseMetadata;
pub use clients::gemini::embeddings::{EmbedContent, EmbedMethod};
pub use clients::url_params::UrlParams;
pub use translate::client_stream::StreamEncoder;
pub use translate::native_request::NativeRequest;
pub use translate::provider_stream::{EventTooLong, StreamDecoder};
pub use vendors::Vendor;
pub use vendors::billing_rules::BillingRules;
pub use vendors::differences::{FieldDifference, PathStyle};
pub use wire::request_error::Untranslatable;
pub use wire::translated_request::TranslatedRequest;
pub use wire::upstream_body::{BodyFormat, UpstreamBody};

pub use compat::*;
