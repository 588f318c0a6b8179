//! Relays a response stream unchanged while reading its usage, errors and end.
//!
//! Only complete events are forwarded, so a broken stream never leaves the client with half an event. Two
//! events are withheld: the usage-only chunk if the client did not ask for it, and `[DONE]` after an
//! incomplete response. `"usage":null` in other chunks stays, because SDKs treat it as a missing field.

use super::chunk_choices::{Choices, NewContent};
use super::final_events::ChunkHead;
use super::provider_error::ProviderError;
use super::summary::{ERROR_KEY, Envelope};
use super::usage::ReportedUsage;
use crate::wire::sse::{Event, Splitter, is_comment};
use bytes::{Bytes, BytesMut};
use memchr::memmem::Finder;
use quorate_domain::{ServiceTier, Tokens};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::LazyLock;

/// Whether the client is to see the chunk that carries nothing but usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UsageChunk {
    /// It asked for it.
    Show,
    /// It did not; the gateway asked for itself.
    Hide,
}

/// Reads a stream of chat completion chunks.
#[derive(Debug)]
pub struct StreamReader {
    usage_chunk: UsageChunk,
    n_choices: u64,
    event_bytes_max: usize,
    splitter: Splitter,
    /// The beginning of an event whose end has not come yet.
    held: BytesMut,
    first_event: Bytes,
    /// Choices that gave their reason to finish.
    ended: BTreeSet<u64>,
    seen: StreamProgress,
}

/// What a stream has shown so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamProgress {
    /// Chunks for the client: neither errors, comments, nor usage alone.
    pub n_chunks: u64,
    /// Those of them that surely bring no token: roles at the beginning, reasons to finish.
    pub n_chunks_without_tokens: u64,
    /// The last usage said; chunks that say none do not undo it.
    pub usage: ReportedUsage,
    /// Of how much of the answer that is.
    pub usage_covers: UsageCoverage,
    /// Whether every choice that was asked for gave its `finish_reason`.
    pub finished: bool,
    /// Whether one of those reasons is `error`: however the stream ends, the answer is not whole.
    pub is_broken_off: bool,
    /// Whether `[DONE]` came.
    pub done: bool,
    /// The error the provider sent inside the stream.
    pub error: Option<ProviderError>,
}

/// Of how much of an answer a usage is: some providers say on the way what it has come to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UsageCoverage {
    /// Of what has come, which is all if the stream ends well now.
    #[default]
    SoFar,
    /// Of a part: more has come since.
    Part,
    /// Of all of it. Said when every choice has ended it is; of an only choice also when it is said alone.
    All,
}

impl StreamProgress {
    /// The tokens that the answer has at the least: one for each chunk but those that bring none.
    #[must_use]
    pub const fn min_tokens(&self) -> Tokens {
        Tokens::new(self.n_chunks.saturating_sub(self.n_chunks_without_tokens))
    }

    /// Whether there is anything of an answer yet: a part of it, or its end. Before that another provider can be asked in its place.
    #[must_use]
    pub const fn has_content(&self) -> bool {
        self.n_chunks > self.n_chunks_without_tokens || ((self.finished || self.done) && !self.is_broken_off)
    }
}

/// Bytes to pass on to the client, in this order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RelayedBytes {
    /// May go at once.
    pub forward: Bytes,
    /// The end of the stream (`[DONE]`, or the provider's error): may go once the answer is settled.
    pub last: Bytes,
}

/// How a stream stands when no more of it comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamEnd {
    /// With `[DONE]`.
    Done,
    /// Without `[DONE]`, but every word of the answer was said. The client still needs a `[DONE]`.
    Finished,
    /// With an error from the provider.
    Failed,
    /// In the middle. The client must be told.
    Cut,
}

/// Why a stream cannot be read on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// An event that does not end.
    #[error("the provider's stream holds an event of more than {bytes_max} bytes")]
    EventTooLong {
        /// The limit.
        bytes_max: usize,
    },
}

/// What becomes of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Pass,
    Hide,
    Last,
}

