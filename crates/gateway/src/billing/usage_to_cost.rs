//! Turns a provider's usage into money. Pure: `settle_attempt` applies the result.

use super::preview_search_fee::prices_with_search;
use super::unit_cost_bounds;
use quorate_catalog::{BillableUsage, MissingRate, ModelSpec, Priced, Prices, TokenClass, ToolFees};
use quorate_dialect::BillingRules;
use quorate_dialect::chat::{CostField, OtherModelUsage, Usage};
use quorate_dialect::operations::Workload;
use quorate_domain::{HostedTool, PicoUsdPerToken, Tokens, ToolCalls, UnitPrice};
use quorate_prices::internal::identity;
use quorate_wallet::Cost;

/// Groq bills a shorter recording as this many seconds (console.groq.com/docs/speech-to-text).
const GROQ_SECONDS_MIN: u32 = 10;
/// The rates assumed for an unknown adviser, in pico-USD per token: the highest that Anthropic has published.
const OTHER_INPUT_ASSUMED: PicoUsdPerToken = PicoUsdPerToken::new(15_000_000);
const OTHER_WRITE_ASSUMED: PicoUsdPerToken = PicoUsdPerToken::new(18_750_000);
const OTHER_OUTPUT_ASSUMED: PicoUsdPerToken = PicoUsdPerToken::new(75_000_000);

/// Returns what a chat request's usage costs at a model's prices.
pub(crate) fn chat_cost(usage: &Usage, model: &ModelSpec) -> Cost {
    Cost { tokens: usage.total(), money: Pricing::of(model).price(usage).money }
}

/// Adds the search that some models make for every request, and that their usage does not report.
pub(crate) fn with_unasked_search(usage: Usage, model: &ModelSpec) -> Usage {
    let searches = BillingRules::of(None, identity(model)).unasked_searches.min(1);
    Usage { tool_calls: usage.tool_calls.max(ToolCalls::NONE.plus(HostedTool::WebSearch, searches)), ..usage }
}

/// The inputs of a charge, besides the usage.
#[derive(Clone, Copy)]
pub(crate) struct Pricing<'a> {
    pub(crate) model: &'a ModelSpec,
    /// The vendor of the model's provider.
    pub(crate) vendor: Option<&'a str>,
    /// The size of a non-chat request.
    pub(crate) workload: Option<Workload>,
    /// The prices of the usage's `other_model`, if they are known.
    pub(crate) other_prices: Option<&'a Prices>,
}

impl<'a> Pricing<'a> {
    /// Creates the pricing of a chat request to this model.
    pub(crate) const fn of(model: &'a ModelSpec) -> Self {
        Self { model, vendor: None, workload: None, other_prices: None }
    }

    /// Computes what a usage costs.
    pub(crate) fn price(&self, usage: &Usage) -> Priced {
        let is_trusted = |_: &_| self.vendor.and_then(CostField::of_vendor) == Some(usage.cost_field);
        if let Some(money) = usage.stated_cost.filter(is_trusted) {
            return Priced { money, ..Priced::default() };
        }
        if self.lacks_audio_tokens(usage) {
            let audio = usage.prompt.saturating_mul(unit_cost_bounds::AUDIO_TOKENS_PER_SECOND);
            let mut priced = self.price(&Usage { prompt: audio, audio_prompt: audio, ..*usage });
            priced.missing.insert(MissingRate::Unit);
            return priced;
        }
        let mut billable = by_class(usage);
        if let Some(workload) = self.workload {
            self.adapt(&mut billable, workload);
        } else if usage.units.seconds > 0 || usage.audio_prompt != Tokens::ZERO {
            self.bill_audio_once(&mut billable);
        }
        match &usage.other_model {
            None if usage.tool_calls.of(HostedTool::WebSearch) > 0 => {
                prices_with_search(self.model, usage.is_preview_search).cost(&billable)
            }
            None => self.model.price.cost(&billable),
            Some(other) => self.price_two_models(
                &prices_with_search(self.model, usage.is_preview_search),
                billable,
                other,
            ),
        }
    }

