//! The internal chat format: OpenAI's chat completions, into which every other API is translated.
//!
//! The gateway routes, bounds and bills in this format alone. Start with [`ChatRequest`], then
//! [`StreamReader`].

pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod sealed_reasoning_state;

pub use request::cost_bound_options::BoundOptions;
pub use request::prompt_token_bound::{MediaBounds, ModelBounds, Overhead};
pub use request::routing_preferences::RoutingPreferences;
pub use request::splice_model_and_limit::{OutputLimitField, Rewrite};
pub use request::tokenized_bound::TokenCounter;
pub use request::unbounded_cost_reason::Unbounded;
pub use request::usage_bound::{PromptKind, RateOptions, UsageBound};
pub use request::{ChatRequest, OutputLimit};
pub use response::check_for_client::{check_response, with_overflow_code};
pub use response::cutoff_events::{ChunkHead, error_event, length_event};
pub use response::error_classification::RejectionReason;
pub use response::error_event_to_and_from_body::{error_body_to_event, error_event_to_body};
pub use response::model_and_finish_reasons::Generation;
pub use response::parse_usage::{ReportedUsage, Usage};
pub use response::provider_error::ProviderError;
pub use response::read_usage_and_error::{ResponseSummary, read_response};
pub use response::stream_passthrough::{
    RelayedBytes, StreamEnd, StreamError, StreamProgress, StreamReader, UsageChunk, UsageCoverage,
    without_comments,
};
pub use response::usage_extensions::{CostField, ModelName, OtherModelUsage};
