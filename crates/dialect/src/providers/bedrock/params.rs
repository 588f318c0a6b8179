//! Encodes generation parameters for Bedrock: the common ones, and those that only Anthropic's models accept.

use crate::chat::request::parsed::{ParsedRequest, ResponseFormat, ToolChoice};
use crate::providers::anthropic::params::{Thinking, encode_thinking};
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::mem;

/// The highest temperature that it takes; OpenAI's go to 2.
const TEMPERATURE_MAX: f64 = 1.0;

/// What stands under `inferenceConfig`.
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

/// What stands under `additionalModelRequestFields`, for Anthropic's models in their own words. Other models have others, or none.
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

/// What stands under `outputConfig`: the form that the answer must have.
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
    /// The schema is a text with JSON in it.
    JsonSchema { schema: &'a str },
}

impl<'a> InferenceConfig<'a> {
    /// Takes it out of a request, whose model may think: one of Anthropic's then refuses to be told any of it, but for a temperature of 1.
    pub(super) fn take(
        dialogue: &mut ParsedRequest<'a>,
        thinks: bool,
        ignored: &mut BTreeSet<&'static str>,
    ) -> Result<Self, Untranslatable> {
        let temperature = dialogue.rest.take::<f64>("temperature")?;
        let temperature = temperature.map(|temperature| temperature.min(TEMPERATURE_MAX));
        let top_p: Option<&RawValue> = dialogue.rest.take("top_p")?;
        if thinks {
            let is_said = temperature.is_some_and(|temperature| temperature < TEMPERATURE_MAX);
            ignored.extend(is_said.then_some("temperature"));
            ignored.extend(top_p.map(|_| "top_p"));
        }
        Ok(Self {
            max_tokens: dialogue.output_limit,
            temperature: temperature.filter(|_| !thinks),
            top_p: top_p.filter(|_| !thinks),
            stop_sequences: mem::take(&mut dialogue.stops),
        })
    }
}

impl<'a> ClaudeFields<'a> {
    /// Takes it out of a request for a model of Anthropic's; nothing if the model is another one.
    pub(super) fn take(
        dialogue: &mut ParsedRequest<'a>,
        ignored: &mut BTreeSet<&'static str>,
    ) -> Result<Self, Untranslatable> {
        if !dialogue.model.contains("anthropic.") {
            return Ok(Self::default());
        }
        let is_forced = !dialogue.tools.is_empty()
            && matches!(dialogue.tool_choice, Some(ToolChoice::Any | ToolChoice::Only(_)));
        let (thinking, effort) =
            encode_thinking(dialogue.rest.take("thinking")?, dialogue.effort.take(), is_forced);
        let top_k: Option<&RawValue> = dialogue.rest.take("top_k")?;
        let told = Self { thinking, output_config: effort.map(|effort| Effort { effort }), top_k };
        if !told.is_thinking() {
            return Ok(told);
        }
        ignored.extend(top_k.map(|_| "top_k"));
        Ok(Self { top_k: None, ..told })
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
