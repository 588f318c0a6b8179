//! Reads the usage that a provider reports, under the field names of every vendor of OpenAI's dialect.

use super::unknown_counters::UnknownCounters;
use super::usage_extensions::{CacheCreation, CostField, OtherModelUsage, ServerToolUse, StatedCost};
use quorate_domain::{BilledUnits, HostedTool, InferenceRegion, NanoUsd, ServiceTier, Tokens, ToolCalls};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::time::Duration;

/// The most tokens of one class that a provider is believed to have used.
///
/// The longest contexts (about ten million tokens) times the most choices (128) are a third of this. A larger
/// count is in another unit, or false.
const TOKENS_MAX: u64 = 1 << 32;

/// How far reasoning may exceed the output and still be part of it. Some resellers count it themselves, with
/// its start and end markers.
const REASONING_MISCOUNT_MAX: u64 = 2;

/// The usage of one response, normalised so that no part exceeds its total.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Tokens of the prompt, cached ones included.
    pub prompt: Tokens,
    /// Prompt tokens read from the provider's cache.
    pub cached: Tokens,
    /// Prompt tokens written to the provider's cache.
    pub written: Tokens,
    /// Prompt tokens that were audio.
    pub audio_prompt: Tokens,
    /// Audio tokens read from the cache, if the provider reports them. They are not part of `cached`.
    pub cached_audio: Tokens,
    /// Tokens of the output, reasoning and rejected predictions included.
    pub completion: Tokens,
    /// Output tokens that were spent on reasoning.
    pub reasoning: Tokens,
    /// Output tokens that were audio.
    pub audio_completion: Tokens,
    /// The service tier that served the response.
    pub tier: ServiceTier,
    /// The part of `written` that is kept for an hour or longer.
    pub written_1h: Tokens,
    /// Prompt tokens that were images, cached ones included.
    pub image_prompt: Tokens,
    /// The part of `cached` that was images.
    pub cached_image: Tokens,
    /// Output tokens that were images.
    pub image_completion: Tokens,
    /// The region that served the response.
    pub region: InferenceRegion,
    /// The calls of hosted tools.
    pub tool_calls: ToolCalls,
    /// Seconds of audio and rerank searches, where the provider reports them.
    pub units: BilledUnits,
    /// The part of the tokens above that another model used.
    pub other_model: Option<OtherModelUsage>,
    /// The bill that the provider states itself, read as US dollars.
    pub stated_cost: Option<NanoUsd>,
    /// The field that `stated_cost` is from. Its unit is known only at a vendor that documents this field.
    pub cost_field: CostField,
    /// Whether the web searches were those of OpenAI's preview tool. Only the request shows that.
    pub is_preview_search: bool,
    /// Whether the provider reported neither an output count nor a total. That is complete only for embeddings.
    pub lacks_output: bool,
}

impl Usage {
    /// Returns the sum of prompt and output tokens, which is charged to token budgets.
    #[must_use]
    pub const fn total(&self) -> Tokens {
        self.prompt.saturating_add(self.completion)
    }

    /// Returns the audio prompt tokens that were not read from the cache.
    #[must_use]
    pub const fn uncached_audio(&self) -> Tokens {
        self.audio_prompt.saturating_sub(self.cached_audio)
    }

    /// Returns all prompt tokens that were read from the cache, audio included.
    #[must_use]
    pub const fn cached_total(&self) -> Tokens {
        self.cached.saturating_add(self.cached_audio)
    }

    /// Returns the prompt tokens that were not audio, and neither read from the cache nor written to it.
    ///
    /// If reads and writes together exceed the prompt, the same tokens were written and then read.
    #[must_use]
    pub fn uncached(&self) -> Tokens {
        let both = self.cached.saturating_add(self.written);
        self.text().saturating_sub(if both > self.prompt { self.cached.max(self.written) } else { both })
    }

    /// Returns the cached prompt tokens that were not audio. Audio counts as uncached unless the provider
    /// says otherwise.
    #[must_use]
    pub fn cached_text(&self) -> Tokens {
        let is_read_after_writing = self.cached.saturating_add(self.written) > self.prompt;
        let written = if is_read_after_writing { Tokens::ZERO } else { self.written };
        self.cached.min(self.text().saturating_sub(written))
    }

    /// Returns the non-audio prompt tokens that were written to the cache.
    #[must_use]
    pub fn cache_write_text(&self) -> Tokens {
        self.written.min(self.text())
    }

    /// Returns the non-audio prompt tokens.
    const fn text(&self) -> Tokens {
        self.prompt.saturating_sub(self.audio_prompt)
    }

