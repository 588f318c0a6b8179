//! The names that a provider offers to a wildcard model: the catalogue's, or those of the server's own list.

use quorate_catalog::{Listing, ProviderSpec};
use quorate_dialect::{Dialect, Operation, Vendor};
use quorate_domain::LogTime;
use quorate_prices::internal::PriceList;
use quorate_prices::{embedded_listing, is_chat_model, is_self_hosted};
use serde_json::json;

/// The vendors whose current chat models all have an output limit in the catalogue. One of its sources states no
/// such limits, and keeps the prices of withdrawn models without marking them.
const FULLY_DESCRIBED: [&str; 8] =
    ["anthropic", "azure", "bedrock", "gemini", "groq", "openai", "vertex", "xai"];

/// A name from the catalogue.
pub(super) struct ListedName {
    pub(super) name: String,
    pub(super) retires: Option<LogTime>,
}

/// Checks whether to ask a provider for its models, because it may not have those of the catalogue.
pub(super) fn has_own_list(provider: &ProviderSpec) -> bool {
    // Many servers are written with the vendor `openai` and an address of their own.
    let is_imitated = |vendor: &Vendor| {
        let has_one_address = !vendor.address.contains('{');
        vendor.dialect.is_openai() && has_one_address && vendor.address != provider.base_url.as_str()
    };
    let is_own = |vendor: &Vendor| is_self_hosted(vendor.name) || vendor.name == "older-openai";
    !provider.forward_credential && vendor_of(provider).is_none_or(|it| is_own(it) || is_imitated(it))
}

fn vendor_of(provider: &ProviderSpec) -> Option<&'static Vendor> {
    Vendor::named(provider.vendor.as_ref()?.as_str())
}

/// Returns the names of the catalogue that the gateway can call at a provider.
pub(super) fn in_catalogue(prices: &PriceList, provider: &ProviderSpec, now: LogTime) -> Vec<ListedName> {
    let Some(vendor) = vendor_of(provider).filter(|it| !is_self_hosted(it.name)) else { return Vec::new() };
    let listings = prices.usable(vendor.name, now).into_iter().filter(|it| !is_withdrawn(it));
    let named = |listing: Listing| {
        Some(ListedName { name: name_at(vendor, &listing)?, retires: listing.retires.map(|day| day.start()) })
    };
    listings.filter_map(named).collect()
}

/// Guesses whether an entry without a retirement date is history. Such a name can still be requested.
fn is_withdrawn(listing: &Listing) -> bool {
    let vendor = listing.vendor.as_str();
    // A name that only a load has added is new.
    let is_only_priced = listing.output_tokens_max.is_none()
        && FULLY_DESCRIBED.contains(&vendor)
        && is_chat_model(listing)
        && embedded_listing(vendor, &listing.name).is_some();
    listing.retires.is_none() && (listing.deprecated || is_only_priced)
}

/// Returns the name under which a vendor's API serves an entry. A seller's entries cover all of its APIs, and the
/// gateway translates only some operations.
fn name_at(vendor: &Vendor, listing: &Listing) -> Option<String> {
    let name = listing.name.as_str();
    let is_gemini =
        name.starts_with("gemini-") && !["-live", "native-audio"].iter().any(|it| name.contains(it));
    let is_served = match vendor.dialect {
        // This endpoint wants the publisher before each name.
        _ if vendor.name == "vertex-openai" && is_gemini => {
            return is_chat_model(listing).then(|| format!("google/{name}"));
        }
        _ if vendor.name == "vertex-openai" => name.contains('/'),
        Dialect::Gemini => {
            is_gemini
                || ["gemma-", "text-embedding", "text-multilingual"].iter().any(|it| name.starts_with(it))
        }
        Dialect::Bedrock => {
            let example = || json!({ "model": name, "input": "a" }).to_string().into();
            is_chat_model(listing)
                || Dialect::Bedrock.encode_request(Operation::Embeddings, &example()).is_ok()
        }
        Dialect::OpenAi | Dialect::Anthropic | Dialect::Cohere => true,
    };
    is_served.then(|| name.to_owned())
}
