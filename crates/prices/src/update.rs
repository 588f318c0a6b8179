//! Plans `prices update`: the changes that give every model its newest entry, and the differences that they make.

use crate::complete_changes_before_proposal::{Unprepared, listings_of, with_completion};
use crate::fill_model_defaults::complete;
use crate::json::{flatten, to_json};
use crate::vendor_lookup_and_multipliers::Seller;
use crate::{PriceFile, builtin_price_table};
use quorate_catalog::{Catalog, Change, Completion, Expected, Listing, ModelSpec, ProviderSpec};
use quorate_domain::{LogTime, Name};
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A planned update.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Update {
    /// The changes, which are to be applied as one command.
    pub changes: Vec<Change>,
    /// Every value that they change.
    pub differences: Vec<Difference>,
    /// The entries, as `VENDOR/NAME`, that a wildcard model cannot serve because they have no context window.
    pub incomplete: BTreeSet<String>,
    /// The models in use, as `VENDOR/NAME`, whose entries in the file lack a price and were ignored.
    pub unpriced: BTreeSet<String>,
}

/// One value that an update changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// The model.
    pub model: Name,
    /// The name at the vendor. For a wildcard model, the requested name that is affected.
    pub upstream_model: String,
    /// The path of the field.
    pub field: String,
    /// The value before, or null.
    pub old: Value,
    /// The value afterwards, or null.
    pub new: Value,
}

/// Plans an update from a price file, or else from the embedded table. Models that it does not list stay as they are.
///
/// # Errors
/// A new entry would leave a model without a required field.
pub fn update(catalog: &Catalog, file: Option<&PriceFile>, now: LogTime) -> Result<Update, Unprepared> {
    let mut update = Update::default();
    for model in catalog.models().values() {
        let old = &model.spec;
        let Some(provider) = catalog.providers().get(&old.provider) else { continue };
        let seller = Seller::of(&provider.spec);
        let listings =
            if old.is_wildcard() { of_wildcard(old, seller, file) } else { of_model(old, seller, file) };
        update.unpriced.extend(file.into_iter().flat_map(|file| unpriced(old, seller, file)));
        let names: BTreeSet<_> = if old.is_wildcard() {
            let all = listings.iter().chain(listings_of(old)).map(|listing| listing.name.clone());
            all.filter(|name| old.wildcard_part(name).is_some()).collect()
        } else {
            [old.upstream_model.as_str().to_owned()].into()
        };
        let completion = Completion { listings, ..*old.completion.clone().unwrap_or_default() };
        let new = with_completion(old.clone(), completion, &provider.spec)
            .map_err(|cause| Unprepared { model: old.name.clone(), cause })?;
        let count = update.differences.len();
        for name in names {
            let requested = old.wildcard_part(&name).unwrap_or(&name);
            if complete(&new, &provider.spec, Some(requested), now).is_err() {
                update.incomplete.insert(format!("{}/{name}", seller.vendor));
            }
            let [before, after] = [old, &new].map(|spec| values(spec, &provider.spec, requested, now));
            let fields: BTreeSet<_> = before.keys().chain(after.keys()).collect();
            let changed = fields.into_iter().filter(|field| before.get(*field) != after.get(*field));
            update.differences.extend(changed.map(|field| Difference {
                model: old.name.clone(),
                upstream_model: name.clone(),
                field: field.clone(),
                old: before.get(field).cloned().unwrap_or_default(),
                new: after.get(field).cloned().unwrap_or_default(),
            }));
        }
        if update.differences.len() > count {
            update.changes.push(Change::PutModel { expected: Expected::Revision(model.revision), spec: new });
        }
    }
    Ok(update)
}

/// Lists the file's entries without a price that a model would have used.
fn unpriced(spec: &ModelSpec, seller: Seller<'_>, file: &PriceFile) -> Vec<String> {
    let own = seller.candidates(spec.upstream_model.as_str());
    let is_used = |name: &&String| {
        if spec.is_wildcard() { seller.find(name, listings_of(spec)).is_some() } else { own.contains(name) }
    };
    file.unpriced_at(seller.vendor).filter(is_used).map(|name| format!("{}/{name}", seller.vendor)).collect()
}

