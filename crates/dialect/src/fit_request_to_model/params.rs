//! Fits the sampling parameters, the stop sequences and the tool choice.
//!
//! Chat completions, the Responses API and the Messages API have them at the top level, by the same names.

use super::target_and_dropped_fields::Fit;
use super::thinking::Mode;
use crate::vendors::model_rules::Fact;
use crate::wire::editable_json::Json;
use crate::wire::request_error::Untranslatable;
use quorate_domain::SamplingParameter;

/// Each parameter's name, and the value with which it has no effect.
const SAMPLING: [(SamplingParameter, &str, Option<f64>); 6] = [
    (SamplingParameter::Temperature, "temperature", Some(1.0)),
    (SamplingParameter::TopP, "top_p", Some(1.0)),
    (SamplingParameter::TopK, "top_k", None),
    (SamplingParameter::FrequencyPenalty, "frequency_penalty", Some(0.0)),
    (SamplingParameter::PresencePenalty, "presence_penalty", Some(0.0)),
    (SamplingParameter::LogitBias, "logit_bias", None),
];

/// Checks whether a request forces a tool call.
pub(super) fn forces_tool(request: &mut Json<'_>) -> bool {
    let has_tools = request.get("tools").is_some_and(|tools| tools.raw() != "[]" || !tools.is_empty());
    let Some(choice) = request.get("tool_choice").filter(|_| has_tools) else { return false };
    let mode = choice.at(&["allowed_tools", "mode"]).and_then(|mode| mode.text().map(String::from));
    let word = mode.or_else(|| choice.text_at("mode")).or_else(|| choice.text_at("type"));
    !matches!(word.as_deref().or(choice.text().as_deref()), Some("auto" | "none"))
}

impl Fit<'_> {
    /// Checks whether the model can be forced to call a tool by turning off thinking that the client did not ask for.
    pub(super) fn may_stop_thinking(&self, request: &mut Json<'_>) -> bool {
        self.rules.has_fact(Fact::ForcedWithoutThinking)
            && !self.rules.allows(|rules| rules.forced_tool)
            && !Mode::of(request.get("thinking")).is_on()
            && request.text_at("reasoning_effort").is_none_or(|effort| effort == "none")
    }

    /// # Errors
    /// The request forces a tool call, and the model cannot be forced.
    pub(super) fn check_forced_tool(&self, is_forced: bool) -> Result<(), Untranslatable> {
        if is_forced && !self.rules.allows(|rules| rules.forced_tool) {
            return Err(Untranslatable::Unsupported { field: "tool_choice" });
        }
        Ok(())
    }

    /// Drops the sampling parameters that the model rejects. One with its default value is not named, and
    /// stays if `keeps_defaults`.
    pub(super) fn sampling(&mut self, request: &mut Json<'_>, is_thinking: bool, keeps_defaults: bool) {
        let while_thinking = self.rules.get(|rules| rules.sampling_while_thinking.as_deref());
        let lists =
            [self.rules.get(|rules| rules.sampling.as_deref()), while_thinking.filter(|_| is_thinking)];
        for (parameter, name, default) in SAMPLING {
            let Some(is_default) =
                request.get(name).map(|value| default.is_some() && value.raw().parse().ok() == default)
            else {
                continue;
            };
            let is_second = parameter == SamplingParameter::TopP
                && !self.rules.allows(|rules| rules.temperature_with_top_p)
                && request.get("temperature").is_some();
            let is_taken = lists.iter().flatten().all(|list| list.contains(&parameter));
            if is_second || !(is_taken || (is_default && keeps_defaults)) {
                request.remove(name);
                self.ignore_if(!is_default, name);
            }
        }
    }

    /// Drops the stop sequences in `field` that the model rejects.
    pub(super) fn stop_sequences(&mut self, request: &mut Json<'_>, field: &str) {
        let Some(stops) = request.get(field) else { return };
        let mut left = self.rules.get(|rules| rules.stop_sequences_max).unwrap_or(u32::MAX);
        let takes_blank = self.rules.allows(|rules| rules.blank_stop_sequences);
        let mut keeps = |stop: &mut Json<'_>| {
            let is_taken =
                left > 0 && (takes_blank || stop.text().is_some_and(|text| !text.trim().is_empty()));
            left -= u32::from(is_taken);
            is_taken
        };
        let has_dropped = if stops.is_list() { stops.retain(keeps) } else { !keeps(stops) };
        if has_dropped && stops.is_empty() {
            request.remove(field);
        }
        self.ignore_if(has_dropped, "stop");
    }
}
