//! Bounds a chat request's total usage at one target: every model run, hosted tools and hidden reasoning.
//!
//! A provider that calls a hosted tool runs the model again on the prompt and the tool's result, and bills
//! each run. `prompt_bound` covers the first prompt; this module covers the rest.

use super::ChatRequest;
use super::billable_features::Features;
use super::billable_features::hosted_tool_types::{Calls, HostedTool};
use super::cap_thinking_and_tools::{THINKING_BUDGET_MIN, with_call_limits};
use super::cost_bound_options::BoundOptions;
use super::prompt_token_bound::ModelBounds;
use super::target_api::RESPONSES_OUTPUT_MIN;
use super::unbounded_cost_reason::Unbounded;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::wire::JsonBody;
use memchr::memmem;
use quorate_domain::{self as domain, InferenceRegion, Tokens, ToolCalls};

/// OpenAI limits the results of its web search to this many tokens, whatever the model's context window.
const OPENAI_SEARCH_CONTEXT: Tokens = Tokens::new(131_072);
/// A result of the clock is one timestamp in its item.
const CLOCK_RESULT: Tokens = Tokens::new(256);
const TWELVE_HOURS: &str = r#""12h""#;

/// The most that all runs of the model for one request can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsageBound {
    /// Prompt tokens of all runs.
    pub prompt: Tokens,
    /// Output tokens of all runs and choices, with reasoning.
    pub output: Tokens,
    /// Calls of the tools that have a fee.
    pub tool_calls: ToolCalls,
}

/// The options of a request that select other rates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RateOptions<'a> {
    /// The name of the service tier, unless it costs no more than the ordinary one.
    pub tier: Option<&'a str>,
    /// The region, if the request names one.
    pub region: Option<InferenceRegion>,
    /// Whether it asks for audio output.
    pub audio_output: bool,
    /// Whether it asks for image output.
    pub image_output: bool,
}

/// Kinds of prompt to which providers add different amounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PromptKind {
    /// Only text.
    Text,
    /// Text with tools or an output schema.
    Tools,
    /// With images, audio or files.
    Media,
}

impl ChatRequest {
    /// Sets the bound options for the next attempt.
    pub const fn set_bound_options(&mut self, options: BoundOptions) {
        self.bound_options = options;
        if self.destination.is_search_optional && self.bound_options.default_calls.is_some() {
            self.destination.maps_search = false;
        }
    }

    /// Returns the bound options for the next attempt.
    #[must_use]
    pub const fn bound_options(&self) -> &BoundOptions {
        &self.bound_options
    }

    /// Finds the first feature without a bound, and the request field that enables it.
    pub(super) fn unbounded_feature(&self) -> Option<(Unbounded, String)> {
        let features = self.features();
        let unlimited = || {
            let hosted = self.hosted_tools().find(|hosted| self.calls_of(hosted).is_none())?;
            Some((Unbounded::UnlimitedCalls, hosted.field.clone()))
        };
        let searching = || {
            self.bound_options
                .rules
                .searches_without_limit
                .then(|| (Unbounded::PaidExtras, "model".to_owned()))
        };
        features.unbounded.clone().or_else(unlimited).or_else(searching).or_else(|| self.unknown_field())
    }

    /// Finds a field that is not part of the client's API, if the key refuses those.
    pub(super) fn unknown_field(&self) -> Option<(Unbounded, String)> {
        let (api, body) = self.bound_options.refuses_unknown_fields.then(|| self.native())?;
        Some((Unbounded::UnknownField, Features::unknown_field(api, body)?))
    }

    /// Names the field of the client's request to which `reason` refers, if there is one.
    #[must_use]
    pub fn field_of(&self, reason: Unbounded) -> Option<String> {
        let [modalities, limit] = match self.native().0 {
            ClientApi::Gemini => ["generationConfig.responseModalities", "generationConfig.maxOutputTokens"],
            ClientApi::Responses => ["modalities", "max_output_tokens"],
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions | ClientApi::Anthropic => {
                ["modalities", "max_tokens"]
            }
        };
        let tier = self.features().tier.as_ref().map(|(field, _)| (Unbounded::UnpricedTier, field.as_str()));
        let by_reason = [(Unbounded::AudioOutput, modalities), (Unbounded::NoOutputLimit, limit)];
        let named = by_reason.into_iter().chain(tier).map(|(reason, field)| (reason, field.to_owned()));
        self.unbounded_feature()
            .into_iter()
            .chain(named)
            .find(|(candidate, _)| *candidate == reason)
            .map(|(_, field)| field)
    }

    /// Checks whether the request sends the provider a hosted tool.
    #[must_use]
    pub fn has_hosted_tools(&self) -> bool {
        self.hosted_tools().next().is_some()
    }

