//! A body that is validated once, and then read without scanning its long values again.

use super::DEPTH_MAX;
use super::borrowed_value::Node;
use super::validate::{self, Span};
use crate::wire::splice::{Edit, Moved, apply_and_track_edits};
use bytes::Bytes;
use std::sync::Arc;

/// A request body, with an index of its long values if it is valid JSON. Cloning it copies neither.
#[derive(Clone, Debug)]
pub struct JsonBody {
    bytes: Bytes,
    spans: Option<Arc<[Span]>>,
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
        let spans = simdutf8::basic::from_utf8(&bytes).ok().and_then(|text| validate::index(text, depth_max));
        Self { spans: spans.map(Arc::from), bytes }
    }

    /// Returns the body as it was given.
    #[must_use]
    pub const fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the memory of the index. It is a small part of an ordinary body, and up to three times a nested one.
    #[must_use]
    pub fn index_bytes(&self) -> usize {
        self.spans.as_deref().map_or(0, size_of_val)
    }

    /// Checks whether the body is JSON that does not nest too deeply.
    pub(crate) const fn is_valid(&self) -> bool {
        self.spans.is_some()
    }

    /// Returns the outermost value.
    pub(crate) fn root(&self) -> Node<'_> {
        let root = Node::of(&self.bytes);
        self.spans.as_ref().map_or(root, |spans| root.indexed(root.span(&self.bytes).start, spans))
    }

    /// Applies edits that keep the JSON valid, and moves the index along. Without edits, nothing is copied.
    pub(crate) fn edited(&self, edits: Vec<Edit<'_>>) -> Self {
        if edits.is_empty() {
            return self.clone();
        }
        let mut moves = Vec::with_capacity(edits.len());
        let bytes = apply_and_track_edits(&self.bytes, edits, |moved| moves.push(moved));
        let spans = self.spans.as_ref().map(|all| all.iter().filter_map(|it| moved(*it, &moves)).collect());
        Self { bytes, spans }
    }
}

/// Returns where a value is after some edits, unless one replaced its first or its last byte.
fn moved(Span { start, end }: Span, moves: &[Moved]) -> Option<Span> {
    let new_offset = |old: u32| {
        let old = old as usize;
        let (before, after) = moves.split_at(moves.partition_point(|it| it.old.end <= old));
        if after.first().is_some_and(|it| it.old.start <= old) {
            return None;
        }
        u32::try_from(before.last().map_or(old, |it| it.new_end + (old - it.old.end))).ok()
    };
    Some(Span { start: new_offset(start)?, end: new_offset(end - 1)?.checked_add(1)? })
}
