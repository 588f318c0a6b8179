//! Cohere's generation parameters: their ranges, the response format and the thinking switch.

use crate::chat::request::full_decode::ResponseFormat;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Serialize;

/// The highest temperature that Cohere accepts. OpenAI accepts up to 2.
pub(super) const TEMPERATURE_MAX: f64 = 1.0;

/// The range of `top_p` that Cohere accepts. OpenAI accepts 0 to 1.
pub(super) const TOP_P: (f64, f64) = (0.01, 0.99);

/// The JSON response format, with an optional schema.
#[derive(Debug, Serialize)]
pub(super) struct JsonObject<'a> {
    #[serde(rename = "type")]
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    json_schema: Option<&'a RawValue>,
}

/// The thinking switch. Models that support thinking enable it by default.
#[derive(Debug, Serialize)]
pub(super) struct Thinking {
    #[serde(rename = "type")]
    pub(super) kind: &'static str,
}

/// Encodes the response format. Cohere accepts none together with tools.
pub(super) fn response_format<'a>(
    format: &ResponseFormat<'a>,
    has_tools: bool,
) -> Result<Option<JsonObject<'a>>, Untranslatable> {
    let json_schema = match format {
        ResponseFormat::Schema(_) if has_tools => {
            return Err(Untranslatable::Unsupported { field: "response_format" });
        }
        ResponseFormat::Schema(named) => Some(named.schema),
        ResponseFormat::Json if !has_tools => None,
        ResponseFormat::Json | ResponseFormat::Text => return Ok(None),
    };
    Ok(Some(JsonObject { kind: "json_object", json_schema }))
}

/// Fits a penalty to Cohere's range of 0 to 1. OpenAI accepts -2 to 2.
pub(super) fn penalty(value: f64) -> Option<f64> {
    (value > 0.0).then_some(value.min(1.0))
}
