//! Replaces byte ranges of a body and leaves all other bytes unchanged.

use bytes::Bytes;
use std::io::Write;
use std::ops::Range;

/// Room for what is inserted besides a model name, so that the body is copied once.
const INSERTS_BYTES: usize = 128;

/// The body with something else in these places, which stand in their order, in pieces: what stays is not copied.
#[must_use]
pub fn replace_ranges(body: &Bytes, places: impl IntoIterator<Item = (Range<usize>, Bytes)>) -> Vec<Bytes> {
    let (mut pieces, mut at) = (Vec::new(), 0);
    for (place, with) in places {
        pieces.extend([body.slice(at..place.start), with]);
        at = place.end;
    }
    pieces.push(body.slice(at..));
    pieces
}

/// A piece of JSON to put into a body.
#[derive(Clone, Debug)]
pub(crate) enum Insert<'a> {
    Text(&'a str),
    Number(u64),
    /// A field with its comma, for the front of an object that has others.
    Field(&'static str, u64),
    Literal(&'static str),
    Owned(String),
}

/// The place to replace, and what with.
pub(crate) type Edit<'a> = (Range<usize>, Insert<'a>);

/// The body with each place replaced; the very same bytes where there is none. Places do not overlap.
pub(crate) fn apply_edits(body: &Bytes, mut edits: Vec<Edit<'_>>) -> Bytes {
    if edits.is_empty() {
        return body.clone();
    }
    edits.sort_by_key(|(span, _)| span.start);
    let mut spliced = Vec::with_capacity(body.len() + INSERTS_BYTES);
    let mut at = 0;
    for (span, insert) in edits {
        spliced.extend_from_slice(&body[at..span.start]);
        insert.write(&mut spliced);
        at = span.end;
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
