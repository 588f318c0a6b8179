//! Decodes a provider's stream into chat chunks, event by event.

use crate::api::dialect::Dialect;
use crate::chat::response::chunk_writer::unreadable_event;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::operations::stored_id_rewrite::{self, IdSealer};
use crate::providers::{anthropic, bedrock, cohere, gemini, openai_non_chat};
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
    decoder: DialectDecoder,
    format: BodyFormat,
    sealer: Option<Arc<dyn IdSealer>>,
}

/// The decoding state of each dialect.
#[derive(Debug)]
enum DialectDecoder {
    OpenAi(openai_non_chat::stream::Decoder),
    Anthropic(anthropic::stream::Decoder),
    Gemini(gemini::stream::Decoder),
    Bedrock(bedrock::stream::Decoder),
    Cohere(cohere::stream::Decoder),
}

impl DialectDecoder {
    fn decode(&mut self, event: &[u8], into: &mut Vec<u8>) {
        match self {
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
        if format == BodyFormat::Unread {
            return None;
        }
        let metadata = metadata.into();
        let lines = Splitter::Lines(sse::Splitter::default());
        let (splitter, decoder) = match dialect {
            Dialect::OpenAi if format == BodyFormat::OpenAis => return None,
            Dialect::OpenAi => (lines, DialectDecoder::OpenAi(openai_non_chat::stream::Decoder)),
            Dialect::Anthropic => {
                (lines, DialectDecoder::Anthropic(anthropic::stream::Decoder::new(metadata)))
            }
            Dialect::Gemini => {
                (lines, DialectDecoder::Gemini(gemini::stream::Decoder::new(metadata.created)))
            }
            Dialect::Cohere => (lines, DialectDecoder::Cohere(cohere::stream::Decoder::new(metadata))),
            Dialect::Bedrock => {
                let frames = Splitter::Frames(aws_event_stream::Splitter::default());
                (frames, DialectDecoder::Bedrock(bedrock::stream::Decoder::new(metadata)))
            }
        };
        Some(Self { splitter, buffer: BytesMut::new(), decoder, format, sealer: None })
    }

    /// Sets the sealer for the ids in attached native events.
    #[must_use]
    pub fn with_sealer(self, sealer: Option<Arc<dyn IdSealer>>) -> Self {
        Self { sealer, ..self }
    }

    /// Consumes the next chunk of the stream and returns the events that it completes, decoded.
    ///
    /// # Errors
    /// An incomplete event exceeds [`Self::EVENT_BYTES_MAX`].
    pub fn feed(&mut self, chunk: &[u8]) -> Result<Bytes, EventTooLong> {
        let mut output = Vec::new();
        let mut rest = chunk;
        while let Some(end) = self.splitter.find_end(rest) {
            self.buffer.extend_from_slice(&rest[..end]);
            let (event, start) = (self.buffer.split(), output.len());
            self.decoder.decode(&event, &mut output);
            if self.format == BodyFormat::Providers {
                // The client may understand an event that the gateway does not.
                if output[start..] == *unreadable_event() {
                    output.truncate(start);
                    output.extend_from_slice(b": unknown\n\n");
                }
                match &self.sealer {
                    None => attach_native_response::attach_event(&event, &mut output, start),
                    Some(sealer) => {
                        attach_native_response::attach_event(
                            &stored_id_rewrite::seal_event_ids(&event, &**sealer),
                            &mut output,
                            start,
                        );
                    }
                }
            }
            rest = &rest[end..];
        }
        if self.buffer.len() + rest.len() > Self::EVENT_BYTES_MAX {
            return Err(EventTooLong { bytes_max: Self::EVENT_BYTES_MAX });
        }
        self.buffer.extend_from_slice(rest);
        Ok(output.into())
    }

    /// Ends a stream that the provider closed cleanly. Decodes a final event that lacks only its blank line.
    pub fn close(&mut self) -> Bytes {
        let is_json = |data: Cow<'_, [u8]>| serde_json::from_slice::<IgnoredAny>(&data).is_ok();
        let is_complete = matches!(self.splitter, Splitter::Lines(_))
            && Event::read(&self.buffer).data.is_some_and(is_json);
        if is_complete { self.feed(b"\n\n").unwrap_or_default() } else { Bytes::new() }
    }
}
