//! Encodes generation parameters for Bedrock: the common ones, and those that only Anthropic's models accept.

use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat};
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;
use std::mem;

/// The highest temperature that Bedrock accepts. OpenAI accepts up to 2.
const TEMPERATURE_MAX: f64 = 1.0;

/// The `inferenceConfig` object.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InferenceConfig<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    max_tokens: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    temperature: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_p: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stop_sequences: Vec<Cow<'a, str>>,
}

/// The `additionalModelRequestFields` object for Anthropic's models. Other models have different fields, or
/// none.
#[derive(Debug, Default, Serialize)]
pub(super) struct ClaudeFields<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    thinking: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    output_config: Option<Effort<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_k: Option<&'a RawValue>,
}

#[derive(Debug, Serialize)]
struct Effort<'a> {
    effort: Cow<'a, str>,
}

/// The `outputConfig` object, which sets the response format.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct OutputConfig<'a> {
    text_format: TextFormat<'a>,
}

#[derive(Debug, Serialize)]
struct TextFormat<'a> {
    #[serde(rename = "type")]
    kind: &'static str,
    structure: Structure<'a>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
enum Structure<'a> {
    /// A schema, as a string that contains JSON.
    JsonSchema { schema: &'a str },
}

impl<'a> InferenceConfig<'a> {
    pub(super) fn take(parsed: &mut ParsedRequest<'a>) -> Result<Self, Untranslatable> {
        let temperature = parsed.rest.take::<f64>("temperature")?;
        Ok(Self {
            max_tokens: parsed.output_limit,
            temperature: temperature.map(|temperature| temperature.min(TEMPERATURE_MAX)),
            top_p: parsed.rest.take_raw("top_p"),
            stop_sequences: mem::take(&mut parsed.stops),
        })
    }
}

impl<'a> ClaudeFields<'a> {
    pub(super) fn take(parsed: &mut ParsedRequest<'a>) -> Self {
        Self {
            thinking: parsed.rest.take_raw("thinking"),
            output_config: parsed.effort.take().map(|effort| Effort { effort }),
            top_k: parsed.rest.take_raw("top_k"),
        }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.thinking.is_none() && self.output_config.is_none() && self.top_k.is_none()
    }
}

impl<'a> OutputConfig<'a> {
    pub(super) fn of(format: &ResponseFormat<'a>) -> Option<Self> {
        match format {
            ResponseFormat::Text | ResponseFormat::Json => None,
            ResponseFormat::Schema(named) => {
                let structure = Structure::JsonSchema { schema: named.schema.get() };
                Some(Self { text_format: TextFormat { kind: "json_schema", structure } })
            }
        }
    }
}
