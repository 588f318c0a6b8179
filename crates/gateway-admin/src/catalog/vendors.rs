//! Lists the vendors that a provider can name, and their models in the model catalogue.

use super::resolve_provider_definition::dialect;
use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::request::page::Order;
use crate::request::path_params::PathName;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_dialect::Vendor;
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) async fn list(Listing { page, .. }: Listing) -> Result<Json<Value>, AdminError> {
    page.of_json::<String>(Order::Ascending, "name", Vendor::all().map(vendor_json).collect())
}

pub(crate) async fn models(
    State(admin): State<Arc<Admin>>,
    Listing { page, .. }: Listing,
    PathName(name): PathName,
) -> Result<Json<Value>, AdminError> {
    let vendor = Vendor::named(name.as_str()).ok_or_else(|| AdminError::Missing(format!("vendor {name}")))?;
    let now = admin.clock.wall();
    let models = quorate_prices::usable_listings(vendor.name, now).map(|listing| {
        let price = listing.price_at(now);
        json!({
            "id": listing.name,
            "input": price.input.usd_per_million(),
            "output": price.output.usd_per_million(),
            "context_tokens": listing.context_tokens,
            "chat": quorate_prices::is_chat_model(&listing),
            "deprecated": listing.deprecated || listing.retires.is_some(),
        })
    });
    page.of_json::<String>(Order::Ascending, "id", models.collect())
}

fn vendor_json(vendor: &'static Vendor) -> Value {
    json!({
        "name": vendor.name,
        "dialect": dialect(vendor),
        "base_url": vendor.address,
        "needs_base_url": vendor.base_url().is_none(),
        "self_hosted": quorate_prices::is_self_hosted(vendor.name),
        "remark": vendor.remark,
        "page": vendor.page,
    })
}
