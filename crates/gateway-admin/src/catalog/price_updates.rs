//! Model prices: fills in written models from the model catalogue, and serves `POST /prices/update`.

use crate::auth::caller::Administrator;
use crate::catalog::validate_receiver::validate_receiver;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::JsonBody;
use crate::responses::{PriceDifference, PriceUpdate};
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use axum::Json;
use axum::extract::{DefaultBodyLimit, State};
use quorate_catalog::internal::ExtraChanges;
use quorate_catalog::{Change, Date};
use quorate_dialect::Vendor;
use quorate_domain::{LogTime, Revision};
use quorate_prices::PriceFile;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The largest body of an update. LiteLLM's price file has about 6 MB as a JSON string.
pub(crate) const BODY_LIMIT: DefaultBodyLimit = DefaultBodyLimit::max(32 << 20);

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PriceUpdateRequest {
    /// The text of a price file. Without it, the table in this node's binary is used.
    file: Option<String>,
    dry_run: bool,
}

pub(crate) async fn complete_and_commit(
    admin: &Admin,
    caller: &Administrator,
    changes: Vec<Change>,
    extra: &ExtraChanges,
) -> Result<Revision, AdminError> {
    for change in &changes {
        let Change::PutReceiver { spec, .. } = change else { continue };
        admin.catch_up().await?;
        // The rights come first, because the other errors describe the stored receiver.
        caller.rights.check_change(&admin.replica()?.catalog().read(), change)?;
        validate_receiver(admin, spec, "").await?;
        if spec.kind == quorate_catalog::ReceiverKind::Email {
            admin
                .replica()?
                .catalog()
                .read()
                .mail_server(spec)
                .map_err(|it| AdminError::Body(it.to_owned()))?;
        }
    }
    admin.commit_extended(caller, complete(admin, changes).await?, extra).await
}

/// Compiles the guardrails among the changes, encrypts credentials, completes the models, and adds those that routes imply.
pub(crate) async fn complete(admin: &Admin, changes: Vec<Change>) -> Result<Vec<Change>, AdminError> {
    let mut changes = validate_guardrails(changes).await?;
    if changes.iter().any(|change| {
        matches!(
            change,
            Change::PutProvider { .. } | Change::PutReceiver { .. } | Change::PutMcpServer { .. }
        )
    }) {
        admin.catch_up().await?;
        admin.security.keyring.encrypt_changes(&admin.replica()?.catalog().read(), &mut changes)?;
    }
    if !changes.iter().any(|change| matches!(change, Change::PutModel { .. } | Change::PutRoute { .. })) {
        return Ok(changes);
    }
    let replica = admin.replica()?;
    // The provider may have been written through another node a moment ago.
    replica.read_barrier(CONSENSUS_TIMEOUT).await?;
    let level = replica.membership().read().level();
    let changes = quorate_prices::prepare(&replica.catalog().read(), &changes, level);
    changes.map_err(|error| AdminError::Body(error.to_string()))
}

/// Compiling patterns can take too long for a thread that also serves requests.
async fn validate_guardrails(changes: Vec<Change>) -> Result<Vec<Change>, AdminError> {
    if !changes.iter().any(|change| matches!(change, Change::PutGuardrail { .. })) {
        return Ok(changes);
    }
    let validated = tokio::task::spawn_blocking(move || {
        for change in &changes {
            if let Change::PutGuardrail { spec, .. } = change {
                quorate_guardrails::validate(spec).map_err(AdminError::Body)?;
            }
        }
        Ok(changes)
    });
    validated.await.map_err(|error| AdminError::Failed(error.to_string()))?
}

pub(crate) async fn update(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Json<PriceUpdate>, AdminError> {
    let PriceUpdateRequest { file, dry_run } = body.read()?;
    let replica = admin.replica()?;
    replica.read_barrier(CONSENSUS_TIMEOUT).await?;
    let (catalog, now) = (replica.catalog().read().clone(), admin.clock.wall());
    let planned = tokio::task::spawn_blocking(move || {
        let file = file.map(|text| read_file(&text, now)).transpose()?;
        quorate_prices::update(&catalog, file.as_ref(), now)
            .map_err(|error| AdminError::Body(error.to_string()))
    });
    let update = planned.await.map_err(|error| AdminError::Failed(error.to_string()))??;
    let models = update.changes.len();
    let revision = if dry_run || models == 0 {
        None
    } else {
        Some(admin.commit_catalog(&caller, update.changes).await?.get())
    };
    let differences = update.differences.into_iter().map(|it| PriceDifference {
        model: it.model.to_string(),
        upstream_model: it.upstream_model,
        field: it.field,
        old: it.old,
        new: it.new,
    });
    Ok(Json(PriceUpdate {
        differences: differences.collect(),
        incomplete: Vec::from_iter(update.incomplete),
        unpriced: Vec::from_iter(update.unpriced),
        models,
        revision,
    }))
}

fn read_file(text: &str, now: LogTime) -> Result<PriceFile, AdminError> {
    let today: Option<Date> = json_response::time(now).get(..10).and_then(|date| date.parse().ok());
    let today =
        today.ok_or_else(|| AdminError::Failed("this node's clock has an invalid date".to_owned()))?;
    let invalid = |problem: String| AdminError::Body(format!("price file: {problem}"));
    let file = PriceFile::parse(text, today).map_err(|error| invalid(error.to_string()))?;
    if let Some(listing) = file.listings().find(|listing| Vendor::named(listing.vendor.as_str()).is_none()) {
        let (vendor, name) = (&listing.vendor, &listing.name);
        return Err(invalid(format!(
            "entry {vendor}/{name}: unknown vendor {vendor}; `quorate vendors` lists the vendors"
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
