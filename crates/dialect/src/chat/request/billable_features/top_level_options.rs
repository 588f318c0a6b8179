//! The top-level fields of each client API: which cost extra, which override a limit, and which exist.
//!
//! A vendor's own field counts at every provider, since operators often declare a server without its vendor.

use super::hosted_tool_types::HostedTool;
use super::scan_state::{Scan, shortened};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::request::unbounded_cost_reason::Unbounded;
use crate::wire::google_field_names::{google_values, is_google_name};
use crate::wire::json_scan::borrowed_value::Node;
use quorate_domain::{InferenceRegion, ServiceTier};

/// Fields of chat requests that switch on a search or a plugin whose calls the request cannot limit.
const PAID_OPTIONS: &[&str] = &[
    // DashScope.
    "enable_code_interpreter",
    "enable_search",
    // OpenRouter.
    "plugins",
    // xAI.
    "search_parameters",
    "web_search_options",
];

/// Fields that servers obey before `max_tokens`: llama.cpp's, and that of servers built on Transformers.
pub(crate) const LIMIT_OVERRIDES: &[&str] = &["n_predict", "max_new_tokens"];

/// Fields that multiply the output like `n`: llama.cpp's, and that of older vLLM.
const CHOICES_OVERRIDES: &[&str] = &["n_cmpl", "best_of"];

const CHAT_FIELDS: &str = "audio best_of echo frequency_penalty function_call functions logit_bias logprobs \
    max_completion_tokens max_tokens messages metadata modalities model moderation n parallel_tool_calls \
    prediction presence_penalty prompt prompt_cache_key prompt_cache_options prompt_cache_retention \
    reasoning_effort response_format safety_identifier seed service_tier stop store stream stream_options \
    suffix temperature tool_choice tools top_logprobs top_p user verbosity web_search_options";

const RESPONSES_FIELDS: &str = "access_programs background background_options client_metadata \
    context_management conversation image include input instructions max_output_tokens max_tool_calls metadata \
    model moderation multi_agent parallel_tool_calls previous_response_id prompt prompt_cache_key \
    prompt_cache_options prompt_cache_retention reasoning safety_identifier service_tier storage_routing store \
    stream stream_options temperature text tool_choice tools top_logprobs top_p truncation user";

const MESSAGES_FIELDS: &str = "billing_policy cache_control compaction container context_management diagnostics \
    fallback_credit_token fallbacks inference_geo max_tokens mcp_servers messages metadata model output_config \
    resumption server_timeout_minutes service_tier speed stop_sequences stream system temperature thinking \
    thread tool_choice tools top_k top_p";

const GEMINI_FIELDS: &str = "cacheControl cachedContent contents continuationToken generationConfig labels model \
    modelArmorConfig outputConfig safetySettings serviceTier store systemInstruction toolConfig tools";

/// Checks whether a top-level field is part of a client API as this release knows it.
pub(super) fn is_documented(api: ClientApi, name: &str) -> bool {
    let fields = match api {
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => CHAT_FIELDS,
        ClientApi::Responses => RESPONSES_FIELDS,
        ClientApi::Anthropic => MESSAGES_FIELDS,
        ClientApi::Gemini => return GEMINI_FIELDS.split(' ').any(|known| is_google_name(name, known)),
    };
    fields.split(' ').any(|known| known == name)
}

