//! Merges a source's entry into the current one, field by field and by date.

use crate::derive_missing_rates::{Take, fill, rate_mut, tier_rates_mut};
use crate::json::{flatten, to_json};
use crate::price_floor::{at_least, has_same_context_tiers};
use crate::price_history::{base_rates, combine, days, without_past};
use crate::relatives::is_guessed;
use quorate_catalog::{Date, Listing, Multiplier, Prices, ServiceTierPrice, TokenClass};
use quorate_domain::PicoUsdPerToken;
use serde_json::Value;

/// The label of the values that an entry keeps from its predecessor.
const EARLIER: &str = "earlier entry";
/// The steepest rise that applies by itself. A steeper one is more likely a mistake in the unit.
const RISE_MAX: f64 = 100.0;

/// The standing of a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    /// The operator has written the figures, and so has approved them.
    Operator,
    /// The figures may be late or wrong.
    Published,
}

/// Returns the entry that the source asks for: what it states, and the rest of the current entry.
pub(crate) fn merge(current: &Listing, offered: &Listing, today: Date, trust: Trust) -> Listing {
    // Sources differ in whether the window includes the output, and a smaller one would refuse requests.
    let keeps_larger = trust == Trust::Published && !is_guessed(current, "context_tokens");
    let context_tokens = offered.context_tokens.max(current.context_tokens.filter(|_| keeps_larger));
    let context_tokens = context_tokens.or(current.context_tokens);
    let output_tokens_max = offered.output_tokens_max.or(current.output_tokens_max);
    let merged = Listing {
        context_tokens,
        output_tokens_max: output_tokens_max.map(|limit| limit.min(context_tokens.unwrap_or(limit))),
        capabilities: &current.capabilities | &offered.capabilities,
        deprecated: offered.deprecated || current.deprecated,
        retires: offered.retires.or(current.retires),
        successor: offered.successor.clone().or_else(|| current.successor.clone()),
        ..offered.clone()
    };
    combine(merged, [offered, current], today, |day| {
        let [old, new] = [current, offered].map(|listing| listing.price_at(day.start()));
        let is_fall = new.input <= old.input && new.output <= old.output;
        // A late source cannot be told from a price that has returned, so a rise counts all the same.
        let may_be_late = day > today || (is_fall && trust == Trust::Published);
        if may_be_late && is_late(current, offered, day) {
            with_missing(old, new)
        } else if trust == Trust::Operator && base_rates(new) != base_rates(old) {
            // As in a model, an operator's own price may be a contract that lacks the list's discounts.
            fill(new, old, Take::ServiceTiers)
        } else {
            with_missing(new, old)
        }
    })
}

/// Returns `wanted` with each rate and the output limit at least as high as in `floor`, on every day.
pub(crate) fn without_falls(wanted: &Listing, floor: &Listing, today: Date) -> Listing {
    // A request without a limit reserves the model's, so a lower one is a fall too.
    let published = floor.output_tokens_max.filter(|_| !is_guessed(floor, "output_tokens_max"));
    let output_tokens_max = wanted.output_tokens_max.max(published.min(wanted.context_tokens.or(published)));
    combine(Listing { output_tokens_max, ..wanted.clone() }, [wanted, floor], today, |day| {
        at_least(wanted.price_at(day.start()), floor.price_at(day.start()))
    })
}

/// Returns the entry that takes the higher of each figure in which two entries differ.
pub(crate) fn highest(one: &Listing, other: &Listing, today: Date) -> Listing {
    let [first, second] =
        [(one, other), (other, one)].map(|(old, new)| merge(old, new, today, Trust::Published));
    without_falls(&first, &second, today)
}

/// Returns whether a base rate that has a price would become zero, which sources also write for an unknown one.
pub(crate) fn has_zero(offered: &Listing, current: &Listing, today: Date) -> bool {
    let becomes_zero = |day: Date| {
        let [new, old] = [offered, current].map(|it| base_rates(it.price_at(day.start())));
        new.into_iter().zip(old).any(|(new, old)| new == PicoUsdPerToken::FREE && old > new)
    };
    !offered.price_at(today.start()).is_by_units_only()
        && days([offered, current], today).into_iter().any(becomes_zero)
}

/// Returns whether any rate or fee would rise too steeply to apply without approval.
pub(crate) fn is_steep(wanted: &Listing, current: &Listing, today: Date) -> bool {
    days([wanted, current], today).into_iter().any(|day| {
        let [new, old] = [wanted, current].map(|it| it.price_at(day.start()));
        new != old && rises_steeply(&to_json(new), &to_json(old))
    })
}

