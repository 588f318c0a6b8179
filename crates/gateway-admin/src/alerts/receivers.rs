//! `GET /receivers` and `POST /receivers/NAME/test`. The other calls are those of every catalogue object.

use super::list_and_test::test_finding;
use super::render::alert_json;
use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::auth::extractors::Listing;
use crate::catalog::crud;
use crate::error::{AccessError, AdminError};
use crate::request::path_params::PathName;
use crate::request::query::TeamQuery;
use crate::responses::{Deliveries, ReceiverList};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_alerts::Alert;
use quorate_catalog::ReceiverSpec;
use serde_json::Value;
use std::sync::Arc;

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, filter: TeamQuery { team } }: Listing<TeamQuery>,
) -> Result<Json<ReceiverList>, AdminError> {
    let page =
        crud::page_of(&admin, &caller, &page, |_, it: &ReceiverSpec| team.is_none() || it.team == team)?;
    let sender = admin.alert_sender().ok().filter(|_| caller.rights.scope.is_cluster() && team.is_none());
    Ok(Json(ReceiverList { page, file_receivers: sender.map(|it| it.file_receivers()).unwrap_or_default() }))
}

/// Sends a test alert to one receiver. The list of alerts does not keep it.
pub(crate) async fn test(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathName(name): PathName,
) -> Result<Json<Deliveries>, AdminError> {
    admin.catch_up().await?;
    let (replica, object) = (admin.replica()?, format!("receiver {name}"));
    let receiver = replica.catalog().read().receivers().get(&name).cloned();
    let spec = &receiver.ok_or_else(|| AdminError::Missing(object.clone()))?.spec;
    caller.rights.check_receiver(&replica.catalog().read(), spec)?;
    // Counted by scope, so that new receivers and new teams bring no further tests.
    if !admin.receiver_tests.begin_named(&caller.rights.scope.to_string(), admin.clock.mono()) {
        return Err(AccessError::TooManyTestAlerts.into());
    }
    let subject = spec.team.as_ref().map_or_else(|| "cluster".to_owned(), |team| format!("team:{team}"));
    let (at, finding) = (admin.clock.wall(), test_finding(&admin, &caller, subject)?);
    let mut alert = alert_json(&Alert { number: 0, at, finding });
    alert["number"] = Value::Null;
    admin.report_change(&caller, &format!("test {object}"), action("test", &object, &Value::Null)).await;
    Ok(Json(Deliveries { deliveries: admin.alert_sender()?.test(Some(spec), &alert).await }))
}
