//! Translates the timeouts, retries, cooldowns and parameters of a deployment, and the router's defaults for them.

use super::track_used_settings::Section;
use crate::parse_loose_values::{is_true, push, texts};
use crate::report::Verdict::{Translated, Unsupported};
use quorate_catalog::{CooldownPolicy, Parameters, RouteSpec};
use serde_json::{Value, json};

/// LiteLLM's defaults.
const RETRIES: u64 = 2;
const TIMEOUT_MS: u64 = 600_000;
const COOLDOWN_MS: u64 = 5_000;
/// LiteLLM lets a stream flow for any time. Here every attempt needs a limit.
const STREAM_MS_MAX: u64 = 3_600_000;

const TIMEOUT_NOTE: &str = "providers.timeouts, for each wait; an attempt that times out is charged in full";
const RETRIES_NOTE: &str =
    "routes.retries; a retry prefers an untried deployment, waits at most 10 seconds, and may repeat a 429";
const COOLDOWN_NOTE: &str =
    "models.cooldown; each node counts its own failures, and the only model of a route is exempt";

/// The request parameters that files set. LiteLLM passes on any name that it does not know, but such a name may
/// as well be a typo or a secret.
const PARAMETERS: &str = "cache_control chat_template_kwargs dimensions enable_thinking encoding_format \
    frequency_penalty include_reasoning inference_geo input_type logit_bias logprobs max_completion_tokens \
    max_tokens min_p modalities n output_config parallel_tool_calls presence_penalty prompt_cache_key \
    prompt_cache_retention provider quality reasoning reasoning_effort repeat_penalty repetition_penalty \
    response_format safety_identifier seed service_tier size speed stop store temperature thinking tool_choice \
    top_k top_logprobs top_p transforms user verbosity voice web_search_options";

/// The parameters that a translation to Anthropic's API leaves out.
const MESSAGES_ONLY: [&str; 4] = ["cache_control", "inference_geo", "output_config", "speed"];

/// The settings that apply to every deployment without its own.
pub(super) struct RouterDefaults {
    timeout_ms: Option<u64>,
    stream_timeout_ms: Option<u64>,
    retries: u64,
    allowed_fails: Option<u64>,
    cooldown_ms: Option<u64>,
    has_cooldowns: bool,
    drops_unsupported: bool,
    /// Whether all models with the prefix `openai/` are called through the Responses API.
    pub(super) openai_uses_responses: bool,
    /// Unlike the other defaults, these win over a deployment's.
    parameters: Value,
}

