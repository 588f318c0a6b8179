//! Splits, reads and writes server-sent events.

use super::byte_masks::Block;
use bytes::BytesMut;
use serde::Serialize;
use std::borrow::Cow;

/// The event that ends a stream in OpenAI's format.
pub const DONE: &[u8] = b"data: [DONE]\n\n";

pub(super) const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// A scanner that finds event boundaries in a stream that arrives in arbitrary chunks. Lines end with LF,
/// CRLF or CR.
#[derive(Debug, Default)]
pub(crate) struct Splitter {
    at: State,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    /// At the start of a line, where a line terminator ends the event.
    #[default]
    LineStart,
    InLine,
    /// After a CR, which an LF may still follow.
    AfterCr {
        blank: bool,
    },
}

impl Splitter {
    /// Returns the end offset of the first event in `bytes`. The input must continue where the last call
    /// stopped: at the offset it returned, or after all its bytes if it returned `None`.
    #[inline]
    pub(crate) fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        let usual = if matches!(self.at, State::LineStart) { end_of_usual_event(bytes) } else { None };
        usual.or_else(|| self.find_end_by_lines(bytes))
    }

    fn find_end_by_lines(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut at = 0;
        loop {
            let rest = &bytes[at..];
            let first = *rest.first()?;
            match (self.at, first) {
                (State::AfterCr { blank }, _) => {
                    at += usize::from(first == b'\n');
                    self.at = State::LineStart;
                    if blank {
                        return Some(at);
                    }
                }
                (State::LineStart, b'\n') => return Some(at + 1),
                (State::LineStart, b'\r') => {
                    at += 1;
                    self.at = State::AfterCr { blank: true };
                }
                (State::LineStart | State::InLine, _) => {
                    self.at = State::InLine;
                    let end = memchr::memchr2(b'\n', b'\r', rest)?;
                    self.at =
                        if rest[end] == b'\n' { State::LineStart } else { State::AfterCr { blank: false } };
                    at += end + 1;
                }
            }
        }
    }

    /// Checks whether an event is complete, and [`Self::find_end`] only awaits a possible LF after its last
    /// CR.
    pub(crate) const fn is_at_an_end(&self) -> bool {
        matches!(self.at, State::AfterCr { blank: true })
    }
}

/// Returns the end of an event that is complete and has no CR near it, without splitting it into lines.
#[inline]
fn end_of_usual_event(bytes: &[u8]) -> Option<usize> {
    let (mut at, mut starts_line) = (0, 1);
    while at < bytes.len() {
        let block: Block = Block::of(&bytes[at..]);
        if block.contains(b'\r') {
            return None;
        }
        let line_ends = block.equal(b'\n');
        let blank_lines = line_ends & (line_ends << 1 | starts_line);
        if blank_lines != 0 {
            return Some(at + blank_lines.trailing_zeros() as usize + 1);
        }
        (at, starts_line) = (at + u64::BITS as usize, line_ends >> (u64::BITS - 1));
    }
    None
}

/// Returns the length of the first line. Most lines are too short to repay a call of `memchr2`.
#[inline]
fn line_length(bytes: &[u8]) -> usize {
    let (lanes, rest) = bytes.as_chunks::<16>();
    for (number, lane) in lanes.iter().enumerate() {
        let ends = Block::<1>::of(lane).either(b'\n', b'\r');
        if ends != 0 {
            return number * lane.len() + ends.trailing_zeros() as usize;
        }
    }
    bytes.len() - rest.len() + rest.iter().take_while(|byte| !matches!(byte, b'\n' | b'\r')).count()
}

/// Returns the whole of an event whose start is buffered, and empties the buffer. Most events arrive whole.
#[inline]
pub(crate) fn join_buffered(buffer: &mut BytesMut, end: &[u8]) -> Option<BytesMut> {
    (!buffer.is_empty()).then(|| {
        buffer.extend_from_slice(end);
        std::mem::take(buffer)
    })
}

/// A parsed event.
#[derive(Debug, Default)]
pub(crate) struct Event<'a> {
    /// The joined `data` lines, or `None` if there are none.
    pub(crate) data: Option<Cow<'a, [u8]>>,
    /// Whether the event's type is `error`.
    pub(crate) is_error: bool,
}

impl<'a> Event<'a> {
    pub(crate) fn read(block: &'a [u8]) -> Self {
        let mut event = Self::default();
        lines(block.trim_prefix(BYTE_ORDER_MARK)).for_each(|line| event.read_line(line));
        event
    }

    fn read_line(&mut self, line: &'a [u8]) {
        if let Some(value) = field(line, b"data") {
            match &mut self.data {
                None => self.data = Some(Cow::Borrowed(value)),
                Some(data) => {
                    data.to_mut().push(b'\n');
                    data.to_mut().extend_from_slice(value);
                }
            }
        } else if field(line, b"event").is_some_and(|name| name == b"error") {
            self.is_error = true;
        }
    }
}