    /// Returns the output tokens that were neither audio nor reasoning.
    #[must_use]
    pub const fn visible_output(&self) -> Tokens {
        self.completion.saturating_sub(self.audio_completion).saturating_sub(self.reasoning)
    }

    /// Checks the totals against `TOKENS_MAX`. The parts never exceed their totals.
    fn is_possible(&self) -> bool {
        self.prompt.max(self.completion) <= Tokens::new(TOKENS_MAX)
    }
}

/// The usage that a response reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "nearly every value is `Found`, and a box would allocate")]
pub enum ReportedUsage {
    /// The response has no usage.
    #[default]
    Absent,
    /// The usage is negative, malformed or of the wrong type.
    Unreadable,
    /// More tokens than any model can produce.
    Impossible,
    /// A valid usage.
    Found(Usage),
}

/// A `usage` object as providers write it. Every field may be missing or null.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct WireUsage<'a> {
    prompt_tokens: Option<u64>,
    completion_tokens: Option<u64>,
    total_tokens: Option<u64>,
    prompt_tokens_details: Option<Details>,
    completion_tokens_details: Option<Details>,
    /// Anthropic's name for cache writes. LiteLLM uses it too, and includes them in `prompt_tokens`.
    cache_creation_input_tokens: Option<u64>,
    /// Anthropic's name for cache reads, which its resellers keep.
    cache_read_input_tokens: Option<u64>,
    /// The place of reasoning at Databricks, Perplexity and SGLang.
    reasoning_tokens: Option<u64>,
    /// The search results that Perplexity's research model read. They are not part of `prompt_tokens`.
    citation_tokens: Option<u64>,
    /// DeepSeek's name for cache reads.
    prompt_cache_hit_tokens: Option<u64>,
    /// Moonshot's name for cache reads.
    cached_tokens: Option<u64>,
    /// This and the next three fields are the names in OpenAI's newer APIs.
    input_tokens: Option<u64>,
    output_tokens: Option<u64>,
    #[serde(alias = "input_token_details")]
    input_tokens_details: Option<Details>,
    output_tokens_details: Option<Details>,
    /// The length of transcribed audio, where that is billed.
    seconds: Option<f64>,
    /// Mistral's name for `seconds`. Mistral also reports tokens.
    prompt_audio_seconds: Option<f64>,
    /// Mistral's name for cache reads.
    num_cached_tokens: Option<u64>,
    /// Mistral reports the tier here, not beside `usage`.
    #[serde(borrow)]
    service_tier: Option<&'a RawValue>,
    #[serde(borrow)]
    inference_geo: Option<&'a RawValue>,
    cache_creation: Option<CacheCreation>,
    server_tool_use: Option<ServerToolUse>,
    /// OpenRouter's name for `server_tool_use`.
    server_tool_use_details: Option<ServerToolUse>,
    /// xAI's name for `server_tool_use`.
    server_side_tool_usage_details: Option<ServerToolUse>,
    /// Perplexity's count of web searches.
    num_search_queries: Option<u32>,
    other_model: Option<OtherModelUsage>,
    #[serde(borrow)]
    cost: Option<&'a RawValue>,
    #[serde(borrow)]
    cost_details: Option<&'a RawValue>,
    is_byok: Option<bool>,
    cost_in_usd_ticks: Option<u64>,
    #[serde(borrow)]
    estimated_cost: Option<&'a RawValue>,
    /// The counters that a translation could not read.
    #[serde(borrow)]
    unknown_counters: Option<&'a RawValue>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
struct Details {
    cached_tokens: Option<u64>,
    audio_tokens: Option<u64>,
    image_tokens: Option<u64>,
    reasoning_tokens: Option<u64>,
    /// Cache writes, as reported by OpenRouter and by OpenAI for models that bill them.
    cache_write_tokens: Option<u64>,
    /// Cache writes, as reported by LiteLLM and compatible gateways.
    cache_creation_tokens: Option<u64>,
    /// LiteLLM's name for `cache_creation`.
    cache_creation_token_details: Option<CacheCreation>,
    /// OpenAI's name for it.
    cache_write_tokens_details: Option<CacheCreation>,
    cached_tokens_details: Option<CachedDetails>,
}

/// The modalities of `cached_tokens`.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
struct CachedDetails {
    audio_tokens: Option<u64>,
    image_tokens: Option<u64>,
}

/// Reads a `service_tier` value. A value that is not a string is an unknown tier.
pub(super) fn read_tier(value: &RawValue) -> ServiceTier {
    unquoted(value).map_or(ServiceTier::Other, ServiceTier::named)
}

