//! Reads the kind of a chat request's `response_format`.

use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;

/// The requested response format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutputFormat {
    Unset,
    /// Text, or any JSON.
    Plain,
    Schema,
}

impl OutputFormat {
    pub(super) fn of(response_format: Option<&RawValue>) -> Self {
        #[derive(Deserialize)]
        struct WireFormat<'a> {
            #[serde(borrow, rename = "type")]
            kind: Cow<'a, str>,
        }
        let Some(format) = response_format else { return Self::Unset };
        let format = serde_json::from_str::<WireFormat<'_>>(format.get());
        if format.is_ok_and(|format| format.kind == "json_schema") { Self::Schema } else { Self::Plain }
    }
}
