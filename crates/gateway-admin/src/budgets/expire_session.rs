//! `POST /sessions/ID/expire`: ends the ledger session of a node that will not return.

use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::request::path_params::PathId;
use crate::state::Admin;
use axum::extract::State;
use http::StatusCode;
use quorate_domain::SessionId;
use quorate_ledger::Command;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct EmptyBody {}

/// Declares a session dead, which puts its grants in doubt. If the node is still running, it opens a new
/// session.
pub(crate) async fn expire(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathId(id): PathId,
    body: JsonBody,
) -> Result<StatusCode, AdminError> {
    let EmptyBody {} = body.read()?;
    caller.required_reason()?;
    let description = format!("declare session {id} dead");
    let change = action("expire", format!("session {id}"), &serde_json::Value::Null);
    admin
        .commit_ledger(
            &caller,
            (description, Some(change)),
            Command::ExpireSession { session: SessionId::new(id) },
        )
        .await?;
    Ok(StatusCode::NO_CONTENT)
}
