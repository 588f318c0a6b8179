//! Translates the cache, callbacks and `general_settings`.

use super::Output;
use super::track_used_settings::Section;
use crate::parse_loose_values::{is_true, push, text, texts};
use crate::report::Verdict::{Unnecessary, Unsupported};
use quorate_catalog::imported_key_hash;
use serde_json::json;

/// LiteLLM's default with Redis.
const CACHE_TTL_MS: u64 = 60_000;

impl Output {
    pub(super) fn add_cache(&mut self, settings: &mut Section<'_>) {
        let is_on =
            settings.take("cache", "routes.cache; each key has its own, unless you widen cache.scope");
        let mut params = settings.section("cache_params");
        let ttl_ms = params.number("ttl", 3, "routes.cache.ttl_ms").unwrap_or(CACHE_TTL_MS);
        if params.fields.get("type").is_some_and(|it| text(it).contains("semantic")) {
            params.fields.remove("type");
            params.note(
                Unsupported,
                "type",
                "only the exact cache is on; see docs/cache.md for the semantic one",
            );
        }
        for key in ["type", "host", "port", "password", "namespace", "ssl", "url", "max_connections"] {
            params
                .fields
                .remove(key)
                .inspect(|_| params.note(Unnecessary, key, "the nodes hold the cache themselves"));
        }
        let is_for_none = params.fields.get("supported_call_types") == Some(&json!([]));
        if is_for_none || params.fields.get("mode").is_some_and(|it| it == "default_off") {
            params.fields.retain(|key, _| key != "mode" && key != "supported_call_types");
            settings.reject("cache", "left off, because mode or supported_call_types turn it off by default");
        } else if is_on.as_ref().is_some_and(is_true) {
            self.routes().for_each(|route| route["cache"] = json!({ "ttl_ms": ttl_ms.max(1) }));
        }
    }

    pub(super) fn add_callbacks(&mut self, settings: &mut Section<'_>) {
        for key in ["callbacks", "success_callback", "failure_callback"] {
            for (index, name) in
                texts(&settings.fields.remove(key).unwrap_or_default()).into_iter().enumerate()
            {
                let key = format!("{key}[{index}]");
                let endpoint = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_ENDPOINT"]
                    .into_iter()
                    .find(|it| (settings.environment)(it).is_some());
                match (name.as_str(), endpoint) {
                    ("prometheus", _) => {
                        settings.note(Unnecessary, &key, "the admin port has /metrics, with other names");
                    }
                    ("otel", Some(variable)) => {
                        self.add(
                            "exporters",
                            "traces",
                            json!({ "kind": "otlp", "url": format!("${{env:{variable}}}") }),
                        );
                        settings.note(
                            crate::Verdict::Translated,
                            &key,
                            "an exporter for OTLP over HTTP; add its headers",
                        );
                    }
                    _ => settings.note(
                        Unsupported,
                        &key,
                        "send records by OTLP, webhook, S3 or ClickHouse (docs/exporters.md)",
                    ),
                }
            }
        }
    }

    pub(super) fn add_general(&mut self, mut general: Section<'_>) {
        let usual =
            (general.environment)("LITELLM_MASTER_KEY").map(|_| "${env:LITELLM_MASTER_KEY}".to_owned());
        match general
            .secret("master_key", "a client key; management calls need an admin key of Quorate")
            .or(usual)
        {
            Some(reference) if reference.starts_with("${") => {
                push(&mut self.0["keys"], json!({ "label": "master", "secret": reference }));
            }
            Some(key) if key.starts_with("sk-") => {
                push(&mut self.0["keys"], json!({ "label": "master", "sha256": imported_key_hash(&key) }));
            }
            Some(_) => general.reject("master_key", "only a key that starts with sk- can be kept"),
            None => general.note(
                Unsupported,
                "master_key",
                "there is none, but every request needs a key: set LITELLM_MASTER_KEY and import again, or run `quorate key create`",
            ),
        }
        for channel in texts(&general.take("alerting", "alerts.receivers").unwrap_or_default()) {
            if channel == "slack" {
                self.0["alerts"]["receivers"] =
                    json!([{ "name": "slack", "kind": "slack", "url": "${env:SLACK_WEBHOOK_URL}" }]);
            } else {
                general.note(
                    Unsupported,
                    "alerting",
                    "only Slack is translated; see docs/alerts.md for webhooks",
                );
            }
        }
        if general.take("store_prompts_in_spend_logs", "routes.record_bodies").as_ref().is_some_and(is_true) {
            self.routes().for_each(|route| route["record_bodies"] = json!(true));
        }
        if let Some(megabytes) = general.number("max_request_size_mb", 0, "limits.body_bytes_max") {
            self.0["limits"]["body_bytes_max"] = json!(format!("{}MiB", megabytes.max(1)));
        }
    }
}
