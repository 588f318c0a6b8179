//! Requests other than a chat completion: embeddings, images, audio, batches, token counts and realtime
//! sessions, and the ids of objects that providers store.

mod billable_units;
mod compaction;
pub(crate) mod conversation_items;
pub(crate) mod count_tokens;
mod encrypted_reasoning_fingerprint;
pub(crate) mod item_references;
mod multipart_request;
pub(crate) mod non_chat_request;
pub(crate) mod openai_embeddings_codec;
pub mod realtime;
pub(crate) mod responses_socket;
mod split_embeddings;
pub(crate) mod stored_id_rewrite;
mod transcript_format;
pub(crate) mod validate_and_rewrite_batch;

pub use billable_units::Workload;
pub use compaction::Compaction;
pub use count_tokens::{CountRequest, counted_tokens, unwrap_count_request};
pub use encrypted_reasoning_fingerprint::Fingerprint;
pub use item_references::{referenced_items, replace_item_references};
pub use multipart_request::FormRequest;
pub use non_chat_request::NonChatRequest;
pub use split_embeddings::{SplitEmbeddings, WrongVectors};
pub use stored_id_rewrite::{
    IdSealer, UnsealError, may_reference_stored_objects, may_reference_stored_objects_in, seal_ids,
    unseal_ids, unseal_ids_in,
};
pub use transcript_format::{RenderedTranscript, TranscriptModel};
pub use validate_and_rewrite_batch::{
    Batch, BatchLineError, add_batch_metadata, edit_batch_file, rename_model, rewrite_batch_file,
};
