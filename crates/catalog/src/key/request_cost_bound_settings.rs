//! A key's settings for bounding the cost of a request whose body does not show it.

use quorate_domain::{NanoUsd, Tokens};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;

/// A key's settings for cost bounds. They matter only for requests under a budget of tokens or money.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(transform = crate::options_as_fields::add_bound_options_to_schema)]
pub struct BoundPolicy {
    /// How the gateway treats a request with an unknown top-level field. With `pass`, the field is assumed to
    /// cost no more than its bytes. With `refuse`, the request counts as having no bound.
    pub unknown_fields: UnknownFields,
    /// The call limit that the gateway adds to a hosted tool if the client sets none. It must be at least 1.
    pub hosted_tool_calls: NonZeroU32,
    /// The most tokens that one result of a hosted tool is assumed to add. The default is the model's context
    /// window.
    pub hosted_tool_result_tokens: Option<Tokens>,
    /// The amounts to reserve for a request whose cost has no bound. Without an allowance, such a request is
    /// rejected.
    pub allowance: Option<Allowance>,
    /// The most large requests among which the remainder of a budget is divided. With 1, a single request may
    /// reserve all of it. See `docs/bounds.md#fair-shares`.
    pub parallel_requests: NonZeroU32,
}

/// The treatment of a request with a field that the gateway does not know.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum UnknownFields {
    /// The field is assumed to cost no more than its bytes.
    #[default]
    Pass,
    /// The request counts as having no bound.
    Refuse,
}

/// A fixed reservation that stands in for a bound. Usage beyond it is charged, and shown as overrun.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Allowance {
    /// The US dollars to reserve on budgets of money, such as `"0.50"`. The default is 0.
    #[serde(with = "dollars")]
    #[schemars(with = "String")]
    pub usd: NanoUsd,
    /// The tokens to reserve on budgets of tokens.
    pub tokens: Tokens,
}

impl BoundPolicy {
    /// Claude Code allows its searches eight calls. Ten shares leave room for eight parallel agents.
    const DEFAULT: Self = Self {
        unknown_fields: UnknownFields::Pass,
        hosted_tool_calls: NonZeroU32::new(8).expect("eight is not zero"),
        hosted_tool_result_tokens: None,
        allowance: None,
        parallel_requests: NonZeroU32::new(10).expect("ten is not zero"),
    };

    /// Checks whether every setting has its default value.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::DEFAULT
    }
}

impl Default for BoundPolicy {
    fn default() -> Self {
        Self::DEFAULT
    }
}

mod dollars {
    use quorate_domain::NanoUsd;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    #[derive(Deserialize)]
    #[serde(untagged, expecting = "an amount of US dollars, such as \"0.50\"")]
    enum NumberOrText {
        Text(String),
        Number(f64),
    }

    pub(super) fn serialize<S: Serializer>(usd: &NanoUsd, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(usd)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<NanoUsd, D::Error> {
        let text = match NumberOrText::deserialize(input)? {
            NumberOrText::Text(text) => text,
            // The shortest decimal that reads back as this number is the one that was typed.
            NumberOrText::Number(number) => number.to_string(),
        };
        text.trim().parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> Result<BoundPolicy, String> {
        serde_json::from_str(json).map_err(|error| error.to_string())
    }

    #[test]
    fn an_allowance_accepts_the_usual_forms_of_dollars() {
        for usd in [r#""0.50""#, r#""$0.5""#, "0.5"] {
            let policy = read(&format!(r#"{{"allowance":{{"usd":{usd}}}}}"#)).unwrap();
            assert_eq!(policy.allowance.unwrap().usd, NanoUsd::new(500_000_000), "{usd}");
            assert_eq!(read(&serde_json::to_string(&policy).unwrap()), Ok(policy));
        }
    }

    #[test]
    fn a_setting_that_would_admit_no_request_is_rejected() {
        assert!(read("{}").unwrap().is_default());
        for wrong in
            [r#"{"parallel_requests":0}"#, r#"{"hosted_tool_calls":0}"#, r#"{"allowance":{"usd":-1}}"#]
        {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
