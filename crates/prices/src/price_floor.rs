//! Keeps a new price from charging less than the current one.

use crate::derive_missing_rates::{rate_mut, tier_rates_mut};
use crate::vendor_lookup_and_multipliers::CENT;
use quorate_catalog::{ContextTier, Multiplier, Prices, ServiceTierPrice, TokenClass};
use quorate_domain::{PicoUsdPerToken, Tokens};
use std::collections::BTreeSet;

/// Returns `new` with each rate raised to that of `floor`. It is unchanged if no rate is lower.
///
/// A rate that `floor` lacks stays, unless it is below what is charged in its absence.
pub(crate) fn at_least(new: &Prices, floor: &Prices) -> Prices {
    let mut price =
        Prices { input: new.input.max(floor.input), output: new.output.max(floor.output), ..*new };
    for class in TokenClass::ALL {
        // Vendors' rules add a quarter for cache writes.
        let surcharge = Multiplier::ratio(5, 4).filter(|_| class == TokenClass::CacheWrite);
        let assumed = surcharge.map_or(floor.of(class), |times| times.of_rate(floor.input));
        let Some(rate) = rate_mut(&mut price, class) else { continue };
        *rate = higher(*rate, floor.stated(class), |rate| rate < assumed);
    }
    raise_context_tiers(&mut price, floor);

    let (tiers, old) = (&mut price.service_tiers, &floor.service_tiers);
    for (tier, old) in [
        (&mut tiers.batch, old.batch),
        (&mut tiers.flex, old.flex),
        (&mut tiers.priority, old.priority),
        (&mut tiers.fast, old.fast),
        (&mut tiers.ultrafast, old.ultrafast),
    ] {
        *tier = higher_tier(*tier, old);
    }
    let (regions, old) = (&mut price.regions, &floor.regions);
    for (times, old) in
        [(&mut regions.us, old.us), (&mut regions.eu, old.eu), (&mut regions.endpoint, old.endpoint)]
    {
        *times = higher(*times, old, |times| times < Multiplier::ONE);
    }
    let (fees, old) = (&mut price.per_call, &floor.per_call);
    // Each of the two fees of a search replaces the other, and the usual one applies without either.
    if old.web_search.or(old.grounded_request).is_some() {
        fees.web_search = old.web_search.map(|fee| fee.max(fees.web_search.unwrap_or(fee)));
        fees.grounded_request = old.grounded_request.map(|fee| fee.max(fees.grounded_request.unwrap_or(fee)));
    } else {
        [&mut fees.web_search, &mut fees.grounded_request]
            .into_iter()
            .for_each(|it| *it = it.filter(|fee| *fee >= CENT));
    }
    for (fee, old) in [
        (&mut fees.file_search, old.file_search),
        (&mut fees.code_execution, old.code_execution),
        (&mut fees.image_generation, old.image_generation),
        (&mut fees.maps_search, old.maps_search),
        (&mut price.per_request, floor.per_request),
    ] {
        *fee = old.max(*fee);
    }
    // A unit price is charged in place of tokens.
    for (unit, old) in [
        (&mut price.per_image, floor.per_image),
        (&mut price.per_second, floor.per_second),
        (&mut price.per_character, floor.per_character),
        (&mut price.per_search, floor.per_search),
    ] {
        *unit = higher(*unit, old, |_| true);
    }
    price
}

fn higher<T: Copy + Ord>(new: Option<T>, old: Option<T>, is_discount: impl Fn(T) -> bool) -> Option<T> {
    new.filter(|new| old.is_some() || !is_discount(*new)).max(old)
}

fn higher_tier(new: Option<ServiceTierPrice>, old: Option<ServiceTierPrice>) -> Option<ServiceTierPrice> {
    let cached = |tier: ServiceTierPrice| tier.cached_times.unwrap_or(tier.times);
    match (new, old) {
        (Some(new), Some(old)) if new.times < old.times || cached(new) < cached(old) => {
            let times = new.times.max(old.times);
            let cached_times = Some(cached(new).max(cached(old))).filter(|cached| *cached != times);
            Some(ServiceTierPrice { times, cached_times })
        }
        (Some(new), None) if new.times <= Multiplier::ONE => None,
        _ => new.or(old),
    }
}

/// Returns whether two prices charge a long prompt the same, however they write that.
pub(crate) fn has_same_context_tiers(one: &Prices, other: &Prices) -> bool {
    thresholds([one, other]).into_iter().all(|above| rates_above(one, above) == rates_above(other, above))
}

fn thresholds(prices: [&Prices; 2]) -> BTreeSet<Tokens> {
    let tiers = prices.into_iter().flat_map(|it| it.context_tiers.as_deref().unwrap_or_default());
    tiers.map(|tier| tier.above).collect()
}

/// Raises the context tiers if a long prompt would cost less at any length.
fn raise_context_tiers(price: &mut Prices, floor: &Prices) {
    let mut is_lower = false;
    let mut raised = Vec::new();
    for above in thresholds([price, floor]) {
        let (new, mut old) = (rates_above(price, above), rates_above(floor, above));
        let mut tier =
            ContextTier { input: new.input.max(old.input), output: new.output.max(old.output), ..new };
        for ((_, rate), (_, old)) in tier_rates_mut(&mut tier).into_iter().zip(tier_rates_mut(&mut old)) {
            *rate = (*rate).max(*old);
        }
        is_lower |= tier != new;
        raised.push(tier);
    }
    if is_lower {
        price.context_tiers = raised.try_into().ok().or(floor.context_tiers);
    }
}

/// Returns the rates of a prompt just above a length, with those that follow from the base rates.
fn rates_above(price: &Prices, above: Tokens) -> ContextTier {
    let reached = price.context_tiers.as_deref().unwrap_or_default().iter().rfind(|tier| tier.above <= above);
    let base = ContextTier { input: price.input, output: price.output, ..ContextTier::default() };
    let mut tier = ContextTier { above, ..reached.copied().unwrap_or(base) };
    let (input, output) = (tier.input, tier.output);
    for (class, rate) in tier_rates_mut(&mut tier) {
        let (to, from) = if class.is_output() { (output, price.output) } else { (input, price.input) };
        let scaled = |rate: PicoUsdPerToken| {
            let picos = (u128::from(rate.get()) * u128::from(to.get())).div_ceil(from.get().max(1).into());
            PicoUsdPerToken::new(u64::try_from(picos).unwrap_or(u64::MAX))
        };
        *rate = rate.or(price.stated(class).map(scaled));
    }
    tier
}