impl RouterDefaults {
    pub(super) fn read([router, library]: &mut [Section<'_>; 2]) -> Self {
        let mut common = router.section("default_litellm_params");
        let request_ms = timeout(library, "request_timeout");
        let allowed_fails = |section: &mut Section<'_>| section.number("allowed_fails", 0, COOLDOWN_NOTE);
        let allowed_fails = allowed_fails(router).or(allowed_fails(library));
        let retries = retries(router).or(retries(library)).unwrap_or_else(|| {
            router.note(Translated, "num_retries", format!("its default becomes {RETRIES_NOTE}"));
            RETRIES
        });
        Self {
            timeout_ms: request_ms.or(timeout(router, "timeout")).or(timeout(&mut common, "timeout")),
            stream_timeout_ms: stream_timeout(router).or(request_ms).or(stream_timeout(&mut common)),
            retries,
            allowed_fails,
            cooldown_ms: cooldown(router, allowed_fails),
            has_cooldowns: !router.fields.get("disable_cooldowns").is_some_and(is_true),
            drops_unsupported: drops_unsupported(&mut common) | drops_unsupported(library),
            openai_uses_responses: library
                .take("route_all_chat_openai_to_responses", "models.request_rules.api")
                .is_some_and(|it| is_true(&it)),
            parameters: parameters(&mut common),
        }
    }

    pub(super) fn timeouts(&self, params: &mut Section<'_>) -> Value {
        let own = timeout(params, "timeout").or(timeout(params, "request_timeout"));
        let buffered = own.or(self.timeout_ms).unwrap_or(TIMEOUT_MS);
        let streamed = stream_timeout(params).or(self.stream_timeout_ms).unwrap_or(buffered);
        // In LiteLLM, `request_timeout` replaces a deployment's `timeout` for streams only.
        let first = if own.is_some() { buffered } else { buffered.max(streamed) };
        if first < streamed {
            params.note(Unsupported, "timeout", "it also limits the wait for a stream's first content");
        }
        json!({ "first_byte_ms": first, "idle_ms": streamed, "total_ms": first.max(streamed).max(STREAM_MS_MAX) })
    }

    pub(super) fn retries(&self, params: &mut Section<'_>) -> u64 {
        retries(params).unwrap_or(self.retries)
    }

    /// Returns `None` if the file leaves cooldowns to the gateway.
    pub(super) fn cooldown(&self, params: &mut Section<'_>) -> Option<Value> {
        let pause_ms = cooldown(params, self.allowed_fails).or(self.cooldown_ms);
        let failures_max =
            self.allowed_fails.filter(|_| self.has_cooldowns && pause_ms != Some(0))?.min(u32::MAX.into());
        Some(json!({ "failures_max": failures_max, "pause_ms": pause_ms.unwrap_or(COOLDOWN_MS) }))
    }

    pub(super) fn parameters(&self, params: &mut Section<'_>) -> Option<Value> {
        let mut all = parameters(params);
        for (list, common) in self.parameters.as_object().into_iter().flatten() {
            match common.as_object().filter(|_| list == "default") {
                Some(values) => values.iter().for_each(|(name, value)| all[list][name] = value.clone()),
                None => all[list] = common.clone(),
            }
        }
        if drops_unsupported(params) || self.drops_unsupported {
            all["drop_unsupported"] = json!(["*"]);
        }
        Some(all).filter(|it| !it.is_null())
    }
}

fn timeout(section: &mut Section<'_>, key: &str) -> Option<u64> {
    section.number(key, 3, TIMEOUT_NOTE).filter(|it| *it > 0)
}

fn stream_timeout(section: &mut Section<'_>) -> Option<u64> {
    let note = "it becomes providers.timeouts.idle_ms; until the response begins, `timeout` applies, or else 10 minutes";
    timeout(section, "stream_timeout").inspect(|_| section.reject("stream_timeout", note))
}

fn retries(section: &mut Section<'_>) -> Option<u64> {
    let count = section.number("num_retries", 0, RETRIES_NOTE)?;
    if count > RouteSpec::RETRIES_MAX.into() {
        section.reject("num_retries", format!("lowered to {}", RouteSpec::RETRIES_MAX));
    }
    Some(count.min(RouteSpec::RETRIES_MAX.into()))
}

fn cooldown(section: &mut Section<'_>, allowed_fails: Option<u64>) -> Option<u64> {
    let (pause_ms, max_ms) =
        (section.number("cooldown_time", 3, COOLDOWN_NOTE)?, CooldownPolicy::PAUSE_MAX.millis());
    if allowed_fails.is_none() {
        section.reject(
            "cooldown_time",
            "without allowed_fails, the circuit breaker and the provider's retry-after set the pause",
        );
    } else if pause_ms > max_ms {
        section.reject("cooldown_time", "lowered to one minute, after which the model is tried again");
    }
    Some(pause_ms.min(max_ms))
}

fn drops_unsupported(section: &mut Section<'_>) -> bool {
    section.take("drop_params", "models.parameters.drop_unsupported").as_ref().is_some_and(is_true)
}

fn parameters(section: &mut Section<'_>) -> Value {
    let mut all = Value::Null;
    take_values(section, PARAMETERS.split(' '), "default", &mut all);
    let mut extra = section.section("extra_body");
    let names: Vec<_> = extra.fields.keys().cloned().collect();
    take_values(&mut extra, names.iter().map(String::as_str), "forced", &mut all);
    for name in texts(&section.take("additional_drop_params", "models.parameters.drop").unwrap_or_default()) {
        match check(json!({ "drop": [name] })) {
            Ok(()) => push(&mut all["drop"], json!(name)),
            Err(cause) => section.note(Unsupported, "additional_drop_params", cause),
        }
    }
    all
}

fn take_values<'a>(
    section: &mut Section<'_>,
    names: impl Iterator<Item = &'a str>,
    list: &str,
    all: &mut Value,
) {
    for name in names {
        let Some(value) = section.take(name, &format!("models.parameters.{list}")) else { continue };
        let has_reference = ["os.environ/", "${"].iter().any(|it| value.to_string().contains(it));
        match check(json!({ list: { name: value } })) {
            _ if has_reference => {
                section.reject(name, "a parameter cannot refer to a variable: write its value");
            }
            Ok(()) => {
                if MESSAGES_ONLY.contains(&name) && !value.is_number() {
                    section.reject(name, "Anthropic gets it only in the requests of Messages clients");
                }
                all[list][name] = value;
            }
            Err(cause) => section.reject(name, cause),
        }
    }
}

fn check(parameters: Value) -> Result<(), String> {
    serde_json::from_value::<Parameters>(parameters).map_err(|error| error.to_string())?.check()
}
