//! Replaces byte ranges of a body and leaves all other bytes unchanged.

use bytes::Bytes;
use std::io::Write;
use std::ops::Range;

/// Spare capacity for insertions and a longer model name, so that the body is copied only once.
const INSERTS_BYTES: usize = 128;

/// Replaces byte ranges, which must be in ascending order. Returns chunks that share the unchanged bytes with
/// `body`.
#[must_use]
pub fn replace_ranges(
    body: &Bytes,
    replacements: impl IntoIterator<Item = (Range<usize>, Bytes)>,
) -> Vec<Bytes> {
    let (mut chunks, mut at) = (Vec::new(), 0);
    for (range, replacement) in replacements {
        chunks.extend([body.slice(at..range.start), replacement]);
        at = range.end;
    }
    chunks.push(body.slice(at..));
    chunks
}

/// A JSON fragment to insert into a body.
#[derive(Clone, Debug)]
pub(crate) enum Insert<'a> {
    Text(&'a str),
    Number(u64),
    /// A field with a trailing comma, for the start of a non-empty object.
    Field(&'static str, u64),
    Literal(&'static str),
    Owned(String),
}

/// A byte range and its replacement.
pub(crate) type Edit<'a> = (Range<usize>, Insert<'a>);

/// A range that an edit replaced, and the offset in the new body at which its replacement ends.
pub(super) struct Moved {
    pub(super) old: Range<usize>,
    pub(super) new_end: usize,
}

/// Applies edits, which must not overlap. Without edits, the body is not copied.
pub(crate) fn apply_edits(body: &Bytes, edits: Vec<Edit<'_>>) -> Bytes {
    if edits.is_empty() { body.clone() } else { apply_and_track_edits(body, edits, drop) }
}

/// Applies edits, and reports each in the order of the body.
pub(super) fn apply_and_track_edits(
    body: &[u8],
    mut edits: Vec<Edit<'_>>,
    mut track: impl FnMut(Moved),
) -> Bytes {
    edits.sort_by_key(|(span, _)| span.start);
    let mut spliced = Vec::with_capacity(body.len() + INSERTS_BYTES);
    let mut at = 0;
    for (span, insert) in edits {
        spliced.extend_from_slice(&body[at..span.start]);
        insert.write(&mut spliced);
        at = span.end;
        track(Moved { old: span, new_end: spliced.len() });
    }
    spliced.extend_from_slice(&body[at..]);
    spliced.into()
}

impl Insert<'_> {
    fn write(self, into: &mut Vec<u8>) {
        match self {
            Self::Text(text) => serde_json::to_writer(into, text).map_err(Into::into),
            Self::Number(number) => write!(into, "{number}"),
            Self::Field(field, number) => write!(into, r#""{field}":{number},"#),
            Self::Literal(literal) => into.write_all(literal.as_bytes()),
            Self::Owned(text) => into.write_all(text.as_bytes()),
        }
        .expect("writing to memory does not fail");
    }
}
