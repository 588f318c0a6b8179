//! Translates between the APIs of clients and providers. Pure: it takes bytes and returns bytes.
//!
//! The gateway routes and bills in one internal format, OpenAI's chat completions. If the client and the
//! provider use the same API, the request reaches the provider byte for byte, except for the few values that
//! the gateway must change or the model would reject. The response is then read for its usage and forwarded unchanged.
//!
//! | Direction | Entry points |
//! |---|---|
//! | From the client | [`ClientApi::decode_request`] |
//! | To the provider | [`chat::ChatRequest::set_target`], [`chat::ChatRequest::prepare`] |
//! | From the provider | [`Translation`], [`Dialect::decode_response`], [`Dialect::decode_error`], [`StreamDecoder`] |
//! | To the client | [`ClientApi::encode_response`], [`StreamEncoder`] |
//!
//! # Folders
//!
//! A folder imports only from those below it in this table.
//!
//! | Folder | Job |
//! |---|---|
//! | `deprecated_rust_aliases` | Old public names |
//! | `internal` | Unstable exports for Quorate's other crates |
//! | [`content`] | Finds and replaces the text in requests, responses and streams of the client APIs |
//! | [`jobs`] | Reads the states and results of batches and background responses |
//! | `translate` | The entry points above, which select a client API or a dialect |
//! | `fit_request_to_model` | Fits a request to its model: parameters, schemas, names and the conversation |
//! | `clients` | One folder per client API: decodes requests, encodes responses |
//! | `providers` | One folder per dialect: encodes requests, decodes responses |
//! | [`operations`] | Non-chat requests, batches, realtime sessions and the ids of stored objects |
//! | [`chat`] | The internal format: cost bounds of requests, usage and errors of responses |
//! | `vendors` | The table of [`Vendor`]s and the rules of their models |
//! | `api_and_operation_enums` | The enums [`ClientApi`], [`Dialect`] and [`Operation`] |
//! | [`wire`] | JSON, server-sent events, multipart forms and error bodies |

mod api_and_operation_enums;
pub mod chat;
mod clients;
pub mod content;
mod deprecated_rust_aliases;
mod fit_request_to_model;
#[doc(hidden)]
pub mod internal;
pub mod jobs;
pub mod operations;
mod providers;
mod translate;
mod vendors;
pub mod wire;

pub use api_and_operation_enums::client_api::ClientApi;
pub use api_and_operation_enums::dialect::Dialect;
pub use api_and_operation_enums::operation::Operation;
pub use chat::response::default_id_and_model::ResponseMetadata;
pub use chat::response::error_classification::ErrorHints;
pub use chat::sealed_reasoning_state::ReasoningKey;
pub use clients::gemini::embeddings::{EmbedContent, EmbedMethod};
pub use clients::url_model_and_stream::UrlParams;
pub use translate::build_target_request::PreparedRequest;
pub use translate::decode_provider_stream::{EventTooLong, StreamDecoder};
pub use translate::edit_parameters::ParameterEditor;
pub use translate::encode_client_stream::StreamEncoder;
pub use translate::native_or_translated::NativeRequest;
pub use translate::restore_tools_and_reasoning::Translation;
pub use translate::target_model::TargetModel;
pub use vendors::Vendor;
pub use vendors::billing_rules::BillingRules;
pub use vendors::dialect_differences::{FieldDifference, PathStyle};
pub use wire::request_error::Untranslatable;
pub use wire::translated_request::TranslatedRequest;
pub use wire::upstream_body::{BodyFormat, UpstreamBody};

pub use deprecated_rust_aliases::*;
