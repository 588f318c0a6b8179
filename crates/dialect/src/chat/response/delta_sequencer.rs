//! Reorders stream deltas for client APIs that allow only one open block at a time.
//!
//! OpenAI's chunks may interleave text and the fragments of several tool calls. Deltas that arrive while a
//! call's arguments are incomplete are held until the arguments are complete or the stream ends. All others
//! pass at once.

use super::decode_message_content::non_empty;
use super::full_decode::{CallDelta, CalledTool, ParsedDelta, call_id};
use super::provider_error::ProviderError;
use std::collections::VecDeque;
use std::mem;

/// The limit on buffered bytes, far above the size of any real response.
const HELD_BYTES_MAX: usize = 16 << 20;

/// The limit on tool calls, because each delta is looked up by a linear search.
const CALLS_MAX: usize = 4_096;

/// The next fragment to send to the client.
#[derive(Debug)]
pub(crate) enum Fragment {
    /// Any content except tool calls.
    Content(ParsedDelta),
    /// The start of a tool call, with its arguments so far.
    Call { id: String, tool: CalledTool, arguments: String },
    /// More arguments of the open call. No other fragment comes between a call and its arguments.
    Arguments(String),
}

/// The tool calls of one stream, and the deltas queued behind them.
#[derive(Debug, Default)]
pub(crate) struct DeltaSequencer {
    /// The response's id, from which a call without an id gets one.
    pub(crate) response_id: String,
    calls: Vec<Call>,
    /// The call that is being sent to the client.
    open: Option<usize>,
    queue: VecDeque<Queued>,
    /// The size of the queued content and of all calls, since an encoder may buffer a call until it is
    /// complete.
    held_bytes: usize,
}

#[derive(Debug)]
enum Queued {
    Content(ParsedDelta),
    Call(usize),
}

#[derive(Debug, Default)]
struct Call {
    index: Option<u64>,
    id: String,
    tool: CalledTool,
    /// Empty once the call has been emitted.
    arguments: String,
    nesting: Nesting,
    is_emitted: bool,
}

impl Call {
    /// Checks whether a delta continues this call. Some providers omit `index`, or use one for all calls.
    fn is_continued_by(&self, index: Option<u64>, id: &str, name: &str) -> bool {
        let is_same = if id.is_empty() || self.id.is_empty() {
            let is_next = self.nesting.is_closed && !self.tool.name.is_empty() && name != self.tool.name;
            name.is_empty() || (index.is_some() && !is_next)
        } else {
            id == self.id
        };
        is_same && (index.is_none() || index == self.index)
    }
}

impl DeltaSequencer {
    /// Adds a delta and returns the fragments that can be sent now.
    ///
    /// # Errors
    /// A size limit is exceeded, or a delta continues a complete call.
    pub(crate) fn feed(&mut self, mut delta: ParsedDelta) -> Result<Vec<Fragment>, ProviderError> {
        let (calls, mut fragments) = (delta.tool_calls.take().unwrap_or_default(), Vec::new());
        if delta.content_bytes() > 0 {
            self.held_bytes += size_of::<Queued>() + delta.content_bytes();
            self.queue.push_back(Queued::Content(delta));
        }
        for call in calls {
            fragments.extend(self.add_call_delta(call)?);
        }
        while self.open.is_none_or(|open| self.calls[open].nesting.is_closed)
            && let Some(fragment) = self.release()
        {
            fragments.push(fragment);
        }
        if self.held_bytes > HELD_BYTES_MAX || self.calls.len() > CALLS_MAX {
            return Err(ProviderError::of_stream("the provider's tool calls are too large to reorder"));
        }
        Ok(fragments)
    }

    /// Checks whether content would pass at once and leave the state unchanged.
    pub(crate) fn is_idle(&self) -> bool {
        self.open.is_none() && self.queue.is_empty()
    }

    /// Returns the fragments that are still queued when the stream ends.
    ///
    /// # Errors
    /// A call was never given a name.
    pub(crate) fn end(&mut self) -> Result<Vec<Fragment>, ProviderError> {
        let fragments = std::iter::from_fn(|| self.release()).collect();
        if !self.queue.is_empty() {
            return Err(ProviderError::of_stream("the provider sent a tool call without a name"));
        }
        Ok(fragments)
    }

    fn add_call_delta(&mut self, delta: CallDelta) -> Result<Option<Fragment>, ProviderError> {
        let ([id, arguments], tool) =
            ([delta.id, delta.function.arguments].map(Option::unwrap_or_default), delta.function.tool);
        if id.is_empty() && tool.name.is_empty() && arguments.is_empty() {
            return Ok(None);
        }
        let number =
            self.find_continued(delta.index, &id, &tool.name).unwrap_or_else(|| self.begin(delta.index, id));
        let call = &mut self.calls[number];
        if call.nesting.is_closed && !arguments.trim().is_empty() {
            return Err(ProviderError::of_stream("the provider continued a tool call that was complete"));
        }
        call.nesting.scan(&arguments);
        self.held_bytes += arguments.len();
        if self.open == Some(number) {
            return Ok(non_empty(Some(arguments)).map(Fragment::Arguments));
        }
        if !call.is_emitted {
            if call.tool.name.is_empty() {
                self.held_bytes += tool.name.len();
                call.tool = tool;
            }
            call.arguments.push_str(&arguments);
        }
        Ok(None)
    }