    /// Checks whether the request has OpenAI's `web_search_preview` tool.
    #[must_use]
    pub fn has_preview_search(&self) -> bool {
        self.features().has_preview_search
    }

    /// Returns the highest call limit that the gateway adds or lowers, if it changes any.
    #[must_use]
    pub fn imposed_calls(&self) -> Option<u32> {
        let imposed = self.hosted_tools().filter_map(|hosted| match hosted.calls {
            Calls::Adjustable(stated) => self.calls_of(hosted).filter(|sent| Some(*sent) != stated),
            Calls::Fixed(_) => None,
        });
        imposed.max()
    }

    /// Writes the call limits that the bound assumes into the native request.
    pub(crate) fn with_reserved_calls(&self, body: JsonBody) -> JsonBody {
        if self.imposed_calls().is_none() {
            return body;
        }
        with_call_limits(&body, self.native().0, |stated| self.bound_options.calls(stated))
    }

    /// Checks whether the provider may run the model more than once, so that usage exceeds the first prompt.
    #[must_use]
    pub fn may_run_again(&self) -> bool {
        self.has_hosted_tools()
            || self.features().has_hidden_pass
            || self.bound_options.rules.unasked_searches > 0
    }

    /// Checks whether a provider's counting endpoint sees everything that the prompt can hold.
    #[must_use]
    pub fn is_countable(&self) -> bool {
        !self.features().is_uncountable
    }

    /// Checks whether the request starts or continues a conversation that Anthropic stores.
    #[must_use]
    pub fn has_thread(&self) -> bool {
        self.features().has_thread
    }

    /// Checks whether the provider adds an earlier conversation, whose tools the request need not show.
    #[must_use]
    pub fn may_inherit_tools(&self) -> bool {
        self.has_thread() || self.has_stored_context()
    }

    /// Returns the kind of the prompt.
    #[must_use]
    pub fn prompt_kind(&self) -> PromptKind {
        match (self.features().media_spans.is_empty(), self.has_template()) {
            (false, _) => PromptKind::Media,
            (true, true) => PromptKind::Tools,
            (true, false) => PromptKind::Text,
        }
    }

