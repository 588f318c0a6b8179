//! Decodes a provider's stream into chat chunks, event by event.

use crate::api::dialect::Dialect;
use crate::chat::response::chunk_writer::unreadable_event;
use crate::chat::response::metadata::ResponseMetadata;
use crate::operations::stored_ids::{self, IdSealer};
use crate::providers::{anthropic, bedrock, cohere, gemini, openai};
use crate::wire::sse::{self, Event};
use crate::wire::upstream_body::BodyFormat;
use crate::wire::{aws_event_stream, native_response};
use bytes::{Bytes, BytesMut};
use serde::de::IgnoredAny;
use std::borrow::Cow;
use std::sync::Arc;

/// An event of a provider's stream longer than any that it should send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("an event of the stream has more than {bytes_max} bytes")]
pub struct EventTooLong {
    /// The limit.
    pub bytes_max: usize,
}

/// A stream of another dialect, translated event by event as it comes.
#[derive(Debug)]
pub struct StreamDecoder {
    splitter: Splitter,
    held: BytesMut,
    events: DialectDecoder,
    words: BodyFormat,
    seal: Option<Arc<dyn IdSealer>>,
}

/// What is known of a stream of each dialect.
#[derive(Debug)]
enum DialectDecoder {
    OpenAi(openai::stream::Decoder),
    Anthropic(anthropic::stream::Decoder),
    Gemini(gemini::stream::Decoder),
    Bedrock(bedrock::stream::Decoder),
    Cohere(cohere::stream::Decoder),
}

impl DialectDecoder {
    fn decode(&mut self, event: &[u8], into: &mut Vec<u8>) {
        match self {
            Self::OpenAi(events) => events.decode(&Event::read(event), into),
            Self::Anthropic(events) => events.decode(&Event::read(event), into),
            Self::Gemini(events) => events.decode(&Event::read(event), into),
            Self::Bedrock(events) => events.decode(event, into),
            Self::Cohere(events) => events.decode(&Event::read(event), into),
        }
    }
}

/// Finds where events end.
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
    /// A provider's event may be this long: one may hold a whole picture in base64, also in a conversation.
    pub const EVENT_BYTES_MAX: usize = 32 << 20;

    /// One at the beginning of a stream; `None` where there is nothing to translate. Its client may want the provider's words beside ours.
    #[must_use]
    pub fn new(dialect: Dialect, words: BodyFormat, heading: impl Into<ResponseMetadata>) -> Option<Self> {
        if words == BodyFormat::Unread {
            return None;
        }
        let heading = heading.into();
        let lines = Splitter::Lines(sse::Splitter::default());
        let (splitter, events) = match dialect {
            Dialect::OpenAi if words == BodyFormat::OpenAis => return None,
            Dialect::OpenAi => (lines, DialectDecoder::OpenAi(openai::stream::Decoder)),
            Dialect::Anthropic => {
                (lines, DialectDecoder::Anthropic(anthropic::stream::Decoder::new(heading)))
            }
            Dialect::Gemini => (lines, DialectDecoder::Gemini(gemini::stream::Decoder::new(heading.created))),
            Dialect::Cohere => (lines, DialectDecoder::Cohere(cohere::stream::Decoder::new(heading))),
            Dialect::Bedrock => {
                let frames = Splitter::Frames(aws_event_stream::Splitter::default());
                (frames, DialectDecoder::Bedrock(bedrock::stream::Decoder::new(heading)))
            }
        };
        Some(Self { splitter, held: BytesMut::new(), events, words, seal: None })
    }

    /// The same for a client that gets ids of its own in the provider's words.
    #[must_use]
    pub fn with_sealer(self, seal: Option<Arc<dyn IdSealer>>) -> Self {
        Self { seal, ..self }
    }

    /// Takes the next piece of the stream, and gives the events that it completes.
    ///
    /// # Errors
    /// An event does not end.
    pub fn feed(&mut self, piece: &[u8]) -> Result<Bytes, EventTooLong> {
        let mut said = Vec::new();
        let mut rest = piece;
        while let Some(end) = self.splitter.find_end(rest) {
            self.held.extend_from_slice(&rest[..end]);
            let (event, begun) = (self.held.split(), said.len());
            self.events.decode(&event, &mut said);
            if self.words == BodyFormat::Providers {
                // The client may understand what we do not.
                if said[begun..] == *unreadable_event() {
                    said.truncate(begun);
                    said.extend_from_slice(b": unknown\n\n");
                }
                match &self.seal {
                    None => native_response::attach_event(&event, &mut said, begun),
                    Some(seal) => {
                        native_response::attach_event(
                            &stored_ids::seal_event_ids(&event, &**seal),
                            &mut said,
                            begun,
                        );
                    }
                }
            }
            rest = &rest[end..];
        }
        if self.held.len() + rest.len() > Self::EVENT_BYTES_MAX {
            return Err(EventTooLong { bytes_max: Self::EVENT_BYTES_MAX });
        }
        self.held.extend_from_slice(rest);
        Ok(said.into())
    }

    /// Says that the provider closed the stream in good order. An event that lacks only its blank line still counts.
    pub fn close(&mut self) -> Bytes {
        let is_json = |data: Cow<'_, [u8]>| serde_json::from_slice::<IgnoredAny>(&data).is_ok();
        let is_whole =
            matches!(self.splitter, Splitter::Lines(_)) && Event::read(&self.held).data.is_some_and(is_json);
        if is_whole { self.feed(b"\n\n").unwrap_or_default() } else { Bytes::new() }
    }
}
