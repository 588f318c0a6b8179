//! A body that is validated once, and then read without scanning its long values again.

use super::DEPTH_MAX;
use super::borrowed_value::Node;
use super::validate::{self, Index, Span};
use crate::wire::splice::{Edit, Moved, apply_and_track_edits, apply_edits};
use bytes::Bytes;
use bytestring::ByteString;
use std::sync::Arc;

/// A request body, with an index of its long values if it is valid JSON. Cloning it copies neither.
#[derive(Clone, Debug)]
pub struct JsonBody(Content);

#[derive(Clone, Debug)]
enum Content {
    Valid { text: ByteString, index: Arc<Index> },
    Invalid(Bytes),
}

impl JsonBody {
    /// Validates and indexes a body. If it is not JSON, the function that decodes it reports why.
    #[must_use]
    pub fn new(bytes: Bytes) -> Self {
        Self::within_depth(bytes, DEPTH_MAX)
    }

    /// Does the same for a body that wraps parts of a request in further levels: a translation or a response.
    pub(crate) fn around_request(bytes: Bytes) -> Self {
        Self::within_depth(bytes, 2 * DEPTH_MAX)
    }

    fn within_depth(bytes: Bytes, depth_max: usize) -> Self {
        let valid = |text: ByteString| {
            Some(Content::Valid { index: validate::index(&text, depth_max)?.into(), text })
        };
        Self(ByteString::try_from(bytes.clone()).ok().and_then(valid).unwrap_or(Content::Invalid(bytes)))
    }

    /// Returns the body as it was given.
    #[must_use]
    pub const fn bytes(&self) -> &Bytes {
        match &self.0 {
            Content::Valid { text, .. } => text.as_bytes(),
            Content::Invalid(bytes) => bytes,
        }
    }

    /// Returns the body as text, if it is valid.
    pub(crate) fn text(&self) -> Option<&str> {
        if let Content::Valid { text, .. } = &self.0 { Some(text) } else { None }
    }

    /// Estimates the memory of the body's values as a tree, without their text. Edits do not count.
    #[must_use]
    pub fn tree_bytes(&self) -> usize {
        if let Content::Valid { index, .. } = &self.0 { index.tree_bytes } else { 0 }
    }

    /// Checks whether the body is JSON that does not nest too deeply.
    pub(crate) const fn is_valid(&self) -> bool {
        matches!(self.0, Content::Valid { .. })
    }

    /// Returns `false` only if no object has a field of this name. Fields that edits have added do not count.
    pub(crate) fn may_have_field(&self, name: &str) -> bool {
        if let Content::Valid { index, .. } = &self.0 { index.names.may_have(name) } else { true }
    }

    /// Returns the outermost value.
    pub(crate) fn root(&self) -> Node<'_> {
        match &self.0 {
            Content::Valid { text, index } => {
                let root = Node::of_text(text.trim_ascii());
                root.indexed(root.span(text.as_bytes()).start, &index.spans)
            }
            Content::Invalid(bytes) => Node::of(bytes),
        }
    }

    /// Applies edits that keep the JSON valid, and moves the index along. Without edits, nothing is copied.
    pub(crate) fn edited(&self, edits: Vec<Edit<'_>>) -> Self {
        match &self.0 {
            _ if edits.is_empty() => self.clone(),
            Content::Valid { text, index } => {
                let (text, moves) = apply_and_track_edits(text, edits);
                // A replaced value keeps its entry, so that those around it keep their counts.
                let mut start = 0;
                let spans = index.spans.iter().map(|it| {
                    let span = moved(*it, &moves).unwrap_or(Span { start, end: 0, n_inner: 0 });
                    start = span.start;
                    span
                });
                let spans = spans.collect();
                Self(Content::Valid {
                    text: text.into(),
                    index: Arc::new(Index { spans, names: index.names.clone(), ..**index }),
                })
            }
            Content::Invalid(bytes) => Self(Content::Invalid(apply_edits(bytes, edits))),
        }
    }
}

/// Returns where a value is after some edits, unless one replaced its first or its last byte.
#[inline]
fn moved(Span { start, end, n_inner }: Span, moves: &[Moved]) -> Option<Span> {
    let length = end.checked_sub(start).filter(|length| *length > 0)?;
    // Most edits are near the start of the body.
    if let Some(last) = moves.last().filter(|last| last.old.end <= start as usize) {
        let start_now = u32::try_from(last.new_end + (start as usize - last.old.end)).ok()?;
        return Some(Span { start: start_now, end: start_now.checked_add(length)?, n_inner });
    }
    let new_offset = |old: u32| {
        let old = old as usize;
        let (before, after) = moves.split_at(moves.partition_point(|it| it.old.end <= old));
        if after.first().is_some_and(|it| it.old.start <= old) {
            return None;
        }
        u32::try_from(before.last().map_or(old, |it| it.new_end + (old - it.old.end))).ok()
    };
    Some(Span { start: new_offset(start)?, end: new_offset(end - 1)?.checked_add(1)?, n_inner })
}
