//! `GET` and `PUT /log`: shows and changes this node's log filter at run time.

use crate::audit_entries::action;
use crate::auth::extractors::LocalAdmin;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LogFilter {
    level: String,
}

pub(crate) async fn show(State(admin): State<Arc<Admin>>, _: LocalAdmin) -> Json<LogFilter> {
    Json(LogFilter { level: admin.log.get() })
}

pub(crate) async fn set(
    State(admin): State<Arc<Admin>>,
    LocalAdmin(caller): LocalAdmin,
    body: JsonBody,
) -> Result<Json<LogFilter>, AdminError> {
    let level: LogFilter = body.read()?;
    let before = admin.log.get();
    admin.log.set(&level.level).map_err(|error| AdminError::Body(format!("level: {error}")))?;
    if admin.log.get() == before {
        return Ok(Json(level));
    }
    let change =
        action("set log filter", format!("node {}", admin.replica()?.node()), &serde_json::json!(level));
    admin.report_change(&caller, &format!("set this node's log filter to {}", level.level), change).await;
    Ok(Json(level))
}
