//! Cohere's generation parameters: their ranges, the response format and the thinking switch.

use crate::chat::request::parsed::ResponseFormat;
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;

/// The highest temperature that Cohere takes; OpenAI's go to 2.
pub(super) const TEMPERATURE_MAX: f64 = 1.0;

/// The shares of likely words among which it chooses, where OpenAI's go from 0 to 1.
pub(super) const TOP_P: (f64, f64) = (0.01, 0.99);

/// An answer in JSON, of a schema if there is one.
#[derive(Debug, Serialize)]
pub(super) struct JsonObject<'a> {
    #[serde(rename = "type")]
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    json_schema: Option<&'a RawValue>,
}

/// Whether a model thinks that can do without. By themselves they do.
#[derive(Debug, Serialize)]
pub(super) struct Thinking {
    #[serde(rename = "type")]
    pub(super) kind: &'static str,
}

/// The form of an answer. Beside tools Cohere takes none.
pub(super) fn response_format<'a>(
    format: &ResponseFormat<'a>,
    has_tools: bool,
) -> Result<Option<JsonObject<'a>>, Untranslatable> {
    let json_schema = match format {
        ResponseFormat::Schema(_) if has_tools => {
            return Err(Untranslatable::Unsupported { field: "response_format" });
        }
        ResponseFormat::Schema(schema) => Some(*schema),
        ResponseFormat::Json if !has_tools => None,
        ResponseFormat::Json | ResponseFormat::Text => return Ok(None),
    };
    Ok(Some(JsonObject { kind: "json_object", json_schema }))
}

/// Cohere's go from 0 to 1, OpenAI's from -2 to 2.
pub(super) fn penalty(said: f64) -> Option<f64> {
    (said > 0.0).then_some(said.min(1.0))
}