fn unquoted(value: &RawValue) -> Option<&str> {
    value.get().strip_circumfix('"', '"')
}

impl ReportedUsage {
    /// Reads the text of a `usage` value.
    pub(crate) fn read(value: &str) -> Self {
        Self::read_noting("", value, &mut UnknownCounters::default())
    }

    /// Does the same, and notes the counters that it does not know. Their paths start with `field`.
    pub(super) fn read_noting(field: &str, value: &str, unknown: &mut UnknownCounters) -> Self {
        match unknown.read::<Option<WireUsage<'_>>>(field, value) {
            Ok(None) => Self::Absent,
            Ok(Some(wire)) => {
                wire.unknown_counters.inspect(|names| unknown.add_listed(names));
                wire.normalise().map_or(Self::Unreadable, Self::of)
            }
            Err(_) => Self::Unreadable,
        }
    }

    /// Wraps `usage`, or returns `Impossible` if no model could have produced it.
    pub(crate) fn of(usage: Usage) -> Self {
        if usage.is_possible() { Self::Found(usage) } else { Self::Impossible }
    }

    /// Sets the tier that is named beside the usage, unless that is the ordinary one.
    pub(super) fn with_tier(mut self, tier: ServiceTier) -> Self {
        if let Self::Found(usage) = &mut self
            && tier != ServiceTier::Ordinary
        {
            usage.tier = tier;
        }
        self
    }

    /// Returns the usage of a response that has an output. It is unreadable if it does not count that output.
    #[must_use]
    pub const fn of_generation(self) -> Self {
        match self {
            Self::Found(usage) if usage.lacks_output => Self::Unreadable,
            Self::Absent | Self::Unreadable | Self::Impossible | Self::Found(_) => self,
        }
    }

    /// Returns the usage if it was reported, readable and plausible.
    #[must_use]
    pub const fn found(self) -> Option<Usage> {
        match self {
            Self::Found(usage) => Some(usage),
            Self::Absent | Self::Unreadable | Self::Impossible => None,
        }
    }
}

