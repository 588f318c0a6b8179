//! A table of LiteLLM's file. A setting is reported when it is taken, and all others when the table is dropped.

use crate::parse_loose_values::{items, scaled, text};
use crate::report::Verdict::{Translated, Unnecessary, Unsupported};
use crate::report::{Report, Verdict};
use quorate_input::misspelt;
use serde_json::{Map, Value};
use std::cell::RefCell;

/// Looks an environment variable up.
pub type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

const REFERENCE: &str = "os.environ/";

/// Settings that are never translated. A name that ends in `*` is a prefix.
const OTHERS: &[(&str, Verdict, &str)] = &[
    (
        "database_* redis_* use_redis_* store_model_in_db proxy_batch_* allow_requests_on_db_unavailable disable_prisma_* proxy_budget_rescheduler_*",
        Unnecessary,
        "the nodes share their state without Postgres or Redis",
    ),
    (
        "modify_params allowed_openai_params",
        Unnecessary,
        "requests are adapted to each model (docs/translation.md)",
    ),
    ("max_end_user_budget_id", Unnecessary, "`quorate import litellm-keys --config` imports it"),
    ("max_retries", Unnecessary, "LiteLLM's router ignores it too, and uses num_retries"),
    ("retry_after", Unsupported, "a retry at the same deployment waits half a second, doubling each time"),
    (
        "retry_policy model_group_retry_policy",
        Unsupported,
        "num_retries applies to timeouts, 408, 409, 429 and 5xx alike; other errors are not retried",
    ),
    ("allowed_fails_policy", Unsupported, "allowed_fails counts all failures of the provider together"),
    ("disable_cooldowns", Unsupported, "the circuit breaker still pauses a model that fails every request"),
    ("description display_name db_model litellm_provider", Unnecessary, "it only describes the model"),
    (
        "enable_pre_call_checks mode supports_*",
        Unnecessary,
        "the model catalogue supplies what a model takes",
    ),
    ("check_provider_endpoint", Unnecessary, "/v1/models lists the names that a wildcard serves"),
    ("api_version", Unnecessary, "Azure's v1 API has no versions"),
    ("id", Unnecessary, "models go by their names"),
    (
        "json_logs telemetry turn_off_message_logging",
        Unnecessary,
        "the log is JSON, has no prompts, and nothing is sent to us",
    ),
    (
        "access_groups",
        Unsupported,
        "keys list their routes; give --config when you import keys, to expand groups",
    ),
    (
        "environment_variables",
        Unsupported,
        "used for addresses in this import only: set credentials in each node's environment",
    ),
    (
        "set_verbose verbose debug detailed_debug debug_level log_level suppress_debug_info log_raw_request_response redact_* disable_error_logs",
        Unnecessary,
        "it only changes LiteLLM's log; Quorate has log.level",
    ),
    ("enable_jwt_auth litellm_jwtauth ui_access_mode", Unsupported, "set up [sso] (docs/sso.md)"),
    (
        "key_management_*",
        Unsupported,
        "have the secret manager write files, and refer to them as ${file:PATH}",
    ),
    (
        "max_budget budget_duration max_end_user_* max_internal_user_* default_*",
        Unsupported,
        "create a budget (docs/budgets.md)",
    ),
    ("ssl_*", Unsupported, "certificates are always checked; give the provider a tls.ca_file"),
    ("tags enable_tag_filtering", Unsupported, "give the route's targets tags (docs/routing.md)"),
    ("background_health_checks health_check_*", Unsupported, "give the provider a health_check"),
    ("pass_through_endpoints", Unsupported, "use /passthrough/PROVIDER (docs/client-apis.md)"),
];

pub(super) struct Section<'a> {
    path: String,
    pub(super) fields: Map<String, Value>,
    /// The settings that the translation has looked for.
    known: Vec<String>,
    report: &'a RefCell<Report>,
    pub(super) environment: Environment<'a>,
}

impl<'a> Section<'a> {
    pub(super) fn root(config: &Value, report: &'a RefCell<Report>, environment: Environment<'a>) -> Self {
        Self {
            path: String::new(),
            fields: config.as_object().cloned().unwrap_or_default(),
            known: Vec::new(),
            report,
            environment,
        }
    }

    pub(super) fn section(&mut self, key: &str) -> Self {
        let value = self.remove(key).unwrap_or_default();
        self.child(key, &value)
    }

