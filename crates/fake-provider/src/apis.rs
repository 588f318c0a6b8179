//! Each vendor API's request types, and its responses outside strict mode.

pub(crate) mod anthropic;
pub(crate) mod bedrock;
pub(crate) mod cloud_embeddings;
pub(crate) mod cohere;
pub(crate) mod gemini;
pub(crate) mod openai_chat;
pub(crate) mod openai_embeddings;
pub(crate) mod responses_and_transcripts;
