//! Translates one entry of `guardrails`.

use super::track_used_settings::Section;
use super::{Output, provider};
use crate::parse_loose_values::{is_true, items, push, set, text, texts};
use crate::report::Verdict::Unsupported;
use quorate_domain::Name;
use serde_json::{Value, json};

impl Output {
    pub(super) fn add_guardrail(&mut self, mut entry: Section<'_>) -> Result<(), String> {
        let name = entry.text("guardrail_name", "guardrails.name")?.ok_or("it has no guardrail_name")?;
        Name::parse(&name).map_err(|error| error.to_string())?;
        if items(&self.0["guardrails"]).iter().any(|it| it["name"] == name) {
            return Err(format!("an earlier guardrail is also called {name}"));
        }
        let mut params = entry.section("litellm_params");
        let (mut guardrail, provider) =
            kind(&mut params).map_err(|cause| format!("{cause}; NOTHING SCREENS IN PLACE OF {name}"))?;
        let modes = texts(&params.take("mode", "guardrails.applies_to").unwrap_or_default());
        let has = |names: &[&str]| modes.iter().any(|mode| names.contains(&mode.as_str()));
        let mut sides = (
            has(&["pre_call", "during_call", "pre_mcp_call", "during_mcp_call"]),
            has(&["post_call", "post_mcp_call"]),
        );
        // For Presidio, LiteLLM goes by this scope and not by the mode.
        if guardrail["kind"] == "presidio" && sides != (false, false) {
            let scope = params.text("presidio_filter_scope", "guardrails.applies_to")?.unwrap_or_default();
            sides = (scope != "output", scope != "input");
        }
        match sides {
            (true, true) => {}
            (true, false) => guardrail["applies_to"] = json!("input"),
            (false, true) => guardrail["applies_to"] = json!("output"),
            (false, false) if has(&["logging_only"]) => guardrail["action"] = json!("observe"),
            (false, false) => params.reject("mode", "it screens all input and output"),
        }
        set(&mut guardrail, "provider", provider.map(|provider| self.add("providers", &name, provider)));
        guardrail["name"] = json!(name);
        push(&mut self.0["guardrails"], guardrail);
        if params
            .take("default_on", "routes.guardrails, or those of mcp_servers")
            .as_ref()
            .is_some_and(is_true)
        {
            let n_mcp_modes = modes.iter().filter(|mode| mode.ends_with("_mcp_call")).count();
            if n_mcp_modes == 0 || n_mcp_modes < modes.len() {
                self.routes().for_each(|route| push(&mut route["guardrails"], json!(name)));
            }
            let servers =
                self.0.get_mut("mcp_servers").and_then(Value::as_array_mut).filter(|_| n_mcp_modes > 0);
            servers.into_iter().flatten().for_each(|server| push(&mut server["guardrails"], json!(name)));
        }
        Ok(())
    }
}

