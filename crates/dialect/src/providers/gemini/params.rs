//! Encodes generation parameters as Gemini's `generationConfig`.

use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat};
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Serialize;
use serde_json::Value;
use std::borrow::Cow;
use std::mem;

const JSON: &str = "application/json";

/// Gemini's seeds have 31 bits, OpenAI's 64.
const SEED_MODULUS: i64 = 1 << 31;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct GenerationConfig<'a> {
    /// The output limit, including thinking tokens.
    #[serde(skip_serializing_if = "Option::is_none")]
    max_output_tokens: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stop_sequences: Vec<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    temperature: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_p: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_k: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seed: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    frequency_penalty: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    presence_penalty: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    response_mime_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    response_json_schema: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    response_modalities: Vec<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thinking_config: Option<Thinking<'a>>,
    #[serde(flatten)]
    logprobs: Option<LogprobsConfig>,
}

/// The parameters that request log probabilities.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct LogprobsConfig {
    response_logprobs: bool,
    /// The number of alternatives per token.
    #[serde(skip_serializing_if = "Option::is_none")]
    logprobs: Option<u64>,
}

impl LogprobsConfig {
    pub(super) fn take(fields: &mut ObjectReader<'_>) -> Result<Option<Self>, Untranslatable> {
        if fields.take("logprobs")? != Some(true) {
            return Ok(None);
        }
        let logprobs = fields.take::<u64>("top_logprobs")?.filter(|n| *n > 0);
        Ok(Some(Self { response_logprobs: true, logprobs }))
    }
}

/// The `thinkingConfig`: the client's native value, or the setting that `fit` chose for the model.
#[derive(Debug, Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
enum Thinking<'a> {
    Native(&'a RawValue),
    Level { include_thoughts: bool, thinking_level: String },
    Budget { include_thoughts: bool, thinking_budget: u64 },
    Dynamic { include_thoughts: bool },
}

impl<'a> GenerationConfig<'a> {
    /// Takes the parameters from a request. `thinking` is the client's native `thinkingConfig`, which
    /// overrides the reasoning effort.
    pub(super) fn take(
        parsed: &mut ParsedRequest<'a>,
        thinking: Option<&'a RawValue>,
        logprobs: Option<LogprobsConfig>,
    ) -> Result<Self, Untranslatable> {
        let (response_mime_type, response_json_schema) = match parsed.format {
            ResponseFormat::Text => (None, None),
            ResponseFormat::Json => (Some(JSON), None),
            ResponseFormat::Schema(ref named) => (Some(JSON), Some(named.schema)),
        };
        let fitted = encode_thinking(parsed.rest.take("thinking")?, parsed.effort.as_deref());
        let rest = &mut parsed.rest;
        Ok(Self {
            max_output_tokens: parsed.output_limit,
            stop_sequences: mem::take(&mut parsed.stops),
            temperature: rest.take("temperature")?,
            top_p: rest.take("top_p")?,
            top_k: rest.take("top_k")?,
            seed: rest.take::<i64>("seed")?.map(|seed| seed.rem_euclid(SEED_MODULUS)),
            frequency_penalty: rest.take("frequency_penalty")?.filter(is_nonzero),
            presence_penalty: rest.take("presence_penalty")?.filter(is_nonzero),
            response_mime_type,
            response_json_schema,
            response_modalities: modalities(rest.take("modalities")?.unwrap_or_default())?,
            thinking_config: thinking.map(Thinking::Native).or(fitted),
            logprobs,
        })
    }
}

/// Converts the output modalities. Audio is unsupported, because it needs one of OpenAI's voices.
fn modalities(requested: Vec<Cow<'_, str>>) -> Result<Vec<&'static str>, Untranslatable> {
    let named = |modality: Cow<'_, str>| match &*modality {
        "text" => Ok("TEXT"),
        "image" => Ok("IMAGE"),
        _ => Err(Untranslatable::Unsupported { field: "modalities" }),
    };
    requested.into_iter().map(named).collect()
}

/// Returns whether to send a penalty. Many clients always send 0, and some models reject any penalty.
fn is_nonzero(penalty: &f64) -> bool {
    *penalty != 0.0
}

/// Converts the internal format's `thinking`, which is Anthropic's, or else the effort.
fn encode_thinking<'a>(thinking: Option<Value>, effort: Option<&str>) -> Option<Thinking<'a>> {
    let (thinking, include_thoughts) = (thinking.unwrap_or_default(), true);
    Some(match (thinking["type"].as_str(), thinking["budget_tokens"].as_u64(), effort) {
        (Some("disabled"), _, _) => Thinking::Budget { include_thoughts: false, thinking_budget: 0 },
        (_, Some(thinking_budget), _) => Thinking::Budget { include_thoughts, thinking_budget },
        (_, None, Some(effort)) => {
            Thinking::Level { include_thoughts, thinking_level: effort.to_ascii_uppercase() }
        }
        (Some(_), None, None) => Thinking::Dynamic { include_thoughts },
        (None, None, None) => return None,
    })
}
