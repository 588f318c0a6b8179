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

pub use api::client_api::Surface;
pub use api::dialect::Dialect;
pub use api::operation::Operation;
pub use chat::response::error_classification::Hints;
pub use chat::response::metadata::Heading;
pub use clients::gemini::embeddings::{EmbedContent, EmbedMethod};
pub use clients::url_params::Address;
pub use translate::client_stream::Teller;
pub use translate::native_request::Foreign;
pub use translate::provider_stream::{EventTooLong, Translator};
pub use vendors::Vendor;
pub use vendors::billing_rules::BillingRules;
pub use vendors::differences::{Difference, Paths};
pub use wire::request_error::Untranslatable;
pub use wire::translated_request::Translated;
pub use wire::upstream_body::{Wording, Words};

#[doc(hidden)]
pub use compat::{openai, realtime};
pub use operations::{
    BadLine, Batch, Compaction, CountRequest, Fingerprint, Seal, Unopened, counted_tokens, marked,
    may_name_deposits, opened, requests, sealed, unwrap_count_request,
};
pub use wire::{BodyFields, ErrorBody, ErrorKind};
