//! Lists the models of a vendor that an operator can add by name alone.

use crate::fill_model_defaults::{has_output, is_text_model};
use crate::price_list::{PriceList, table_name};
use quorate_catalog::Listing;
use quorate_domain::LogTime;

/// Parts of the names of models for other APIs. The table does not state a model's API.
const NOT_FOR_CHAT: [&str; 11] = [
    "embed",
    "rerank",
    "moderation",
    "tts",
    "transcribe",
    "whisper",
    "realtime",
    "-live",
    "image",
    "babbage",
    "davinci",
];

/// Returns a vendor's entries that have every required field, and are not retired at `now`.
pub fn usable_listings(vendor: &str, now: LogTime) -> impl Iterator<Item = Listing> {
    PriceList::default().usable(vendor, now).into_iter()
}

impl PriceList {
    /// Returns the same as [`usable_listings`], with the loaded entries.
    #[must_use]
    pub fn usable(&self, vendor: &str, now: LogTime) -> Vec<Listing> {
        let table = table_name(vendor);
        let served = self.names_at(table).into_iter().filter(|name| is_served_by(vendor, name));
        served
            .filter_map(|name| self.exact(table, &name))
            .filter(|listing| listing.context_tokens.is_some() || !is_text_model(&listing.price))
            .filter(|listing| listing.retires.is_none_or(|day| now < day.start()))
            .collect()
    }
}

/// Guesses from its prices and its name whether a model serves chat requests.
#[must_use]
pub fn is_chat_model(listing: &Listing) -> bool {
    let name = listing.name.to_ascii_lowercase();
    listing.context_tokens.is_some()
        && has_output(&listing.price)
        && !NOT_FOR_CHAT.iter().any(|part| name.contains(part))
}

/// Excludes the models of a seller's other APIs, and the entries that only price a region, an image size or
/// fine-tuning.
fn is_served_by(vendor: &str, name: &str) -> bool {
    match vendor {
        "vertex-claude" => name.contains("claude"),
        "vertex" | "vertex-openai" => !name.contains("claude"),
        "bedrock" | "openai" | "azure" | "azure-deployments" => {
            !name.contains('/') && !name.starts_with("ft:")
        }
        _ => true,
    }
}
