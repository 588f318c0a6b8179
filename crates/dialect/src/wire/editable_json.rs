//! An editable JSON value. It is parsed one level at a time, and what is not edited keeps its bytes.

use super::json_scan::borrowed_value::Node;
use bytes::Bytes;
use std::borrow::Cow;
use std::fmt::{self, Write};

/// A value of a text that is known to be valid JSON.
///
/// Accessors never fail: a value of another type has no fields, no items and no text.
#[derive(Clone, Debug)]
pub(crate) struct Json<'a> {
    raw: Raw<'a>,
    /// The fields of an object or the nameless items of a list, once they have been read.
    children: Option<Vec<(Cow<'a, str>, Self)>>,
    is_edited: bool,
}

#[derive(Clone, Debug)]
enum Raw<'a> {
    Borrowed(Node<'a>),
    Owned(String),
}

impl<'a> Json<'a> {
    pub(crate) fn of(body: &'a [u8]) -> Self {
        Self::of_node(Node::of(body))
    }

    pub(crate) const fn of_node(node: Node<'a>) -> Self {
        Self::unedited(Raw::Borrowed(node))
    }

    const fn unedited(raw: Raw<'a>) -> Self {
        Self { raw, children: None, is_edited: false }
    }

    /// Creates a value from JSON text.
    pub(crate) fn literal(raw: impl Into<Cow<'a, str>>) -> Self {
        let raw = match raw.into() {
            Cow::Borrowed(text) => Raw::Borrowed(Node::of_text(text)),
            Cow::Owned(text) => Raw::Owned(text),
        };
        Self { is_edited: true, ..Self::unedited(raw) }
    }

    pub(crate) fn string(text: &str) -> Self {
        Self::literal(serde_json::Value::from(text).to_string())
    }

