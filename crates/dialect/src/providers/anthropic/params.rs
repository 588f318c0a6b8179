//! Encodes sampling and thinking parameters for Anthropic's models. Bedrock reuses the thinking parameters.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// The highest temperature that Anthropic accepts. OpenAI accepts up to 2.
const TEMPERATURE_MAX: f64 = 1.0;

/// The `thinking` parameter: the client's native value, or a mode derived from the reasoning effort.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Thinking<'a> {
    Native(&'a RawValue),
    Mode {
        #[serde(rename = "type")]
        kind: &'static str,
    },
}

impl Thinking<'_> {
    /// Returns whether thinking is enabled. The model then rejects sampling parameters.
    pub(crate) fn is_on(&self) -> bool {
        match self {
            Self::Native(native) => !native.get().contains(r#""disabled""#),
            Self::Mode { kind } => *kind != "disabled",
        }
    }
}

/// Returns the `thinking` parameter and the effort.
///
/// Current models use adaptive thinking, controlled by the effort. A client that wants a token budget must
/// send Anthropic's `thinking` itself. Thinking cannot be enabled when a tool call is forced.
pub(crate) fn encode_thinking<'a>(
    native: Option<&'a RawValue>,
    effort: Option<Cow<'a, str>>,
    is_forced: bool,
) -> (Option<Thinking<'a>>, Option<Cow<'a, str>>) {
    let thinking = match (native, effort.as_deref()) {
        (Some(native), _) => Some(Thinking::Native(native)),
        (None, None) => None,
        (None, Some("none")) => Some(Thinking::Mode { kind: "disabled" }),
        (None, Some(_)) => Some(Thinking::Mode { kind: "adaptive" }).filter(|_| !is_forced),
    };
    let effort = effort.filter(|effort| effort != "none");
    (thinking, effort.map(|effort| if effort == "minimal" { "low".into() } else { effort }))
}

/// The sampling parameters.
#[derive(Debug, Default, Serialize)]
pub(super) struct Sampling<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    temperature: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_p: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_k: Option<&'a RawValue>,
}

impl<'a> Sampling<'a> {
    /// Takes the sampling parameters from a request. With thinking enabled they are dropped, because the
    /// model accepts only a temperature of 1.
    pub(super) fn take(
        rest: &mut ObjectReader<'a>,
        thinking: Option<&Thinking<'_>>,
        ignored: &mut Vec<String>,
    ) -> Result<Self, Untranslatable> {
        let temperature =
            rest.take::<f64>("temperature")?.map(|temperature| temperature.min(TEMPERATURE_MAX));
        let sampling = Self { temperature, top_p: rest.take("top_p")?, top_k: rest.take("top_k")? };
        if !thinking.is_some_and(Thinking::is_on) {
            return Ok(sampling);
        }
        let fields = [
            ("temperature", sampling.temperature.is_some_and(|temperature| temperature < TEMPERATURE_MAX)),
            ("top_k", sampling.top_k.is_some()),
            ("top_p", sampling.top_p.is_some()),
        ];
        ignored.extend(
            fields.into_iter().filter(|(_, is_present)| *is_present).map(|(field, _)| field.to_owned()),
        );
        Ok(Self::default())
    }
}
