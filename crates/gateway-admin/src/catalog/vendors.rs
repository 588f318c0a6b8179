//! Lists the vendors that a provider can name, and their models in the model catalogue.

use super::resolve_provider_definition::dialect;
use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::request::page::Order;
use crate::request::path_params::PathName;
use crate::responses::{self, List, VendorModel};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_dialect::Vendor;
use quorate_domain::Tokens;
use quorate_prices::internal::PriceList;
use std::sync::Arc;

pub(crate) async fn list(Listing { page, .. }: Listing) -> Result<Json<List<responses::Vendor>>, AdminError> {
    page.of(Order::Ascending, |it: &responses::Vendor| it.name.clone(), Vendor::all().map(render)).map(Json)
}

pub(crate) async fn models(
    State(admin): State<Arc<Admin>>,
    Listing { page, .. }: Listing,
    PathName(name): PathName,
) -> Result<Json<List<VendorModel>>, AdminError> {
    let vendor = Vendor::named(name.as_str()).ok_or_else(|| AdminError::Missing(format!("vendor {name}")))?;
    let (list, now) = (PriceList::of(&admin.replica()?.catalog().read()), admin.clock.wall());
    let models = list.usable(vendor.name, now).into_iter().map(|listing| {
        let price = listing.price_at(now);
        VendorModel {
            id: listing.name.clone(),
            input: price.input.usd_per_million(),
            output: price.output.usd_per_million(),
            context_tokens: listing.context_tokens.map(Tokens::get),
            chat: quorate_prices::is_chat_model(&listing),
            deprecated: listing.deprecated || listing.retires.is_some(),
        }
    });
    page.of(Order::Ascending, |it: &VendorModel| it.id.clone(), models).map(Json)
}

fn render(vendor: &'static Vendor) -> responses::Vendor {
    responses::Vendor {
        name: vendor.name.to_owned(),
        dialect: dialect(vendor),
        base_url: vendor.address.to_owned(),
        needs_base_url: vendor.base_url().is_none(),
        self_hosted: quorate_prices::is_self_hosted(vendor.name),
        remark: Some(vendor.remark.to_owned()),
        page: vendor.page.to_owned(),
    }
}