fn rises_steeply(new: &Value, old: &Value) -> bool {
    let number = |value: &Value| value.as_str()?.parse::<f64>().ok().filter(|number| *number > 0.0);
    match new {
        Value::Object(fields) => fields.iter().any(|(name, new)| rises_steeply(new, &old[name])),
        Value::Array(tiers) => tiers.iter().enumerate().any(|(at, new)| rises_steeply(new, &old[at])),
        Value::String(_) => number(new).zip(number(old)).is_some_and(|(new, old)| new > old * RISE_MAX),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Records which figures of a merged entry came from which of its two origins.
pub(crate) fn with_origins(merged: Listing, current: &Listing, offered: &Listing, today: Date) -> Listing {
    let figures = |listing: &Listing| {
        let mut all = flatten(&to_json(&without_past(listing, today)));
        all.retain(|path, _| {
            path.starts_with("price.") || path.ends_with("tokens") || path.ends_with("tokens_max")
        });
        all
    };
    let rates = |listing: &Listing| base_rates(listing.price_at(today.start()));
    let (main, label) = if rates(&merged) == rates(current) {
        (current, offered.source.as_deref().unwrap_or_default())
    } else {
        (offered, EARLIER)
    };
    let (stated, mut other_sources) = (figures(main), main.other_sources.clone());
    for (path, _) in figures(&merged).into_iter().filter(|(path, value)| stated.get(path) != Some(value)) {
        // A figure that is kept keeps its origin, which tells whether it is a guess.
        let earlier =
            current.other_sources.iter().find(|(_, paths)| label == EARLIER && paths.contains(&path));
        other_sources.values_mut().for_each(|paths| drop(paths.take(&path)));
        other_sources.entry(earlier.map_or(label, |(source, _)| source).to_owned()).or_default().insert(path);
    }
    other_sources.retain(|_, paths| !paths.is_empty());
    Listing {
        source: main.source.clone(),
        cheaper_source: main.cheaper_source.clone(),
        other_sources,
        ..merged
    }
}

/// Returns whether a source has a price that a dated change has replaced by `day`, and knows no such change.
fn is_late(current: &Listing, offered: &Listing, day: Date) -> bool {
    let mut begun = current.price_changes.iter().rev().filter(|change| change.from <= day);
    let Some(latest) = begun.next() else { return false };
    let mut replaced = begun.map(|change| &change.price).chain([&current.price]);
    offered.price_changes.iter().all(|change| change.from < latest.from)
        && replaced.any(|price| base_rates(price) == base_rates(offered.price_at(day.start())))
}

/// Returns `own` with every rate that only `other` states.
fn with_missing(own: &Prices, other: &Prices) -> Prices {
    let mut price = fill(own, other, Take::Everything);
    // Media rates are not tied to the text rates.
    for class in [TokenClass::AudioInput, TokenClass::AudioOutput, TokenClass::ImageOutput] {
        rate_mut(&mut price, class)
            .into_iter()
            .for_each(|rate| *rate = own.stated(class).or(other.stated(class)));
    }
    if base_rates(own) == base_rates(other) {
        let mut tiers = own.context_tiers.or(other.context_tiers).map(|tiers| tiers.to_vec());
        for tier in tiers.iter_mut().flatten() {
            // Sources differ in whether a threshold is the last short length or the first long one.
            let mut others = other.context_tiers.as_deref().unwrap_or_default().iter().copied();
            let near = others.find(|it| it.above.get().abs_diff(tier.above.get()) <= 1);
            tier.above = near.map_or(tier.above, |it| it.above);
            let same = near.filter(|it| (it.input, it.output) == (tier.input, tier.output));
            tier_rates_mut(tier)
                .into_iter()
                .for_each(|(class, rate)| *rate = rate.or_else(|| same?.stated(class)));
        }
        price.context_tiers = tiers.and_then(|tiers| tiers.try_into().ok());
        if other.context_tiers.is_some()
            && has_same_context_tiers(&price, &Prices { context_tiers: other.context_tiers, ..price })
        {
            price.context_tiers = other.context_tiers;
        }
    }
    // An import writes 1 where its source does not say whether a discount covers cache reads.
    let (tiers, listed) = (&mut price.service_tiers, &other.service_tiers);
    for (tier, listed) in [(&mut tiers.batch, listed.batch), (&mut tiers.flex, listed.flex)] {
        let unstated = |it: ServiceTierPrice| ServiceTierPrice { cached_times: Some(Multiplier::ONE), ..it };
        if listed.is_some() && *tier == listed.map(unstated) {
            *tier = listed;
        }
    }
    price
}
