//! Sets and removes a request's parameters, which operators name as OpenAI's chat API does.

use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::operation::Operation;
use crate::chat::request::ChatRequest;
use crate::wire::editable_json::Json;
use crate::wire::google_field_names::is_google_name;
use bytes::Bytes;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A chat parameter, and its paths in the Responses, Messages and Gemini APIs. Any other name is a vendor's own.
const PATHS: &[(&str, [&str; 3])] = &[
    ("frequency_penalty", ["frequency_penalty", "", "generationConfig.frequencyPenalty"]),
    ("logit_bias", ["", "", ""]),
    ("logprobs", ["", "", "generationConfig.responseLogprobs"]),
    ("max_completion_tokens", ["max_output_tokens", "max_tokens", "generationConfig.maxOutputTokens"]),
    ("max_tokens", ["max_output_tokens", "max_tokens", "generationConfig.maxOutputTokens"]),
    ("modalities", ["", "", "generationConfig.responseModalities"]),
    ("n", ["", "", "generationConfig.candidateCount"]),
    ("parallel_tool_calls", ["parallel_tool_calls", "tool_choice.disable_parallel_tool_use", ""]),
    ("presence_penalty", ["presence_penalty", "", "generationConfig.presencePenalty"]),
    (
        "reasoning_effort",
        ["reasoning.effort", "output_config.effort", "generationConfig.thinkingConfig.thinkingLevel"],
    ),
    ("response_format", ["text.format", "output_config.format", "generationConfig.responseMimeType"]),
    ("seed", ["", "", "generationConfig.seed"]),
    ("service_tier", ["service_tier", "service_tier", "serviceTier"]),
    ("stop", ["", "stop_sequences", "generationConfig.stopSequences"]),
    ("store", ["store", "", ""]),
    ("temperature", ["temperature", "temperature", "generationConfig.temperature"]),
    ("thinking", ["", "thinking", "generationConfig.thinkingConfig.thinkingBudget"]),
    ("tool_choice", ["tool_choice", "tool_choice", "toolConfig"]),
    ("top_k", ["", "top_k", "generationConfig.topK"]),
    ("top_logprobs", ["top_logprobs", "", "generationConfig.logprobs"]),
    ("top_p", ["top_p", "top_p", "generationConfig.topP"]),
    ("user", ["user", "metadata.user_id", ""]),
    ("verbosity", ["text.verbosity", "", ""]),
    ("web_search_options", ["", "", ""]),
];

/// The pairs of parameters that control the same thing.
const ALTERNATIVES: [[&str; 2]; 2] =
    [["max_tokens", "max_completion_tokens"], ["reasoning_effort", "thinking"]];

/// The parameters whose loss changes only the output. Others may carry content, or say where data is processed.
const OUTPUT_OPTIONS: &str = "audio best_of dimensions echo logprobs modalities n parallel_tool_calls prediction \
    response_format tool_choice top_logprobs web_search_options";

/// Edits the parameters of a request in its client's format.
pub struct ParameterEditor<'a> {
    body: Json<'a>,
    operation: Operation,
    /// The column of `PATHS`, unless the client uses OpenAI's names.
    column: Option<usize>,
    api: ClientApi,
    is_translated: bool,
    /// The parameters for [`ChatRequest::with_parameters`], which the client's API cannot express.
    pub for_translation: BTreeMap<String, Value>,
    /// The parameters that were dropped, or that could not be set.
    pub ignored: Vec<String>,
}

impl<'a> ParameterEditor<'a> {
    /// Opens a body that has been decoded before. `is_translated` says that the target lacks the client's API.
    #[must_use]
    pub fn new(body: &'a [u8], api: ClientApi, operation: Operation, is_translated: bool) -> Self {
        let column =
            [ClientApi::Responses, ClientApi::Anthropic, ClientApi::Gemini].iter().position(|it| *it == api);
        let (for_translation, ignored) = Default::default();
        Self { body: Json::of(body), operation, column, api, is_translated, for_translation, ignored }
    }

