//! Looks up single fields of a request body by path, without interpreting them.

use super::json::string_value;
use super::object_reader::ObjectReader;
use std::borrow::Cow;

/// The fields of a body. Reading them is a pass over all of it.
#[derive(Debug, Default)]
pub struct BodyFields<'a>(ObjectReader<'a>);

impl<'a> BodyFields<'a> {
    /// Those of a JSON object. One in which a field stands twice has none, and neither has what is no object.
    #[must_use]
    pub fn read(body: &'a [u8]) -> Self {
        Self(ObjectReader::of(body).unwrap_or_default())
    }

    /// What the field says that is found by these names, from the outermost object on: a text, or a number or truth value as it is written.
    /// `None` of anything else.
    #[must_use]
    pub fn scalar_at<'n>(&self, mut names: impl Iterator<Item = &'n str>) -> Option<Cow<'a, str>> {
        let mut value = self.0.get(names.next()?)?;
        for name in names {
            value = ObjectReader::of(value.get().as_bytes()).ok()?.get(name)?;
        }
        match value.get().as_bytes().first()? {
            b'"' => string_value(value),
            b'{' | b'[' | b'n' => None,
            _ => Some(Cow::Borrowed(value.get())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(body: &'static str, path: &str) -> Option<Cow<'static, str>> {
        BodyFields::read(body.as_bytes()).scalar_at(path.split('.'))
    }

    #[test]
    fn texts_numbers_and_truth_values_are_told_wherever_they_stand() {
        let body = r#"{"a":"x\u0079","b":{"c":1.50,"d":{"e":true}},"f":null,"g":["x"],"h":{}}"#;
        for (path, expected) in [("a", "xy"), ("b.c", "1.50"), ("b.d.e", "true")] {
            assert_eq!(said(body, path).as_deref(), Some(expected), "{path}");
        }
        for path in ["b", "f", "g", "g.0", "h", "h.a", "a.b", "z"] {
            assert_eq!(said(body, path), None, "{path}");
        }
    }

    #[test]
    fn what_could_be_read_in_two_ways_says_nothing() {
        assert_eq!(said(r#"{"a":"x","a":"y"}"#, "a"), None);
        assert_eq!(said(r#"{"a":{"b":"x","\u0062":"y"}}"#, "a.b"), None);
        assert_eq!(said("--form--", "a"), None);
    }
}
