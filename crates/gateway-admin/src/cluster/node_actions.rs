//! `POST /nodes/NODE/ACTION`: drains, undrains, removes, replaces, promotes or demotes a node, or confirms
//! that a removed one is off.

use crate::auth::extractors::PlanRequest;
use crate::cluster::list_nodes;
use crate::cluster::membership_plan::plan_and_apply;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::responses::PlanResult;
use crate::state::Admin;
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use quorate_domain::{NodeId, Span};
use quorate_membership::{ChangeRequest, Successor};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The last segment of the path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeAction {
    Drain,
    Undrain,
    Remove,
    Replace,
    Promote,
    Demote,
    ConfirmOff,
}

/// The request body. Each field belongs to one action.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ActionOptions {
    /// Drain: the time that requests in flight get to finish.
    deadline_ms: Option<u64>,
    /// Promote: the voter to demote in exchange.
    instead_of: Option<String>,
    /// Replace: accepts the next node that joins, whatever its name.
    by_anyone: bool,
    /// Replace: cancels the replacement.
    undo: bool,
}

pub(crate) async fn change(
    State(admin): State<Arc<Admin>>,
    request: PlanRequest,
    path: Result<Path<(String, NodeAction)>, PathRejection>,
    body: JsonBody,
) -> Result<Json<PlanResult>, AdminError> {
    let Path((name, action)) = path.map_err(|error| AdminError::Request(error.body_text()))?;
    let options: ActionOptions = body.read()?;
    let node = match (list_nodes::find(&**admin.replica()?, &name), action) {
        // A removed node has no membership record, so only its id identifies it.
        (Err(missing), NodeAction::ConfirmOff) => NodeId::new(name.parse().map_err(|_| missing)?),
        (found, _) => found?,
    };
    let change = requested_change(&admin, node, action, &options)?;
    let mut response = plan_and_apply(&admin, &request, &change, &format!("{action:?} node {node}")).await?;
    if action == NodeAction::Drain {
        response.plan.in_flight = Some(list_nodes::in_flight(&**admin.replica()?, node));
    }
    Ok(Json(response))
}

fn requested_change(
    admin: &Admin,
    node: NodeId,
    action: NodeAction,
    options: &ActionOptions,
) -> Result<ChangeRequest, AdminError> {
    let not_applicable =
        |field: &str| Err(AdminError::Body(format!("{field} does not apply to this action")));
    match options {
        ActionOptions { deadline_ms: Some(_), .. } if action != NodeAction::Drain => {
            return not_applicable("deadline_ms");
        }
        ActionOptions { instead_of: Some(_), .. } if action != NodeAction::Promote => {
            return not_applicable("instead_of");
        }
        ActionOptions { undo: true, .. } if action != NodeAction::Replace => return not_applicable("undo"),
        ActionOptions { by_anyone: true, undo, .. } if *undo || action != NodeAction::Replace => {
            return not_applicable("by_anyone");
        }
        ActionOptions { .. } => {}
    }
    Ok(match action {
        NodeAction::Drain => ChangeRequest::Drain(node, options.deadline_ms.map(Span::from_millis)),
        NodeAction::Undrain => ChangeRequest::Undrain(node),
        NodeAction::Remove => ChangeRequest::Remove(node),
        NodeAction::Replace if options.undo => ChangeRequest::Stay(node),
        NodeAction::Replace if options.by_anyone => ChangeRequest::Replace(node, Successor::Anyone),
        NodeAction::Replace => ChangeRequest::Replace(node, Successor::Namesake),
        NodeAction::Promote => {
            let replica = admin.replica()?;
            let instead = options.instead_of.as_deref().map(|name| list_nodes::find(&**replica, name));
            ChangeRequest::Promote(node, instead.transpose()?)
        }
        NodeAction::Demote => ChangeRequest::Demote(node),
        NodeAction::ConfirmOff => ChangeRequest::ConfirmOff(node),
    })
}
