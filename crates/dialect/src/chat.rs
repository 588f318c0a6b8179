//! The internal chat format: OpenAI's chat completions, into which every other API is translated.
//!
//! The gateway routes, bounds and bills in this format alone. Start with [`ChatRequest`], then
//! [`StreamReader`].

pub(crate) mod request;
pub(crate) mod response;

pub use request::prompt_bound::{MediaBounds, ModelBounds, Overhead};
pub use request::rewrite::{OutputLimitField, Rewrite};
pub use request::routing_preferences::Preferences;
pub use request::tokenized_bound::Count;
pub use request::unbounded::Unbounded;
pub use request::usage_bound::{PromptKind, RateOptions, Terms, UsageBound};
pub use request::{ChatRequest, OutputLimit};
pub use response::error_classification::Objection;
pub use response::final_events::{ChunkHead, error_event, length_event};
pub use response::provider_error::ProviderError;
pub use response::stream_errors::{refusal_event, refusal_of};
pub use response::stream_reader::{
    Covers, Passed, Seen, StreamEnd, StreamError, StreamReader, UsageChunk, without_comments,
};
pub use response::summary::{Answer, read_answer};
pub use response::usage::{ReportedUsage, Usage};
pub use response::usage_extensions::{ModelName, OtherModelUsage};
