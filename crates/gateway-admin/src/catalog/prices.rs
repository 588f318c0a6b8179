//! The model catalogue in the admin API: completing models as they are written, and `POST /prices/update`.

use super::caller::Administrator;
use super::input::Body;
use super::{AGREEMENT_LIMIT, Admin, AdminError, view};
use axum::Json;
use axum::extract::State;
use quorate_catalog::{Change, Date};
use quorate_dialect::Vendor;
use quorate_domain::{LogTime, Revision};
use quorate_prices::PriceFile;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

/// The largest body of an update. LiteLLM's price file has about 6 MB as a JSON string.
pub(super) const BODY_BYTES_MAX: usize = 32 << 20;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct UpdateRequest {
    /// The text of a price file. Without it, the table in this node's binary is used.
    file: Option<String>,
    dry_run: bool,
}

impl Admin {
    /// Completes the models among the changes, adds those that routes imply, and has everything agreed on.
    pub(super) async fn complete_and_change(
        &self,
        by: &Administrator,
        changes: Vec<Change>,
    ) -> Result<Revision, AdminError> {
        if !changes.iter().any(|change| matches!(change, Change::PutModel { .. } | Change::PutRoute { .. })) {
            return self.change(by, changes).await;
        }
        let replica = self.replica()?;
        // The provider may have been written through another node a moment ago.
        replica.read_barrier(AGREEMENT_LIMIT).await?;
        let level = replica.membership().read().level();
        let changes = quorate_prices::prepare(&replica.catalog().read(), &changes, level);
        self.change(by, changes.map_err(|error| AdminError::Body(error.to_string()))?).await
    }
}

pub(super) async fn update(
    State(admin): State<Arc<Admin>>,
    by: Administrator,
    body: Body,
) -> Result<Json<Value>, AdminError> {
    let UpdateRequest { file, dry_run } = body.read()?;
    let replica = admin.replica()?;
    replica.read_barrier(AGREEMENT_LIMIT).await?;
    let (catalog, now) = (replica.catalog().read().clone(), admin.clock.wall());
    let planned = tokio::task::spawn_blocking(move || {
        let file = file.map(|text| read_file(&text, now)).transpose()?;
        quorate_prices::update(&catalog, file.as_ref(), now)
            .map_err(|error| AdminError::Body(error.to_string()))
    });
    let update = planned.await.map_err(|error| AdminError::Failed(error.to_string()))??;
    let models = update.changes.len();
    let revision = if dry_run || models == 0 { None } else { Some(admin.change(&by, update.changes).await?) };
    let (differences, incomplete) = (update.differences, update.incomplete);
    Ok(Json(
        json!({ "differences": differences, "incomplete": incomplete, "models": models, "revision": revision }),
    ))
}

fn read_file(text: &str, now: LogTime) -> Result<PriceFile, AdminError> {
    let today: Option<Date> = view::time(now).as_str().and_then(|time| time.get(..10)?.parse().ok());
    let today =
        today.ok_or_else(|| AdminError::Failed("this node's clock shows no valid date".to_owned()))?;
    let wrong = |problem: String| AdminError::Body(format!("price file: {problem}"));
    let file = PriceFile::parse(text, today).map_err(|error| wrong(error.to_string()))?;
    if let Some(listing) = file.listings().find(|listing| Vendor::named(listing.vendor.as_str()).is_none()) {
        let (vendor, name) = (&listing.vendor, &listing.name);
        return Err(wrong(format!(
            "entry {vendor}/{name}: there is no vendor {vendor}; `quorate vendors` lists them"
        )));
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_vendor_of_the_catalogue_is_one_that_a_provider_can_name() {
        for listing in quorate_prices::embedded_listings() {
            assert!(Vendor::named(listing.vendor.as_str()).is_some(), "{}", listing.vendor);
        }
    }
}
