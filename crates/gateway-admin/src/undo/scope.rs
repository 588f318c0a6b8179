//! Decides whether a scoped caller may learn anything about an entry. Pure.
//!
//! Names are reused and tenants move. So the object must be in the scope now, and must have been there ever since the
//! entry. The write is authorised separately, like any other.

use super::history::History;
use super::recorded::{Recorded, Target};
use crate::error::AdminError;
use quorate_access::{Permission, Rights, Scope};
use quorate_audit::Entry;
use quorate_catalog::{Catalog, Owner};
use quorate_domain::{Name, Subject};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Fails alike for an entry outside the scope and for one that does not exist.
pub(super) fn check(
    rights: &Rights,
    catalog: &Catalog,
    history: Option<&History<'_>>,
) -> Result<(), AdminError> {
    let scope = &rights.scope;
    rights.check_inside(
        scope.is_cluster() || history.is_some_and(|it| has_stayed_inside(scope, catalog, it)),
    )?;
    let Some(target) = history.map(|it| &it.change.target) else { return Ok(()) };
    if !matches!(target, Target::Key(_)) {
        rights.require(Permission::WriteTenants)?;
    }
    if let Target::Budget(name) | Target::SoftBudget(name) = target {
        rights.check_below(catalog, &name.spec.subject)?;
    }
    Ok(())
}

fn has_stayed_inside(scope: &Scope, catalog: &Catalog, history: &History<'_>) -> bool {
    let since = || std::iter::once(history.entry).chain(history.later.iter().map(|it| &**it));
    let Some((object, owner)) = holder(catalog, history) else { return false };
    let mut actions = since().filter(|it| it.change.object == object).map(|it| it.change.action.as_str());
    let is_traceable = match (&owner, &history.change.target) {
        (None, _) => actions.any(|it| it == "delete"),
        // A budget outlasts its tenant, so it may be that of an earlier one with this name.
        (_, Target::Budget(_) | Target::SoftBudget(_)) if !object.starts_with("key ") => {
            actions.next() != Some("create")
        }
        _ => true,
    };
    // The one entry of a very large document does not say what it has moved.
    if !is_traceable || since().any(|it| it.change.action == "apply" && it.change.after.is_empty()) {
        return false;
    }
    let places_of = |object: &str| -> Vec<Owner> {
        since().filter(|it| it.change.object == object).filter_map(|it| place_before(catalog, it)).collect()
    };
    let mut places = places_of(&object);
    places.extend(owner);
    let mut seen = BTreeSet::from([object.clone()]);
    while let Some(place) = places.pop() {
        if !scope.contains_owner(catalog, &place) {
            return false;
        }
        let unseen = tenants(catalog.complete_owner(&place)).filter(|it| seen.insert(it.clone()));
        places.extend(unseen.flat_map(|it| places_of(&it)));
    }
    true
}

/// Returns the object that places the entry in a scope, and its owner if it still exists. Returns `None` for what
/// belongs to the cluster.
fn holder(catalog: &Catalog, history: &History<'_>) -> Option<(String, Option<Owner>)> {
    let subject = match (&history.change.target, history.change.kind()) {
        (Target::Named(_, name), "receiver") => {
            let owner = catalog
                .receivers()
                .get(name)
                .map(|it| Owner { team: it.spec.team.clone(), ..Owner::default() });
            return Some((history.entry.change.object.clone(), owner));
        }
        (Target::Named(_, name), "team") => Subject::Team(name.clone()),
        (Target::Named(_, name), "user") => Subject::User(name.clone()),
        (Target::Key(id), _) => Subject::Key(*id),
        (Target::Budget(name) | Target::SoftBudget(name), _) => name.spec.subject.clone(),
        _ => return None,
    };
    let owner = catalog.owner_of(&subject)?;
    let object = if let Subject::Key(id) | Subject::KeyModel(id, _) = &subject {
        format!("key {id}")
    } else {
        tenants(owner.clone()).next()?
    };
    Some((object, catalog.has_subject(&subject).then_some(owner)))
}

/// Returns where an object was before an entry that moved or deleted it. An unknown place is the whole cluster.
fn place_before(catalog: &Catalog, entry: &Entry) -> Option<Owner> {
    let change = Recorded::of(entry);
    if change.action == "move" || (change.is_incomplete() && change.action != "create") {
        return Some(Owner::default());
    }
    let [owner, organisation, team] = ["owner", "organisation", "team"].map(|field| change.before.get(field));
    if change.action != "delete" {
        owner.or(organisation).or(team)?;
    }
    let place: Value =
        owner.cloned().unwrap_or_else(|| json!({ "organisation": organisation, "team": team }));
    let mut place: Owner = serde_json::from_value(place).unwrap_or_default();
    // An update lists only what it changed, so the user has kept the other parent.
    if let ("update", "user", Target::Named(_, name)) = (change.action, change.kind(), &change.target)
        && place == Owner::default()
        && let Some(user) = catalog.users().get(name)
    {
        place.organisation = user.spec.organisation.clone().filter(|_| organisation.is_none());
        place.team = user.spec.team.clone().filter(|_| team.is_none());
    }
    Some(place)
}

/// Returns an owner's tenants as the audit log names them.
fn tenants(Owner { organisation, team, user }: Owner) -> impl Iterator<Item = String> {
    let all: [(&str, Option<Name>); 3] = [("user", user), ("team", team), ("organisation", organisation)];
    all.into_iter().filter_map(|(kind, name)| Some(format!("{kind} {}", name?)))
}
