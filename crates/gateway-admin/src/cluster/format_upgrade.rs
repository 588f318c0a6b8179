//! The cluster's format level: `GET /upgrade` and `POST /upgrade/finalize` (docs/adr/0025-levels.md).

use super::affected_keys;
use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::blocking::blocking;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::responses::{Levels, NodeLevels, Upgrade};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::internal::{ExtraChanges, LEVEL_OPTIONS, ObjectOptions};
use quorate_catalog::{Catalog, Change, Expected, ObjectId};
use quorate_gateway_replica::Unavailable;
use quorate_membership::{Command, Membership, Rejection};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FinalizeRequest {
    /// The level that the client expects the cluster to have.
    from: u32,
    /// Whether to go on although the new level refuses calls of the `pending` entries in `affected_keys`.
    #[serde(default)]
    accept_refusals: bool,
    /// The region and retention to declare with level 5, by `guardrail:NAME` or `mcp:NAME`. This needs an admin.
    #[serde(default)]
    services: BTreeMap<String, ObjectOptions>,
}

/// Shows the level, the levels that each node supports, and whether the level can be raised.
pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Json<Upgrade>, AdminError> {
    status(&admin).await.map(Json)
}

/// Raises the level by one. Needs a reason; cannot be undone.
pub(crate) async fn finalize(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Json<Upgrade>, AdminError> {
    let FinalizeRequest { from, accept_refusals, services } = body.read()?;
    let (actor, reason, to) =
        (caller.name(), Some(caller.required_reason()?.to_owned()), from.saturating_add(1));
    if to == LEVEL_OPTIONS {
        admin.catch_up().await?;
    } else if !services.is_empty() {
        return Err(AdminError::Body(format!(
            "services are declared only with level {LEVEL_OPTIONS}; after that, use `quorate guardrail set` or \
             `quorate mcp set`"
        )));
    }
    let (writes, declared) = declarations(&admin.replica()?.catalog().read(), &caller, services)?;
    if to == LEVEL_OPTIONS && !accept_refusals {
        check_no_key_is_refused(&admin, &declared).await?;
    }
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
    if !writes.is_empty()
        && let Err(error) = admin.commit_extended(&caller, writes, &declared).await
    {
        tracing::error!(%error, "the level is raised, but the services may not be declared; run `quorate doctor`");
        // Any other error would promise that nothing was changed.
        return Err(Unavailable::TimedOut.into());
    }
    status(&admin).await.map(Json)
}

/// Checks the declarations before anything is changed. Returns them with a write of each service, for the audit log.
fn declarations(
    catalog: &Catalog,
    caller: &Administrator,
    services: BTreeMap<String, ObjectOptions>,
) -> Result<(Vec<Change>, ExtraChanges), AdminError> {
    let (mut writes, mut declared) = (Vec::new(), ExtraChanges::default());
    for (service, options) in services {
        let invalid = |reason: &str| AdminError::Body(format!("service {service:.128}: {reason}"));
        let id = match service.split_once(':') {
            Some(("guardrail", name)) => {
                let stored = catalog.guardrails().get(name).ok_or_else(|| invalid("it does not exist"))?;
                stored.spec.check_options(&options).map_err(|reason| invalid(&reason))?;
                writes.push(Change::PutGuardrail {
                    expected: Expected::Revision(stored.revision),
                    spec: stored.spec.clone(),
                });
                ObjectId::Guardrail(stored.spec.name.clone())
            }
            Some(("mcp", name)) => {
                let stored = catalog.mcp_servers().get(name).ok_or_else(|| invalid("it does not exist"))?;
                writes.push(Change::PutMcpServer {
                    expected: Expected::Revision(stored.revision),
                    spec: stored.spec.masked(),
                });
                ObjectId::McpServer(stored.spec.name.clone())
            }
            _ => return Err(invalid("write guardrail:NAME or mcp:NAME")),
        };
        declared.services.insert(id, options);
    }
    caller.rights.check_extra_changes(catalog, &declared)?;
    Ok((writes, declared))
}

async fn check_no_key_is_refused(admin: &Admin, declared: &ExtraChanges) -> Result<(), AdminError> {
    let (replica, now) = (admin.replica()?, admin.clock.wall());
    let status = levels(&replica.membership().read());
    // In any other state, the membership rejects the command with a better reason.
    if status.state != "can_finalize" || status.level != LEVEL_OPTIONS - 1 {
        return Ok(());
    }
    let (catalog, services) = (replica.catalog().read().deferred_copy(), declared.services.clone());
    let affected =
        blocking(move || Ok(affected_keys::find(&catalog().with_object_options(services), now, false)))
            .await?;
    let Some(problem) = affected.iter().find(|it| it.state == "pending").map(|it| &it.problem) else {
        return Ok(());
    };
    Err(AdminError::Unsafe(format!(
        "from level {LEVEL_OPTIONS}, some keys' {problem}; declare that as `quorate upgrade status` shows, or \
         finalize with --accept-refusals (accept_refusals in the API)"
    )))
}

async fn status(admin: &Admin) -> Result<Upgrade, AdminError> {
    let (replica, now) = (admin.replica()?, admin.clock.wall());
    let status = levels(&replica.membership().read());
    let checks_services = status.level >= LEVEL_OPTIONS;
    let catalog = replica.catalog().read().deferred_copy();
    let affected = blocking(move || Ok(affected_keys::find(&catalog(), now, checks_services))).await?;
    Ok(Upgrade { affected_keys: Some(affected), ..status })
}

fn any_node_supports(members: &Membership, level: u32) -> bool {
    members.iter().any(|(_, node)| node.profile.levels.supports(level))
}

/// Returns the status without its affected keys.
fn levels(members: &Membership) -> Upgrade {
    let (level, next) = (members.level(), members.level() + 1);
    let nodes = members.iter().map(|(id, node)| {
        let levels = node.profile.levels;
        NodeLevels {
            node: id.get(),
            name: node.name.to_string(),
            release: node.profile.release.clone(),
            levels: Levels { min: levels.min, max: levels.max },
            knows_next: levels.supports(next),
        }
    });
    let nodes: Vec<_> = nodes.collect();
    let state = match nodes.iter().filter(|node| node.knows_next).count() {
        0 => "final",
        count if count == nodes.len() => "can_finalize",
        _ => "mixed",
    };
    Upgrade { level, state: state.to_owned(), nodes, affected_keys: None }
}
