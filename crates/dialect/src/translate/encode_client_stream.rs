//! Encodes a stream of chat chunks in the client's API.

use crate::api_and_operation_enums::client_api::ClientApi;
use crate::clients::{anthropic, completions, gemini, responses};
use crate::wire::attach_native_response;
use crate::wire::chunk_buffer::ChunkBuffer;
use crate::wire::sse::{Splitter, join_buffered};
use bytes::{Bytes, BytesMut};

/// An encoder that converts a stream of chat chunks into the client's API.
#[derive(Debug)]
pub struct StreamEncoder {
    splitter: Splitter,
    buffer: BytesMut,
    output: ChunkBuffer,
    encoder: ApiEncoder,
}

#[derive(Debug)]
enum ApiEncoder {
    /// Forwards only the provider's native events and the gateway's own errors.
    Native,
    Completions,
    Responses(Box<responses::stream::Encoder>),
    Anthropic(Box<anthropic::stream::Encoder>),
    Gemini(Box<gemini::stream::Encoder>),
    JsonArray(gemini::json_array_stream::JsonArray),
    Interaction(Box<gemini::interaction::stream::Encoder>),
}

impl StreamEncoder {
    /// Creates an encoder for a new stream. Returns `None` if the client uses the internal format.
    #[must_use]
    pub fn new(api: ClientApi) -> Option<Self> {
        let encoder = match api {
            ClientApi::OpenAi => return None,
            ClientApi::OpenAiEvents => ApiEncoder::Native,
            ClientApi::Completions => ApiEncoder::Completions,
            ClientApi::Responses => ApiEncoder::Responses(Box::default()),
            ClientApi::Anthropic => ApiEncoder::Anthropic(Box::default()),
            ClientApi::Gemini => ApiEncoder::Gemini(Box::default()),
        };
        Some(Self::with_encoder(encoder))
    }

    /// Creates an encoder that frames a stream of server-sent events as one JSON array.
    #[must_use]
    pub fn json_array() -> Self {
        Self::with_encoder(ApiEncoder::JsonArray(gemini::json_array_stream::JsonArray::default()))
    }

    /// Creates an encoder that turns a stream in Gemini's API into the events of an interaction.
    #[doc(hidden)]
    #[must_use]
    pub fn interaction() -> Self {
        Self::with_encoder(ApiEncoder::Interaction(Box::default()))
    }

    fn with_encoder(encoder: ApiEncoder) -> Self {
        Self {
            splitter: Splitter::default(),
            buffer: BytesMut::new(),
            output: ChunkBuffer::default(),
            encoder,
        }
    }

    /// Consumes the next chunk of the internal stream and returns the bytes for the client.
    pub fn feed(&mut self, chunk: &[u8]) -> Bytes {
        let mut output = self.output.start(chunk.len());
        let mut rest = chunk;
        while let Some(end) = self.splitter.find_end(rest) {
            let joined = join_buffered(&mut self.buffer, &rest[..end]);
            let event = joined.as_deref().unwrap_or(&rest[..end]);
            match &mut self.encoder {
                ApiEncoder::Native => attach_native_response::forward_event(event, &mut output),
                ApiEncoder::Completions => completions::stream::encode(event, &mut output),
                ApiEncoder::Responses(encoder) => encoder.encode(event, &mut output),
                ApiEncoder::Anthropic(encoder) => encoder.encode(event, &mut output),
                ApiEncoder::Gemini(encoder) => encoder.encode(event, &mut output),
                ApiEncoder::JsonArray(array) => array.push(event, &mut output),
                ApiEncoder::Interaction(encoder) => encoder.encode(event, &mut output),
            }
            rest = &rest[end..];
        }
        self.buffer.extend_from_slice(rest);
        self.output.finish(output)
    }

    /// Ends the stream and returns the remaining output: the end of a JSON array, or an event that ended with
    /// a CR and was awaiting a possible LF.
    pub fn close(&mut self) -> Bytes {
        if let ApiEncoder::JsonArray(array) = &mut self.encoder {
            let mut last = Vec::new();
            array.close(&self.buffer, &mut last);
            return last.into();
        }
        let last = if self.splitter.is_at_an_end() { self.feed(b"\n") } else { Bytes::new() };
        let ApiEncoder::Interaction(encoder) = &mut self.encoder else { return last };
        let mut last = last.to_vec();
        encoder.close(&mut last);
        last.into()
    }
}