static USAGE: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(br#""usage""#));

static FINISH: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(br#""finish_reason""#));

impl StreamReader {
    /// A reader at the beginning of a stream of so many choices, which holds back at most `event_bytes_max` bytes.
    #[must_use]
    pub fn new(usage_chunk: UsageChunk, n_choices: u64, event_bytes_max: usize) -> Self {
        Self {
            usage_chunk,
            n_choices: n_choices.max(1),
            event_bytes_max,
            splitter: Splitter::default(),
            held: BytesMut::new(),
            first_event: Bytes::new(),
            ended: BTreeSet::new(),
            seen: StreamProgress::default(),
        }
    }

    /// What the stream has shown so far.
    #[must_use]
    pub const fn progress(&self) -> &StreamProgress {
        &self.seen
    }

    /// Takes the next piece of the stream and gives what the client may have of it. A piece of whole events is passed
    /// on without being copied.
    ///
    /// # Errors
    /// When an event is longer than allowed. The stream is then to be treated as cut.
    pub fn feed(&mut self, piece: &Bytes) -> Result<RelayedBytes, StreamError> {
        match self.splitter.find_end(piece) {
            Some(end) if self.held.is_empty() => Ok(self.read_events(piece, end)),
            Some(end) => {
                let end = self.held.len() + end;
                self.held.extend_from_slice(piece);
                let joined = self.held.split().freeze();
                Ok(self.read_events(&joined, end))
            }
            None if self.held.len() + piece.len() > self.event_bytes_max => {
                Err(StreamError::EventTooLong { bytes_max: self.event_bytes_max })
            }
            None => {
                self.held.extend_from_slice(piece);
                Ok(RelayedBytes::default())
            }
        }
    }

    /// Says that the provider closed the stream in good order. An event that lacks only its blank line still counts.
    pub fn close(&mut self) -> RelayedBytes {
        let tail = self.held.split().freeze();
        let is_whole =
            Event::read(&tail).data.is_some_and(|data| is_done(&data) || Envelope::read(&data).is_some());
        if !is_whole {
            return RelayedBytes::default();
        }
        let mut event = BytesMut::from(&tail[..]);
        event.extend_from_slice(b"\n\n");
        let end = event.len();
        self.read_events(&event.freeze(), end)
    }

    /// How the stream stands if no more of it comes.
    #[must_use]
    pub const fn end(&self) -> StreamEnd {
        match &self.seen {
            StreamProgress { error: Some(_), .. } => StreamEnd::Failed,
            StreamProgress { is_broken_off: true, .. } => StreamEnd::Cut,
            StreamProgress { done: true, .. } => StreamEnd::Done,
            StreamProgress { finished: true, .. } => StreamEnd::Finished,
            StreamProgress { .. } => StreamEnd::Cut,
        }
    }

    /// Id, time and model of the stream's chunks, for an ending of our own that fits them.
    #[must_use]
    pub fn chunk_head(&self) -> Option<ChunkHead> {
        serde_json::from_slice(&Event::read(&self.first_event).data?).ok()
    }

    fn first_tier(&self) -> Option<ServiceTier> {
        Envelope::read(&Event::read(&self.first_event).data?)?.tier()
    }

    /// Reads the events of a buffer whose first one ends at `end`; what follows the last one is held back.
    fn read_events(&mut self, buffer: &Bytes, mut end: usize) -> RelayedBytes {
        let mut forward = Forward::new(buffer);
        let (mut start, mut last) = (0, Bytes::new());
        loop {
            match self.read_event(buffer, start..end) {
                Fate::Pass => forward.add(start..end),
                Fate::Hide => {}
                Fate::Last => last = buffer.slice(start..end),
            }
            start = end;
            match self.splitter.find_end(&buffer[end..]) {
                Some(length) => end += length,
                None => break,
            }
        }
        self.held.extend_from_slice(&buffer[start..]);
        RelayedBytes { forward: forward.finish(), last }
    }

    fn read_event(&mut self, buffer: &Bytes, span: Range<usize>) -> Fate {
        if self.seen.done || self.seen.error.is_some() {
            // What comes with the end must not matter, as what comes after it is not read.
            return Fate::Hide;
        }
        let event = Event::read(&buffer[span.clone()]);
        let Some(data) = &event.data else { return Fate::Pass };
        if is_done(data) {
            self.seen.done = true;
            return if self.seen.is_broken_off { Fate::Hide } else { Fate::Last };
        }
        let is_answering = !self.seen.finished;
        let growth = self.read_choices(data);
        if is_answering && growth != NewContent::None && self.seen.usage != ReportedUsage::Absent {
            // Unless this chunk says it anew.
            self.seen.usage_covers = UsageCoverage::Part;
        }
        let fate = self.read_chunk(data, event.is_error);
        if fate == Fate::Pass {
            self.seen.n_chunks += 1;
            self.seen.n_chunks_without_tokens += u64::from(growth == NewContent::None);
            if self.seen.n_chunks == 1 {
                self.first_event = buffer.slice(span);
            }
        }
        fate
    }

    /// Looks for keys first: most chunks carry neither usage nor an error, and their JSON is never parsed.
    fn read_chunk(&mut self, data: &[u8], is_error: bool) -> Fate {
        let may_tell = |finder| has_key(finder, data, |value| value != b'n');
        if !is_error && !may_tell(&USAGE) && !may_tell(&ERROR_KEY) {
            return Fate::Pass;
        }
        let envelope = Envelope::read(data).unwrap_or_default();
        let usage = envelope.usage();
        if usage != ReportedUsage::Absent {
            // Where the chunk with the usage does not say at which tier it was served, the first one may.
            let tier = envelope.tier().or_else(|| self.first_tier());
            self.seen.usage = usage.with_tier(tier.unwrap_or_default());
            let is_all = self.seen.finished || (self.n_choices == 1 && envelope.has_no_choices());
            self.seen.usage_covers = if is_all { UsageCoverage::All } else { UsageCoverage::SoFar };
        }
        self.seen.error = envelope.error().or_else(|| is_error.then(|| ProviderError::of_event(data)));
        let usage_alone = usage != ReportedUsage::Absent && envelope.has_no_choices();
        match (&self.seen.error, self.usage_chunk) {
            (Some(_), _) => Fate::Last,
            (None, UsageChunk::Hide) if usage_alone => Fate::Hide,
            (None, UsageChunk::Hide | UsageChunk::Show) => Fate::Pass,
        }
    }

    /// Looks into those chunks that may end a choice, or may begin one without saying anything, and into all before the first content.
    fn read_choices(&mut self, data: &[u8]) -> NewContent {
        let is_end = has_key(&FINISH, data, |value| value == b'"');
        if !is_end && self.seen.n_chunks >= self.n_choices && self.seen.has_content() {
            return NewContent::Possible;
        }
        let Some(choices) = Choices::read(data) else { return NewContent::Possible };
        self.ended.extend(choices.ended());
        self.seen.finished = self.ended.len() as u64 >= self.n_choices;
        self.seen.is_broken_off |= choices.any_failed();
        choices.new_content()
    }
}

/// These events without those that say nothing but that somebody is there. For who keeps them: a provider may send such comments
/// for as long as it likes.
#[must_use]
pub fn without_comments(events: &Bytes) -> Bytes {
    let mut splitter = Splitter::default();
    let (mut kept, mut start) = (Forward::new(events), 0);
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

/// Whether the key, quotes included, stands in the text with a value that begins as `fits` wants it.
fn has_key(key: &Finder<'_>, text: &[u8], fits: impl Fn(u8) -> bool) -> bool {
    key.find_iter(text).any(|at| {
        let after = text[at + key.needle().len()..].trim_ascii_start();
        let value = after.strip_prefix(b":").and_then(|value| value.trim_ascii_start().first());
        value.is_some_and(|first| fits(*first))
    })
}

/// Gathers the parts of a buffer that go on; they are one part, and need no copy, unless something between is hidden.
struct Forward<'b> {
    buffer: &'b Bytes,
    part: Range<usize>,
    copied: BytesMut,
}

impl<'b> Forward<'b> {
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

    fn finish(mut self) -> Bytes {
        if self.copied.is_empty() {
            return self.buffer.slice(self.part);
        }
        self.copied.extend_from_slice(&self.buffer[self.part]);
        self.copied.freeze()
    }
}
