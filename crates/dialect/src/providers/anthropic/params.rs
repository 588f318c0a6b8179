//! Encodes sampling and thinking parameters for Anthropic's models. Bedrock reuses the thinking parameters.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// The highest temperature that Anthropic takes; OpenAI's go to 2.
const TEMPERATURE_MAX: f64 = 1.0;

/// How much it thinks: as the client says it in Anthropic's own words, or by itself.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Thinking<'a> {
    Native(&'a RawValue),
    Of {
        #[serde(rename = "type")]
        kind: &'static str,
    },
}

impl Thinking<'_> {
    /// Whether it thinks. Then it refuses to be told among which words to choose.
    pub(crate) fn is_on(&self) -> bool {
        match self {
            Self::Native(own) => !own.get().contains(r#""disabled""#),
            Self::Of { kind } => *kind != "disabled",
        }
    }
}

/// Models of today think as much as they are told to care; budgets in tokens are for those who write Anthropic's `thinking` themselves. A model that must
/// call a tool cannot be told to think.
pub(crate) fn encode_thinking<'a>(
    own: Option<&'a RawValue>,
    effort: Option<Cow<'a, str>>,
    is_forced: bool,
) -> (Option<Thinking<'a>>, Option<Cow<'a, str>>) {
    let thinking = match (own, effort.as_deref()) {
        (Some(own), _) => Some(Thinking::Native(own)),
        (None, None) => None,
        (None, Some("none")) => Some(Thinking::Of { kind: "disabled" }),
        (None, Some(_)) => Some(Thinking::Of { kind: "adaptive" }).filter(|_| !is_forced),
    };
    let effort = effort.filter(|effort| effort != "none");
    (thinking, effort.map(|effort| if effort == "minimal" { "low".into() } else { effort }))
}

/// Among which words it chooses.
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
    /// Takes it out of a request. A model that thinks refuses to be told any of it, but for a temperature of 1.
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
        let said = [
            ("temperature", sampling.temperature.is_some_and(|temperature| temperature < TEMPERATURE_MAX)),
            ("top_k", sampling.top_k.is_some()),
            ("top_p", sampling.top_p.is_some()),
        ];
        ignored.extend(said.into_iter().filter(|(_, is_said)| *is_said).map(|(field, _)| field.to_owned()));
        Ok(Self::default())
    }
}
