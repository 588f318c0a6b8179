//! Replaces byte ranges of a body and leaves all other bytes unchanged.

use bytes::Bytes;
use std::borrow::Cow;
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
pub(crate) fn apply_edits(body: &Bytes, mut edits: Vec<Edit<'_>>) -> Bytes {
    if edits.is_empty() {
        return body.clone();
    }
    edits.sort_by_key(|(span, _)| span.start);
    let (mut spliced, mut at) = (Vec::with_capacity(body.len() + INSERTS_BYTES), 0);
    for (span, insert) in edits {
        spliced.extend_from_slice(&body[at..span.start]);
        spliced.extend_from_slice(insert.into_text().as_bytes());
        at = span.end;
    }
    spliced.extend_from_slice(&body[at..]);
    spliced.into()
}

/// Does the same for text, which then needs no new check of its encoding. Reports each edit in the order of the body.
pub(super) fn apply_and_track_edits(body: &str, mut edits: Vec<Edit<'_>>) -> (String, Vec<Moved>) {
    edits.sort_by_key(|(span, _)| span.start);
    let (mut spliced, mut at) = (String::with_capacity(body.len() + INSERTS_BYTES), 0);
    let mut moves = Vec::with_capacity(edits.len());
    for (span, insert) in edits {
        spliced.push_str(&body[at..span.start]);
        spliced.push_str(&insert.into_text());
        at = span.end;
        moves.push(Moved { old: span, new_end: spliced.len() });
    }
    spliced.push_str(&body[at..]);
    (spliced, moves)
}

impl Insert<'_> {
    fn into_text(self) -> Cow<'static, str> {
        match self {
            Self::Text(text) => serde_json::to_string(text).expect("a string always serialises").into(),
            Self::Number(number) => number.to_string().into(),
            Self::Field(field, number) => format!(r#""{field}":{number},"#).into(),
            Self::Literal(literal) => literal.into(),
            Self::Owned(text) => text.into(),
        }
    }
}
