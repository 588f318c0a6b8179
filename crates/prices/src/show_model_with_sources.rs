//! Shows a model to operators: its complete values, and where each came from.

use crate::fill_model_defaults::Source;
use crate::json::{self, to_json};
use crate::price_list::PriceList;
use quorate_catalog::{Listing, ModelSpec, ProviderSpec};
use quorate_domain::LogTime;
use serde_json::{Map, Value, json};

/// Prefixes of the prices that do not follow the operator's base rates.
const UNSCALED: [&str; 5] =
    ["price.per_", "price.service_tiers", "price.regions", "price.audio_", "price.image_"];

/// Returns the complete model as JSON, which [`crate::read_model`] accepts again.
///
/// `completed` has the value and source of each field that the operator did not write. `catalogue` describes the
/// entry. Required fields of a wildcard model that depend on the requested name are null.
#[must_use]
pub fn show(stored: &ModelSpec, provider: Option<&ProviderSpec>, now: LogTime) -> Value {
    PriceList::default().show(stored, provider, now)
}

impl PriceList {
    /// Returns the same as [`show`], with the loaded entries and the base model.
    #[must_use]
    pub fn show(&self, stored: &ModelSpec, provider: Option<&ProviderSpec>, now: LogTime) -> Value {
        let done = provider.and_then(|provider| self.complete(stored, provider, None, now).ok());
        let mut shown = to_json(done.as_ref().map_or(stored, |done| &done.spec));
        json::remove(&mut shown, "completion");
        let mut completed = Map::new();
        for field in stored.completion.iter().flat_map(|completion| &completion.left_out) {
            if done.as_ref().is_none_or(|done| !done.sources.contains_key(field.path())) {
                json::set(&mut shown, field.path(), Value::Null);
                completed
                    .insert(field.path().to_owned(), json!({ "source": "catalogue, by the requested name" }));
            }
        }
        if let Some(done) = &done {
            for (path, source) in &done.sources {
                let source = describe(*source, path, done.listing.as_ref());
                completed.insert(path.clone(), json!({ "value": json::get(&shown, path), "source": source }));
            }
            if let Some(listing) = &done.listing {
                shown["catalogue"] = summary(listing, now);
            }
        }
        if !completed.is_empty() {
            shown["completed"] = completed.into();
        }
        shown
    }
}

fn describe(source: Source, path: &str, listing: Option<&Listing>) -> String {
    let entry = || {
        let date = listing.and_then(|listing| listing.date).map(|date| format!(" of {date}"));
        let origin = listing.and_then(|listing| {
            let other = listing.other_sources.iter().find(|(_, paths)| paths.contains(path));
            other.map(|(source, _)| source).or(listing.source.as_ref())
        });
        let origin = origin.map(|origin| format!(" ({origin})"));
        format!("catalogue{}{}", date.unwrap_or_default(), origin.unwrap_or_default())
    };
    match source {
        Source::Listing => entry(),
        Source::Ratio if UNSCALED.iter().any(|prefix| path.starts_with(prefix)) => entry(),
        Source::Ratio => format!("your base price times the ratio in the {}", entry()),
        Source::Vendor => "the vendor's published rule".to_owned(),
        Source::Family => "the vendor's documentation of the model family".to_owned(),
        Source::SelfHosted => "the default for a self-hosted model".to_owned(),
        Source::Assumed => "assumed, since the catalogue has no value".to_owned(),
    }
}

fn summary(listing: &Listing, now: LogTime) -> Value {
    let status = match listing.retires {
        Some(day) if day.start() <= now => "retired",
        Some(_) => "deprecated",
        None if listing.deprecated => "deprecated",
        None => "current",
    };
    let next_change = listing.price_changes.iter().find(|change| change.from.start() > now);
    json!({
        "vendor": listing.vendor,
        "name": listing.name,
        "date": listing.date,
        "status": status,
        "retires": listing.retires,
        "successor": listing.successor,
        "capabilities": listing.capabilities,
        "cheaper_source": listing.cheaper_source,
        "next_price": next_change.map(|change| {
            json!({ "from": change.from, "input": change.price.input.usd_per_million(), "output": change.price.output.usd_per_million() })
        }),
    })
}
