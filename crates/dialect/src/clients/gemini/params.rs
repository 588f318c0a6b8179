//! Decodes the `generationConfig` of a Gemini API request.

use super::schema_conversion::json_schema;
use crate::chat::request::builder::{ResponseFormat, Schema};
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::{RawValue, to_raw_value};
use serde_json::json;
use std::borrow::Cow;

/// The generation parameters of a request.
pub(super) struct GenerationConfig<'a> {
    pub(super) max_output_tokens: Option<u64>,
    pub(super) wants_logprobs: bool,
    pub(super) format: Option<ResponseFormat<'a>>,
    pub(super) modalities: Vec<String>,
    pub(super) effort: Option<&'static RawValue>,
    /// Parameters that OpenAI's dialect also has, under OpenAI's names.
    pub(super) common: Vec<(&'static str, Option<&'a RawValue>)>,
    /// The thinking budget, in the internal format.
    pub(super) thinking: Option<Cow<'a, RawValue>>,
    pub(super) rest: ObjectReader<'a>,
}

/// Reads the limit as Protocol Buffers' JSON does: as `100`, `100.0` or `"100"`.
fn output_limit(value: &RawValue) -> Result<u64, Untranslatable> {
    let text = value.get().trim_matches('"');
    let integer = text.split_once('.').filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'));
    integer
        .map_or(text, |(integer, _)| integer)
        .parse()
        .map_err(|_| Untranslatable::Unreadable { field: "maxOutputTokens" })
}

impl<'a> GenerationConfig<'a> {
    pub(super) fn of(config: ObjectReader<'a>) -> Result<Self, Untranslatable> {
        let mut rest = config.in_camel_case()?;
        let mut thinking =
            rest.take::<ObjectReader<'_>>("thinkingConfig")?.unwrap_or_default().in_camel_case()?;
        let top_logprobs: Option<&RawValue> = rest.take("logprobs")?;
        Ok(Self {
            max_output_tokens: rest.take("maxOutputTokens")?.map(output_limit).transpose()?,
            wants_logprobs: rest.take("responseLogprobs")?.unwrap_or(false) || top_logprobs.is_some(),
            format: format(&mut rest)?,
            modalities: rest.take("responseModalities")?.unwrap_or_default(),
            effort: thinking.take::<String>("thinkingLevel")?.and_then(|level| effort(&level)),
            common: vec![
                ("temperature", rest.take("temperature")?),
                ("top_p", rest.take("topP")?),
                ("stop", rest.take("stopSequences")?),
                ("top_logprobs", top_logprobs),
                ("seed", rest.take("seed")?),
                ("presence_penalty", rest.take("presencePenalty")?),
                ("frequency_penalty", rest.take("frequencyPenalty")?),
                ("top_k", rest.take("topK")?),
                ("n", rest.take("candidateCount")?),
            ],
            thinking: thinking.take_raw("thinkingBudget").and_then(thinking_budget),
            rest,
        })
    }
}

fn format<'a>(rest: &mut ObjectReader<'a>) -> Result<Option<ResponseFormat<'a>>, Untranslatable> {
    let [new, old] = [rest.take::<&RawValue>("responseJsonSchema")?, rest.take("_responseJsonSchema")?];
    let schema = new.or(old).or(rest.take_raw("responseSchema")).map(json_schema);
    let mime_type: Option<String> = rest.take("responseMimeType")?;
    Ok(match (schema, mime_type.as_deref()) {
        (Some(schema), _) => {
            let json_schema = Schema { name: "answer".into(), strict: None, schema };
            Some(ResponseFormat::JsonSchema { json_schema })
        }
        (None, Some("application/json")) => Some(ResponseFormat::JsonObject),
        (None, _) => None,
    })
}

/// Converts a budget. 0 turns thinking off, and -1 leaves it to the model.
fn thinking_budget<'a>(budget: &RawValue) -> Option<Cow<'a, RawValue>> {
    let thinking = match budget.get().trim_matches('"').split('.').next()?.parse::<i64>().ok()? {
        0 => json!({ "type": "disabled" }),
        ..0 => json!({ "type": "adaptive" }),
        tokens => json!({ "type": "enabled", "budget_tokens": tokens }),
    };
    to_raw_value(&thinking).ok().map(Cow::Owned)
}

fn effort(level: &str) -> Option<&'static RawValue> {
    let effort = match level.to_ascii_uppercase().as_str() {
        "MINIMAL" | "LOW" => r#""low""#,
        "MEDIUM" => r#""medium""#,
        "HIGH" => r#""high""#,
        _ => return None,
    };
    serde_json::from_str(effort).ok()
}