    /// Finds the call that a delta continues. Without an id, only the latest call of its index can match.
    fn find_continued(&self, index: Option<u64>, id: &str, name: &str) -> Option<usize> {
        let found = self.calls.iter().rposition(|call| call.is_continued_by(index, id, name))?;
        let is_latest = self.calls[found + 1..].iter().all(|later| later.index != index);
        (is_latest || !id.is_empty()).then_some(found)
    }

    fn begin(&mut self, index: Option<u64>, id: String) -> usize {
        let number = self.calls.len();
        self.held_bytes += id.len();
        self.calls.push(Call { index, id, ..Call::default() });
        self.queue.push_back(Queued::Call(number));
        number
    }

    /// Dequeues the oldest entry, unless it is a call that has no name yet.
    fn release(&mut self) -> Option<Fragment> {
        if matches!(self.queue.front()?, Queued::Call(number) if self.calls[*number].tool.name.is_empty()) {
            return None;
        }
        Some(match self.queue.pop_front()? {
            Queued::Content(delta) => {
                self.open = None;
                self.held_bytes -= size_of::<Queued>() + delta.content_bytes();
                Fragment::Content(delta)
            }
            Queued::Call(number) => {
                let call = &mut self.calls[number];
                (self.open, call.is_emitted) = (Some(number), true);
                let (tool, arguments) = (call.tool.clone(), mem::take(&mut call.arguments));
                Fragment::Call { id: call_id(call.id.clone(), &self.response_id, number), tool, arguments }
            }
        })
    }
}

/// A scanner that finds the end of a streamed JSON object without buffering it.
#[derive(Debug, Default)]
struct Nesting {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    is_closed: bool,
}

impl Nesting {
    fn scan(&mut self, fragment: &str) {
        for byte in fragment.bytes() {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'"' => self.is_in_string = !self.is_in_string,
                _ if self.is_in_string => self.is_escaped = byte == b'\\',
                b'{' | b'[' => (self.depth, self.is_closed) = (self.depth + 1, false),
                b'}' | b']' => (self.depth, self.is_closed) = (self.depth.saturating_sub(1), self.depth <= 1),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn call(index: usize, arguments: &str) -> ParsedDelta {
        let delta =
            json!({"tool_calls": [{"index": index, "function": {"name": "f", "arguments": arguments}}]});
        serde_json::from_str(&delta.to_string()).unwrap()
    }

    #[test]
    fn call_is_queued_only_until_the_previous_one_is_complete() {
        let mut sequencer = DeltaSequencer::default();
        let deltas = [(0, r#"{"a":[{}],"b":"\"#), (1, "{"), (0, r#""}"#), (0, r#""}"#), (1, "}"), (2, "")];
        let emitted = deltas.map(|(index, arguments)| sequencer.feed(call(index, arguments)).unwrap().len());
        assert_eq!(emitted, [1, 0, 1, 2, 1, 1]);
    }

    #[test]
    fn complete_call_is_followed_by_another_name_or_an_error() {
        let mut sequencer = DeltaSequencer::default();
        sequencer.feed(call(0, "{}")).unwrap();
        let next = r#"{"tool_calls":[{"index":0,"function":{"name":"g","arguments":"{}"}}]}"#;
        let emitted = sequencer.feed(serde_json::from_str(next).unwrap()).unwrap();
        assert!(matches!(&emitted[..], [Fragment::Call { tool, .. }] if tool.name == "g"), "{emitted:?}");
        let emitted = sequencer.feed(call(0, "{}")).unwrap();
        assert!(matches!(&emitted[..], [Fragment::Call { tool, .. }] if tool.name == "f"), "{emitted:?}");
        // This may be a repeat of the same call, which must not run twice.
        sequencer.feed(call(0, "{}")).unwrap_err();
    }

    #[test]
    fn buffered_bytes_and_calls_are_limited() {
        let mut sequencer = DeltaSequencer::default();
        sequencer.feed(call(0, "{")).unwrap();
        sequencer.feed(call(1, &" ".repeat(HELD_BYTES_MAX - "f{f".len()))).unwrap();
        sequencer.feed(call(0, " ")).unwrap_err();

        let mut sequencer = DeltaSequencer::default();
        assert_eq!(
            (0..=CALLS_MAX).find(|index| sequencer.feed(call(*index, "{}")).is_err()),
            Some(CALLS_MAX)
        );
    }
}
