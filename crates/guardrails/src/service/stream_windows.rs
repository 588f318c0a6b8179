//! Holds a stream back only until a service has screened its next window.
//!
//! A [`Filter`] cannot wait for a service, so each event is filtered twice. The reader collects its texts when it
//! arrives, and the writer puts in what has passed. Both meet the texts in the same order, and number them alike.

use super::inquiry::Content;
use super::split_texts::NAME_BYTES_MAX;
use super::windowed_text::{OVERLAP, WindowedText};
use bytes::Bytes;
use quorate_catalog::GuardrailSpec;
use quorate_dialect::ClientApi;
use quorate_dialect::content::{ChatView, Filter, StreamRewriter, StreamedCalls};
use quorate_dialect::wire::ErrorBody;
use std::collections::HashMap;

/// One guardrail's windows on one stream in the client's format.
pub struct StreamWindows {
    spec: GuardrailSpec,
    reader: StreamRewriter<Option<usize>>,
    writer: StreamRewriter<Option<Position>>,
    calls: StreamedCalls,
    texts: Texts,
    /// The events that the reader has had and the writer has not.
    queued: Vec<u8>,
    /// The number of texts that the writer has begun.
    n_written: usize,
    /// The most characters that the last window held back of one text.
    n_held: usize,
    has_ended: bool,
}

/// The reader's filter.
#[derive(Default)]
struct Texts {
    decodes_json: bool,
    all: Vec<WindowedText>,
    /// The numbers of the texts that have not passed in full.
    pending: Vec<usize>,
    /// The numbers of the ended texts that were divided or changed. The Responses API repeats each text, and the
    /// copies must equal what the client has assembled.
    originals: HashMap<String, usize>,
    /// The characters that have arrived since the last window.
    n_fresh: usize,
    bytes: usize,
}

/// The writer's filter.
struct Passed<'a> {
    texts: &'a Texts,
    n_written: &'a mut usize,
}

/// The writer's position in a text.
struct Position {
    number: usize,
    read: usize,
    written: usize,
}

impl StreamWindows {
    /// Starts a stream for a client of this API. Returns `None` if the guardrail needs the whole stream.
    #[must_use]
    pub fn new(spec: &GuardrailSpec, api: ClientApi) -> Option<Self> {
        spec.stream_window_chars.map(|_| Self {
            spec: spec.clone(),
            reader: StreamRewriter::new(api),
            writer: StreamRewriter::new(api),
            calls: StreamedCalls::default(),
            texts: Texts { decodes_json: Content::decodes_json(spec), ..Texts::default() },
            queued: Vec::new(),
            n_written: 0,
            n_held: 0,
            has_ended: false,
        })
    }

    /// Returns the guardrail.
    #[must_use]
    pub const fn spec(&self) -> &GuardrailSpec {
        &self.spec
    }

    /// Returns the size of the stream's texts so far, and of the events that wait.
    #[must_use]
    pub const fn held_bytes(&self) -> usize {
        self.texts.bytes + self.queued.len()
    }

    /// Takes the next bytes of the stream. Returns a window if one is due, as it always is at the end.
    ///
    /// The caller must give a window to [`Self::release`] before it feeds more.
    pub fn feed(&mut self, chunk: &[u8], is_end: bool) -> Option<Content> {
        self.queued.extend_from_slice(chunk);
        self.reader.feed(&mut self.texts, chunk);
        self.calls.feed(chunk);
        if is_end {
            self.reader.close(&mut self.texts);
            self.calls.close();
            self.has_ended = true;
        }
        // Windows grow while a long change keeps a text from passing, so that the work stays linear.
        let size = (self.spec.stream_window_chars? as usize).max(self.n_held.saturating_sub(2 * OVERLAP));
        // A service judges a call by its name and all of its arguments.
        let is_due = is_end || (self.texts.n_fresh >= size && !self.calls.is_within_call());
        is_due.then(|| {
            let calls = self.calls.take_complete();
            Content::new(&self.spec, self.texts.windows(), || ChatView::of_calls(&calls))
        })
    }

