//! The crate's integration tests, linked into one program.

mod aws_event_stream;
mod bounds;
mod cacheable_and_chat_view;
mod client_anthropic;
mod client_gemini;
mod client_responses;
mod golden;
mod provider_anthropic;
mod provider_bedrock;
mod provider_cohere;
mod provider_gemini;
mod realtime;
mod rewrite;
mod stream_reader;
mod strict;
mod translation_round_trip;
mod vendors;
