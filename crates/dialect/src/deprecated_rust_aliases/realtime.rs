//! The old paths and names of items in [`crate::operations::realtime`].

#[doc(hidden)]
pub use crate::operations::realtime::{Conversation, PATH, cancel_event, error_event, event_id};

#[doc(hidden)]
pub use crate::operations::realtime::ClientEvent as Said;
#[doc(hidden)]
pub use crate::operations::realtime::ClientEventError as Refused;
#[doc(hidden)]
pub use crate::operations::realtime::PromptBound as Bound;
#[doc(hidden)]
pub use crate::operations::realtime::ProviderEvent as Told;
#[doc(hidden)]
pub use crate::operations::realtime::ResponseRequest as Wish;
#[doc(hidden)]
pub use crate::operations::realtime::TurnEvent as News;
#[doc(hidden)]
pub use crate::operations::realtime::UnboundedPolicy as Extras;
