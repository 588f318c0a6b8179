//! Finds and replaces the text of requests, responses and streams, in the client's own format.
//!
//! Guardrails, prompt templates and the cache work on content only through this module. Bytes that they do not
//! change stay as they are.

pub(crate) mod cacheable_request;
mod cacheable_response;
mod canonical_hash;
mod chat_view;
mod conversation;
mod delta_shape;
mod embedding_inputs;
mod exempt_fields;
mod filter_json_values;
pub(crate) mod hashed_request;
mod hidden_turns;
mod json_events;
mod json_string;
mod linked_media;
pub(crate) mod named_models;
mod output_items;
mod question_and_answer;
mod repeated_spans;
mod request_editor;
pub(crate) mod rewrite_body;
mod rewrite_stream;
mod signed_reasoning;
mod stream_deltas;
mod text_fields;
mod text_filter_trait;
mod tool_calls;
mod track_json_field_names;

pub use cacheable_request::is_free_of_side_effects;
pub use cacheable_response::{AnswerCheck, has_vectors, is_cacheable_answer};
pub use canonical_hash::canonical_hash;
pub use chat_view::ChatView;
pub use conversation::{Conversation, Opening};
pub use embedding_inputs::{EmbeddingInputs, Embeddings};
pub use hidden_turns::HiddenTurns;
pub use linked_media::{Media, MediaLink, inline_media, media_links};
pub use output_items::{ItemCollector, OutputItem};
pub use question_and_answer::{Question, answer_text, visible_text};
pub use request_editor::{Author, RequestEditor};
pub use rewrite_body::{
    NotJson, has_token_input, rewrite_request, rewrite_response, rewrite_value, wants_raw_output,
};
pub use rewrite_stream::StreamRewriter;
pub use signed_reasoning::{RequestText, discard_reasoning};
pub use text_filter_trait::{Filter, WholeTexts};
pub use tool_calls::{StreamedCalls, ToolCall};
