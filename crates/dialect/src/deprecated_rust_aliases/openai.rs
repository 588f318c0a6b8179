//! The old paths and names of items in [`crate::chat`], [`crate::operations`] and [`crate::wire`].

#[doc(hidden)]
pub use crate::chat::{
    ChatRequest, ChunkHead, MediaBounds, ModelBounds, ModelName, OtherModelUsage, OutputLimit,
    OutputLimitField, Overhead, PromptKind, ProviderError, RateOptions, ReportedUsage, Rewrite, StreamEnd,
    StreamError, StreamReader, Unbounded, Usage, UsageBound, UsageChunk, error_event, length_event,
    without_comments,
};
#[doc(hidden)]
pub use crate::operations::{FormRequest, Workload};
#[doc(hidden)]
pub use crate::wire::{DONE, Form, InvalidRequest};

#[doc(hidden)]
pub use crate::chat::BoundOptions as Terms;
#[doc(hidden)]
pub use crate::chat::RejectionReason as Objection;
#[doc(hidden)]
pub use crate::chat::RelayedBytes as Passed;
#[doc(hidden)]
pub use crate::chat::ResponseSummary as Answer;
#[doc(hidden)]
pub use crate::chat::RoutingPreferences as Preferences;
#[doc(hidden)]
pub use crate::chat::StreamProgress as Seen;
#[doc(hidden)]
pub use crate::chat::TokenCounter as Count;
#[doc(hidden)]
pub use crate::chat::UsageCoverage as Covers;
#[doc(hidden)]
pub use crate::chat::error_body_to_event as refusal_event;
#[doc(hidden)]
pub use crate::chat::error_event_to_body as refusal_of;
#[doc(hidden)]
pub use crate::chat::read_response as read_answer;
#[doc(hidden)]
pub use crate::operations::NonChatRequest as PlainRequest;
#[doc(hidden)]
pub use crate::wire::FormFile as File;
#[doc(hidden)]
pub use crate::wire::replace_ranges as replaced;
#[doc(hidden)]
pub use quorate_domain::ServiceTier as ServedTier;
