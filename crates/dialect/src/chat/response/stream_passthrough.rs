//! Relays a response stream unchanged while reading its usage, errors and end.
//!
//! Only complete events are forwarded, so a broken stream never leaves the client with half an event. Two
//! events are withheld: the usage-only chunk if the client did not ask for it, and `[DONE]` after an
//! incomplete response. `"usage":null` in other chunks stays, because SDKs treat it as a missing field.
//! The only edit is that of a finish reason which SDKs would reject.

use super::chunk_progress::{Choices, NewContent};
use super::cutoff_events::ChunkHead;
use super::finish_reason::{FINISH_KEY, is_standard, standardised};
use super::model_and_finish_reasons::Generation;
use super::output_size::OutputSize;
use super::parse_usage::ReportedUsage;
use super::provider_error::ProviderError;
use super::read_usage_and_error::{ERROR_KEY, Envelope};
use super::unknown_counters::UnknownCounters;
use crate::wire::attach_native_response::is_progress;
use crate::wire::sse::{Event, Splitter, is_comment, write_json_event};
use bytes::{Bytes, BytesMut};
use memchr::memmem::Finder;
use quorate_domain::{ServiceTier, Tokens};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

/// The handling of the usage-only chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UsageChunk {
    /// Forward it, because the client requested it.
    Show,
    /// Drop it, because only the gateway requested it.
    Hide,
}

/// A reader that relays a stream of chat completion chunks and tracks its progress.
#[derive(Debug)]
pub struct StreamReader {
    usage_chunk: UsageChunk,
    n_choices: u64,
    event_bytes_max: usize,
    splitter: Splitter,
    /// The start of an incomplete event.
    partial_event: BytesMut,
    first_event: Bytes,
    /// A later event, for streams whose first one has no id.
    later_event: Bytes,
    /// The reason of each choice that has finished, by its index.
    ended: BTreeMap<u64, String>,
    /// Whether a choice has ended with a reason that OpenAI's API lacks.
    has_own_reason: bool,
    progress: StreamProgress,
    /// `None` unless the output is measured.
    output: Option<OutputSize>,
    unknown: UnknownCounters,
}

/// The state of a stream so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamProgress {
    /// The number of chunks forwarded, excluding errors, comments and a hidden usage chunk.
    pub n_chunks: u64,
    /// The number of those chunks known to have no tokens, such as initial roles and finish reasons.
    pub n_chunks_without_tokens: u64,
    /// The last usage reported. Later chunks without usage do not reset it.
    pub usage: ReportedUsage,
    /// The part of the response that `usage` covers.
    pub usage_covers: UsageCoverage,
    /// Whether every requested choice has a `finish_reason`.
    pub finished: bool,
    /// Whether a finish reason is `error`. The response is then incomplete, however the stream ends.
    pub is_broken_off: bool,
    /// Whether `[DONE]` was received.
    pub done: bool,
    /// The error the provider sent inside the stream.
    pub error: Option<ProviderError>,
}

/// The part of a response that a reported usage covers. Some providers report running totals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UsageCoverage {
    /// Everything received so far, which is the full response if the stream now ends normally.
    #[default]
    SoFar,
    /// Only a part, because more content followed.
    Part,
    /// The full response: the usage came after every choice finished, or in a usage-only chunk of a
    /// single-choice stream.
    All,
}

impl StreamProgress {
    /// Returns a lower bound on the output tokens: one for each chunk that may have content.
    #[must_use]
    pub const fn min_tokens(&self) -> Tokens {
        Tokens::new(self.n_chunks.saturating_sub(self.n_chunks_without_tokens))
    }

    /// Checks whether any content or a normal end has arrived. Until then the gateway can fail over.
    #[must_use]
    pub const fn has_content(&self) -> bool {
        self.n_chunks > self.n_chunks_without_tokens || ((self.finished || self.done) && !self.is_broken_off)
    }
}

/// Bytes to forward to the client, in field order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RelayedBytes {
    /// Bytes that can be sent immediately.
    pub forward: Bytes,
    /// The last event (`[DONE]` or the provider's error), to be sent after the request is settled.
    pub last: Bytes,
}

