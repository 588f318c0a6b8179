//! Decodes Anthropic's usage. Its cache reads and writes are not part of `input_tokens`.

use crate::chat::response::unknown_counters::UnknownCounters;
use crate::chat::response::usage_builder::UsageBuilder;
use crate::chat::response::usage_extensions::{CacheCreation, ModelName, OtherModelUsage, ServerToolUse};
use quorate_domain::{InferenceRegion, ServiceTier, Tokens};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// The usage so far. A stream reports the prompt at its start and the output with each `message_delta`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, remote = "Self")]
pub(super) struct Usage {
    input_tokens: Option<u64>,
    cache_creation_input_tokens: Option<u64>,
    cache_read_input_tokens: Option<u64>,
    output_tokens: Option<u64>,
    cache_creation: Option<CacheCreation>,
    server_tool_use: Option<ServerToolUse>,
    inference_geo: Option<String>,
    speed: Option<String>,
    /// Every model run of the response. Compaction and advisers are billed, and are listed only here.
    #[serde(deserialize_with = "runs")]
    iterations: Vec<Value>,
    #[serde(skip)]
    unknown: UnknownCounters,
}

impl<'de> Deserialize<'de> for Usage {
    fn deserialize<D: Deserializer<'de>>(usage: D) -> Result<Self, D::Error> {
        let mut unknown = UnknownCounters::NONE;
        let usage = Self::deserialize(unknown.watch("", usage))?;
        // A run has the same counters as the whole.
        usage.iterations.iter().for_each(|run| drop(Self::deserialize(unknown.watch("iterations", run))));
        Ok(Self { unknown, ..usage })
    }
}

impl Usage {
    pub(super) const EMPTY: Self = Self {
        input_tokens: None,
        cache_creation_input_tokens: None,
        cache_read_input_tokens: None,
        output_tokens: None,
        cache_creation: None,
        server_tool_use: None,
        inference_geo: None,
        speed: None,
        iterations: Vec::new(),
        unknown: UnknownCounters::NONE,
    };

    /// Overwrites the fields that a later event reports.
    pub(super) fn update(&mut self, later: Self) {
        self.input_tokens = later.input_tokens.or(self.input_tokens);
        self.cache_creation_input_tokens =
            later.cache_creation_input_tokens.or(self.cache_creation_input_tokens);
        self.cache_read_input_tokens = later.cache_read_input_tokens.or(self.cache_read_input_tokens);
        self.output_tokens = later.output_tokens.or(self.output_tokens);
        self.cache_creation = later.cache_creation.or(self.cache_creation);
        self.server_tool_use = later.server_tool_use.or(self.server_tool_use);
        self.inference_geo = later.inference_geo.or(self.inference_geo.take());
        self.speed = later.speed.or(self.speed.take());
        later.unknown.names().for_each(|name| self.unknown.add(name));
        if !later.iterations.is_empty() {
            self.iterations = later.iterations;
        }
    }

    /// Converts to OpenAI's format. Returns `None` if the prompt or the output was not reported.
    ///
    /// `service_tier` is not read: Anthropic's priority tier is capacity that was paid for in advance.
    pub(super) fn to_openai(&self) -> Option<UsageBuilder> {
        let all = sum(&self.iterations.iter());
        let larger = |tokens: Option<u64>, runs_total: Tokens| tokens.unwrap_or(0).max(runs_total.get());
        let cached = larger(self.cache_read_input_tokens, all.cached_tokens);
        let cache_write = larger(self.cache_creation_input_tokens, all.cache_write_tokens);
        let cache_write_1h =
            CacheCreation::one_hour(self.cache_creation).max(all.cache_write_1h_tokens.get());
        let prompt =
            self.input_tokens?.max(all.input_tokens.get()).saturating_add(cached).saturating_add(cache_write);
        let usage = UsageBuilder::new(
            prompt,
            self.output_tokens?.max(all.output_tokens.get()),
            (cached, cache_write),
        )
        .with_cache_write_1h(cache_write_1h)
        .with_tool_calls(ServerToolUse::calls(self.server_tool_use))
        .with_other_model(self.other_model())
        .with_unknown(self.unknown.clone())
        .with_tier(self.speed.as_deref().map(ServiceTier::named).unwrap_or_default())
        .with_region(self.inference_geo.as_deref().map(InferenceRegion::named).unwrap_or_default());
        Some(usage)
    }

    /// Adds up the runs of advisers and fallback models.
    fn other_model(&self) -> Option<OtherModelUsage> {
        let is_other =
            |run: &&Value| matches!(run["type"].as_str(), Some("advisor_message" | "fallback_message"));
        let runs = || self.iterations.iter().filter(is_other);
        let model = &runs().next()?["model"];
        let name = model.as_str().filter(|_| runs().all(|run| run["model"] == *model)).unwrap_or_default();
        Some(OtherModelUsage { model: name.to_owned().into(), ..sum(&runs()) })
    }
}

/// Reads the list of runs. Anything else counts as an empty list, so that the response stays readable.
fn runs<'a, D: Deserializer<'a>>(list: D) -> Result<Vec<Value>, D::Error> {
    Ok(Value::deserialize(list)?.as_array_mut().map(std::mem::take).unwrap_or_default())
}

fn sum<'a>(runs: &(impl Iterator<Item = &'a Value> + Clone)) -> OtherModelUsage {
    let sum = |path| {
        Tokens::new(runs.clone().filter_map(|run| run.pointer(path)?.as_u64()).fold(0, u64::saturating_add))
    };
    OtherModelUsage {
        model: ModelName::default(),
        input_tokens: sum("/input_tokens"),
        cached_tokens: sum("/cache_read_input_tokens"),
        cache_write_tokens: sum("/cache_creation_input_tokens"),
        cache_write_1h_tokens: sum("/cache_creation/ephemeral_1h_input_tokens"),
        output_tokens: sum("/output_tokens"),
    }
}
