//! Decodes a provider's stream into chat chunks, event by event.

use super::restore_tools_and_reasoning::{Restorer, Translation};
use crate::api_and_operation_enums::dialect::Dialect;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::response::chunk_writer::unreadable_event;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::chat::response::parse_usage::Usage;
use crate::operations::stored_id_rewrite::{self, IdSealer};
use crate::providers::{anthropic, bedrock, cohere, gemini, openai_non_chat_streams, responses};
use crate::wire::chunk_buffer::ChunkBuffer;
use crate::wire::sse::{self, Event};
use crate::wire::upstream_body::BodyFormat;
use crate::wire::{attach_native_response, aws_event_stream};
use bytes::{Bytes, BytesMut};
use serde::de::IgnoredAny;
use std::borrow::Cow;
use std::sync::Arc;

/// The error for a provider's stream event that exceeds the size limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("an event of the stream has more than {bytes_max} bytes")]
pub struct EventTooLong {
    /// The limit in bytes.
    pub bytes_max: usize,
}

/// A decoder that converts a provider's stream into chat chunks as its events arrive.
#[derive(Debug)]
pub struct StreamDecoder {
    splitter: Splitter,
    buffer: BytesMut,
    output: ChunkBuffer,
    decoder: DialectDecoder,
    format: BodyFormat,
    sealer: Option<Arc<dyn IdSealer>>,
    restorer: Option<Restorer>,
}

/// The decoding state of each dialect.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a stream has one, and a box would cost an allocation")]
enum DialectDecoder {
    /// Chat chunks, which need no decoding.
    Chat,
    Responses(responses::stream::Decoder),
    OpenAi(openai_non_chat_streams::stream::Decoder),
    Anthropic(anthropic::stream::Decoder),
    Gemini(gemini::stream::Decoder),
    Bedrock(bedrock::stream::Decoder),
    Cohere(cohere::stream::Decoder),
}

impl DialectDecoder {
    fn of(api: ProviderApi, metadata: ResponseMetadata) -> Self {
        match api {
            ProviderApi::Chat => Self::Chat,
            ProviderApi::Responses => Self::Responses(responses::stream::Decoder::new(metadata)),
            ProviderApi::Anthropic => Self::Anthropic(anthropic::stream::Decoder::new(metadata)),
            ProviderApi::Gemini => Self::Gemini(gemini::stream::Decoder::new(metadata.created)),
            ProviderApi::Bedrock => Self::Bedrock(bedrock::stream::Decoder::new(metadata)),
            ProviderApi::Cohere => Self::Cohere(cohere::stream::Decoder::new(metadata)),
        }
    }

    fn only_adds_output(&self, event: &[u8]) -> bool {
        match self {
            Self::OpenAi(decoder) => decoder.only_adds_output(event),
            Self::Anthropic(decoder) => decoder.only_adds_output(event),
            // Each of Gemini's events has usage, and no client uses the API of the others.
            Self::Chat | Self::Responses(_) | Self::Gemini(_) | Self::Bedrock(_) | Self::Cohere(_) => false,
        }
    }

    fn decode(&mut self, event: &[u8], into: &mut Vec<u8>) {
        match self {
            Self::Chat => into.extend_from_slice(event),
            Self::Responses(decoder) => decoder.decode(&Event::read(event), into),
            Self::OpenAi(decoder) => decoder.decode(&Event::read(event), into),
            Self::Anthropic(decoder) => decoder.decode(&Event::read(event), into),
            Self::Gemini(decoder) => decoder.decode(&Event::read(event), into),
            Self::Bedrock(decoder) => decoder.decode(event, into),
            Self::Cohere(decoder) => decoder.decode(&Event::read(event), into),
        }
    }
}

/// The scanner for a dialect's event framing.
#[derive(Debug)]
enum Splitter {
    Lines(sse::Splitter),
    Frames(aws_event_stream::Splitter),
}

impl Splitter {
    fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        match self {
            Self::Lines(splitter) => splitter.find_end(bytes),
            Self::Frames(splitter) => splitter.find_end(bytes),
        }
    }
}

impl StreamDecoder {
    /// The largest event accepted. Even a chat event may hold an entire image in base64.
    pub const EVENT_BYTES_MAX: usize = 32 << 20;

    /// Creates a decoder for a new stream. Returns `None` if the stream needs no decoding. With
    /// [`BodyFormat::Providers`], native events are attached to their translations.
    #[must_use]
    pub fn new(dialect: Dialect, format: BodyFormat, metadata: impl Into<ResponseMetadata>) -> Option<Self> {
        let decoder = match (dialect, format) {
            (_, BodyFormat::Unread) | (Dialect::OpenAi, BodyFormat::OpenAis) => return None,
            (Dialect::OpenAi, BodyFormat::Providers) => {
                DialectDecoder::OpenAi(openai_non_chat_streams::stream::Decoder)
            }
            (_, BodyFormat::OpenAis | BodyFormat::Providers) => {
                DialectDecoder::of(ProviderApi::of(dialect), metadata.into())
            }
        };
        Some(Self::with_decoder(decoder, format))
    }

