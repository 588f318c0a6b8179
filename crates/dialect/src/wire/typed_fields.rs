//! Reads JSON field values as strings, flags and counts. A type error names the field.

use super::json_scan;
use super::request_error::InvalidRequest;
use super::splice::{Edit, Insert};
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Deserializer};
use std::ops::Range;

/// A string field of a body: the byte range of its value, including the quotes, and its text.
#[derive(Clone, Debug)]
pub(crate) struct StringField {
    pub(super) span: Range<usize>,
    /// The decoded text if the value has escapes. Otherwise the text is borrowed from the body.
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

/// Validates that the body is UTF-8, which JSON requires.
pub(crate) fn body_as_str(body: &Bytes) -> Result<&str, InvalidRequest> {
    simdutf8::compat::from_utf8(body).map_err(|error| InvalidRequest::NotUtf8 { at: error.valid_up_to() })
}

/// Reads a required string field.
pub(crate) fn required_string(
    value: Option<&RawValue>,
    field: &'static str,
    body: &str,
) -> Result<StringField, InvalidRequest> {
    optional_string(value, field, body)?.ok_or(InvalidRequest::Missing { field })
}

/// Reads a string field. Returns `None` if it is absent or `null`.
pub(crate) fn optional_string(
    value: Option<&RawValue>,
    field: &'static str,
    body: &str,
) -> Result<Option<StringField>, InvalidRequest> {
    let Some(value) = non_null(value) else { return Ok(None) };
    let wrong_type = || InvalidRequest::WrongType { field, expected: "a string" };
    if !value.get().starts_with('"') {
        return Err(wrong_type());
    }
    let escaped = memchr::memchr(b'\\', value.get().as_bytes()).is_some();
    let decoded = escaped.then(|| serde_json::from_str(value.get()).map_err(|_| wrong_type())).transpose()?;
    Ok(Some(StringField { span: json_scan::span_of(value.get(), body), decoded }))
}

/// Treats a `null` value as absent.
pub(crate) fn non_null(value: Option<&RawValue>) -> Option<&RawValue> {
    value.filter(|value| !json_scan::is_null(value))
}

/// Reads a boolean field, which defaults to `false`.
pub(crate) fn optional_bool(value: Option<&RawValue>, field: &'static str) -> Result<bool, InvalidRequest> {
    match non_null(value).map(RawValue::get) {
        None | Some("false") => Ok(false),
        Some("true") => Ok(true),
        Some(_) => Err(InvalidRequest::WrongType { field, expected: "true or false" }),
    }
}

/// Reads a positive integer. Rejects `1.0` and `1e0`, as OpenAI does.
pub(crate) fn optional_count(
    value: Option<&RawValue>,
    field: &'static str,
) -> Result<Option<u64>, InvalidRequest> {
    let wrong_type = InvalidRequest::WrongType { field, expected: "a whole number of at least 1" };
    let Some(value) = non_null(value) else { return Ok(None) };
    match value.get().parse() {
        Ok(0) | Err(_) => Err(wrong_type),
        Ok(count) => Ok(Some(count)),
    }
}

/// Deserialises `null` as `Some`, so that its byte range is known. Serde would return `None`.
pub(crate) fn keep_null<'a, D: Deserializer<'a>>(deserializer: D) -> Result<Option<&'a RawValue>, D::Error> {
    <&RawValue>::deserialize(deserializer).map(Some)
}

impl StringField {
    /// Returns the edit that sets the field to `new`, or `None` if it already has that value.
    pub(crate) fn edit_to<'a>(&self, new: &'a str, body: &[u8]) -> Option<Edit<'a>> {
        (new != self.read(body)).then(|| (self.span.clone(), Insert::Text(new)))
    }
}
