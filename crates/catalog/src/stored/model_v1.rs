//! The V1 layout of a model. Only `from_v1` changes when the spec gains a field.

use super::{Layout, frozen_enum, stored_spec};
use crate::{
    Ability, MediaTokensMax, ModelSpec, OutputLimitParameter, Prices, PromptOverhead, Text, Tokenizer,
};
use quorate_domain::{Name, PicoUsdPerToken, Tokens};
use serde::{Deserialize, Serialize};

stored_spec!(ModelSpec);
frozen_enum!(TokenizerV1 = Tokenizer { O200kBase, Cl100kBase });
frozen_enum!(OutputLimitParameterV1 = OutputLimitParameter { MaxTokens, MaxCompletionTokens });
frozen_enum!(AbilityV1 = Ability { Tools, Images, Audio, Files, JsonSchema });

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ModelSpecV1 {
    provider: Name,
    upstream_model: Text,
    price: PricesV1,
    context_tokens: Tokens,
    output_tokens_max: Tokens,
    prompt_overhead: PromptOverheadV1,
    tokenizer: Option<TokenizerV1>,
    output_limit_parameter: OutputLimitParameterV1,
    media_tokens_max: MediaTokensMaxV1,
    takes: Option<Vec<AbilityV1>>,
    region: Option<Name>,
    zero_retention: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct PricesV1 {
    input: PicoUsdPerToken,
    cached_input: Option<PicoUsdPerToken>,
    cache_write: Option<PicoUsdPerToken>,
    output: PicoUsdPerToken,
    reasoning: Option<PicoUsdPerToken>,
    audio_input: Option<PicoUsdPerToken>,
    cached_audio_input: Option<PicoUsdPerToken>,
    audio_output: Option<PicoUsdPerToken>,
}

#[derive(Clone, Serialize, Deserialize)]
struct PromptOverheadV1 {
    per_request: Tokens,
    per_message: Tokens,
}

#[derive(Clone, Serialize, Deserialize)]
struct MediaTokensMaxV1 {
    image: Option<Tokens>,
    audio: Option<Tokens>,
    file: Option<Tokens>,
}

impl Layout for ModelSpec {
    type First = String;
    type Rest = ModelSpecV1;

    fn marker() -> String {
        String::new()
    }

    fn needs_tenancy(&self) -> bool {
        self.parameters.is_some()
            || self.cooldown.is_some()
            || self.unlisted.is_some()
            || (self.is_wildcard() && self.upstream_model.as_str() != "*")
    }

    fn to_v1(&self) -> Option<(String, ModelSpecV1)> {
        let rest = ModelSpecV1 {
            provider: self.provider.clone(),
            upstream_model: self.upstream_model.clone(),
            price: PricesV1 {
                input: self.price.input,
                cached_input: self.price.cached_input,
                cache_write: self.price.cache_write,
                output: self.price.output,
                reasoning: self.price.reasoning,
                audio_input: self.price.audio_input,
                cached_audio_input: self.price.cached_audio_input,
                audio_output: self.price.audio_output,
            },
            context_tokens: self.context_tokens,
            output_tokens_max: self.output_tokens_max,
            prompt_overhead: PromptOverheadV1 {
                per_request: self.prompt_overhead.per_request,
                per_message: self.prompt_overhead.per_message,
            },
            tokenizer: match self.tokenizer {
                Some(tokenizer) => Some(TokenizerV1::of(tokenizer)?),
                None => None,
            },
            output_limit_parameter: OutputLimitParameterV1::of(self.output_limit_parameter)?,
            media_tokens_max: MediaTokensMaxV1 {
                image: self.media_tokens_max.image,
                audio: self.media_tokens_max.audio,
                file: self.media_tokens_max.file,
            },
            takes: match &self.takes {
                Some(takes) => Some(takes.iter().copied().map(AbilityV1::of).collect::<Option<_>>()?),
                None => None,
            },
            region: self.region.clone(),
            zero_retention: self.zero_retention,
        };
        Some((self.name.as_str().to_owned(), rest))
    }

    fn from_v1(name: String, v1: ModelSpecV1) -> Option<Self> {
        Some(Self {
            name: Name::parse(&name).ok()?,
            provider: v1.provider,
            upstream_model: v1.upstream_model,
            price: Prices {
                input: v1.price.input,
                cached_input: v1.price.cached_input,
                cache_write: v1.price.cache_write,
                output: v1.price.output,
                reasoning: v1.price.reasoning,
                audio_input: v1.price.audio_input,
                cached_audio_input: v1.price.cached_audio_input,
                audio_output: v1.price.audio_output,
                ..Prices::default()
            },
            context_tokens: v1.context_tokens,
            output_tokens_max: v1.output_tokens_max,
            prompt_overhead: PromptOverhead {
                per_request: v1.prompt_overhead.per_request,
                per_message: v1.prompt_overhead.per_message,
            },
            tokenizer: v1.tokenizer.map(Into::into),
            output_limit_parameter: v1.output_limit_parameter.into(),
            media_tokens_max: MediaTokensMax {
                image: v1.media_tokens_max.image,
                audio: v1.media_tokens_max.audio,
                file: v1.media_tokens_max.file,
            },
            takes: v1.takes.map(|takes| takes.into_iter().map(Into::into).collect()),
            region: v1.region,
            zero_retention: v1.zero_retention,
            request_rules: None,
            parameters: None,
            cooldown: None,
            unlisted: None,
            completion: None,
        })
    }
}