/// The outcome of a stream when no more data arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamEnd {
    /// The stream ended with `[DONE]`.
    Done,
    /// Every choice finished, but `[DONE]` is missing. The client still needs one.
    Finished,
    /// The provider sent an error.
    Failed,
    /// The stream was truncated. The client must receive an error.
    Cut,
}

/// An error that prevents further reading of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// An incomplete event exceeds the size limit.
    #[error("the provider's stream contains an event of more than {bytes_max} bytes")]
    EventTooLong {
        /// The limit.
        bytes_max: usize,
    },
}

/// The action to take for an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EventAction {
    Pass,
    Hide,
    Last,
}

static USAGE: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(br#""usage""#));

static EMPTY_STRING: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(br#""""#));

impl StreamReader {
    /// Creates a reader for a stream of `n_choices` choices that buffers at most `event_bytes_max` bytes.
    #[must_use]
    pub fn new(usage_chunk: UsageChunk, n_choices: u64, event_bytes_max: usize) -> Self {
        Self {
            usage_chunk,
            n_choices: n_choices.max(1),
            event_bytes_max,
            splitter: Splitter::default(),
            partial_event: BytesMut::new(),
            first_event: Bytes::new(),
            later_event: Bytes::new(),
            ended: BTreeMap::new(),
            has_own_reason: false,
            progress: StreamProgress::default(),
            output: None,
            unknown: UnknownCounters::NONE,
        }
    }

    /// Returns the output so far. The first call starts to measure it.
    #[doc(hidden)]
    pub fn measure_output(&mut self) -> OutputSize {
        *self.output.get_or_insert_default()
    }

    /// Returns the unknown usage counters so far.
    #[doc(hidden)]
    #[must_use]
    pub const fn unknown_counters(&self) -> &UnknownCounters {
        &self.unknown
    }

    /// Returns the state of the stream so far.
    #[must_use]
    pub const fn progress(&self) -> &StreamProgress {
        &self.progress
    }

    /// Reads the next bytes of the stream and returns those to forward. Complete events are not copied.
    ///
    /// # Errors
    /// An event exceeds the size limit. The caller must treat the stream as truncated.
    pub fn feed(&mut self, bytes: &Bytes) -> Result<RelayedBytes, StreamError> {
        match self.splitter.find_end(bytes) {
            Some(end) if self.partial_event.is_empty() => Ok(self.read_events(bytes, end)),
            Some(end) => {
                let end = self.partial_event.len() + end;
                self.partial_event.extend_from_slice(bytes);
                let joined = std::mem::take(&mut self.partial_event).freeze();
                Ok(self.read_events(&joined, end))
            }
            None if self.partial_event.len() + bytes.len() > self.event_bytes_max => {
                Err(StreamError::EventTooLong { bytes_max: self.event_bytes_max })
            }
            None => {
                self.partial_event.extend_from_slice(bytes);
                Ok(RelayedBytes::default())
            }
        }
    }

    /// Handles the provider's orderly close. A last event that lacks only its blank line still counts.
    pub fn close(&mut self) -> RelayedBytes {
        let tail = self.partial_event.split().freeze();
        let is_complete =
            Event::read(&tail).data.is_some_and(|data| is_done(&data) || Envelope::read(&data).is_some());
        if !is_complete {
            return RelayedBytes::default();
        }
        let mut event = BytesMut::from(&tail[..]);
        event.extend_from_slice(b"\n\n");
        let end = event.len();
        self.read_events(&event.freeze(), end)
    }

    /// Returns the outcome of the stream if no more data arrives.
    #[must_use]
    pub const fn end(&self) -> StreamEnd {
        match &self.progress {
            StreamProgress { error: Some(_), .. } => StreamEnd::Failed,
            StreamProgress { is_broken_off: true, .. } => StreamEnd::Cut,
            StreamProgress { done: true, .. } => StreamEnd::Done,
            StreamProgress { finished: true, .. } => StreamEnd::Finished,
            StreamProgress { .. } => StreamEnd::Cut,
        }
    }

    /// Returns the id, creation time and model of the chunks, for final events that the gateway writes.
    #[must_use]
    pub fn chunk_head(&self) -> Option<ChunkHead> {
        let head = |event: &Bytes| serde_json::from_slice::<ChunkHead>(&Event::read(event).data?).ok();
        // Azure's first chunk has no id, and neither has that of a Responses stream.
        let first = head(&self.first_event)?;
        Some(if first.id.is_empty() { head(&self.later_event).unwrap_or(first) } else { first })
    }

    /// Returns the model of the chunks, and the finish reasons so far.
    #[must_use]
    pub fn generation(&self) -> Generation {
        Generation {
            model: self.chunk_head().map(|head| head.model),
            finish_reasons: self.ended.values().cloned().collect(),
        }
    }

    fn first_tier(&self) -> Option<ServiceTier> {
        Envelope::read(&Event::read(&self.first_event).data?)?.tier()
    }

    /// Reads the events in `buffer`, the first of which ends at `end`. Buffers any incomplete rest.
    fn read_events(&mut self, buffer: &Bytes, mut end: usize) -> RelayedBytes {
        let mut forward = ForwardedRanges::new(buffer);
        let (mut start, mut last) = (0, Bytes::new());
        loop {
            match self.read_event(buffer, start..end) {
                EventAction::Pass if self.has_own_reason => forward.add_standardised(start..end),
                EventAction::Pass => forward.add(start..end),
                EventAction::Hide => {}
                EventAction::Last => last = buffer.slice(start..end),
            }
            start = end;
            match self.splitter.find_end(&buffer[end..]) {
                Some(length) => end += length,
                None => break,
            }
        }
        self.partial_event.extend_from_slice(&buffer[start..]);
        RelayedBytes { forward: forward.finish(), last }
    }

    fn read_event(&mut self, buffer: &Bytes, span: Range<usize>) -> EventAction {
        if self.progress.done || self.progress.error.is_some() {
            // Drop events after the end. Later reads are not processed, so the result must not depend on how
            // the bytes were split.
            return EventAction::Hide;
        }
        if let Some(output) = &mut self.output {
            output.add(&buffer[span.clone()]);
        }
        if is_progress(&buffer[span.clone()]) && self.only_counts_content() {
            self.progress.n_chunks += 1;
            return EventAction::Pass;
        }
        let event = Event::read(&buffer[span.clone()]);
        let Some(data) = &event.data else { return EventAction::Pass };
        if is_done(data) {
            self.progress.done = true;
            return if self.progress.is_broken_off { EventAction::Hide } else { EventAction::Last };
        }
        let is_generating = !self.progress.finished;
        let new_content = self.read_choices(data);
        if is_generating && new_content != NewContent::None && self.progress.usage != ReportedUsage::Absent {
            // `read_chunk` overwrites this if the chunk has a new usage.
            self.progress.usage_covers = UsageCoverage::Part;
        }
        let action = self.read_chunk(data, event.is_error);
        if action == EventAction::Pass {
            self.progress.n_chunks += 1;
            self.progress.n_chunks_without_tokens += u64::from(new_content == NewContent::None);
            let is_second_after_no_id = self.progress.n_chunks == 2
                && EMPTY_STRING.find(&self.first_event).is_some()
                && self.chunk_head().is_some_and(|head| head.id.is_empty());
            if self.progress.n_chunks == 1 {
                // A slice would keep a whole read buffer until the stream ends.
                self.first_event = Bytes::copy_from_slice(&buffer[span]);
            } else if is_second_after_no_id || (is_generating && self.progress.finished) {
                self.later_event = Bytes::copy_from_slice(&buffer[span]);
            }
        }
        action
    }

    /// Checks whether a chunk with nothing but content changes only the count. The first two may be kept.
    const fn only_counts_content(&self) -> bool {
        self.progress.n_chunks >= 2 && matches!(self.progress.usage, ReportedUsage::Absent)
    }

    /// Reads a chunk's usage and error. Searches for the keys first, so most chunks are never parsed.
    fn read_chunk(&mut self, data: &[u8], is_error: bool) -> EventAction {
        let has_non_null = |finder| has_key(finder, data, |value| value != b'n');
        if !is_error && !has_non_null(&USAGE) && !has_non_null(&ERROR_KEY) {
            return EventAction::Pass;
        }
        let envelope = Envelope::read(data).unwrap_or_default();
        let usage = envelope.usage(&mut self.unknown);
        if usage != ReportedUsage::Absent {
            // If the usage chunk has no service tier, the first chunk may have one.
            let tier = envelope.tier().or_else(|| self.first_tier());
            self.progress.usage = usage.with_tier(tier.unwrap_or_default());
            let is_all = self.progress.finished || (self.n_choices == 1 && envelope.has_no_choices());
            self.progress.usage_covers = if is_all { UsageCoverage::All } else { UsageCoverage::SoFar };
        }
        self.progress.error = envelope.error().or_else(|| is_error.then(|| ProviderError::of_event(data)));
        let is_usage_only = usage != ReportedUsage::Absent && envelope.has_no_choices();
        match (&self.progress.error, self.usage_chunk) {
            (Some(_), _) => EventAction::Last,
            (None, UsageChunk::Hide) if is_usage_only => EventAction::Hide,
            (None, UsageChunk::Hide | UsageChunk::Show) => EventAction::Pass,
        }
    }

    /// Tracks finish reasons and checks whether a chunk adds content.
    ///
    /// Parses only chunks that may finish a choice, that may start one without content, or that precede the
    /// first content.
    fn read_choices(&mut self, data: &[u8]) -> NewContent {
        let is_end = has_key(&FINISH_KEY, data, |value| value == b'"');
        if !is_end && self.progress.n_chunks >= self.n_choices && self.progress.has_content() {
            return NewContent::Possible;
        }
        let Some(choices) = Choices::read(data) else { return NewContent::Possible };
        self.ended.extend(choices.ended().map(|(index, reason)| (index, reason.to_owned())));
        self.progress.finished = self.ended.len() as u64 >= self.n_choices;
        self.has_own_reason |= choices.ended().any(|(_, reason)| !is_standard(reason.as_bytes()));
        self.progress.is_broken_off |= choices.any_failed();
        choices.new_content()
    }
}

/// Removes keep-alive comments from `events`.
///
/// Use this before storing events, because a provider can send any number of comments.
#[must_use]
pub fn without_comments(events: &Bytes) -> Bytes {
    let mut splitter = Splitter::default();
    let (mut kept, mut start) = (ForwardedRanges::new(events), 0);
    while start < events.len() {
        let end = splitter.find_end(&events[start..]).map_or(events.len(), |length| start + length);
        if !is_comment(&events[start..end]) {
            kept.add(start..end);
        }
        start = end;
    }
    kept.finish()
}

fn is_done(data: &[u8]) -> bool {
    data.trim_ascii() == b"[DONE]"
}

/// Checks whether `text` has the quoted `key` with a value whose first byte satisfies `accepts`.
fn has_key(key: &Finder<'_>, text: &[u8], accepts: impl Fn(u8) -> bool) -> bool {
    key.find_iter(text).any(|at| {
        let after = text[at + key.needle().len()..].trim_ascii_start();
        let value = after.strip_prefix(b":").and_then(|value| value.trim_ascii_start().first());
        value.is_some_and(|first| accepts(*first))
    })
}

/// The ranges of a buffer to forward. They are copied only if a hidden event separates them.
struct ForwardedRanges<'b> {
    buffer: &'b Bytes,
    part: Range<usize>,
    copied: BytesMut,
}

impl<'b> ForwardedRanges<'b> {
    fn new(buffer: &'b Bytes) -> Self {
        Self { buffer, part: 0..0, copied: BytesMut::new() }
    }

    fn add(&mut self, part: Range<usize>) {
        if self.part.end == part.start {
            self.part.end = part.end;
            return;
        }
        self.copied.extend_from_slice(&self.buffer[self.part.clone()]);
        self.part = part;
    }

    /// Adds an event, with OpenAI's words for its finish reasons.
    #[cold]
    fn add_standardised(&mut self, event: Range<usize>) {
        let data = Event::read(&self.buffer[event.clone()]).data.filter(|data| Choices::read(data).is_some());
        let Some(edited) = data.and_then(|data| standardised(&data)) else { return self.add(event) };
        self.add(event.end..event.end);
        let mut written = Vec::new();
        write_json_event(&edited, &mut written);
        self.copied.extend_from_slice(&written);
    }

    fn finish(mut self) -> Bytes {
        if self.copied.is_empty() {
            return self.buffer.slice(self.part);
        }
        self.copied.extend_from_slice(&self.buffer[self.part]);
        self.copied.freeze()
    }
}
