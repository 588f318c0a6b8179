//! `POST /audit/ID/undo`: makes the opposite of an audited change (docs/audit.md#undo-a-change).
//!
//! An entry is read as a [`recorded`] change, checked against the caller's [`scope`] and the later [`history`], and
//! turned into an ordinary write. Those steps are pure. The write requires the version that was planned with, if its
//! object has versions.

mod budget_name;
mod history;
mod plan_budget;
mod plan_object;
pub(crate) mod recorded;
mod refusal;
mod scope;
mod write_budget;
mod write_object;
mod write_routes;

use crate::auth::caller::Administrator;
use crate::blocking::blocking;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::request::path_params::PathId;
use crate::responses::AppliedChange;
use crate::responses::Withdrawn;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use history::History;
use recorded::Target;
use refusal::Refusal;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use write_object::Effects;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UndoRequest {
    /// Whether to return only the preview.
    #[serde(default)]
    dry_run: bool,
}

/// The result of an undo.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Undone {
    /// The changes that were made, or that a dry run would make.
    pub changes: Vec<AppliedChange>,
    /// What does not return to its earlier state.
    pub warnings: Vec<String>,
    /// How the nodes confirmed a stopped key or new limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withdrawn: Option<Withdrawn>,
}

pub(crate) async fn undo(
    State(admin): State<Arc<Admin>>,
    mut caller: Administrator,
    PathId(number): PathId,
    body: JsonBody,
) -> Result<Json<Undone>, Refusal> {
    let UndoRequest { dry_run } = body.read()?;
    admin.catch_up().await?;
    // The log is read second, so that it has each change that the copy has.
    let copy = admin.replica()?.catalog().read().deferred_copy();
    let log = admin.audit_entries()?;
    let catalog = blocking(move || Ok(Box::new(copy()))).await?;
    let history = History::of(&log, number);
    scope::check(&caller.rights, &catalog, history.as_ref())?;
    let history = history.ok_or_else(|| AdminError::Missing(format!("audit entry {number}")))?;
    history.check()?;

    caller.reason = Some(history.reason_of_undo(caller.reason.as_deref()));
    let together: Vec<_> =
        history::together(&log, number).iter().filter_map(|entry| History::of(&log, entry.number)).collect();
    let Effects { changes, warnings, withdrawn } = match &history.change.target {
        _ if together.len() > 1 => {
            Box::pin(write_routes::write(&admin, &caller, &together, catalog, dry_run)).await?
        }
        Target::Budget(name) => {
            Box::pin(write_budget::hard(&admin, &caller, &history, name, dry_run)).await?
        }
        Target::SoftBudget(name) => {
            Box::pin(write_budget::soft(&admin, caller, &history, name, dry_run)).await?
        }
        Target::Named(..) | Target::Key(_) | Target::Cluster | Target::Other => {
            Box::pin(write_object::write(&admin, &caller, &history, catalog, dry_run)).await?
        }
    };
    Ok(Json(Undone { changes: changes.iter().map(AppliedChange::from).collect(), warnings, withdrawn }))
}