    pub(crate) fn object<const N: usize>(fields: [(&'static str, Self); N]) -> Self {
        let fields = fields.into_iter().map(|(name, value)| (name.into(), value));
        Self { children: Some(fields.collect()), ..Self::literal("{}") }
    }

    pub(crate) fn list(items: impl IntoIterator<Item = Self>) -> Self {
        let items = items.into_iter().map(|item| (Cow::default(), item));
        Self { children: Some(items.collect()), ..Self::literal("[]") }
    }

    pub(crate) fn is_object(&self) -> bool {
        self.raw().starts_with('{')
    }

    pub(crate) fn is_list(&self) -> bool {
        self.raw().starts_with('[')
    }

    /// Returns the value as it was written before any edit.
    pub(crate) fn raw(&self) -> &str {
        match &self.raw {
            Raw::Borrowed(node) => node.raw(),
            Raw::Owned(text) => text,
        }
    }

    /// Decodes a string.
    pub(crate) fn text(&self) -> Option<Cow<'_, str>> {
        Node::of_text(self.raw()).text()
    }

    fn children(&mut self) -> &mut Vec<(Cow<'a, str>, Self)> {
        self.children.get_or_insert_with(|| match &self.raw {
            Raw::Borrowed(node) => split(*node).map(|(name, value)| (name, Self::of_node(value))).collect(),
            Raw::Owned(text) => split(Node::of_text(text))
                .map(|(name, it)| (name.into_owned().into(), Self::unedited(Raw::Owned(it.raw().to_owned()))))
                .collect(),
        })
    }

    /// Returns the items of a list, or the values of an object.
    pub(crate) fn items(&mut self) -> impl DoubleEndedIterator<Item = &mut Self> {
        self.children().iter_mut().map(|(_, value)| value)
    }

    pub(crate) fn is_empty(&mut self) -> bool {
        self.children().is_empty()
    }

    /// Returns the names of an object's fields.
    pub(crate) fn names(&mut self) -> impl Iterator<Item = &str> {
        self.children().iter().map(|(name, _)| &**name)
    }

    /// Returns a field, unless it is missing or `null`.
    pub(crate) fn get(&mut self, name: &str) -> Option<&mut Self> {
        let field = self.children().iter_mut().find(|(key, value)| key == name && value.raw() != "null");
        field.map(|(_, value)| value)
    }

    /// Returns the value at a path of field names, outermost first.
    pub(crate) fn at(&mut self, path: &[&str]) -> Option<&mut Self> {
        path.iter().try_fold(self, |object, name| object.get(name))
    }

    /// Returns the items of the list in a field.
    pub(crate) fn items_of(&mut self, name: &str) -> impl DoubleEndedIterator<Item = &mut Self> {
        self.get(name).filter(|list| list.is_list()).map(Self::items).into_iter().flatten()
    }

    pub(crate) fn text_at(&mut self, name: &str) -> Option<String> {
        self.get(name)?.text().map(Cow::into_owned)
    }

    /// Checks whether a field is the string `text`.
    pub(crate) fn is(&mut self, name: &str, text: &str) -> bool {
        self.get(name).is_some_and(|value| value.text().as_deref() == Some(text))
    }

    /// Sets a field of an object. An existing field keeps its position.
    pub(crate) fn set(&mut self, name: impl Into<Cow<'a, str>>, value: Self) {
        if self.is_object() {
            let name = name.into();
            let position = self.names().position(|key| key == name);
            self.remove(&name);
            let position = position.unwrap_or(self.children().len());
            self.children().insert(position, (name, value));
            self.is_edited = true;
        }
    }

    /// Appends items to the list in a field, which is created if it is missing.
    pub(crate) fn append_to(&mut self, name: &'static str, items: impl IntoIterator<Item = Self>) {
        let mut all: Vec<_> = self.items_of(name).map(|item| item.clone()).collect();
        all.extend(items);
        self.set(name, Self::list(all));
    }

    /// Removes a field with all its duplicates, and returns it.
    pub(crate) fn remove(&mut self, name: &str) -> Option<Self> {
        let removed: Vec<_> = self.children().extract_if(.., |(key, _)| key == name).collect();
        self.is_edited |= !removed.is_empty();
        removed.into_iter().map(|(_, value)| value).find(|value| value.raw() != "null")
    }

    /// Removes the items of a list that `keeps` rejects. Returns whether there were any.
    pub(crate) fn retain(&mut self, mut keeps: impl FnMut(&mut Self) -> bool) -> bool {
        let before = self.children().len();
        self.children().retain_mut(|(_, item)| keeps(item));
        let has_removed = self.children().len() < before;
        self.is_edited |= has_removed;
        has_removed
    }

    fn is_changed(&self) -> bool {
        self.is_edited || self.children.iter().flatten().any(|(_, child)| child.is_changed())
    }

    /// Returns the JSON text if anything was edited.
    pub(crate) fn edited(&self) -> Option<Bytes> {
        self.is_changed().then(|| {
            let mut text = String::with_capacity(self.raw().len() + 256);
            write!(text, "{self}").expect("writing to memory does not fail");
            text.into()
        })
    }
}

fn split(node: Node<'_>) -> impl Iterator<Item = (Cow<'_, str>, Node<'_>)> {
    let items = node.is_list().then(|| node.items().map(|item| (Cow::default(), item)));
    node.fields().chain(items.into_iter().flatten())
}

impl fmt::Display for Json<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_container = self.is_object() || self.is_list();
        let Some(children) = self.children.as_ref().filter(|_| is_container && self.is_changed()) else {
            return f.write_str(self.raw());
        };
        f.write_char(if self.is_object() { '{' } else { '[' })?;
        for (index, (name, value)) in children.iter().enumerate() {
            if index > 0 {
                f.write_char(',')?;
            }
            if self.is_object() {
                write!(f, "{}:", serde_json::Value::from(&**name))?;
            }
            value.fmt(f)?;
        }
        f.write_char(if self.is_object() { '}' } else { ']' })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_edits_nothing() {
        let mut json = Json::of(br#" {"a": [1, {"b": "\u0078"}], "c": null} "#);
        assert!(json.items_of("a").any(|item| item.is("b", "x")));
        assert!(json.get("c").is_none() && json.remove("d").is_none());
        assert_eq!(json.edited(), None);
    }

    #[test]
    fn only_the_path_to_an_edit_is_rewritten() {
        let mut json = Json::of(br#"{"a": [1e0, {"b": 1, "k": 0, "b": 2}], "c": { "d" : 1 }, "e": [1, 2]}"#);
        json.items_of("a").for_each(|item| item.set("b", Json::string("\"")));
        json.get("e").unwrap().retain(|item| item.raw() == "2");
        assert_eq!(json.edited().unwrap(), r#"{"a":[1e0,{"b":"\"","k":0}],"c":{ "d" : 1 },"e":[2]}"#);
    }
}
