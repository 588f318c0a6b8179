//! Previews and commits the undo of a change to the catalogue.

use super::history::History;
use super::plan_object;
use super::recorded::Target;
use super::refusal::Refusal;
use crate::audit_entries::catalog_changes;
use crate::auth::caller::Administrator;
use crate::blocking::blocking;
use crate::catalog::price_updates::{complete, complete_and_commit};
use crate::catalog::revocation_barrier::{await_revocation, await_tenants};
use crate::error::AdminError;
use crate::responses::Withdrawn;
use crate::state::Admin;
use quorate_catalog::Catalog;
use quorate_domain::Subject;

/// What an undo has done, or would do.
#[derive(Default)]
pub(super) struct Effects {
    pub(super) changes: Vec<quorate_audit::Change>,
    pub(super) warnings: Vec<String>,
    pub(super) withdrawn: Option<Withdrawn>,
}

pub(super) async fn write(
    admin: &Admin,
    caller: &Administrator,
    history: &History<'_>,
    mut catalog: Box<Catalog>,
    is_dry_run: bool,
) -> Result<Effects, Refusal> {
    let (changes, extra) = plan_object::plan(&catalog, &caller.rights, history)?;
    // Completing a model again would bring back the prices that the undo replaces.
    let is_complete = history.change.after.contains_key("completion");
    let completed =
        if is_complete { changes.clone() } else { complete(admin, changes.clone(), &extra).await? };
    let (effective, now) = (catalog.effective_changes(&extra), admin.clock.wall());
    let mut effects = Effects {
        changes: catalog_changes(&catalog, &completed, &effective),
        warnings: plan_object::warnings(&catalog, history),
        withdrawn: None,
    };
    let side_effects =
        blocking(move || plan_object::side_effects(&mut catalog, completed, effective, now)).await?;
    effects.warnings.extend(side_effects);
    if is_dry_run {
        return Ok(effects);
    }
    if is_complete {
        admin.commit_extended(caller, changes, &extra).await?;
    } else {
        complete_and_commit(admin, caller, changes, &extra).await?;
    }
    effects.withdrawn = await_nodes(admin, history).await?;
    if effects.withdrawn.as_ref().is_some_and(Withdrawn::may_go_on) {
        effects.warnings.push("unreachable nodes may still serve the keys as before".to_owned());
    }
    Ok(effects)
}

/// Waits for all nodes if the undo has switched a key or updated a tenant.
async fn await_nodes(admin: &Admin, history: &History<'_>) -> Result<Option<Withdrawn>, AdminError> {
    let change = &history.change;
    let tenant = match (change.action, change.kind(), &change.target) {
        ("enable", _, Target::Key(id)) => return await_revocation(admin, *id).await.map(Some),
        ("disable", _, Target::Key(id)) => return await_revocation(admin, *id).await.map(|_| None),
        ("update", "organisation", Target::Named(_, name)) => Subject::Organisation(name.clone()),
        ("update", "team", Target::Named(_, name)) => Subject::Team(name.clone()),
        ("update", "user", Target::Named(_, name)) => Subject::User(name.clone()),
        _ => return Ok(None),
    };
    await_tenants(admin, &[tenant]).await.map(Some)
}
