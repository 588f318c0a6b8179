//! An entry's prices over time.
//!
//! An entry keeps its latest past change for a while. That is how a source which still has the earlier price
//! is recognised as late.

use crate::derive_missing_rates::{Take, fill};
use quorate_catalog::{Date, Listing, PriceChange, Prices};
use quorate_domain::PicoUsdPerToken;
use std::collections::BTreeSet;

/// How long an entry keeps a past change.
const PAST_MS_MAX: u64 = 90 * 24 * 60 * 60 * 1_000;

/// Returns the rates of ordinary input and output.
pub(crate) const fn base_rates(price: &Prices) -> [PicoUsdPerToken; 2] {
    [price.input, price.output]
}

/// Returns an entry with the prices that are in force from `today` on.
pub(crate) fn without_past(listing: &Listing, today: Date) -> Listing {
    let price_changes = listing.price_changes.iter().filter(|change| change.from > today).cloned().collect();
    Listing { price: *listing.price_at(today.start()), price_changes, ..listing.clone() }
}

/// Gives an entry without a past the change by which `dated` has recently come to the same base rates.
pub(crate) fn add_past(listing: &mut Listing, dated: &Listing, today: Date) {
    let mut past = dated.price_changes.iter().rev().filter(|change| change.from <= today);
    let Some(latest) = past.next() else { return };
    let before = past.next().map_or(&dated.price, |change| &change.price);
    let is_recent = today.start().millis() - latest.from.start().millis() <= PAST_MS_MAX;
    let has_past = listing.price_changes.first().is_some_and(|change| change.from <= today);
    let rates = base_rates(&listing.price);
    if is_recent && !has_past && base_rates(&latest.price) == rates && base_rates(before) != rates {
        listing.price_changes.insert(0, PriceChange { from: latest.from, price: listing.price });
        listing.price = fill(before, &listing.price, Take::Everything);
    }
}

/// Returns `today`, and each later day on which either entry changes.
pub(crate) fn days(entries: [&Listing; 2], today: Date) -> BTreeSet<Date> {
    let changes = entries.into_iter().flat_map(|listing| &listing.price_changes);
    changes.map(|change| change.from).filter(|day| *day > today).chain([today]).collect()
}

/// Gives `listing` the prices that `price_on` makes for each of the [`days`] of two entries.
pub(crate) fn combine(
    mut listing: Listing,
    entries: [&Listing; 2],
    today: Date,
    price_on: impl Fn(Date) -> Prices,
) -> Listing {
    (listing.price, listing.price_changes) = (price_on(today), Vec::new());
    for from in days(entries, today).into_iter().skip(1) {
        let price = price_on(from);
        if price != *listing.price_at(from.start()) {
            listing.price_changes.push(PriceChange { from, price });
        }
    }
    entries.into_iter().for_each(|dated| add_past(&mut listing, dated, today));
    listing
}

/// Returns whether two entries say the same from `today` on, whatever their sources.
pub(crate) fn says_the_same(one: &Listing, other: &Listing, today: Date) -> bool {
    let has_same_price = |day: Date| one.price_at(day.start()) == other.price_at(day.start());
    (one.context_tokens, one.output_tokens_max) == (other.context_tokens, other.output_tokens_max)
        && (one.retires, one.deprecated) == (other.retires, other.deprecated)
        && (&one.successor, &one.capabilities) == (&other.successor, &other.capabilities)
        && days([one, other], today).into_iter().all(has_same_price)
}
