//! The types that describe a request, its client and its progress. All stages share them.

mod admitted;
mod attempt_summary;
pub(crate) mod attribution;
mod background_wait;
mod build_upstream_body;
mod called_endpoint;
pub(crate) mod caller_credential;
mod charged_amount;
mod client_labels;
mod compaction_and_gemini_embeddings;
mod concurrency_permits;
mod decoded_inference;
mod disconnect;
mod failed_attempt;
mod fetched_media;
mod guardrail_prompt_cache_outcomes;
mod header_options;
mod id_and_log_label;
mod idempotency_key;
pub(crate) mod interaction;
mod key_owners;
mod lifecycle_state;
mod mcp_target;
mod outcome;
mod payer;
mod provider_fault;
mod realtime_turn;
mod requested_output;
mod response_channel;
mod routing_attributes;
mod routing_notes;
mod routing_preferences;
mod run;
pub(crate) mod stored_id_mapping;
mod stream_copy;
pub(crate) mod trace_context;

pub(crate) use admitted::{Admitted, RefusedLimits};
pub(crate) use attempt_summary::{
    AttemptSummary, CLIENT_CLOSED, CUT_BY_BUDGET, INCOMPLETE_AUDIO, PROVIDER_ERROR, error_code,
};
pub(crate) use background_wait::BackgroundWait;
pub(crate) use build_upstream_body::{limit_field, non_chat_body, target_model};
pub(crate) use called_endpoint::{BodyFormat, Endpoint};
pub use charged_amount::Charged;
pub(crate) use charged_amount::{add_costs, max_costs, token_counts};
pub(crate) use client_labels::ClientLabels;
pub(crate) use compaction_and_gemini_embeddings::NativeCall;
pub use concurrency_permits::Permits;
pub(crate) use decoded_inference::{Inference, model_bounds};
pub(crate) use disconnect::DisconnectPolicy;
pub(crate) use failed_attempt::FailedAttempt;
pub(crate) use fetched_media::{Downloads, FetchedMedia};
pub(crate) use guardrail_prompt_cache_outcomes::{CacheStatus, ContentNotes, Directives};
pub(crate) use header_options::{RequestOptions, X_SESSION};
pub(crate) use id_and_log_label::{Label, RequestId, X_REQUEST_ID};
pub(crate) use idempotency_key::IdempotencyKey;
pub(crate) use key_owners::KeyOwners;
pub(crate) use lifecycle_state::{Exchange, Kind};
pub(crate) use mcp_target::{McpAttempt, McpNotes};
pub(crate) use outcome::{Ending, Outcome};
pub(crate) use payer::DirectCall;
pub use payer::Payer;
pub(crate) use provider_fault::ProviderFault;
pub(crate) use realtime_turn::Turn;
pub(crate) use requested_output::{OutputExtent, longest_output};
pub(crate) use response_channel::{
    Client, StreamSender, is_event_stream, response_from, streamed_body, when_woken,
};
pub(crate) use routing_attributes::Attributes;
pub(crate) use routing_notes::{RoutingNotes, RoutingReason};
pub(crate) use routing_preferences::{EncryptedInput, Preferences};
pub(crate) use run::Run;
pub(crate) use stream_copy::StreamCopy;
pub(crate) use trace_context::Trace;
