//! Reads JSON field values as strings, flags and counts. A type error names the field.

use super::json;
use super::request_error::InvalidRequest;
use super::splice::{Edit, Insert};
use bytes::Bytes;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use std::ops::Range;

/// A text of the body: where its value, quotes included, stands and what it says.
#[derive(Clone, Debug)]
pub(crate) struct StringField {
    pub(super) span: Range<usize>,
    /// Only when the value has escapes; else the text is the body's own.
    decoded: Option<Box<str>>,
}

impl StringField {
    pub(crate) fn read<'a>(&'a self, body: &'a [u8]) -> &'a str {
        match &self.decoded {
            Some(decoded) => decoded,
            None => {
                let inner = &body[self.span.start + 1..self.span.end - 1];
                std::str::from_utf8(inner).expect("the whole body was checked to be UTF-8")
            }
        }
    }
}

/// The body as text, which JSON must be.
pub(crate) fn body_as_str(body: &Bytes) -> Result<&str, InvalidRequest> {
    std::str::from_utf8(body).map_err(|error| InvalidRequest::NotUtf8 { at: error.valid_up_to() })
}

/// The text of a field that must be there.
pub(crate) fn required_string(
    value: Option<&RawValue>,
    field: &'static str,
    body: &str,
) -> Result<StringField, InvalidRequest> {
    optional_string(value, field, body)?.ok_or(InvalidRequest::Missing { field })
}

/// The text of a field, if it is there and not `null`.
pub(crate) fn optional_string(
    value: Option<&RawValue>,
    field: &'static str,
    body: &str,
) -> Result<Option<StringField>, InvalidRequest> {
    let Some(value) = non_null(value) else { return Ok(None) };
    let refused = || InvalidRequest::WrongType { field, expected: "a string" };
    if !value.get().starts_with('"') {
        return Err(refused());
    }
    let escaped = memchr::memchr(b'\\', value.get().as_bytes()).is_some();
    let decoded = escaped.then(|| serde_json::from_str(value.get()).map_err(|_| refused())).transpose()?;
    Ok(Some(StringField { span: json::span_of(value.get(), body), decoded }))
}

/// The value of a field unless it is `null`, which means the same as not there.
pub(crate) fn non_null(value: Option<&RawValue>) -> Option<&RawValue> {
    value.filter(|value| !json::is_null(value))
}

/// Whether a field says `true`.
pub(crate) fn optional_bool(value: Option<&RawValue>, field: &'static str) -> Result<bool, InvalidRequest> {
    match non_null(value).map(RawValue::get) {
        None | Some("false") => Ok(false),
        Some("true") => Ok(true),
        Some(_) => Err(InvalidRequest::WrongType { field, expected: "true or false" }),
    }
}

/// A whole number of at least one, as it is written: `1.0` and `1e0` are refused, as OpenAI does.
pub(crate) fn optional_count(
    value: Option<&RawValue>,
    field: &'static str,
) -> Result<Option<u64>, InvalidRequest> {
    let refused = InvalidRequest::WrongType { field, expected: "a whole number of at least 1" };
    let Some(value) = non_null(value) else { return Ok(None) };
    match value.get().parse() {
        Ok(0) | Err(_) => Err(refused),
        Ok(count) => Ok(Some(count)),
    }
}

/// Keeps a `null` as a value with a place, where serde would take it for nothing.
pub(crate) fn keep_null<'a, D: Deserializer<'a>>(deserializer: D) -> Result<Option<&'a RawValue>, D::Error> {
    <&RawValue>::deserialize(deserializer).map(Some)
}

impl StringField {
    /// What makes it say something else; nothing, if it says that already.
    pub(crate) fn edit_to<'a>(&self, new: &'a str, body: &[u8]) -> Option<Edit<'a>> {
        (new != self.read(body)).then(|| (self.span.clone(), Insert::Text(new)))
    }
}
