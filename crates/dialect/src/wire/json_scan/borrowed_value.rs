//! A borrowed JSON value that is inspected without decoding it.

use super::validate::{INDEXED_BYTES_MIN, Span};
use super::{decode_string, end_of_any_string, end_of_plain_string, end_of_value, plain_text, span_of};
use quorate_raw_json::RawValue;
use std::borrow::Cow;
use std::ops::Range;

/// One value of a text that is known to be valid JSON.
///
/// Accessors never fail: a value of another type has no fields, no text and no number.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Node<'a> {
    raw: &'a str,
    index: Option<Index<'a>>,
    /// Whether the value is known to be a string without escapes.
    is_plain: bool,
}

/// A value's place in the index of its body.
#[derive(Clone, Copy, Debug)]
struct Index<'a> {
    /// The value's offset in the body.
    offset: usize,
    /// The long values inside it, perhaps among others.
    spans: &'a [Span],
}

impl Default for Node<'_> {
    fn default() -> Self {
        Self::of_text("null")
    }
}

impl<'a> Node<'a> {
    /// Wraps a whole body. A body that is not UTF-8 reads as `null`.
    pub(crate) fn of(body: &'a [u8]) -> Self {
        Self::of_text(simdutf8::basic::from_utf8(body).unwrap_or("null").trim_ascii())
    }

    /// Wraps the text of a value.
    pub(crate) const fn of_text(raw: &'a str) -> Self {
        Self { raw, index: None, is_plain: false }
    }

    pub(super) const fn indexed(self, offset: usize, spans: &'a [Span]) -> Self {
        Self { index: Some(Index { offset, spans }), ..self }
    }

    pub(super) const fn is_indexed(self) -> bool {
        self.index.is_some()
    }

    /// Wraps a value. It keeps this one's index if it was borrowed from this one.
    pub(crate) fn inner(self, value: &'a RawValue) -> Self {
        let raw = value.get();
        let start = raw.as_ptr().addr().wrapping_sub(self.raw.as_ptr().addr());
        let index = self.index.filter(|_| start < self.raw.len()).map(|Index { offset, spans }| {
            let (offset, spans) = (offset + start, if raw.len() < INDEXED_BYTES_MIN { &[] } else { spans });
            let spans = &spans[spans.partition_point(|span| (span.start as usize) < offset)..];
            Index { offset, spans }.take_value_at(offset).1
        });
        Self { raw, index, is_plain: false }
    }

    /// Returns the value as it is written.
    pub(crate) const fn raw(self) -> &'a str {
        self.raw
    }

    /// Returns the byte range of the value in the body it was read from.
    pub(crate) fn span(self, body: &[u8]) -> Range<usize> {
        span_of(self.raw, body)
    }

    pub(crate) fn is_object(self) -> bool {
        self.raw.starts_with('{')
    }

    pub(crate) fn is_list(self) -> bool {
        self.raw.starts_with('[')
    }

    pub(crate) fn is_null(self) -> bool {
        self.raw == "null"
    }

    /// Checks whether the value switches something on: it is not `null`, `false` or an empty list.
    pub(crate) fn is_set(self) -> bool {
        !self.is_null() && self.raw != "false" && self.items().next().is_some()
    }

    /// Returns the fields of an object in their order, duplicates included.
    pub(crate) fn fields(self) -> impl Iterator<Item = (Cow<'a, str>, Self)> {
        let mut children = if self.is_object() { self } else { Self::of_text("") }.children();
        std::iter::from_fn(move || {
            Some((children.next_name()?.text().unwrap_or_default(), children.next_value()?))
        })
    }

    /// Returns every value of the field `name` that is not `null`.
    ///
    /// Parsers differ in which of two duplicates they take, so callers consider all of them.
    pub(crate) fn all(self, name: &str) -> impl Iterator<Item = Self> {
        self.fields().filter(move |(key, value)| key == name && !value.is_null()).map(|(_, value)| value)
    }

    /// Returns the value of the field `name` if the object has it exactly once and it is not `null`.
    pub(crate) fn get(self, name: &str) -> Option<Self> {
        let mut values = self.fields().filter(|(key, _)| key == name);
        values.next().map(|(_, value)| value).filter(|value| !value.is_null() && values.next().is_none())
    }

    /// Returns the items of a list. Any other value but `null` counts as a list of one, as in Google's APIs.
    pub(crate) fn items(self) -> impl Iterator<Item = Self> {
        let (mut only, mut children) = if self.is_list() {
            (None, self.children())
        } else {
            (Some(self).filter(|it| !it.is_null() && !it.raw.is_empty()), Self::of_text("").children())
        };
        std::iter::from_fn(move || only.take().or_else(|| children.next_value()))
    }

    /// Returns [`Self::items`] in reverse. In an indexed list of objects, it visits only those that are taken.
    pub(crate) fn items_reversed(self) -> impl Iterator<Item = Self> {
        let (mut unread, mut n_read, mut rest) = (self.raw.strip_suffix(']'), 0, None);
        std::iter::from_fn(move || {
            if let Some(items) = unread.take()
                && let Some(item) = self.object_ending(items)
            {
                let before = items[..item.span(items.as_bytes()).start].trim_ascii_end();
                (unread, n_read) = (before.strip_suffix(','), n_read + 1);
                rest = unread.is_none().then(Vec::new);
                return Some(item);
            }
            let earlier = || {
                let mut all: Vec<_> = self.items().collect();
                all.truncate(all.len().saturating_sub(n_read));
                all
            };
            rest.get_or_insert_with(earlier).pop()
        })
    }

    /// Returns the object with which a beginning of this indexed list ends.
    fn object_ending(self, items: &'a str) -> Option<Self> {
        let (Index { offset, spans }, items) = (self.index?, items.trim_ascii_end());
        let end = offset + items.len();
        let spans = &spans[..spans.partition_point(|span| (span.start as usize) < end)];
        // A short object has no span. At most one end of a text is a valid object.
        let near = items.len().saturating_sub(INDEXED_BYTES_MIN)..items.len();
        let mut ends = near.filter(|at| items.as_bytes()[*at] == b'{').map(|at| &items[at..]);
        if let Some(short) = ends.find(|end| serde_json::from_str::<&RawValue>(end).is_ok()) {
            return Some(Self::of_text(short));
        }
        let own = spans.iter().rposition(|span| span.end as usize == end)?;
        let start = spans[own].start as usize;
        Some(Self::of_text(items.get(start.checked_sub(offset)?..)?).indexed(start, &spans[own + 1..]))
    }

    /// Starts to read the content of a list or an object.
    pub(super) const fn children(self) -> Children<'a> {
        Children { parent: self, at: 1 }
    }

    /// Decodes a string.
    #[inline]
    pub(crate) fn text(self) -> Option<Cow<'a, str>> {
        if self.is_plain { self.plain_text().map(Cow::Borrowed) } else { decode_string(self.raw) }
    }

    /// Returns the content of a string without escapes.
    #[inline]
    pub(super) fn plain_text(self) -> Option<&'a str> {
        if self.is_plain { self.raw.get(1..self.raw.len() - 1) } else { plain_text(self.raw) }
    }

    /// Decodes the string in the field `name`, under the conditions of [`Node::get`].
    pub(crate) fn text_at(self, name: &str) -> Option<Cow<'a, str>> {
        self.get(name)?.text()
    }

    /// Decodes a non-negative integer.
    pub(crate) fn count(self) -> Option<u64> {
        self.raw.parse().ok()
    }
}

