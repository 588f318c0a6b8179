//! Google's Gemini API (`v1beta`), told and understood in OpenAI's words. Vertex AI takes the same bodies.

mod answer;
mod conversation;
mod embeddings;
mod events;
mod grounding;
mod heard;
mod heard_contents;
mod heard_tools;
mod json_array;
mod logprobs;
mod manner;
mod part;
mod predict;
mod refusal;
mod request;
mod schema;
mod signature;
mod usage;
mod voice;

pub(crate) use answer::answer;
pub(crate) use embeddings::{embeddings, vectors};
pub(crate) use events::Events;
pub(crate) use heard::heard;
pub(crate) use json_array::JsonArray;
pub(crate) use predict::as_prediction;
pub(crate) use refusal::{hints, refusal};
pub(crate) use request::request;
pub(crate) use voice::{Voice, told, told_refusal};

/// Where a method of a model is, below the base URL.
pub(crate) fn path_of(model: &str, method: &str) -> String {
    format!("models/{}:{method}", crate::address::escaped(model))
}
