//! Chat responses in the internal format, buffered and streamed.
//!
//! `read_usage_and_error` and `stream_passthrough` read usage and errors for billing. `builder` and
//! `chunk_writer` write translated provider responses. `full_decode` decodes responses fully for translation
//! to a client.

pub(crate) mod builder;
pub(crate) mod check_for_client;
mod chunk_progress;
pub(crate) mod chunk_reader;
pub(crate) mod chunk_writer;
pub(crate) mod citation;
pub(crate) mod collect_citations;
pub(crate) mod count_hosted_calls;
pub(crate) mod cutoff_events;
pub(crate) mod decode_message_content;
pub(crate) mod default_id_and_model;
pub(crate) mod delta_sequencer;
pub(crate) mod error_classification;
pub(crate) mod error_event_to_and_from_body;
pub(crate) mod finish_reason;
pub(crate) mod full_decode;
pub(crate) mod image_usage;
pub(crate) mod model_and_finish_reasons;
pub(crate) mod output_size;
pub(crate) mod parse_usage;
pub(crate) mod provider_error;
pub(crate) mod read_usage_and_error;
pub(crate) mod stream_passthrough;
pub(crate) mod unknown_counters;
pub(crate) mod usage_builder;
pub(crate) mod usage_extensions;
