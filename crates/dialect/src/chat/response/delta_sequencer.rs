//! Reorders stream deltas for client APIs that allow only one open block at a time.
//!
//! OpenAI's chunks may interleave text and the fragments of several tool calls. Deltas that arrive while a
//! call's arguments are incomplete are held until the arguments are complete or the stream ends. All others
//! pass at once.

use super::message_content::non_empty;
use super::parsed::{CallDelta, ParsedDelta};
use super::provider_error::ProviderError;
use std::collections::VecDeque;
use std::mem;

/// Far more than a model writes in one answer.
const HELD_BYTES_MAX: usize = 16 << 20;

/// Each piece is looked up among all calls.
const CALLS_MAX: usize = 4_096;

/// What is told next.
#[derive(Debug)]
pub(crate) enum Fragment {
    /// Anything but calls.
    Content(ParsedDelta),
    /// A call begins, with the first of its arguments.
    Call { id: String, name: String, arguments: String },
    /// More arguments. Nothing comes between a call and these.
    Arguments(String),
}

/// The calls of one stream, and what waits for them.
#[derive(Debug, Default)]
pub(crate) struct DeltaSequencer {
    calls: Vec<Call>,
    /// The call that the client hears of now.
    open: Option<usize>,
    waiting: VecDeque<Waiting>,
    /// Of the words that wait, and of all calls: whoever tells a call may have to keep it until it is whole.
    held_bytes: usize,
}

#[derive(Debug)]
enum Waiting {
    Words(ParsedDelta),
    Call(usize),
}

#[derive(Debug, Default)]
struct Call {
    index: Option<u64>,
    id: String,
    name: String,
    /// Empty once it is told.
    arguments: String,
    nesting: Nesting,
    is_told: bool,
}

impl Call {
    /// Some providers do not number their calls, and some give all of them one number.
    fn goes_on_with(&self, index: Option<u64>, id: &str, name: &str) -> bool {
        let is_same = if id.is_empty() || self.id.is_empty() {
            let is_next = self.nesting.is_closed && !self.name.is_empty() && name != self.name;
            name.is_empty() || (index.is_some() && !is_next)
        } else {
            id == self.id
        };
        is_same && (index.is_none() || index == self.index)
    }
}

impl DeltaSequencer {
    /// Takes what an answer grows by, and gives what can be told now.
    ///
    /// # Errors
    /// Too much is held, or a call goes on after it was whole.
    pub(crate) fn feed(&mut self, mut grown: ParsedDelta) -> Result<Vec<Fragment>, ProviderError> {
        let (calls, mut pieces) = (grown.tool_calls.take().unwrap_or_default(), Vec::new());
        if grown.content_bytes() > 0 {
            self.held_bytes += size_of::<Waiting>() + grown.content_bytes();
            self.waiting.push_back(Waiting::Words(grown));
        }
        for call in calls {
            pieces.extend(self.grow(call)?);
        }
        while self.open.is_none_or(|open| self.calls[open].nesting.is_closed)
            && let Some(piece) = self.release()
        {
            pieces.push(piece);
        }
        if self.held_bytes > HELD_BYTES_MAX || self.calls.len() > CALLS_MAX {
            return Err(ProviderError::of_stream(
                "the provider's tool calls are too large to be put in order",
            ));
        }
        Ok(pieces)
    }

    /// What is still held when the stream ends.
    ///
    /// # Errors
    /// A call was never given a name.
    pub(crate) fn end(&mut self) -> Result<Vec<Fragment>, ProviderError> {
        let pieces = std::iter::from_fn(|| self.release()).collect();
        if !self.waiting.is_empty() {
            return Err(ProviderError::of_stream("the provider sent a tool call without a name"));
        }
        Ok(pieces)
    }

