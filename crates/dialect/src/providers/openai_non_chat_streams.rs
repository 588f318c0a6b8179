//! Providers of OpenAI's dialect. Chat needs no translation, so only their other event streams are decoded.

pub(crate) mod stream;
