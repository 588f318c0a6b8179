//! Looks up single fields of a request body by path, without interpreting them.

use super::json_scan::string_value;
use super::object_reader::ObjectReader;
use std::borrow::Cow;

/// The top-level fields of a body. Parsing them scans the entire body.
#[derive(Debug, Default)]
pub struct BodyFields<'a>(ObjectReader<'a>);

impl<'a> BodyFields<'a> {
    /// Parses a JSON object. The result is empty if the body is not an object or has a duplicate field.
    #[must_use]
    pub fn read(body: &'a [u8]) -> Self {
        Self(ObjectReader::of(body).unwrap_or_default())
    }

    /// Returns the value at a path of field names, outermost first. A string is decoded, and a number or
    /// boolean is returned as written. Any other value yields `None`.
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

    fn scalar(body: &'static str, path: &str) -> Option<Cow<'static, str>> {
        BodyFields::read(body.as_bytes()).scalar_at(path.split('.'))
    }

    #[test]
    fn strings_numbers_and_booleans_are_found_at_any_depth() {
        let body = r#"{"a":"x\u0079","b":{"c":1.50,"d":{"e":true}},"f":null,"g":["x"],"h":{}}"#;
        for (path, expected) in [("a", "xy"), ("b.c", "1.50"), ("b.d.e", "true")] {
            assert_eq!(scalar(body, path).as_deref(), Some(expected), "{path}");
        }
        for path in ["b", "f", "g", "g.0", "h", "h.a", "a.b", "z"] {
            assert_eq!(scalar(body, path), None, "{path}");
        }
    }

    #[test]
    fn an_ambiguous_body_has_no_fields() {
        assert_eq!(scalar(r#"{"a":"x","a":"y"}"#, "a"), None);
        assert_eq!(scalar(r#"{"a":{"b":"x","\u0062":"y"}}"#, "a.b"), None);
        assert_eq!(scalar("--form--", "a"), None);
    }
}
