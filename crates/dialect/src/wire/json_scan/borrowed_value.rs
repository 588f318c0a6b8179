//! A borrowed JSON value that is inspected without decoding it.

use super::{end_of_value, fields, span_of, text};
use std::borrow::Cow;
use std::ops::Range;

/// One value of a text that is known to be valid JSON.
///
/// Accessors never fail: a value of another type has no fields, no text and no number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Node<'a>(&'a str);

impl<'a> Node<'a> {
    /// Wraps a whole body. A body that is not UTF-8 reads as `null`.
    pub(crate) fn of(body: &'a [u8]) -> Self {
        Self(std::str::from_utf8(body).unwrap_or("null").trim_ascii())
    }

    /// Wraps the text of a value.
    pub(crate) const fn of_text(text: &'a str) -> Self {
        Self(text)
    }

    /// Returns the value as it is written.
    pub(crate) const fn raw(self) -> &'a str {
        self.0
    }

    /// Returns the byte range of the value in the body it was read from.
    pub(crate) fn span(self, body: &[u8]) -> Range<usize> {
        span_of(self.0, body)
    }

    pub(crate) fn is_object(self) -> bool {
        self.0.starts_with('{')
    }

    pub(crate) fn is_list(self) -> bool {
        self.0.starts_with('[')
    }

    pub(crate) fn is_null(self) -> bool {
        self.0 == "null"
    }

    /// Checks whether the value switches something on: it is not `null`, `false` or an empty list.
    pub(crate) fn is_set(self) -> bool {
        !self.is_null() && self.0 != "false" && self.items().next().is_some()
    }

    /// Returns the fields of an object in their order, duplicates included.
    pub(crate) fn fields(self) -> impl Iterator<Item = (Cow<'a, str>, Self)> {
        let spans = if self.is_object() { fields(self.0.as_bytes()) } else { Vec::new() };
        spans.into_iter().map(move |field| (text(self.0[field.name].as_bytes()), Self(&self.0[field.value])))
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
        let bytes = self.0.as_bytes();
        let mut at = if self.is_null() { bytes.len() } else { usize::from(self.is_list()) };
        std::iter::from_fn(move || {
            let is_separator = |byte: &&u8| byte.is_ascii_whitespace() || **byte == b',';
            let start = at + bytes.get(at..)?.iter().take_while(is_separator).count();
            at = end_of_value(bytes, start);
            (at > start).then(|| Self(&self.0[start..at]))
        })
    }

    /// Decodes a string.
    pub(crate) fn text(self) -> Option<Cow<'a, str>> {
        let borrowed = serde_json::from_str(self.0).map(Cow::Borrowed);
        borrowed.or_else(|_| serde_json::from_str(self.0).map(Cow::Owned)).ok()
    }

    /// Decodes the string in the field `name`, under the conditions of [`Node::get`].
    pub(crate) fn text_at(self, name: &str) -> Option<Cow<'a, str>> {
        self.get(name)?.text()
    }

    /// Decodes a non-negative integer.
    pub(crate) fn count(self) -> Option<u64> {
        self.0.parse().ok()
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
        assert_eq!(node.get("a"), None);
        assert_eq!(node.all("a").filter_map(Node::count).collect::<Vec<_>>(), [1, 2]);
        assert_eq!(node.text_at("b").as_deref(), Some("x"));
        assert_eq!(node.get("c"), None);
    }
}
