//! Encodes a stream of chat chunks in the client's API.

use crate::api::client_api::ClientApi;
use crate::clients::{anthropic, completions, gemini, responses};
use crate::wire::native_response;
use crate::wire::sse::Splitter;
use bytes::{Bytes, BytesMut};

/// Tells a client a stream in its own dialect.
#[derive(Debug)]
pub struct StreamEncoder {
    splitter: Splitter,
    held: BytesMut,
    voice: ApiEncoder,
}

#[derive(Debug)]
enum ApiEncoder {
    /// Who hears nothing but the provider's own words, and ends of ours.
    Own,
    Completions,
    Responses(Box<responses::stream::Encoder>),
    Anthropic(Box<anthropic::stream::Encoder>),
    Gemini(Box<gemini::stream::Encoder>),
    JsonArray(gemini::json_array_stream::JsonArray),
}

impl StreamEncoder {
    /// One at the beginning of a stream; `None` for clients who hear it as it is.
    #[must_use]
    pub fn new(surface: ClientApi) -> Option<Self> {
        let voice = match surface {
            ClientApi::OpenAi => return None,
            ClientApi::OpenAiEvents => ApiEncoder::Own,
            ClientApi::Completions => ApiEncoder::Completions,
            ClientApi::Responses => ApiEncoder::Responses(Box::default()),
            ClientApi::Anthropic => ApiEncoder::Anthropic(Box::default()),
            ClientApi::Gemini => ApiEncoder::Gemini(Box::default()),
        };
        Some(Self { splitter: Splitter::default(), held: BytesMut::new(), voice })
    }

    /// Creates an encoder that frames a stream of server-sent events as one JSON array.
    #[must_use]
    pub fn json_array() -> Self {
        let voice = ApiEncoder::JsonArray(gemini::json_array_stream::JsonArray::default());
        Self { splitter: Splitter::default(), held: BytesMut::new(), voice }
    }

    /// Takes the next piece of the stream in OpenAI's dialect, and gives what the client hears of it.
    pub fn feed(&mut self, piece: &[u8]) -> Bytes {
        let mut told = Vec::new();
        let mut rest = piece;
        while let Some(end) = self.splitter.find_end(rest) {
            self.held.extend_from_slice(&rest[..end]);
            let event = self.held.split();
            match &mut self.voice {
                ApiEncoder::Own => native_response::forward_event(&event, &mut told),
                ApiEncoder::Completions => completions::stream::encode(&event, &mut told),
                ApiEncoder::Responses(voice) => voice.encode(&event, &mut told),
                ApiEncoder::Anthropic(voice) => voice.encode(&event, &mut told),
                ApiEncoder::Gemini(voice) => voice.encode(&event, &mut told),
                ApiEncoder::JsonArray(array) => array.push(&event, &mut told),
            }
            rest = &rest[end..];
        }
        self.held.extend_from_slice(rest);
        told.into()
    }

    /// Says that no more comes, and gives the event that ended with a CR: it has waited for an LF that might have belonged to it.
    pub fn close(&mut self) -> Bytes {
        if let ApiEncoder::JsonArray(array) = &mut self.voice {
            let mut last = Vec::new();
            array.close(&self.held, &mut last);
            return last.into();
        }
        if self.splitter.is_at_an_end() { self.feed(b"\n") } else { Bytes::new() }
    }
}
