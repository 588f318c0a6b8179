//! External guardrails: the request that each service gets, and what its response means.
//!
//! A response that does not have the expected shape is an error, never a pass.

mod align_texts;
mod bedrock;
mod inquiry;
mod litellm_generic_api;
mod moderation;
mod presidio;
mod split_texts;
mod stream_windows;
mod structured_rewrites;
mod verdict;
mod windowed_text;

pub use inquiry::{Content, Inquiry, request, verdict};
pub use stream_windows::StreamWindows;
pub use verdict::{Call, Caller, Decision, Direction, InvalidResponse, Verdict};