/// Returns the newest entry of a model with one name.
fn of_model(spec: &ModelSpec, seller: Seller<'_>, file: Option<&PriceFile>) -> Vec<Listing> {
    let name = spec.upstream_model.as_str();
    let current = seller.find(name, listings_of(spec));
    let newest = match file {
        None => seller.find(name, &[]),
        Some(file) => {
            // An undated name in the file does not replace the entry of a snapshot that has its own price.
            let mut candidates = seller.candidates(name);
            let is_current =
                |name: &String| current.as_ref().is_some_and(|entry| entry.name.eq_ignore_ascii_case(name));
            candidates.truncate(candidates.iter().position(is_current).map_or(usize::MAX, |last| last + 1));
            let listed = candidates.iter().find_map(|name| file.get(seller.vendor, name));
            listed.map(|listed| with_limits_of(listed.clone(), current.as_ref()))
        }
    };
    newest.map_or_else(|| listings_of(spec).to_vec(), |newest| vec![newest])
}

/// Returns the entries that a wildcard model needs besides the embedded table.
fn of_wildcard(spec: &ModelSpec, seller: Seller<'_>, file: Option<&PriceFile>) -> Vec<Listing> {
    let key = |listing: &Listing| listing.name.to_ascii_lowercase();
    let mut listings: BTreeMap<_, _> =
        listings_of(spec).iter().map(|listing| (key(listing), listing.clone())).collect();
    let Some(file) = file else {
        listings.retain(|name, _| builtin_price_table::exact(seller.vendor, name).is_none());
        return listings.into_values().collect();
    };
    for listed in file.listings().filter(|listing| listing.vendor.as_str() == seller.vendor) {
        let current = listings
            .get(&key(listed))
            .cloned()
            .or_else(|| builtin_price_table::exact(seller.vendor, &key(listed)));
        let newest = with_limits_of(listed.clone(), current.as_ref());
        if current.is_none_or(|current| !has_same_numbers(&current, &newest)) {
            listings.insert(key(listed), newest);
        }
    }
    listings.into_values().collect()
}

fn has_same_numbers(one: &Listing, other: &Listing) -> bool {
    (&one.price, &one.price_changes) == (&other.price, &other.price_changes)
        && (one.context_tokens, one.output_tokens_max) == (other.context_tokens, other.output_tokens_max)
}

/// Keeps the limits and capabilities of the current entry where a file has only prices.
fn with_limits_of(mut newest: Listing, current: Option<&Listing>) -> Listing {
    let Some(current) = current else { return newest };
    for (path, limit, known) in [
        ("context_tokens", &mut newest.context_tokens, current.context_tokens),
        ("output_tokens_max", &mut newest.output_tokens_max, current.output_tokens_max),
    ] {
        if limit.is_none() && known.is_some() {
            *limit = known;
            newest.other_sources.entry("earlier entry".to_owned()).or_default().insert(path.to_owned());
        }
    }
    if newest.capabilities.is_empty() {
        newest.capabilities.clone_from(&current.capabilities);
    }
    newest.retires = newest.retires.or(current.retires);
    newest
}

/// Lists the values with which a request is served, now and after each announced price change.
fn values(spec: &ModelSpec, provider: &ProviderSpec, name: &str, now: LogTime) -> BTreeMap<String, Value> {
    let Ok(done) = complete(spec, provider, Some(name), now) else { return BTreeMap::new() };
    let mut values = flatten(&to_json(&done.spec));
    values.retain(|path, _| path.starts_with("price.") || path.contains("tokens"));
    let today = values.clone();
    let changes = done.listing.iter().flat_map(|listing| &listing.price_changes);
    for day in changes.map(|change| change.from).filter(|day| day.start() > now) {
        let Ok(later) = complete(spec, provider, Some(name), day.start()) else { continue };
        let changed = flatten(&to_json(&later.spec))
            .into_iter()
            .filter(|(path, value)| path.starts_with("price.") && today.get(path) != Some(value));
        values.extend(changed.map(|(path, value)| (format!("{path} from {day}"), value)));
    }
    values
}