/// Returns the lines of an event that are not empty, without their terminators.
#[inline]
pub(crate) fn lines(mut rest: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        rest = &rest[rest.iter().position(|byte| !matches!(byte, b'\n' | b'\r'))?..];
        let line;
        (line, rest) = rest.split_at(line_length(rest));
        Some(line)
    })
}

/// Returns the type of an event that begins with it, as the events of Anthropic and OpenAI do.
#[inline]
pub(crate) fn leading_type(event: &[u8]) -> Option<&[u8]> {
    lines(event.strip_prefix(b"event: ")?).next()
}

/// Writes a `data` line without a line terminator.
pub(crate) fn write_data(data: &impl Serialize, into: &mut Vec<u8>) {
    into.extend_from_slice(b"data: ");
    let start = into.len();
    serde_json::to_writer(&mut *into, data).expect("strings and numbers always serialise");
    join_lines(&mut into[start..]);
}

/// Replaces line breaks with spaces. Raw JSON values may contain them, but only between tokens.
fn join_lines(json: &mut [u8]) {
    let first = memchr::memchr2(b'\n', b'\r', json).unwrap_or(json.len());
    for byte in json[first..].iter_mut().filter(|byte| matches!(byte, b'\n' | b'\r')) {
        *byte = b' ';
    }
}

/// Checks whether an event consists only of comments and blank lines, as a keep-alive does.
pub(crate) fn is_comment(block: &[u8]) -> bool {
    !block.first().is_some_and(u8::is_ascii_alphabetic) && lines(block).all(|line| line.starts_with(b":"))
}

/// Returns the value of `line` if its field is `name`, without the optional space after the colon.
pub(super) fn field<'a>(line: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    let rest = line.strip_prefix(name)?;
    if rest.is_empty() {
        return Some(rest);
    }
    let value = rest.strip_prefix(b":")?;
    Some(value.trim_prefix(b" "))
}

/// Writes an event with `data` serialised as JSON.
pub(crate) fn write_event(data: &impl Serialize, into: &mut Vec<u8>) {
    write_data(data, into);
    into.extend_from_slice(b"\n\n");
}

/// Writes an event whose `data` is already JSON.
pub(crate) fn write_json_event(data: &[u8], into: &mut Vec<u8>) {
    into.extend_from_slice(b"data: ");
    let start = into.len();
    into.extend_from_slice(data);
    join_lines(&mut into[start..]);
    into.extend_from_slice(b"\n\n");
}

/// Writes a comment that keeps the connection alive.
pub(crate) fn write_keep_alive(into: &mut Vec<u8>) {
    into.extend_from_slice(b": waiting\n\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(stream: &str) -> Vec<&str> {
        let (mut splitter, mut start, mut events) = (Splitter::default(), 0, Vec::new());
        while let Some(length) = splitter.find_end(&stream.as_bytes()[start..]) {
            events.push(&stream[start..start + length]);
            start += length;
        }
        events.push(&stream[start..]);
        events
    }

    #[test]
    fn an_event_ends_with_a_blank_line_of_any_kind() {
        assert_eq!(split("data: a\n\ndata: b\n\n"), ["data: a\n\n", "data: b\n\n", ""]);
        assert_eq!(split("data: a\r\n\r\ndata: b"), ["data: a\r\n\r\n", "data: b"]);
        assert_eq!(split("data: a\r\rdata: b\r\r"), ["data: a\r\r", "data: b\r\r"]);
        assert_eq!(split("data: a\ndata: b\n\n\n"), ["data: a\ndata: b\n\n", "\n", ""]);
    }

    #[test]
    fn data_lines_are_joined_and_comments_skipped() {
        let data = |block: &'static str| Event::read(block.as_bytes()).data.map(Cow::into_owned);
        assert_eq!(data(": waiting\n\n"), None);
        assert_eq!(data("data: a\n: b\ndata:c\r\nid: 1\n\n").unwrap(), b"a\nc");
        assert_eq!(data("\u{feff}data: a\n\n").unwrap(), b"a");
        assert_eq!(data("data\n\n").unwrap(), b"");
        assert_eq!(data("database: a\n\n"), None);
        assert!(Event::read(b"event: error\ndata: {}\n\n").is_error);
        assert!(is_comment(b": a\r\n:b\n\n") && is_comment(b"\n"));
        assert!(!is_comment(b": a\noriginal: event: ping\n\n") && !is_comment(b"data: a\n\n"));
    }

    proptest::proptest! {
        #[test]
        fn blocks_and_lines_give_the_same_ends(text in "(a{0,70}(\n|\n|\n\n|\n\n|\r|\r\n)){0,5}a{0,20}") {
            for bytes in (0..text.len()).map(|start| &text.as_bytes()[start..]) {
                assert_eq!(Splitter::default().find_end(bytes), Splitter::default().find_end_by_lines(bytes));
                assert_eq!(line_length(bytes), memchr::memchr2(b'\n', b'\r', bytes).unwrap_or(bytes.len()));
            }
        }
    }
}
