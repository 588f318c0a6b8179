//! Merges the listings of both sources into the text of the embedded table.

use super::{fill_gaps, genai, litellm};
use crate::derive_missing_rates::{Take, fill, rate_mut};
use crate::file_entries::FULLY_NAMED;
use crate::json::{flatten, to_json};
use crate::match_model_names::key;
use crate::price_history::{add_past, without_past};
use crate::price_list::encode;
use crate::relatives::fill_output_limits;
use crate::{PriceFileError, match_model_names};
use quorate_catalog::{Date, Listing, Prices, TokenClass};
use quorate_domain::Tokens;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The context window that vendors offer beyond the ordinary one, on request or to some accounts.
const EXTENDED_CONTEXT: Tokens = Tokens::new(1_000_000);

/// The result of merging both sources.
#[derive(Debug)]
pub struct Merged {
    /// The text of `data/models.json`.
    pub table: String,
    /// A line for each model whose input or output price differs between the sources.
    pub conflicts: Vec<String>,
}

/// Merges the files of genai-prices and LiteLLM. Where they disagree, the higher price is taken.
///
/// # Errors
/// An entry is malformed.
pub fn merge(
    genai: &Value,
    litellm: &Value,
    date: Date,
    versions: &[String],
) -> Result<Merged, PriceFileError> {
    let providers = genai.get("providers").unwrap_or(genai);
    let first = genai::listings(genai::models(providers), date)?;
    let mut table = BTreeMap::new();
    let mut conflicts = Vec::new();
    for second in litellm::listings(litellm.as_object().into_iter().flatten(), date)?.listings() {
        let (vendor, name) = key(&second);
        let found = match_model_names::candidates(&name)
            .into_iter()
            .find_map(|name| first.get(&(vendor.clone(), name)));
        let listing = found.as_ref().map_or_else(|| second.clone(), |found| by_date(found, &second, date));
        if let (Some(found), Some(_)) = (found, &listing.cheaper_source) {
            let base = |price: &Prices| {
                format!("{}/{}", price.input.usd_per_million(), price.output.usd_per_million())
            };
            conflicts.push(format!(
                "{vendor}/{name}: genai-prices {}, litellm {}",
                base(found.price_at(date.start())),
                base(second.price_at(date.start()))
            ));
        }
        table.insert((vendor, name), listing);
    }
    for listing in first.listings().filter(|it| !first.is_alias(&key(it))) {
        table.entry(key(&listing)).or_insert(listing);
    }
    fill_gaps::fill(&mut table, genai::context_windows(providers).chain(litellm::context_windows(litellm)));
    table.values_mut().for_each(cover_context_tiers);
    FULLY_NAMED.into_iter().for_each(|vendor| fill_output_limits(&mut table, vendor));
    let lines: Vec<_> = table.into_values().map(|it| encode(&Listing { date: None, ..it })).collect();
    let table = format!(
        "{{\"date\":\"{date}\",\"sources\":{},\"models\":[\n{}\n]}}\n",
        json!(versions),
        lines.join(",\n")
    );
    Ok(Merged { table, conflicts })
}

/// Merges the prices from `date` on, and keeps the change that has led to them.
fn by_date(first: &Listing, second: &Listing, date: Date) -> Listing {
    let mut merged = of_both(&without_past(first, date), &without_past(second, date));
    [first, second].into_iter().for_each(|dated| add_past(&mut merged, dated, date));
    merged
}

fn of_both(first: &Listing, second: &Listing) -> Listing {
    let total = |price: &Prices| u128::from(price.input.get()) + u128::from(price.output.get());
    let (main, other) =
        if total(&second.price) > total(&first.price) { (second, first) } else { (first, second) };
    let is_same_base = (main.price.input, main.price.output) == (other.price.input, other.price.output);
    let (input, output) =
        (main.price.input.max(other.price.input), main.price.output.max(other.price.output));
    let mut price = Prices { input, output, ..main.price };
    if (input, output) != (main.price.input, main.price.output) {
        // A context tier rises with its base rates, because an operator's own price gets it in proportion to those.
        price = fill(&Prices { context_tiers: None, ..price }, &main.price, Take::Everything);
    }
    let mut price = fill(&price, &other.price, Take::Everything);
    price.per_request = price.per_request.max(other.price.per_request);
    for class in TokenClass::ALL {
        rate_mut(&mut price, class).into_iter().for_each(|rate| *rate = other.price.stated(class).max(*rate));
    }
    // Media rates are not tied to the text rates, so they are taken as they are.
    for class in [TokenClass::AudioInput, TokenClass::AudioOutput, TokenClass::ImageOutput] {
        let stated = main.price.stated(class).max(other.price.stated(class));
        rate_mut(&mut price, class).into_iter().for_each(|rate| *rate = stated);
    }
    let mut price_changes = main.price_changes.clone();
    if price_changes.is_empty() && is_same_base {
        price_changes.clone_from(&other.price_changes);
    }
    for change in &mut price_changes {
        change.price = fill(&change.price, &price, Take::Everything);
    }
    let mut merged = Listing {
        price,
        price_changes,
        context_tokens: first
            .context_tokens
            .max(second.context_tokens)
            .map(|context| context.max(second.output_tokens_max.unwrap_or(context))),
        deprecated: first.deprecated,
        source: main.source.clone(),
        cheaper_source: other.source.clone().filter(|_| !is_same_base),
        ..second.clone()
    };
    let stated = flatten(&to_json(main));
    let is_number = |path: &str| path.starts_with("price.") || path.contains("tokens");
    let taken = flatten(&to_json(&merged))
        .into_iter()
        .filter(|(path, value)| is_number(path) && stated.get(path) != Some(value));
    for (path, _) in taken {
        merged.other_sources.entry(other.source.clone().unwrap_or_default()).or_default().insert(path);
    }
    merged
}

/// Widens a context window that ends where a context tier begins. Longer prompts have a price, so they can occur.
fn cover_context_tiers(listing: &mut Listing) {
    let last = listing
        .price_changes
        .last()
        .map_or(&listing.price, |it| &it.price)
        .context_tiers
        .as_deref()
        .and_then(<[_]>::last)
        .map(|tier| tier.above);
    if listing.context_tokens.is_some_and(|context| Some(context) <= last && context < EXTENDED_CONTEXT) {
        listing.context_tokens = Some(EXTENDED_CONTEXT);
        listing.other_sources.retain(|_, paths| {
            paths.remove("context_tokens");
            !paths.is_empty()
        });
        listing
            .other_sources
            .insert("assumed from its context tier".to_owned(), ["context_tokens".to_owned()].into());
    }
}