    /// Returns the options that select other rates.
    #[must_use]
    pub fn rate_options(&self) -> RateOptions<'_> {
        let features = self.features();
        RateOptions {
            tier: features.tier.as_ref().map(|(_, name)| name.as_str()),
            region: features.region,
            audio_output: features.wants_audio,
            image_output: features.wants_images,
        }
    }

    /// Checks whether the request may ask for a cache entry that lasts an hour or longer. It errs towards yes.
    #[must_use]
    pub fn may_cache_for_an_hour(&self) -> bool {
        // A thread keeps the cache marks of its first request.
        self.has_thread() || self.may_have_cache_lifetime(&[r#""1h""#, TWELVE_HOURS])
    }

    /// Checks whether the request may ask for OpenAI's 12-hour cache in a chat completion, whose usage does not tell
    /// such writes from others.
    #[must_use]
    pub fn may_hide_long_cache_writes(&self) -> bool {
        self.native().0 == ClientApi::OpenAi
            && self.destination.api == ProviderApi::Chat
            && self.may_have_cache_lifetime(&[TWELVE_HOURS])
    }

    fn may_have_cache_lifetime(&self, lifetimes: &[&str]) -> bool {
        const ESCAPE: &[u8] = br"\u00";
        let body = self.native().1;
        let hides_hours = |at: usize| match &body[at + ESCAPE.len()..] {
            [b'3', b'1' | b'2', ..] => true,
            code => code.starts_with(b"68") && matches!(body[..at].last(), Some(b'1' | b'2')),
        };
        self.may_have_field("ttl")
            && (lifetimes.iter().any(|lifetime| memmem::find(body, lifetime.as_bytes()).is_some())
                || memmem::find_iter(body, ESCAPE).any(hides_hours))
    }

    /// Returns the value of a field that some servers obey before the output limit, such as `n_predict`.
    #[must_use]
    pub fn limit_override(&self) -> Option<Tokens> {
        self.features().limit_override.map(Tokens::new)
    }

    /// Returns the lowest output limit with which the provider still accepts the request.
    #[must_use]
    pub fn output_limit_min(&self) -> Tokens {
        Tokens::new(match (self.features().has_thinking_budget, self.native().0) {
            // A lowered limit leaves three quarters for thinking.
            (true, _) => THINKING_BUDGET_MIN.div_ceil(3) * 4,
            (false, ClientApi::Responses) => RESPONSES_OUTPUT_MIN,
            (false, _) if self.uses_responses_api() => RESPONSES_OUTPUT_MIN,
            (false, _) => 1,
        })
    }

    /// Computes the most usage of all runs, given the bound of the first prompt and the output limit.
    ///
    /// `output_max` is the model's own maximum. It bounds output that the request's limit does not cover.
    #[must_use]
    pub fn usage_bound(
        &self,
        model: &ModelBounds,
        prompt: Tokens,
        limit: Tokens,
        output_max: Tokens,
    ) -> UsageBound {
        self.usage_with(self.most_calls(), model, prompt, (limit, output_max))
    }

    /// Does the same for a number of calls of all hosted tools together, and of each tool that has a fee.
    pub(super) fn usage_with(
        &self,
        (calls, tool_calls): (u64, ToolCalls),
        model: &ModelBounds,
        prompt: Tokens,
        (limit, output_max): (Tokens, Tokens),
    ) -> UsageBound {
        let (features, rules) = (self.features(), self.bound_options.rules);
        if calls == 0 && !features.has_hidden_pass && !rules.reasons_beyond_limit {
            return UsageBound { prompt, output: self.output_bound(limit), tool_calls };
        }
        let is_messages = self.hosted_api() == ClientApi::Anthropic;
        // Anthropic runs the model once more after it rejects a call beyond `max_uses`.
        let reruns = calls + u64::from(is_messages && calls > 0);
        // The Responses API limits the output of all runs together.
        let limited_runs = if self.hosted_api() == ClientApi::Responses { 1 } else { 1 + reruns };
        let hidden_runs = u64::from(features.has_hidden_pass);
        let reasoning = match (rules.reasons_beyond_limit, features.reasoning_max) {
            (false, _) => Tokens::ZERO,
            // A translation does not carry the vendor's own fields that state this limit.
            (true, Some(stated)) if rules.obeys_thinking_budget && self.destination.is_native => {
                Tokens::new(stated).min(output_max)
            }
            (true, _) => output_max,
        };
        let beyond_limit =
            reasoning.saturating_mul(limited_runs).saturating_add(output_max.saturating_mul(hidden_runs));
        let output = self
            .output_bound(limit)
            .saturating_mul(limited_runs)
            .saturating_add(beyond_limit.saturating_mul(self.billed_choices()));
        let window = model.context.max(prompt);
        let grown = prompt.saturating_add(output).saturating_add(self.results_bound(calls)).min(window);
        let prompt = prompt
            .saturating_add(grown.saturating_mul(reruns))
            .saturating_add(window.saturating_mul(hidden_runs));
        UsageBound { prompt, output, tool_calls }
    }

    /// Returns the most calls of all hosted tools together, and of each tool that has a fee.
    fn most_calls(&self) -> (u64, ToolCalls) {
        let searches = self.bound_options.rules.unasked_searches;
        let mut billed = ToolCalls::NONE.plus(domain::HostedTool::WebSearch, searches);
        let mut total = 0_u64;
        for hosted in self.hosted_tools() {
            let calls = self.calls_of(hosted).unwrap_or_default();
            let is_shared = self.hosted_api() == ClientApi::Responses;
            total = if is_shared { total.max(calls.into()) } else { total.saturating_add(calls.into()) };
            billed = match hosted.tool {
                HostedTool::WebSearch => billed.plus(domain::HostedTool::WebSearch, calls),
                HostedTool::FileSearch => billed.plus(domain::HostedTool::FileSearch, calls),
                HostedTool::WebFetch
                | HostedTool::ToolSearch
                | HostedTool::Mcp
                | HostedTool::Clock
                | HostedTool::Program => billed,
            };
        }
        (total.saturating_add(searches.into()), billed)
    }

    /// Returns the most tokens that the results of `calls` calls add to the prompt.
    fn results_bound(&self, calls: u64) -> Tokens {
        let assumed = self
            .bound_options
            .tool_result_tokens
            .map_or(Tokens::new(u64::MAX), |each| each.saturating_mul(calls));
        let of_tool = |tool| match (tool, self.hosted_api()) {
            // It loads only definitions that the first prompt's bound already covers.
            (HostedTool::ToolSearch, _) => Tokens::ZERO,
            (HostedTool::Clock, _) => CLOCK_RESULT.saturating_mul(calls),
            (HostedTool::WebSearch, ClientApi::Responses) => assumed.min(OPENAI_SEARCH_CONTEXT),
            (
                HostedTool::WebSearch
                | HostedTool::WebFetch
                | HostedTool::FileSearch
                | HostedTool::Mcp
                | HostedTool::Program,
                _,
            ) => assumed,
        };
        let declared = self.hosted_tools().map(|hosted| of_tool(hosted.tool));
        declared
            .chain((self.bound_options.rules.unasked_searches > 0).then_some(assumed))
            .max()
            .unwrap_or_default()
    }
}
