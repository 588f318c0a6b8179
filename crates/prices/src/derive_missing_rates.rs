//! Fills the rates that one price leaves out from another, in proportion to their base rates.

use quorate_catalog::{ContextTier, ContextTiers, Prices, TokenClass};
use quorate_domain::PicoUsdPerToken;

/// How much of another price may be taken over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Take {
    /// Only rates above the base rates, and fees.
    Surcharges,
    /// Also the service tiers that a client must ask for by name, except flex.
    ServiceTiers,
    /// Also discounts.
    Everything,
}

/// Returns the field of an optional rate.
pub(crate) const fn rate_mut(price: &mut Prices, class: TokenClass) -> Option<&mut Option<PicoUsdPerToken>> {
    Some(match class {
        TokenClass::Input | TokenClass::Output => return None,
        TokenClass::CachedInput => &mut price.cached_input,
        TokenClass::CacheWrite => &mut price.cache_write,
        TokenClass::CacheWrite1h => &mut price.cache_write_1h,
        TokenClass::Reasoning => &mut price.reasoning,
        TokenClass::AudioInput => &mut price.audio_input,
        TokenClass::CachedAudioInput => &mut price.cached_audio_input,
        TokenClass::AudioOutput => &mut price.audio_output,
        TokenClass::ImageInput => &mut price.image_input,
        TokenClass::CachedImageInput => &mut price.cached_image_input,
        TokenClass::ImageOutput => &mut price.image_output,
    })
}

/// Returns the optional rates of a context tier.
pub(crate) const fn tier_rates_mut(
    tier: &mut ContextTier,
) -> [(TokenClass, &mut Option<PicoUsdPerToken>); 5] {
    [
        (TokenClass::CachedInput, &mut tier.cached_input),
        (TokenClass::CacheWrite, &mut tier.cache_write),
        (TokenClass::CacheWrite1h, &mut tier.cache_write_1h),
        (TokenClass::Reasoning, &mut tier.reasoning),
        (TokenClass::AudioInput, &mut tier.audio_input),
    ]
}

/// Returns `own` with what it leaves out taken from `list`. Nothing that `own` states changes.
pub(crate) fn fill(own: &Prices, list: &Prices, take: Take) -> Prices {
    let mut price = *own;
    for class in TokenClass::ALL {
        if let Some(rate @ None) = rate_mut(&mut price, class) {
            *rate = derived(own, list, class, take);
        }
    }
    price.context_tiers = own.context_tiers.or_else(|| context_tiers(own, list, take));

    let (tiers, listed) = (&mut price.service_tiers, &list.service_tiers);
    if take >= Take::ServiceTiers {
        tiers.batch = tiers.batch.or(listed.batch);
        tiers.priority = tiers.priority.or(listed.priority);
        tiers.fast = tiers.fast.or(listed.fast);
        tiers.ultrafast = tiers.ultrafast.or(listed.ultrafast);
    }
    if take == Take::Everything {
        tiers.flex = tiers.flex.or(listed.flex);
    }

    let (regions, listed) = (&mut price.regions, &list.regions);
    regions.us = regions.us.or(listed.us);
    regions.eu = regions.eu.or(listed.eu);
    // An operator's own base rates for a regional address already include its surcharge.
    regions.endpoint = regions.endpoint.or(listed.endpoint.filter(|_| take == Take::Everything));

    let (fees, listed) = (&mut price.per_call, &list.per_call);
    if fees.web_search.or(fees.grounded_request).is_none() {
        (fees.web_search, fees.grounded_request) = (listed.web_search, listed.grounded_request);
    }
    fees.file_search = fees.file_search.or(listed.file_search);
    fees.code_execution = fees.code_execution.or(listed.code_execution);
    fees.image_generation = fees.image_generation.or(listed.image_generation);
    fees.maps_search = fees.maps_search.or(listed.maps_search);

    price.per_request = own.per_request.or(list.per_request);
    price.per_image = own.per_image.or(list.per_image);
    price.per_second = own.per_second.or(list.per_second);
    price.per_character = own.per_character.or(list.per_character);
    price.per_search = own.per_search.or(list.per_search);
    price
}

/// Returns the listed rate of a class in proportion to `own`, unless it is a discount that may not be taken.
fn derived(own: &Prices, list: &Prices, class: TokenClass, take: Take) -> Option<PicoUsdPerToken> {
    let rate = list.stated(class)?;
    let is_cache_read = matches!(
        class,
        TokenClass::CachedInput | TokenClass::CachedAudioInput | TokenClass::CachedImageInput
    );
    let is_discount = is_cache_read || rate < base(list, class);
    (take == Take::Everything || !is_discount).then(|| adjusted(own, list, class, rate, take))
}

/// Adjusts a listed rate to `own`.
///
/// An operator's text rates say nothing about audio and images: they may be zero, or raised to cover those. Such
/// rates stay as listed, unless the whole model is free.
fn adjusted(
    own: &Prices,
    list: &Prices,
    class: TokenClass,
    rate: PicoUsdPerToken,
    take: Take,
) -> PicoUsdPerToken {
    use TokenClass::{AudioInput, AudioOutput, ImageInput, ImageOutput};
    let is_media = matches!(class, AudioInput | AudioOutput | ImageInput | ImageOutput);
    let is_free = own.input.max(own.output) == PicoUsdPerToken::FREE;
    if is_media && !is_free && take < Take::Everything {
        rate.max(base(own, class))
    } else {
        scaled(own, list, class, rate)
    }
}

fn context_tiers(own: &Prices, list: &Prices, take: Take) -> Option<ContextTiers> {
    let tier = |listed: &ContextTier| {
        // A tier leaves out the rates that `own` states, which then rise in proportion to the tier's base rates.
        let rate = |class| {
            let is_derived = own.stated(class).is_none() && derived(own, list, class, take).is_some();
            listed.stated(class).filter(|_| is_derived).map(|rate| adjusted(own, list, class, rate, take))
        };
        ContextTier {
            above: listed.above,
            input: scaled(own, list, TokenClass::Input, listed.input),
            output: scaled(own, list, TokenClass::Output, listed.output),
            cached_input: rate(TokenClass::CachedInput),
            cache_write: rate(TokenClass::CacheWrite),
            cache_write_1h: rate(TokenClass::CacheWrite1h),
            reasoning: rate(TokenClass::Reasoning),
            audio_input: rate(TokenClass::AudioInput),
        }
    };
    list.context_tiers?.iter().map(tier).collect::<Vec<_>>().try_into().ok()
}

const fn base(price: &Prices, class: TokenClass) -> PicoUsdPerToken {
    if class.is_output() { price.output } else { price.input }
}

/// Multiplies a listed rate by `own`'s base rate over `list`'s, rounding up.
fn scaled(own: &Prices, list: &Prices, class: TokenClass, rate: PicoUsdPerToken) -> PicoUsdPerToken {
    let product = u128::from(rate.get()) * u128::from(base(own, class).get());
    match base(list, class).get() {
        0 => rate.max(base(own, class)),
        listed => PicoUsdPerToken::new(u64::try_from(product.div_ceil(listed.into())).unwrap_or(u64::MAX)),
    }
}
