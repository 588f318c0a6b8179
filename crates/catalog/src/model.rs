//! Models: their providers, prices, token limits and capabilities.

pub(crate) mod ability;
pub(crate) mod price_list_entry;

use crate::options_as_fields::add_model_options_to_schema;
use crate::{Ability, Completion, Object, ObjectId, Parameters, Prices, Rejection, Text};
use quorate_domain::{Name, PicoUsdPerToken, RequestRules, Span, Tokens};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A stored model. Its revision is also the version of its prices.
pub type Model = Object<ModelSpec>;

/// The end of the upstream name of a model that stands for many models of its provider.
const ANY: &str = "*";

/// A model at a provider. The model catalogue fills in prices and limits, so a listed model needs only
/// `name`, `provider` and `upstream_model`. See `docs/models.md`. The defaults of a model and its prices
/// apply only where the catalogue and the vendor's rules give no value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
#[schemars(rename = "ModelSpec", transform = add_model_options_to_schema)]
pub struct ModelSpec {
    /// The name by which routes refer to the model, such as `openai/gpt-4o`. Clients use the names of routes
    /// instead.
    pub name: Name,
    /// The provider that serves the model.
    pub provider: Name,
    /// The provider's name for the model. `"*"` passes on the name that the client sent, without the route's
    /// prefix. `"gpt-*"` also puts `gpt-` before it.
    pub upstream_model: Text,
    /// The model's prices. They are required unless the model catalogue has them.
    #[schemars(with = "Option<crate::price::WrittenPrices>")]
    pub price: Prices,
    /// The context window: the most tokens of prompt and output together. It is required unless the model
    /// catalogue has it.
    #[schemars(with = "Option<Tokens>")]
    pub context_tokens: Tokens,
    /// The model's output limit, or a lower one. Under a budget, a request that sets no limit gets this one.
    /// With 0, such a request must set `max_tokens`.
    #[serde(default)]
    pub output_tokens_max: Tokens,
    /// The tokens that the provider bills in addition to the text of a prompt.
    #[serde(default)]
    pub prompt_overhead: PromptOverhead,
    /// The model's tokenizer, `o200k_base` or `cl100k_base`. The gateway uses it to count prompts near the
    /// end of a budget. A wrong tokenizer lets requests overrun their reservations. See `docs/bounds.md`.
    #[serde(default)]
    pub tokenizer: Option<Tokenizer>,
    /// The request field in which the gateway sends an output limit that it adds: `max_tokens` or
    /// `max_completion_tokens`. At OpenAI and Azure, the default is `max_completion_tokens`.
    #[serde(default)]
    pub output_limit_parameter: OutputLimitParameter,
    /// The most tokens that one image, audio clip or file in a prompt can cost.
    #[serde(default)]
    pub media_tokens_max: MediaTokensMax,
    /// The model's capabilities, which routing uses. Choose from `tools`, `images`, `audio`, `files` and
    /// `json_schema`. By default, the model is assumed to have all of them.
    #[serde(default)]
    pub takes: Option<BTreeSet<Ability>>,
    /// A label of your choice for the model's region. Keys and requests can require it.
    #[serde(default)]
    pub region: Option<Name>,
    /// Whether the provider stores nothing of a request. Keys and requests can require this.
    #[serde(default)]
    pub zero_retention: bool,
    /// Overrides the built-in rules for the requests that the model accepts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_rules: Option<Box<RequestRules>>,
    /// The parameters that are set or removed in each request to the model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters: Option<Box<Parameters>>,
    /// Pauses the model after a number of failures, even if other requests succeed in between.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cooldown: Option<CooldownPolicy>,
    /// For a wildcard model, the price and context window of the names that the model catalogue lacks. By
    /// default, such names are rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unlisted: Option<Box<UnlistedModels>>,
    /// The fields that the operator left out, and the catalogue entries that supply them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub completion: Option<Box<Completion>>,
}

/// The rule by which a model that fails often is paused on all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CooldownPolicy {
    /// The failures that one node may see within a minute. The next one starts the pause.
    pub failures_max: u32,
    /// The length of the pause, which is at most a minute.
    #[serde(rename = "pause_ms")]
    pub pause: Span,
}

impl CooldownPolicy {
    /// The longest pause that a circuit breaker keeps.
    pub const PAUSE_MAX: Span = Span::from_millis(60_000);
}

