//! Encodes generation parameters for Bedrock: the common ones, and those that only Anthropic's models accept.

use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat, ToolChoice};
use crate::providers::anthropic::params::{Thinking, encode_thinking};
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeSet;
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
    thinking: Option<Thinking<'a>>,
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
    /// Takes the parameters from a request. With thinking enabled the sampling parameters are dropped,
    /// because Anthropic's models then accept only a temperature of 1.
    pub(super) fn take(
        parsed: &mut ParsedRequest<'a>,
        is_thinking: bool,
        ignored: &mut BTreeSet<&'static str>,
    ) -> Result<Self, Untranslatable> {
        let temperature = parsed.rest.take::<f64>("temperature")?;
        let temperature = temperature.map(|temperature| temperature.min(TEMPERATURE_MAX));
        let top_p: Option<&RawValue> = parsed.rest.take("top_p")?;
        if is_thinking {
            let is_present = temperature.is_some_and(|temperature| temperature < TEMPERATURE_MAX);
            ignored.extend(is_present.then_some("temperature"));
            ignored.extend(top_p.map(|_| "top_p"));
        }
        Ok(Self {
            max_tokens: parsed.output_limit,
            temperature: temperature.filter(|_| !is_thinking),
            top_p: top_p.filter(|_| !is_thinking),
            stop_sequences: mem::take(&mut parsed.stops),
        })
    }
}

impl<'a> ClaudeFields<'a> {
    /// Takes the fields from a request for an Anthropic model. Returns no fields for any other model.
    pub(super) fn take(
        parsed: &mut ParsedRequest<'a>,
        ignored: &mut BTreeSet<&'static str>,
    ) -> Result<Self, Untranslatable> {
        if !parsed.model.contains("anthropic.") {
            return Ok(Self::default());
        }
        let is_forced = !parsed.tools.is_empty()
            && matches!(parsed.tool_choice, Some(ToolChoice::Any | ToolChoice::Only(_)));
        let (thinking, effort) =
            encode_thinking(parsed.rest.take("thinking")?, parsed.effort.take(), is_forced);
        let top_k: Option<&RawValue> = parsed.rest.take("top_k")?;
        let fields = Self { thinking, output_config: effort.map(|effort| Effort { effort }), top_k };
        if !fields.is_thinking() {
            return Ok(fields);
        }
        ignored.extend(top_k.map(|_| "top_k"));
        Ok(Self { top_k: None, ..fields })
    }

    pub(super) fn is_thinking(&self) -> bool {
        self.thinking.as_ref().is_some_and(Thinking::is_on)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.thinking.is_none() && self.output_config.is_none() && self.top_k.is_none()
    }
}

impl<'a> OutputConfig<'a> {
    pub(super) fn of(format: &ResponseFormat<'a>) -> Option<Self> {
        match format {
            ResponseFormat::Text | ResponseFormat::Json => None,
            ResponseFormat::Schema(schema) => {
                let structure = Structure::JsonSchema { schema: schema.get() };
                Some(Self { text_format: TextFormat { kind: "json_schema", structure } })
            }
        }
    }
}
