//! Requests other than a chat completion: embeddings, images, audio, batches, token counts and realtime
//! sessions, and the ids of objects that providers store.

mod batch;
mod compaction;
pub(crate) mod count_tokens;
pub(crate) mod embeddings;
mod encrypted_content;
mod form_request;
pub(crate) mod non_chat_request;
pub mod realtime;
pub(crate) mod stored_ids;
mod workload;

pub use batch::{Batch, BatchLineError, add_batch_metadata, rewrite_batch_file};
pub use compaction::Compaction;
pub use count_tokens::{CountRequest, counted_tokens, unwrap_count_request};
pub use encrypted_content::Fingerprint;
pub use form_request::FormRequest;
pub use non_chat_request::NonChatRequest;
pub use stored_ids::{IdSealer, UnsealError, may_reference_stored_objects, seal_ids, unseal_ids};
pub use workload::Workload;