    fn grow(&mut self, grown: CallDelta) -> Result<Option<Fragment>, ProviderError> {
        let said = [grown.id, grown.function.name, grown.function.arguments].map(Option::unwrap_or_default);
        if said.iter().all(String::is_empty) {
            return Ok(None);
        }
        let [id, name, arguments] = said;
        let number = self.continued(grown.index, &id, &name).unwrap_or_else(|| self.begin(grown.index, id));
        let call = &mut self.calls[number];
        if call.nesting.is_closed && !arguments.trim().is_empty() {
            return Err(ProviderError::of_stream("the provider continued a tool call that was complete"));
        }
        call.nesting.follow(&arguments);
        self.held_bytes += arguments.len();
        if self.open == Some(number) {
            return Ok(non_empty(Some(arguments)).map(Fragment::Arguments));
        }
        if !call.is_told {
            if call.name.is_empty() {
                self.held_bytes += name.len();
                call.name = name;
            }
            call.arguments.push_str(&arguments);
        }
        Ok(None)
    }

    /// The call that goes on. Without an id it can only be the latest of its index.
    fn continued(&self, index: Option<u64>, id: &str, name: &str) -> Option<usize> {
        let found = self.calls.iter().rposition(|call| call.goes_on_with(index, id, name))?;
        let is_latest = self.calls[found + 1..].iter().all(|later| later.index != index);
        (is_latest || !id.is_empty()).then_some(found)
    }

    fn begin(&mut self, index: Option<u64>, id: String) -> usize {
        let number = self.calls.len();
        self.held_bytes += id.len();
        self.calls.push(Call { index, id, ..Call::default() });
        self.waiting.push_back(Waiting::Call(number));
        number
    }

    /// What has waited longest, unless it is a call whose name is still to come.
    fn release(&mut self) -> Option<Fragment> {
        if matches!(self.waiting.front()?, Waiting::Call(number) if self.calls[*number].name.is_empty()) {
            return None;
        }
        Some(match self.waiting.pop_front()? {
            Waiting::Words(grown) => {
                self.open = None;
                self.held_bytes -= size_of::<Waiting>() + grown.content_bytes();
                Fragment::Content(grown)
            }
            Waiting::Call(number) => {
                let call = &mut self.calls[number];
                (self.open, call.is_told) = (Some(number), true);
                let (name, arguments) = (call.name.clone(), mem::take(&mut call.arguments));
                Fragment::Call { id: call.id.clone(), name, arguments }
            }
        })
    }
}

/// Finds the end of a JSON object that comes in pieces, without keeping them.
#[derive(Debug, Default)]
struct Nesting {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    is_closed: bool,
}

impl Nesting {
    fn follow(&mut self, piece: &str) {
        for byte in piece.bytes() {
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
    fn a_call_waits_only_until_the_one_before_is_whole() {
        let mut sequence = DeltaSequencer::default();
        let pieces = [(0, r#"{"a":[{}],"b":"\"#), (1, "{"), (0, r#""}"#), (0, r#""}"#), (1, "}"), (2, "")];
        let told = pieces.map(|(index, arguments)| sequence.feed(call(index, arguments)).unwrap().len());
        assert_eq!(told, [1, 0, 1, 2, 1, 1]);
    }

    #[test]
    fn after_a_whole_call_comes_one_of_another_name_or_an_error() {
        let mut sequence = DeltaSequencer::default();
        sequence.feed(call(0, "{}")).unwrap();
        let next = r#"{"tool_calls":[{"index":0,"function":{"name":"g","arguments":"{}"}}]}"#;
        let told = sequence.feed(serde_json::from_str(next).unwrap()).unwrap();
        assert!(matches!(&told[..], [Fragment::Call { name, .. }] if name == "g"), "{told:?}");
        let told = sequence.feed(call(0, "{}")).unwrap();
        assert!(matches!(&told[..], [Fragment::Call { name, .. }] if name == "f"), "{told:?}");
        // It may be the same call said again, which must not be made twice.
        sequence.feed(call(0, "{}")).unwrap_err();
    }

    #[test]
    fn what_is_held_is_bounded() {
        let mut sequence = DeltaSequencer::default();
        sequence.feed(call(0, "{")).unwrap();
        sequence.feed(call(1, &" ".repeat(HELD_BYTES_MAX - "f{f".len()))).unwrap();
        sequence.feed(call(0, " ")).unwrap_err();

        let mut sequence = DeltaSequencer::default();
        assert_eq!((0..=CALLS_MAX).find(|index| sequence.feed(call(*index, "{}")).is_err()), Some(CALLS_MAX));
    }
}
