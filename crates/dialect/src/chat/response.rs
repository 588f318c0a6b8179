//! Chat responses in the internal format, buffered and streamed.
//!
//! `summary` and `stream_reader` read usage and errors for billing. `builder` and `chunk_writer` write
//! translated provider responses. `parsed` decodes responses fully for translation to a client.

pub(crate) mod builder;
mod chunk_choices;
pub(crate) mod chunk_writer;
pub(crate) mod delta_sequencer;
pub(crate) mod error_classification;
pub(crate) mod final_events;
pub(crate) mod hosted_tool_calls;
pub(crate) mod message_content;
pub(crate) mod metadata;
pub(crate) mod parsed;
pub(crate) mod provider_error;
pub(crate) mod stream_errors;
pub(crate) mod stream_reader;
pub(crate) mod summary;
pub(crate) mod usage;
pub(crate) mod usage_builder;
pub(crate) mod usage_extensions;
