//! The request parameters that a route or a model sets or removes.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const BYTES_MAX: usize = 16 << 10;
const DEPTH_MAX: usize = 24;

/// The fields that decide a request's route, payer, content or response format. Authorization and guardrails
/// have already read them when parameters are applied.
const RESERVED: &str = "background cachedContent cached_content contents conversation function_call functions \
    generationConfig generation_config guardrails input instructions messages model models previous_response_id \
    prompt stream stream_format stream_options system systemInstruction system_instruction tools";

/// Changes to the parameters of each request, by their names in OpenAI's chat API. See
/// `docs/routing.md#parameters`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Parameters {
    /// The values of parameters that a request does not set.
    #[serde(deserialize_with = "values", skip_serializing_if = "BTreeMap::is_empty")]
    pub default: BTreeMap<String, Value>,
    /// The values that replace those of a request.
    #[serde(deserialize_with = "values", skip_serializing_if = "BTreeMap::is_empty")]
    pub forced: BTreeMap<String, Value>,
    /// The parameters that are removed from every request.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub drop: BTreeSet<String>,
    /// The parameters that are removed if the model lacks them, so that it can still serve the request. `"*"`
    /// stands for all options of the output, such as `logprobs`, `n`, `response_format` and `tool_choice`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub drop_unsupported: BTreeSet<String>,
}

impl Parameters {
    /// Returns whether a field can be neither set nor dropped.
    #[must_use]
    pub fn is_reserved(name: &str) -> bool {
        RESERVED.split(' ').any(|reserved| reserved == name)
    }

    /// Returns whether requests change even if their model supports all of their parameters.
    #[must_use]
    pub fn edits_every_request(&self) -> bool {
        !(self.default.is_empty() && self.forced.is_empty() && self.drop.is_empty())
    }

    /// Checks the names, the values and the size.
    ///
    /// # Errors
    /// The message names the parameter or the limit.
    pub fn check(&self) -> Result<(), String> {
        let mut values = self.default.iter().chain(&self.forced);
        let unsupported = self.drop_unsupported.iter().filter(|name| *name != "*");
        for name in values.clone().map(|(name, _)| name).chain(&self.drop).chain(unsupported) {
            if Self::is_reserved(name) {
                return Err(format!("parameters cannot change `{name}`, which the gateway reads itself"));
            }
            if name.is_empty()
                || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
            {
                return Err(format!("parameters: `{name:.64}` is not the name of a top-level field"));
            }
        }
        if serde_json::to_string(self).map_or(0, |text| text.len()) > BYTES_MAX {
            return Err(format!("parameters may have at most {BYTES_MAX} bytes"));
        }
        let is_number = |name: &str| {
            matches!(name, "temperature" | "top_p" | "top_k" | "seed") || name.ends_with("_penalty")
        };
        if let Some((name, _)) = values.clone().find(|(name, value)| is_number(name) && !value.is_number()) {
            return Err(format!("parameters: `{name}` must be a number without quotes"));
        }
        let is_count = |name: &str| matches!(name, "max_tokens" | "max_completion_tokens" | "n");
        match values.find(|(name, value)| is_count(name) && value.as_u64().is_none_or(|count| count == 0)) {
            Some((name, _)) => Err(format!("parameters: `{name}` must be a whole number above 0")),
            None => Ok(()),
        }
    }
}

/// Reads the values. `null` stands for no entry.
fn values<'de, D: Deserializer<'de>>(input: D) -> Result<BTreeMap<String, Value>, D::Error> {
    let mut values = BTreeMap::<String, Value>::deserialize(input)?;
    values.retain(|_, value| !value.is_null());
    values.values_mut().try_for_each(|value| make_storable(value, 0)).map_err(serde::de::Error::custom)?;
    Ok(values)
}

/// Ensures that every replica reads the same value from its JSON. The parser limits the depth, and may change
/// the last of a fraction's seventeen digits.
fn make_storable(value: &mut Value, depth: usize) -> Result<(), String> {
    match value {
        _ if depth > DEPTH_MAX => return Err(format!("a parameter may nest at most {DEPTH_MAX} levels")),
        Value::Array(items) => items.iter_mut().try_for_each(|it| make_storable(it, depth + 1))?,
        Value::Object(fields) => fields.values_mut().try_for_each(|it| make_storable(it, depth + 1))?,
        Value::Number(number) if number.is_f64() => {
            let rounded = format!("{:.11e}", number.as_f64().unwrap_or_default()).parse::<f64>().ok();
            *value =
                rounded.filter(|it| it.is_normal() || *it == 0.0).ok_or("a number is out of range")?.into();
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    proptest::proptest! {
        #[test]
        fn any_number_comes_back_from_json_unchanged(number in proptest::num::f64::NORMAL) {
            let written: Parameters = serde_json::from_value(json!({ "default": { "a": [number] } })).unwrap();
            assert_eq!(serde_json::from_str::<Parameters>(&json!(written).to_string()).unwrap(), written);
        }
    }
}