    /// Lets a window pass, and returns the events for the client.
    ///
    /// `new_texts` is empty if the service has changed nothing. See [`super::Inquiry::holdback`] for `holdback`.
    pub fn release(&mut self, window: &Content, new_texts: &[String], holdback: usize) -> Bytes {
        self.texts.pass(&window.changes(new_texts), holdback);
        let held = self.texts.pending.iter().map(|number| self.texts.all[*number].held().chars().count());
        self.n_held = held.max().unwrap_or(0);
        let mut passed = Passed { texts: &self.texts, n_written: &mut self.n_written };
        let events = self.writer.feed(&mut passed, &std::mem::take(&mut self.queued));
        if self.has_ended { [events, self.writer.close(&mut passed)].concat().into() } else { events }
    }

    /// Returns the events that end the stream with an error, after those that were released.
    #[must_use]
    pub fn fail(self, status: u16, error: &ErrorBody) -> Bytes {
        self.writer.fail(status, error)
    }
}

impl Texts {
    /// Returns the earlier text that a whole one repeats.
    fn original_of(&self, number: usize) -> Option<&WindowedText> {
        let text = Some(&self.all[number]).filter(|text| text.has_ended && !text.was_divided())?;
        self.originals.get(&text.original).map(|original| &self.all[*original])
    }

    fn windows(&self) -> impl Iterator<Item = &str> {
        // The text before may be the name of the field whose value comes now.
        let previous = self.pending.first().and_then(|first| self.all.get(first.checked_sub(1)?));
        let name = previous.filter(|it| self.decodes_json && it.original.len() <= NAME_BYTES_MAX);
        let asked =
            self.pending.iter().filter(|it| !self.original_of(**it).is_some_and(WindowedText::was_divided));
        name.into_iter().chain(asked.map(|number| &self.all[*number])).map(WindowedText::window)
    }

    fn pass(&mut self, changes: &HashMap<&str, &str>, holdback: usize) {
        self.n_fresh = 0;
        // A divided text began in an earlier window, so it comes before its copies.
        let mut pending = std::mem::take(&mut self.pending);
        pending.sort_by_key(|number| !self.all[*number].was_divided());
        for number in pending {
            let window = self.all[number].window();
            let rewritten = match (self.original_of(number), changes.get(window)) {
                (Some(original), change) if original.was_divided() || change.is_none() => {
                    original.screened.clone()
                }
                (_, change) => change.copied().unwrap_or(window).to_owned(),
            };
            let text = &mut self.all[number];
            text.pass(&rewritten, holdback);
            if !text.has_ended {
                self.pending.push(number);
            } else if text.screened != text.original {
                self.originals.entry(text.original.clone()).or_insert(number);
            }
        }
    }
}

impl Filter for Texts {
    type State = Option<usize>;

    fn decodes_json_texts(&self) -> bool {
        self.decodes_json
    }

    fn push(&mut self, number: &mut Option<usize>, chunk: &str, is_end: bool, _: &mut String) {
        if number.is_none() && chunk.is_empty() {
            return;
        }
        let number = *number.get_or_insert_with(|| {
            self.pending.push(self.all.len());
            self.all.push(WindowedText::default());
            self.bytes += size_of::<WindowedText>();
            self.all.len() - 1
        });
        let text = &mut self.all[number];
        text.original.push_str(chunk);
        text.has_ended = is_end;
        if is_end && text.was_divided() {
            self.originals.insert(text.original.clone(), number);
        }
        self.n_fresh += chunk.chars().count();
        self.bytes += chunk.len();
    }
}

impl Filter for Passed<'_> {
    type State = Option<Position>;

    fn decodes_json_texts(&self) -> bool {
        self.texts.decodes_json
    }

    fn push(&mut self, position: &mut Option<Position>, chunk: &str, is_end: bool, out: &mut String) {
        if position.is_none() && chunk.is_empty() {
            return;
        }
        let position = position.get_or_insert_with(|| {
            *self.n_written += 1;
            Position { number: *self.n_written - 1, read: 0, written: 0 }
        });
        let screened = &self.texts.all[position.number].screened;
        // The deltas keep their sizes as far as the text has passed.
        position.read += chunk.len();
        let end = if is_end { screened.len() } else { screened.floor_char_boundary(position.read) };
        out.push_str(&screened[position.written..end]);
        position.written = end;
    }
}