    /// Returns whether a transcript reports only its seconds, although its model is priced by tokens. A model
    /// without an output price has its rate per second in `audio_input`.
    fn lacks_audio_tokens(&self, usage: &Usage) -> bool {
        let (price, seconds) = (&self.model.price, u64::from(usage.units.seconds));
        let is_only_seconds = seconds > 0 && usage.total() == Tokens::new(seconds);
        let is_by_tokens =
            price.per_second.is_none() && price.audio_input.is_some() && price.output.get() > 0;
        let is_transcript = matches!(self.workload, Some(Workload::Transcription { .. }));
        is_transcript && is_only_seconds && is_by_tokens
    }

    /// Bills the audio in a chat prompt by its seconds or by its tokens, whichever the model has a price for.
    fn bill_audio_once(&self, billable: &mut BillableUsage) {
        let (price, seconds) = (&self.model.price, &mut billable.units.seconds);
        let audio = &mut billable.tokens[TokenClass::AudioInput as usize];
        if price.per_second.is_some() && (*seconds > 0 || price.audio_input.is_none()) {
            let tokens = std::mem::take(audio);
            if *seconds == 0 {
                *seconds = unit_cost_bounds::seconds_max(tokens);
            }
        } else if price.audio_input.is_some() && *audio != Tokens::ZERO {
            *seconds = 0;
        }
    }

    /// Applies the billing rules of a non-chat operation.
    fn adapt(&self, billable: &mut BillableUsage, workload: Workload) {
        let price = &self.model.price;
        let reported =
            std::mem::replace(&mut billable.units, unit_cost_bounds::requested(workload, self.model));
        let mut move_tokens = |from: TokenClass, to: TokenClass| {
            let tokens = std::mem::take(&mut billable.tokens[from as usize]);
            billable.tokens[to as usize] = billable.tokens[to as usize].saturating_add(tokens);
        };
        match workload {
            // These have no output. Some providers report their input only as `total_tokens`.
            Workload::Input | Workload::Rerank { .. } => move_tokens(TokenClass::Output, TokenClass::Input),
            // Output tokens are images, unless the provider tells the two apart.
            Workload::Images { .. } if price.image_output.is_none() => {
                move_tokens(TokenClass::ImageOutput, TokenClass::Output);
            }
            Workload::Images { .. } => {
                if billable.tokens[TokenClass::ImageOutput as usize] == Tokens::ZERO {
                    billable.tokens.swap(TokenClass::Output as usize, TokenClass::ImageOutput as usize);
                }
            }
            Workload::Speech { .. } => move_tokens(TokenClass::Output, TokenClass::AudioOutput),
            // With only `audio_input`, a second is billed as one audio token.
            Workload::Transcription { .. } => {
                if price.per_second.is_some() || price.audio_input.is_none() {
                    let has_minimum = reported.seconds > 0 && self.vendor == Some("groq");
                    billable.units.seconds =
                        reported.seconds.max(if has_minimum { GROQ_SECONDS_MIN } else { 0 });
                }
            }
        }
        billable.units.searches = reported.searches;
        if unit_cost_bounds::replaces_tokens(billable.units) {
            billable.tokens = Default::default();
        }
    }

