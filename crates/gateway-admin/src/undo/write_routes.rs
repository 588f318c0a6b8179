//! Previews and commits the undo of a model's replacement, which restores all of its routes or none.

use super::history::History;
use super::plan_object;
use super::refusal::Refusal;
use super::write_object::Effects;
use crate::audit_entries::catalog_changes;
use crate::auth::caller::Administrator;
use crate::blocking::blocking;
use crate::catalog::price_updates::{complete, complete_and_commit};
use crate::state::Admin;
use quorate_catalog::Catalog;
use quorate_catalog::internal::ExtraChanges;

pub(super) async fn write(
    admin: &Admin,
    caller: &Administrator,
    histories: &[History<'_>],
    mut catalog: Box<Catalog>,
    is_dry_run: bool,
) -> Result<Effects, Refusal> {
    let (mut effects, mut changes, extra) = (Effects::default(), Vec::new(), ExtraChanges::default());
    for history in histories {
        history.check()?;
        // A route has no options.
        changes.extend(plan_object::plan(&catalog, &caller.rights, history)?.0);
        effects.warnings.extend(plan_object::warnings(&catalog, history));
    }
    effects.warnings.dedup();
    let (completed, now) = (complete(admin, changes.clone(), &extra).await?, admin.clock.wall());
    effects.changes = catalog_changes(&catalog, &completed, &extra);
    blocking(move || plan_object::side_effects(&mut catalog, completed, ExtraChanges::default(), now))
        .await?;
    if !is_dry_run {
        complete_and_commit(admin, caller, changes, &extra).await?;
    }
    Ok(effects)
}