impl Scan<'_> {
    pub(super) fn top_level_field(&mut self, name: &str, value: Node<'_>) {
        match (self.api, name) {
            (ClientApi::Gemini, _) => self.gemini_field(name, value),
            (ClientApi::Responses, "input")
            | (ClientApi::OpenAi | ClientApi::Completions | ClientApi::Anthropic, "messages") => {
                self.messages(value);
            }
            (_, "tools" | "functions") => self.tools(value, "tools"),
            (_, "service_tier") => self.record_tier(name, value),
            (_, "thinking") => self.found.has_thinking_budget |= value.all("budget_tokens").next().is_some(),
            (_, "context_management") => self.found.has_hidden_pass |= !only_clears(value),
            (_, name) if PAID_OPTIONS.contains(&name) => {
                if value.is_set() && value.text_at("mode").as_deref() != Some("off") {
                    self.open_tool(name, Unbounded::PaidExtras, name);
                }
            }
            (_, name) if LIMIT_OVERRIDES.contains(&name) => {
                // llama.cpp takes -1 for no limit.
                let limit = value.count().unwrap_or(u64::MAX);
                self.found.limit_override = self.found.limit_override.max(Some(limit));
            }
            (_, name) if CHOICES_OVERRIDES.contains(&name) => match value.count() {
                Some(choices) => self.found.choices_override = self.found.choices_override.max(choices),
                None => self.no_bound(Unbounded::PaidExtras, name),
            },
            (ClientApi::Responses, _) => self.responses_field(name, value),
            (ClientApi::Anthropic, _) => self.messages_field(name, value),
            // Google's OpenAI-compatible API takes its own options here.
            (_, "extra_body")
                if value.all("google").any(|google| google_values(google, "cachedContent").count() > 0) =>
            {
                self.stored_content();
            }
            (_, "modalities") => self.modalities(value, name),
            (_, _) => {}
        }
    }

    fn responses_field(&mut self, name: &str, value: Node<'_>) {
        match name {
            "instructions" if value.is_list() => self.messages(value),
            "conversation" => self.stored_content(),
            // A stored prompt can bring hosted tools along.
            "prompt" => self.no_bound(Unbounded::StoredPrompt, name),
            "reasoning" => self.reasoning(value, name),
            // OpenAI limits neither the number of subagents nor their depth.
            "multi_agent" if value.all("enabled").any(Node::is_set) => {
                self.no_bound(Unbounded::UnlimitedCalls, name);
            }
            _ => {}
        }
    }

    /// Scans the reasoning settings of the Responses API.
    pub(super) fn reasoning(&mut self, settings: Node<'_>, field: &str) {
        let is_standard = |mode: Node<'_>| mode.text().as_deref() == Some("standard");
        self.found.has_hidden_pass |= !settings.all("mode").all(is_standard);
        // Persistent reasoning runs the model again and again, for up to a day.
        if settings.all("experimental").flat_map(Node::fields).any(|(_, option)| option.is_set()) {
            self.no_bound(Unbounded::UnlimitedCalls, &format!("{field}.experimental"));
        }
    }

    fn messages_field(&mut self, name: &str, value: Node<'_>) {
        match name {
            "system" => self.parts(value),
            "thread" => {
                self.found.has_thread = true;
                if value.text_at("type").as_deref() != Some("create") {
                    self.stored_content();
                }
            }
            "resumption" if value.all("token").next().is_some() => self.stored_content(),
            "compaction" => self.found.has_hidden_pass = true,
            "speed" => self.record_tier(name, value),
            "inference_geo" => self.found.region = value.text().map(|name| InferenceRegion::named(&name)),
            "mcp_servers" if value.is_set() => self.hosted(HostedTool::Mcp, value, name.to_owned()),
            // Containers are billed by time, and fallbacks at the prices of other models.
            "container" | "fallbacks" if value.is_set() => self.open_tool(name, Unbounded::PaidExtras, name),
            _ => {}
        }
    }

    fn gemini_field(&mut self, name: &str, value: Node<'_>) {
        let is = |known| is_google_name(name, known);
        if is("contents") || is("systemInstruction") {
            self.gemini_contents(value);
        } else if is("tools") {
            self.gemini_tools(value);
        } else if is("cachedContent") || is("continuationToken") {
            self.stored_content();
        } else if is("serviceTier") {
            self.record_tier(name, value);
        } else if is("generationConfig") {
            for modalities in google_values(value, "responseModalities") {
                self.modalities(modalities, "generationConfig.responseModalities");
            }
            for format in google_values(value, "responseFormat").flat_map(Node::items) {
                let has = |modality| format.all(modality).next().is_some();
                self.found.wants_audio |= has("audio");
                self.found.wants_images |= has("image");
                if has("video") {
                    self.no_bound(Unbounded::AudioOutput, "generationConfig.responseFormat");
                }
            }
            // Vertex AI may then serve the request with a more expensive model.
            if google_values(value, "routingConfig").next().is_some() {
                self.no_bound(Unbounded::PaidExtras, "generationConfig.routingConfig");
            }
        }
    }

    fn modalities(&mut self, modalities: Node<'_>, field: &str) {
        for modality in modalities.items() {
            match &*modality.text().unwrap_or_default().to_ascii_lowercase() {
                "text" | "modality_unspecified" => {}
                "audio" => self.found.wants_audio = true,
                "image" => self.found.wants_images = true,
                _ => self.no_bound(Unbounded::AudioOutput, field),
            }
        }
    }

    /// Records a tier, unless it costs the ordinary price or less.
    fn record_tier(&mut self, field: &str, tier: Node<'_>) {
        let name = tier.text().unwrap_or_else(|| tier.raw().into()).to_ascii_lowercase();
        let name = name.trim_start_matches("service_tier_");
        if !matches!(ServiceTier::named(name), ServiceTier::Ordinary | ServiceTier::Batch | ServiceTier::Flex)
        {
            self.found.tier = Some((field.to_owned(), shortened(name)));
        }
    }
}

/// Reads how many reasoning tokens a request allows in DashScope's fields.
pub(super) fn reasoning_max(request: Node<'_>) -> Option<u64> {
    if request.get("enable_thinking").is_some_and(|enabled| enabled.raw() == "false") {
        return Some(0);
    }
    request.get("thinking_budget")?.count().filter(|budget| *budget > 0)
}

/// Checks whether context management only drops old content. Anything else has the model write a summary.
fn only_clears(management: Node<'_>) -> bool {
    let clears = |edit: Node<'_>| edit.text_at("type").is_some_and(|kind| kind.starts_with("clear_"));
    let is_list_of_clears = |(name, edits): (_, Node<'_>)| name == "edits" && edits.items().all(clears);
    !management.is_set() || (management.is_object() && management.fields().all(is_list_of_clears))
}
