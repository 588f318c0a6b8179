//! The earlier paths of items in `chat`, `operations` and `wire`.

pub use crate::chat::response::usage::ServedTier;
pub use crate::chat::{
    Answer, ChatRequest, ChunkHead, Count, Covers, MediaBounds, ModelBounds, ModelName, Objection,
    OtherModelUsage, OutputLimit, OutputLimitField, Overhead, Passed, Preferences, PromptKind, ProviderError,
    RateOptions, ReportedUsage, Rewrite, Seen, StreamEnd, StreamError, StreamReader, Terms, Unbounded, Usage,
    UsageBound, UsageChunk, error_event, length_event, read_answer, refusal_event, refusal_of,
    without_comments,
};
pub use crate::operations::{FormRequest, PlainRequest, Workload};
pub use crate::wire::{DONE, File, Form, InvalidRequest, replaced};