/// The values for the names of a wildcard model that the model catalogue lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnlistedModels {
    /// The price of a million prompt tokens, in dollars.
    #[serde(with = "crate::price::serde_usd_per_million")]
    #[schemars(with = "String")]
    pub input: PicoUsdPerToken,
    /// The price of a million output tokens, in dollars.
    #[serde(with = "crate::price::serde_usd_per_million")]
    #[schemars(with = "String")]
    pub output: PicoUsdPerToken,
    /// The context window.
    pub context_tokens: std::num::NonZeroU32,
}

/// The most tokens that one non-text part of a prompt can cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct MediaTokensMax {
    /// The most tokens that one image can cost, at the highest resolution. The default is the context window.
    pub image: Option<Tokens>,
    /// The most tokens that one audio clip can cost, at the greatest length that the model accepts. Setting
    /// it requires `price.audio_input`. The default is the context window.
    pub audio: Option<Tokens>,
    /// The most tokens that one file can cost, with all its pages and any audio in it. The default is the
    /// context window.
    pub file: Option<Tokens>,
}

/// The request field that limits the output. OpenAI's newer models reject `max_tokens`, while many compatible
/// servers know no other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OutputLimitParameter {
    /// `max_tokens`.
    #[default]
    MaxTokens,
    /// `max_completion_tokens`.
    MaxCompletionTokens,
}

/// A tokenizer, under OpenAI's name for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Tokenizer {
    /// The tokenizer of GPT-4o and later models.
    O200kBase,
    /// The tokenizer of GPT-4, GPT-3.5 and the embedding models of their time.
    Cl100kBase,
}

/// The tokens that a provider bills in addition to the text of a prompt. They are part of a request's bound,
/// so a value that is too high is safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PromptOverhead {
    /// The tokens that the provider bills for each request in addition to its text.
    pub per_request: Tokens,
    /// The tokens that the provider bills for each message in addition to its text.
    pub per_message: Tokens,
}

/// OpenAI documents three tokens for a request and three or four for a message. The defaults are at least
/// twice that.
impl Default for PromptOverhead {
    fn default() -> Self {
        Self { per_request: Tokens::new(8), per_message: Tokens::new(8) }
    }
}

impl ModelSpec {
    pub(crate) fn check(&self) -> Result<(), Rejection> {
        if self.context_tokens == Tokens::ZERO || self.output_tokens_max > self.context_tokens {
            return Err(Rejection::ContextTooSmall { model: self.name.clone() });
        }
        // Without its own rate, audio would be charged as text, which is far below its cost.
        if self.media_tokens_max.audio.is_some() && self.price.audio_input.is_none() {
            return Err(Rejection::NoPriceOfSound { model: self.name.clone() });
        }
        let invalid = |problem| Rejection::Invalid { object: ObjectId::Model(self.name.clone()), problem };
        if self.cooldown.is_some_and(|it| it.pause > CooldownPolicy::PAUSE_MAX) {
            return Err(invalid("cooldown.pause_ms may be at most a minute".to_owned()));
        }
        if self.unlisted.is_some() && !self.is_wildcard() {
            return Err(invalid("unlisted needs an upstream_model that ends in *".to_owned()));
        }
        self.parameters.as_deref().map_or(Ok(()), Parameters::check).map_err(invalid)
    }

    /// Returns whether it stands for any model that a client names.
    #[must_use]
    pub fn is_wildcard(&self) -> bool {
        self.upstream_model.as_str().ends_with(ANY)
    }

    /// Returns the part of a provider's model name that the `*` stands for, if this is a wildcard that matches.
    #[must_use]
    pub fn wildcard_part<'a>(&self, upstream_name: &'a str) -> Option<&'a str> {
        upstream_name.strip_prefix(self.upstream_model.as_str().strip_suffix(ANY)?)
    }

    /// Returns a copy of a wildcard model with the client's name as its upstream name. Returns `None` for
    /// other models, and for an invalid name.
    #[must_use]
    pub fn named(&self, by_client: &str) -> Option<Self> {
        let start = self.upstream_model.as_str().strip_suffix(ANY)?;
        let upstream_model = Text::parse(&format!("{start}{by_client}")).ok()?;
        Some(Self { upstream_model, ..self.clone() })
    }

    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        std::iter::once(ObjectId::Provider(self.provider.clone()))
    }
}
