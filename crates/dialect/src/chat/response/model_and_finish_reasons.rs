//! Reads which model responded and why it stopped. Only traces need that, so billing does not read it.

use super::chunk_progress::Choices;
use quorate_raw_json::RawValue;
use serde::Deserialize;

/// How a response came about, by the provider's account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Generation {
    /// The model that responded, which may be more exact than the requested one.
    pub model: Option<String>,
    /// The finish reason of each choice, in the terms of OpenAI's chat API.
    pub finish_reasons: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields<'a> {
    model: Option<String>,
    // The Responses API has these in place of choices.
    status: Option<String>,
    #[serde(borrow)]
    incomplete_details: Option<&'a RawValue>,
    #[serde(borrow)]
    output: Option<&'a RawValue>,
}

impl Generation {
    /// Reads a buffered response. Whatever it lacks stays empty.
    #[must_use]
    pub fn read(body: &[u8]) -> Self {
        let Fields { model, status, incomplete_details, output } =
            serde_json::from_slice(body).unwrap_or_default();
        let has_ended = matches!(status.as_deref(), Some("completed" | "incomplete"));
        let of_response = has_ended.then(|| responses_finish_reason(incomplete_details, output));
        let choices = Choices::read(body).unwrap_or_default();
        let reasons = choices.ended().map(|(_, reason)| reason).chain(of_response);
        Self { model, finish_reasons: reasons.map(str::to_owned).collect() }
    }
}

/// Returns the finish reason of a Responses API object that has ended. Quotes in its texts are escaped, so a search
/// finds the items' types without parsing them.
pub(crate) fn responses_finish_reason(
    incomplete_details: Option<&RawValue>,
    output: Option<&RawValue>,
) -> &'static str {
    let has = |value: Option<&RawValue>, text| value.is_some_and(|value| value.get().contains(text));
    if has(incomplete_details, r#""content_filter""#) {
        "content_filter"
    } else if has(incomplete_details, r#""max_output_tokens""#) {
        "length"
    } else if has(output, r#""function_call""#) || has(output, r#""custom_tool_call""#) {
        "tool_calls"
    } else {
        "stop"
    }
}