/// Returns the guardrail, and the provider of its service.
fn kind(params: &mut Section<'_>) -> Result<(Value, Option<Value>), String> {
    const ADDRESS: &str = "the guardrail's provider";
    Ok(match params.text("guardrail", "guardrails.kind")?.unwrap_or_default().as_str() {
        "hide-secrets" => (json!({ "kind": "secrets", "action": "mask" }), None),
        "presidio" => {
            let base = params
                .text("presidio_analyzer_api_base", ADDRESS)?
                .or_else(|| (params.environment)("PRESIDIO_ANALYZER_API_BASE"));
            (presidio(params)?, Some(json!({ "base_url": base.ok_or("set PRESIDIO_ANALYZER_API_BASE")? })))
        }
        "bedrock" => {
            let id = params
                .text("guardrailIdentifier", "guardrails.bedrock_id")?
                .ok_or("it has no guardrailIdentifier")?;
            let version = params
                .text("guardrailVersion", "guardrails.bedrock_version")?
                .ok_or("it has no guardrailVersion")?;
            (
                json!({ "kind": "bedrock", "action": "mask", "bedrock_id": id, "bedrock_version": version }),
                Some(provider::aws(params)?),
            )
        }
        "openai_moderation" => {
            let mut provider = json!({ "vendor": "openai", "credential": "${env:OPENAI_API_KEY}" });
            set(&mut provider, "credential", params.secret("api_key", ADDRESS));
            set(&mut provider, "base_url", params.text("api_base", ADDRESS)?);
            let mut guardrail = json!({ "kind": "openai_moderation", "action": "block" });
            set(&mut guardrail, "model", params.text("model", "guardrails.model")?);
            (guardrail, Some(provider))
        }
        "generic_guardrail_api" => {
            let base = params.text("api_base", ADDRESS)?.ok_or("it has no api_base")?;
            let mut provider =
                json!({ "base_url": base.trim_end_matches("/beta/litellm_basic_guardrail_api") });
            set(
                &mut provider,
                "headers",
                params.secret("api_key", ADDRESS).map(|key| json!({ "x-api-key": key })),
            );
            let fails_open =
                params.text("unreachable_fallback", "guardrails.fail_open")?.as_deref() == Some("fail_open");
            (json!({ "kind": "webhook", "action": "mask", "fail_open": fails_open }), Some(provider))
        }
        other => return Err(format!("the kind {other} is not translated (docs/guardrails.md)")),
    })
}

fn presidio(params: &mut Section<'_>) -> Result<Value, String> {
    let restores = params.take("output_parse_pii", "guardrails.action").as_ref().is_some_and(is_true);
    let mut guardrail =
        json!({ "kind": "presidio", "action": if restores { "pseudonymize" } else { "mask" } });
    params.take("presidio_anonymizer_api_base", "the gateway masks by itself");
    set(&mut guardrail, "language", params.text("presidio_language", "guardrails.language")?);
    if let Some(Value::Object(entities)) = params.take("pii_entities_config", "guardrails.entities") {
        guardrail["entities"] = entities.keys().cloned().collect();
        let n_blocked = entities.values().filter(|action| text(action).eq_ignore_ascii_case("block")).count();
        set(&mut guardrail, "action", (n_blocked > 0).then_some("block"));
        if (1..entities.len()).contains(&n_blocked) {
            params.note(
                Unsupported,
                "pii_entities_config",
                "a guardrail has one action, so all are blocked: split it in two",
            );
        }
    }
    guardrail["score_min"] = json!(presidio_score_min(params, &texts(&guardrail["entities"])));
    Ok(guardrail)
}

/// Returns the lowest threshold of these entities, or of all if none is named. LiteLLM has none by default.
fn presidio_score_min(params: &mut Section<'_>, entities: &[String]) -> f64 {
    const KEY: &str = "presidio_score_thresholds";
    let Some(Value::Object(thresholds)) = params.take(KEY, "guardrails.score_min") else { return 0.0 };
    let score_of = |entity: &str| {
        let score = thresholds.get(entity).or(thresholds.get("ALL")).map_or(Ok(0.0), |it| text(it).parse());
        score.ok().filter(|score| (0.0..=1.0).contains(score))
    };
    let scores: Option<Vec<f64>> = if entities.is_empty() {
        thresholds.keys().map(String::as_str).chain(["ALL"]).map(score_of).collect()
    } else {
        entities.iter().map(String::as_str).map(score_of).collect()
    };
    let Some(scores) = scores else {
        params.note(Unsupported, KEY, "a threshold is not a number from 0 to 1, so none applies");
        return 0.0;
    };
    let lowest = scores.iter().copied().fold(1.0, f64::min);
    if scores.iter().any(|score| *score > lowest) {
        params.note(
            Unsupported,
            KEY,
            "a guardrail has one threshold, so the lowest applies: split it by entity",
        );
    }
    lowest
}
