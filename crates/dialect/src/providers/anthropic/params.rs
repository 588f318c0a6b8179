//! Encodes the sampling parameters for Anthropic's models. `fit` has removed those that the model rejects.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Serialize;

/// The highest temperature that Anthropic accepts. OpenAI accepts up to 2.
const TEMPERATURE_MAX: f64 = 1.0;

/// The sampling parameters.
#[derive(Debug, Serialize)]
pub(super) struct Sampling<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    temperature: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_p: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_k: Option<&'a RawValue>,
}

impl<'a> Sampling<'a> {
    pub(super) fn take(rest: &mut ObjectReader<'a>) -> Result<Self, Untranslatable> {
        let temperature =
            rest.take::<f64>("temperature")?.map(|temperature| temperature.min(TEMPERATURE_MAX));
        Ok(Self { temperature, top_p: rest.take_raw("top_p"), top_k: rest.take_raw("top_k") })
    }
}