    /// Prices the other model's tokens at its own rates, and the rest at this model's.
    fn price_two_models(&self, price: &Prices, mut own: BillableUsage, other: &OtherModelUsage) -> Priced {
        let mut other_part = BillableUsage { region: own.region, ..BillableUsage::default() };
        for (class, tokens) in [
            (TokenClass::Input, other.input_tokens),
            (TokenClass::CachedInput, other.cached_tokens),
            (TokenClass::CacheWrite, other.cache_write_tokens.saturating_sub(other.cache_write_1h_tokens)),
            (TokenClass::CacheWrite1h, other.cache_write_1h_tokens),
            (TokenClass::Output, other.output_tokens),
        ] {
            let tokens = tokens.min(own.tokens[class as usize]);
            own.tokens[class as usize] = own.tokens[class as usize].saturating_sub(tokens);
            other_part = other_part.with(class, tokens);
        }
        if own.tool_calls.of(HostedTool::ImageGeneration) > 0 {
            return self.price_image_tool(price, own, other_part);
        }
        own.prompt = own.prompt.saturating_sub(other_part.prompt);
        let own = price.cost(&own);
        let other_part = self
            .other_prices
            .map_or_else(|| self.price_unknown_model(&other_part), |known| known.cost(&other_part));
        sum(own, other_part)
    }

    /// Prices the image tool by its tokens. Its fee applies instead if one is set, or its model is unknown.
    fn price_image_tool(&self, price: &Prices, mut own: BillableUsage, mut tool: BillableUsage) -> Priced {
        for class in [TokenClass::ImageInput, TokenClass::ImageOutput] {
            tool = tool.with(class, std::mem::take(&mut own.tokens[class as usize]));
        }
        own.prompt = own.prompt.saturating_sub(tool.prompt);
        match self
            .other_prices
            .filter(|it| it.image_output.is_some() && price.per_call.image_generation.is_none())
        {
            None => price.cost(&own),
            Some(tool_price) => {
                let per_call = ToolFees { image_generation: Some(UnitPrice::new(0)), ..price.per_call };
                sum(Prices { per_call, ..*price }.cost(&own), tool_price.cost(&tool))
            }
        }
    }

    fn price_unknown_model(&self, usage: &BillableUsage) -> Priced {
        let assumed = Prices {
            input: OTHER_INPUT_ASSUMED,
            cache_write: Some(OTHER_WRITE_ASSUMED),
            output: OTHER_OUTPUT_ASSUMED,
            ..Prices::default()
        };
        let money = assumed.cost(usage).money.max(self.model.price.cost(usage).money);
        let mut priced = Priced { money, ..Priced::default() };
        priced.missing.insert(MissingRate::OtherModel);
        priced
    }
}

fn sum(one: Priced, other: Priced) -> Priced {
    Priced { money: one.money.saturating_add(other.money), missing: one.missing.union(other.missing) }
}

/// Splits a usage into the classes that have rates.
pub(crate) fn by_class(usage: &Usage) -> BillableUsage {
    let (uncached, cached, written, shown) =
        (usage.uncached(), usage.cached_text(), usage.cache_write_text(), usage.visible_output());
    let cached_image = usage.cached_image.min(cached);
    let image = usage.image_prompt.saturating_sub(cached_image).min(uncached);
    let (written_1h, image_output) = (usage.written_1h.min(written), usage.image_completion.min(shown));
    let tokens = TokenClass::ALL.map(|class| match class {
        TokenClass::Input => uncached.saturating_sub(image),
        TokenClass::CachedInput => cached.saturating_sub(cached_image),
        TokenClass::CacheWrite => written.saturating_sub(written_1h),
        TokenClass::CacheWrite1h => written_1h,
        TokenClass::AudioInput => usage.uncached_audio(),
        TokenClass::CachedAudioInput => usage.cached_audio,
        TokenClass::ImageInput => image,
        TokenClass::CachedImageInput => cached_image,
        TokenClass::Output => shown.saturating_sub(image_output),
        TokenClass::Reasoning => usage.reasoning,
        TokenClass::AudioOutput => usage.audio_completion,
        TokenClass::ImageOutput => image_output,
    });
    BillableUsage {
        prompt: usage.prompt,
        tokens,
        service_tier: usage.tier,
        region: usage.region,
        tool_calls: usage.tool_calls,
        units: usage.units,
    }
}

#[cfg(test)]
mod tests;
