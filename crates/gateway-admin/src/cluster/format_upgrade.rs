//! The cluster's format level: `GET /upgrade` and `POST /upgrade/finalize` (docs/adr/0025-levels.md).

use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_membership::{Command, Membership, Rejection};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FinalizeRequest {
    /// The level that the client expects the cluster to have.
    from: u32,
}

/// Shows the level, the levels that each node supports, and whether the level can be raised.
pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Json<Value>, AdminError> {
    Ok(Json(to_json(&admin.replica()?.membership().read())))
}

/// Raises the level by one. Needs a reason; cannot be undone.
pub(crate) async fn finalize(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Json<Value>, AdminError> {
    let FinalizeRequest { from } = body.read()?;
    let (actor, reason, to) =
        (caller.name(), Some(caller.required_reason()?.to_owned()), from.saturating_add(1));
    let raise = Command::Raise { from, to, actor, reason };
    let change = action("finalize", "cluster", &json!({ "level": to }));
    match admin
        .commit_membership(&caller, (format!("raise the level from {from} to {to}"), change), raise)
        .await
    {
        // The rejection blames the first node that lacks the level, which misleads if all of them do.
        Err(AdminError::Membership(Rejection::LevelUnknown { .. }))
            if !any_node_supports(&admin.replica()?.membership().read(), to) =>
        {
            return Err(AdminError::AlreadyAtNewestLevel(from));
        }
        result => result?,
    }
    Ok(Json(to_json(&admin.replica()?.membership().read())))
}

fn any_node_supports(members: &Membership, level: u32) -> bool {
    members.iter().any(|(_, node)| node.profile.levels.supports(level))
}

fn to_json(members: &Membership) -> Value {
    let (level, next) = (members.level(), members.level() + 1);
    let nodes = members.iter().map(|(id, node)| {
        let levels = node.profile.levels;
        json!({
            "node": id,
            "name": node.name,
            "release": node.profile.release,
            "levels": { "min": levels.min, "max": levels.max },
            "knows_next": levels.supports(next),
        })
    });
    let nodes: Vec<Value> = nodes.collect();
    let supports_next = |node: &Value| node["knows_next"] == true;
    let state = match nodes.iter().filter(|node| supports_next(node)).count() {
        0 => "final",
        count if count == nodes.len() => "can_finalize",
        _ => "mixed",
    };
    json!({ "level": level, "state": state, "nodes": nodes })
}