    /// Translates each table of a list. One that fails is reported as a whole.
    pub(super) fn each(&mut self, key: &str, mut translate: impl FnMut(Self) -> Result<(), String>) {
        for (index, item) in items(&self.remove(key).unwrap_or_default()).iter().enumerate() {
            let key = format!("{key}[{index}]");
            if let Err(cause) = translate(self.child(&key, item)) {
                self.reject(&key, format!("left out: {cause}"));
            }
        }
    }

    /// Takes a setting that becomes `target` in our file.
    pub(super) fn take(&mut self, key: &str, target: &str) -> Option<Value> {
        self.remove(key).filter(|it| !it.is_null()).inspect(|_| self.note(Translated, key, target))
    }

    /// Takes a text that our file must hold itself, so a reference is resolved now.
    pub(super) fn text(&mut self, key: &str, target: &str) -> Result<Option<String>, String> {
        let Some(text) = self.take(key, target).as_ref().map(text) else { return Ok(None) };
        let missing = |name: &str| format!("{key} needs the variable {name}; set it, and import again");
        if let Some(name) = text.strip_prefix(REFERENCE) {
            return (self.environment)(name).map(Some).ok_or_else(|| missing(name));
        }
        // Start scripts fill in shell variables before LiteLLM reads the file.
        let (mut resolved, mut rest) = (String::new(), text.as_str());
        while let Some((before, (variable, after))) =
            rest.split_once("${").and_then(|it| Some((it.0, it.1.split_once('}')?)))
        {
            let (name, default) =
                variable.split_once(":-").map_or((variable, None), |it| (it.0, Some(it.1.to_owned())));
            resolved =
                resolved + before + &(self.environment)(name).or(default).ok_or_else(|| missing(name))?;
            rest = after;
        }
        Ok(Some(resolved + rest))
    }

    /// Takes a number, multiplied by `10^shift`.
    pub(super) fn number(&mut self, key: &str, shift: i32, target: &str) -> Option<u64> {
        let number = self.text(key, target).transpose()?.and_then(|text| scaled(&text.into(), shift));
        number.map_err(|cause| self.reject(key, cause)).ok()
    }

    /// Takes a credential. A reference stays one.
    pub(super) fn secret(&mut self, key: &str, target: &str) -> Option<String> {
        self.take(key, target).as_ref().map(secret).filter(|it| !it.is_empty())
    }

    pub(super) fn note(&self, verdict: Verdict, key: &str, note: impl Into<String>) {
        self.report.borrow_mut().add(verdict, self.path_of(key), note);
    }

    pub(super) fn reject(&self, key: &str, note: impl Into<String>) {
        self.report.borrow_mut().reject(&self.path_of(key), note);
    }

    fn remove(&mut self, key: &str) -> Option<Value> {
        self.known.push(key.to_owned());
        self.fields.remove(key)
    }

    fn child(&self, key: &str, value: &Value) -> Self {
        if !value.is_null() && !value.is_object() {
            self.reject(key, "it is not a table of settings");
        }
        let fields = value.as_object().cloned().unwrap_or_default();
        Self { path: self.path_of(key), fields, known: Vec::new(), ..*self }
    }

    fn path_of(&self, key: &str) -> String {
        format!("{}.{key}", self.path).trim_matches('.').to_owned()
    }
}

impl Drop for Section<'_> {
    fn drop(&mut self) {
        for key in self.fields.keys() {
            let matches =
                |name: &str| name.strip_suffix('*').map_or(name == key, |start| key.starts_with(start));
            if let Some((_, verdict, note)) = OTHERS.iter().find(|(names, ..)| names.split(' ').any(matches))
            {
                self.note(*verdict, key, *note);
                continue;
            }
            let hint = misspelt(key, self.known.iter().map(String::as_str));
            let hint = hint.map(|name| format!("; did you mean `{name}`?")).unwrap_or_default();
            self.note(Unsupported, key, format!("Quorate has no such setting{hint}"));
        }
    }
}

pub(super) fn secret(value: &Value) -> String {
    let text = text(value);
    let braced = text.strip_prefix("${").and_then(|it| it.strip_suffix('}')?.split(":-").next());
    let bare = text.strip_prefix('$').filter(|it| !it.contains(char::is_lowercase));
    let of_shell = braced
        .or(bare)
        .filter(|it| !it.is_empty() && it.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_'));
    text.strip_prefix(REFERENCE).or(of_shell).map_or_else(|| text.clone(), |name| format!("${{env:{name}}}"))
}