    /// Returns the one of `allowed` that an error calls `field`. `*` allows every option of the output.
    pub fn find_droppable<'n>(
        api: ClientApi,
        field: &str,
        allowed: impl Iterator<Item = &'n str>,
    ) -> Option<&'n str> {
        let mut names = allowed.flat_map(|name| if name == "*" { OUTPUT_OPTIONS } else { name }.split(' '));
        names.find(|name| *name == field || api.field_name(name) == Some(field))
    }

    /// Sets the parameters that the request lacks.
    pub fn set_defaults(&mut self, values: &BTreeMap<String, Value>) {
        let missing: Vec<_> =
            values.iter().filter(|(name, _)| !alternatives(name).any(|it| self.has(it))).collect();
        missing.into_iter().for_each(|(name, value)| self.set(name, value));
    }

    /// Replaces parameters. The client's value stays if the new one cannot be sent.
    pub fn force(&mut self, values: &BTreeMap<String, Value>) {
        for (name, value) in values {
            if !matches!(self.placement(name, value), Placement::Nowhere) {
                alternatives(name).for_each(|name| _ = self.remove(name));
            }
        }
        values.iter().for_each(|(name, value)| self.set(name, value));
    }

    /// Removes a parameter, with any that is invalid without it.
    pub fn drop_parameter(&mut self, name: &str) {
        for name in [name].into_iter().chain((name == "logprobs").then_some("top_logprobs")) {
            if self.remove(name) {
                self.ignored
                    .push(self.api.field_name(name).filter(|it| !it.is_empty()).unwrap_or(name).to_owned());
            }
        }
    }

    /// Returns the body if it was changed.
    #[must_use]
    pub fn edited(&self) -> Option<Bytes> {
        self.body.edited()
    }

    /// Returns the path of a parameter, or `None` if the client's API lacks it.
    fn path<'n>(&self, name: &'n str) -> Option<&'n str> {
        let paths = PATHS.iter().find(|(known, _)| *known == name);
        Some(paths.zip(self.column).map_or(name, |((_, paths), column)| paths[column]))
            .filter(|it| !it.is_empty())
    }

    fn has(&mut self, name: &str) -> bool {
        let (path, api) = (self.path(name), self.api);
        let is_set =
            |path: &str| path.split('.').try_fold(&mut self.body, |it, name| field(it, name, api)).is_some();
        self.for_translation.contains_key(name) || path.is_some_and(is_set)
    }

    fn remove(&mut self, name: &str) -> bool {
        let mut was_set = self.has(name);
        self.for_translation.remove(name);
        self.path(name).inspect(|path| write(&mut self.body, path, None, self.api));
        if (self.api, name) == (ClientApi::Gemini, "response_format") {
            for path in ["generationConfig.responseSchema", "generationConfig.responseJsonSchema"] {
                write(&mut self.body, path, None, self.api);
            }
        } else if (self.api, name) == (ClientApi::Responses, "logprobs") {
            let is_other = |item: &mut Json<'_>| !item.raw().contains("logprobs");
            was_set |= self.body.get("include").is_some_and(|list| list.retain(is_other));
        }
        was_set
    }

    fn set(&mut self, name: &str, value: &Value) {
        let is_for_text =
            PATHS.iter().any(|it| it.0 == name) && !matches!(name, "n" | "response_format" | "user");
        if is_for_text && !matches!(self.operation, Operation::Chat | Operation::Completions) {
            return;
        }
        match self.placement(name, value) {
            Placement::Body(path, value) => write(&mut self.body, path, Some(&value), self.api),
            Placement::Translation => _ = self.for_translation.insert(name.to_owned(), value.clone()),
            Placement::Nowhere => self.ignored.push(name.to_owned()),
        }
    }

    fn placement<'n>(&self, name: &'n str, value: &Value) -> Placement<'n> {
        let is_decoded = self.column.is_some() && self.is_translated;
        match name {
            // Decoding would take OpenRouter's `provider` for the client's routing preferences, and remove it.
            "provider" if is_decoded || (self.column.is_none() && self.operation == Operation::Chat) => {
                Placement::Translation
            }
            "provider" => Placement::Nowhere,
            "max_completion_tokens" if self.operation == Operation::Completions => {
                Placement::Body("max_tokens", value.clone())
            }
            // A request's bound is computed from its client's body, so whatever raises the cost must be there.
            _ if is_decoded && !ChatRequest::is_billable_parameter(name, value) => Placement::Translation,
            "thinking" if is_decoded && self.api == ClientApi::Responses => {
                Placement::Body("reasoning.effort", json!(effort_of(value)))
            }
            _ => (self.path(name).zip(self.in_clients_form(name, value)))
                .map_or(Placement::Nowhere, |(path, value)| Placement::Body(path, value)),
        }
    }

    fn in_clients_form(&self, name: &str, value: &Value) -> Option<Value> {
        match (self.api, name) {
            _ if self.column.is_none() => Some(value.clone()),
            (_, "stop") if value.is_string() => Some(json!([value])),
            (ClientApi::Gemini, "thinking") if value["type"] == "disabled" => Some(json!(0)),
            (ClientApi::Gemini, "thinking") => Some(value.get("budget_tokens").cloned().unwrap_or(json!(-1))),
            (ClientApi::Anthropic | ClientApi::Gemini, "reasoning_effort") if value == "none" => None,
            (_, "modalities" | "response_format" | "tool_choice")
            | (ClientApi::Anthropic, "parallel_tool_calls") => None,
            _ => Some(value.clone()),
        }
    }
}

/// Where a parameter's value is written.
enum Placement<'a> {
    /// At a path of the client's body, in that API's form.
    Body(&'a str, Value),
    Translation,
    Nowhere,
}

/// Returns the effort that is nearest to Anthropic's `thinking`. The Responses API has no thinking budgets.
fn effort_of(thinking: &Value) -> &'static str {
    match thinking["budget_tokens"].as_u64() {
        None if thinking["type"] == "disabled" => "none",
        Some(..4_096) => "low",
        None | Some(4_096..16_384) => "medium",
        Some(_) => "high",
    }
}

fn alternatives(name: &str) -> impl Iterator<Item = &str> {
    ALTERNATIVES.into_iter().find(|pair| pair.contains(&name)).unwrap_or([name; 2]).into_iter()
}

/// Returns the client's spelling of a field. Google's APIs also take snake case.
fn spelling(object: &mut Json<'_>, name: &str, api: ClientApi) -> String {
    object
        .names()
        .find(|key| api == ClientApi::Gemini && is_google_name(key, name))
        .unwrap_or(name)
        .to_owned()
}

fn field<'o, 'a>(object: &'o mut Json<'a>, name: &str, api: ClientApi) -> Option<&'o mut Json<'a>> {
    let name = spelling(object, name, api);
    object.get(&name)
}

/// Sets or removes the value at a path. Duplicates on the way are removed, so none can override it.
fn write(object: &mut Json<'_>, path: &str, value: Option<&Value>, api: ClientApi) {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let name = spelling(object, name, api);
    let old = object.remove(&name);
    let new = if rest.is_empty() {
        value.map(|value| Json::literal(value.to_string()))
    } else {
        old.or_else(|| value.map(|_| Json::literal("{}"))).map(|mut inner| {
            write(&mut inner, rest, value, api);
            inner
        })
    };
    if let Some(new) = new {
        object.set(name, new);
    }
}