    /// Creates a decoder for the response to a translated request.
    #[must_use]
    pub fn of_translation(translation: Arc<Translation>, metadata: ResponseMetadata) -> Self {
        let decoder = DialectDecoder::of(translation.api, metadata.clone());
        Self {
            restorer: Some(Restorer::new(translation, metadata)),
            ..Self::with_decoder(decoder, BodyFormat::OpenAis)
        }
    }

    /// Creates a decoder for a chat stream that only needs its ids sealed.
    #[must_use]
    pub fn of_chat(sealer: Arc<dyn IdSealer>) -> Self {
        Self::with_decoder(DialectDecoder::Chat, BodyFormat::OpenAis).with_sealer(Some(sealer))
    }

    fn with_decoder(decoder: DialectDecoder, format: BodyFormat) -> Self {
        let splitter = if matches!(decoder, DialectDecoder::Bedrock(_)) {
            Splitter::Frames(aws_event_stream::Splitter::default())
        } else {
            Splitter::Lines(sse::Splitter::default())
        };
        Self {
            splitter,
            buffer: BytesMut::new(),
            output: ChunkBuffer::default(),
            decoder,
            format,
            sealer: None,
            restorer: None,
        }
    }

    /// Sets the sealer for the ids in chat chunks and in attached native events.
    #[must_use]
    pub fn with_sealer(self, sealer: Option<Arc<dyn IdSealer>>) -> Self {
        Self { sealer, ..self }
    }

    /// Returns the usage of the prompt, if the provider reports that at the start of its stream.
    #[must_use]
    pub fn prompt_usage(&self) -> Option<Usage> {
        let DialectDecoder::Anthropic(decoder) = &self.decoder else { return None };
        decoder.usage_so_far().filter(|usage| usage.prompt.get() > 0)
    }

    /// Consumes the next chunk of the stream and returns the events that it completes, decoded.
    ///
    /// # Errors
    /// An incomplete event exceeds [`Self::EVENT_BYTES_MAX`].
    pub fn feed(&mut self, chunk: &[u8]) -> Result<Bytes, EventTooLong> {
        let mut output = self.output.start(2 * chunk.len());
        let mut rest = chunk;
        while let Some(end) = self.splitter.find_end(rest) {
            let joined = sse::join_buffered(&mut self.buffer, &rest[..end]);
            let event = joined.as_deref().unwrap_or(&rest[..end]);
            if self.format == BodyFormat::Providers {
                self.decode_and_attach(event, &mut output);
            } else if let (Some(sealer), DialectDecoder::Chat) = (&self.sealer, &self.decoder) {
                let sealed = stored_id_rewrite::seal_event_ids(event, &**sealer);
                self.decode(&sealed, &mut output);
            } else {
                self.decode(event, &mut output);
            }
            rest = &rest[end..];
        }
        if self.buffer.len() + rest.len() > Self::EVENT_BYTES_MAX {
            return Err(EventTooLong { bytes_max: Self::EVENT_BYTES_MAX });
        }
        self.buffer.extend_from_slice(rest);
        Ok(self.output.finish(output))
    }

    /// Decodes an event that the client receives as it is. Most are not parsed, because only their number counts.
    fn decode_and_attach(&mut self, event: &[u8], output: &mut Vec<u8>) {
        let start = output.len();
        if self.decoder.only_adds_output(event) {
            return attach_native_response::attach_to_progress(event, output);
        }
        self.decode(event, output);
        // The client may understand an event that the gateway does not.
        if output[start..] == *unreadable_event() {
            output.truncate(start);
            output.extend_from_slice(b": unknown\n\n");
        }
        let sealed = self.sealer.as_deref().map(|sealer| stored_id_rewrite::seal_event_ids(event, sealer));
        attach_native_response::attach_event(sealed.as_deref().unwrap_or(event), output, start);
    }

    fn decode(&mut self, event: &[u8], output: &mut Vec<u8>) {
        match (&mut self.restorer, &mut self.decoder) {
            (None, decoder) => decoder.decode(event, output),
            (Some(restorer), DialectDecoder::Chat) => restorer.event(event, output),
            (Some(restorer), decoder) => {
                let mut chunks = Vec::new();
                decoder.decode(event, &mut chunks);
                let mut start = 0;
                for end in memchr::memmem::find_iter(&chunks, b"\n\n").map(|at| at + 2) {
                    restorer.event(&chunks[start..end], output);
                    start = end;
                }
            }
        }
    }

    /// Ends a stream that the provider closed cleanly. Decodes a final event that lacks only its blank line.
    pub fn close(&mut self) -> Bytes {
        let is_json = |data: Cow<'_, [u8]>| {
            data.trim_ascii() == b"[DONE]" || serde_json::from_slice::<IgnoredAny>(&data).is_ok()
        };
        let is_complete = matches!(self.splitter, Splitter::Lines(_))
            && Event::read(&self.buffer).data.is_some_and(is_json);
        if is_complete { self.feed(b"\n\n").unwrap_or_default() } else { Bytes::new() }
    }
}