impl WireUsage<'_> {
    fn normalise(self) -> Option<Usage> {
        let (cost_field, stated_cost) = StatedCost {
            cost: self.cost,
            details: self.cost_details,
            is_byok: self.is_byok.unwrap_or(false),
            ticks: self.cost_in_usd_ticks,
            estimated: self.estimated_cost,
        }
        .total();
        if let Some(seconds) = self.seconds
            && self.prompt_tokens.or(self.input_tokens).unwrap_or(0) == 0
        {
            return Some(Usage { stated_cost, cost_field, ..of_seconds(seconds)? });
        }
        let seconds = self.seconds.or(self.prompt_audio_seconds).map_or(Some(0), started_seconds)?;
        let tool_calls = ServerToolUse::calls(self.server_tool_use)
            .max(ServerToolUse::calls(self.server_tool_use_details))
            .max(ServerToolUse::calls(self.server_side_tool_usage_details))
            .max(ToolCalls::NONE.plus(HostedTool::WebSearch, self.num_search_queries.unwrap_or(0)));
        let region = |value| unquoted(value).map_or(InferenceRegion::Other, InferenceRegion::named);
        Some(Usage {
            tier: self.service_tier.map(read_tier).unwrap_or_default(),
            region: self.inference_geo.map(region).unwrap_or_default(),
            tool_calls,
            units: BilledUnits { seconds, ..BilledUnits::NONE },
            other_model: self.other_model,
            stated_cost,
            cost_field,
            ..self.tokens()?
        })
    }

    fn tokens(&self) -> Option<Usage> {
        let reported = self.prompt_tokens.or(self.input_tokens);
        if reported.is_none() && self.total_tokens.is_none() {
            return None;
        }
        let prompt_details = self.prompt_tokens_details.or(self.input_tokens_details).unwrap_or_default();
        let completion_details =
            self.completion_tokens_details.or(self.output_tokens_details).unwrap_or_default();
        let part = |part: Option<u64>, whole: u64| Tokens::new(part.unwrap_or(0).min(whole));
        // These fields are aliases of one number, so take the maximum, not the sum.
        let written = prompt_details.cache_write_tokens.max(prompt_details.cache_creation_tokens);
        let by_lifetime = self.cache_creation.or(prompt_details.cache_creation_token_details);
        let written_1h = CacheCreation::one_hour(prompt_details.cache_write_tokens_details.or(by_lifetime));
        let written = written.max(self.cache_creation_input_tokens).max(Some(written_1h));
        let cached = prompt_details.cached_tokens.max(self.prompt_cache_hit_tokens).max(self.cached_tokens);
        let cached = cached.max(self.num_cached_tokens).max(self.cache_read_input_tokens);
        let reasoning = completion_details.reasoning_tokens.max(self.reasoning_tokens);
        let prompt = self.whole_prompt(reported.unwrap_or(0), [cached, written], &prompt_details);
        let completion = self.whole_output(prompt, reasoning, &completion_details);
        let prompt = prompt.saturating_add(self.citation_tokens.unwrap_or(0));
        let cached = part(cached, prompt);
        let audio_prompt = part(prompt_details.audio_tokens, prompt);
        let image_prompt = part(prompt_details.image_tokens, prompt);
        let cached_details = prompt_details.cached_tokens_details.unwrap_or_default();
        let cached_audio = part(cached_details.audio_tokens, cached.min(audio_prompt).get());
        let cached = cached.saturating_sub(cached_audio);
        Some(Usage {
            prompt: Tokens::new(prompt),
            cached,
            written: part(written, prompt),
            written_1h: part(Some(written_1h), prompt),
            audio_prompt,
            cached_audio,
            image_prompt,
            cached_image: part(cached_details.image_tokens, cached.min(image_prompt).get()),
            completion: Tokens::new(completion),
            reasoning: part(reasoning, completion),
            audio_completion: part(completion_details.audio_tokens, completion),
            image_completion: part(completion_details.image_tokens, completion),
            lacks_output: self.completion_tokens.or(self.output_tokens).or(self.total_tokens).is_none(),
            ..Usage::default()
        })
    }

    /// Adds the classes that the provider counts beside its `reported` prompt.
    ///
    /// A class is beside the prompt if it is larger than the prompt, or if the vendor's own fields show it.
    fn whole_prompt(&self, reported: u64, cache: [Option<u64>; 2], details: &Details) -> u64 {
        let [cached, written] = cache.map(Option::unwrap_or_default);
        let [audio, image] = [details.audio_tokens, details.image_tokens].map(Option::unwrap_or_default);
        let is_only_in_total = |tokens: u64| {
            self.total_tokens == Some(reported.saturating_add(self.output()).saturating_add(tokens))
        };
        let cache = cached.saturating_add(written);
        let has_anthropic_names = self.cache_read_input_tokens.or(self.cache_creation_input_tokens).is_some();
        let is_anthropic_usage = || self.prompt_tokens.or(self.total_tokens).is_none();
        let is_cache_beside = cached.max(written) > reported
            || (has_anthropic_names && (is_anthropic_usage() || is_only_in_total(cache)));
        let is_audio_beside =
            audio > reported || (self.prompt_audio_seconds.is_some() && is_only_in_total(audio));
        let prompt = reported.saturating_add(if is_cache_beside { cache } else { 0 });
        // Cached tokens may be the same audio or images.
        let is_audio_beside = is_audio_beside && (!is_cache_beside || audio > prompt);
        let prompt = prompt.saturating_add(if is_audio_beside { audio } else { 0 });
        prompt.saturating_add(if image > prompt { image } else { 0 })
    }

    /// Adds the classes that the provider counts beside its reported output.
    fn whole_output(&self, prompt: u64, reasoning: Option<u64>, details: &Details) -> u64 {
        let reported = self.output();
        let beside = |tokens: Option<u64>, most: u64| tokens.filter(|tokens| *tokens > most).unwrap_or(0);
        let with_classes = reported
            .saturating_add(beside(reasoning, reported.saturating_add(REASONING_MISCOUNT_MAX)))
            .saturating_add(beside(details.audio_tokens, reported))
            .saturating_add(beside(details.image_tokens, reported));
        // Some providers count reasoning only in the total. Bill the remainder as output, which costs more.
        with_classes.max(self.total_tokens.unwrap_or(0).saturating_sub(prompt))
    }

    fn output(&self) -> u64 {
        self.completion_tokens.or(self.output_tokens).unwrap_or(0)
    }
}

/// Returns the usage of audio that is billed by its length. Each started second also counts as a token.
pub(super) fn of_seconds(seconds: f64) -> Option<Usage> {
    let seconds = started_seconds(seconds)?;
    let (tokens, units) = (Tokens::new(seconds.into()), BilledUnits { seconds, ..BilledUnits::NONE });
    Some(Usage { prompt: tokens, audio_prompt: tokens, units, ..Usage::default() })
}

pub(super) fn started_seconds(seconds: f64) -> Option<u32> {
    let length = Duration::try_from_secs_f64(seconds).ok()?;
    u32::try_from(length.as_secs().saturating_add((length.subsec_nanos() > 0).into())).ok()
}

#[cfg(test)]
mod tests;