/// A cursor in a list or an object.
pub(super) struct Children<'a> {
    parent: Node<'a>,
    at: usize,
}

impl<'a> Children<'a> {
    /// Returns the name of the next field, as a JSON string.
    #[inline]
    pub(super) fn next_name(&mut self) -> Option<Node<'a>> {
        let (start, bytes) = (self.next_start()?, self.parent.raw.as_bytes());
        if bytes[start] != b'"' {
            return None;
        }
        let plain_end = end_of_plain_string(bytes, start);
        self.at = plain_end.unwrap_or_else(|| end_of_any_string(bytes, start)) + 1;
        Some(Node { raw: self.parent.raw.get(start..self.at)?, index: None, is_plain: plain_end.is_some() })
    }

    /// Returns the next item, or the value of the field whose name was just read.
    #[inline]
    pub(super) fn next_value(&mut self) -> Option<Node<'a>> {
        let (start, bytes) = (self.next_start()?, self.parent.raw.as_bytes());
        if bytes[start] == b'"'
            && let Some(quote) = end_of_plain_string(bytes, start)
        {
            self.at = quote + 1;
            return Some(Node { raw: self.parent.raw.get(start..self.at)?, index: None, is_plain: true });
        }
        if matches!(bytes[start], b']' | b'}') { None } else { self.value_at(start) }
    }

    fn value_at(&mut self, start: usize) -> Option<Node<'a>> {
        let (length, index) = match &mut self.parent.index {
            None => (None, None),
            Some(index) => {
                let (length, inner) = index.take_value_at(index.offset + start);
                (length, Some(inner))
            }
        };
        self.at = length.map_or_else(|| end_of_value(self.parent.raw.as_bytes(), start), |it| start + it);
        let raw = self.parent.raw.get(start..self.at).filter(|raw| !raw.is_empty())?;
        Some(Node { raw, index, is_plain: false })
    }

    #[inline]
    fn next_start(&self) -> Option<usize> {
        let is_token = |byte: &u8| !matches!(byte, b',' | b':' | ..=b' ');
        Some(self.at + self.parent.raw.as_bytes().get(self.at..)?.iter().position(is_token)?)
    }
}

impl Index<'_> {
    /// Drops the spans up to the end of the value at an offset. Returns its length if that is known, and its index.
    #[inline]
    fn take_value_at(&mut self, offset: usize) -> (Option<usize>, Self) {
        while let Some((span, rest)) = self.spans.split_first() {
            if span.start as usize == offset && span.end > 0 {
                let spans;
                (spans, self.spans) = rest.split_at(rest.len().min(span.n_inner as usize));
                return (Some((span.end - span.start) as usize), Self { offset, spans });
            } else if span.start as usize > offset {
                break;
            }
            self.spans = rest;
        }
        (None, Self { offset, spans: self.spans })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn items(json: &str) -> Vec<&str> {
        Node::of(json.as_bytes()).items().map(Node::raw).collect()
    }

    #[test]
    fn a_list_yields_its_items_and_another_value_yields_itself() {
        assert_eq!(
            items(r#" [ 1 ,"a,]" , {"b":[2]},[], null ] "#),
            ["1", r#""a,]""#, r#"{"b":[2]}"#, "[]", "null"]
        );
        assert_eq!(items(r#"{"a":1}"#), [r#"{"a":1}"#]);
        assert_eq!(items("[ ]"), [""; 0]);
        assert_eq!(items("null"), [""; 0]);
    }

    #[test]
    fn a_duplicate_field_has_no_single_value() {
        let node = Node::of(br#"{"a":1,"\u0061":2,"b":"\u0078","c":null}"#);
        assert!(node.get("a").is_none());
        assert_eq!(node.all("a").filter_map(Node::count).collect::<Vec<_>>(), [1, 2]);
        assert_eq!(node.text_at("b").as_deref(), Some("x"));
        assert!(node.get("c").is_none());
    }
}
