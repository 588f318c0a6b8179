//! A string that stays in its JSON form until its content is needed.

use super::json_scan::string_value;
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;

/// A text of a request. Most are copied to the provider without being unescaped.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Text<'a> {
    /// A JSON string, with its quotes.
    Raw(&'a RawValue),
    Decoded(Cow<'a, str>),
}

impl<'a> Text<'a> {
    /// Wraps a value if it is a string.
    pub(crate) fn of(value: &'a RawValue) -> Option<Self> {
        value.get().starts_with('"').then_some(Self::Raw(value))
    }

    /// Returns the content. A string with an unpaired surrogate is returned as it is written.
    pub(crate) fn decoded(&self) -> Cow<'_, str> {
        match self {
            Self::Raw(raw) => string_value(raw).unwrap_or_else(|| raw.get().trim_matches('"').into()),
            Self::Decoded(text) => Cow::Borrowed(text),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Raw(raw) => raw.get() == r#""""#,
            Self::Decoded(text) => text.is_empty(),
        }
    }

    /// Checks whether the text has only whitespace.
    pub(crate) fn is_blank(&self) -> bool {
        let is_visible = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\');
        !matches!(self, Self::Raw(raw) if is_visible(raw.get().as_bytes()[1]))
            && self.decoded().trim().is_empty()
    }
}

impl From<String> for Text<'_> {
    fn from(text: String) -> Self {
        Self::Decoded(text.into())
    }
}

impl<'a> From<&'a str> for Text<'a> {
    fn from(text: &'a str) -> Self {
        Self::Decoded(text.into())
    }
}
