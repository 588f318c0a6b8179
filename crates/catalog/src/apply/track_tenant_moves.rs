//! Follows tenants and keys that a command creates, moves or deletes, so that no organisation gets another's data.
//!
//! All of it begins at cluster level 4, because it would change the outcomes of older log entries.

use super::Attempt;
use crate::catalog::generic_table_and_undo::Before;
use crate::{ApiKey, Catalog, CreatorId, Expected, KeySpec, Owner, Rejection, Role};
use quorate_domain::{KeyId, LogTime, Span, Subject};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What happens to the budgets of a subject that is now in another organisation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BudgetTransfer {
    /// They are deleted, because they belonged to an earlier tenant of its name.
    Delete,
    /// They keep their limits and start from zero, because what was spent belongs to the organisation that it left.
    Restart,
}

/// The transfers that one command causes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BudgetTransfers(BTreeMap<Subject, BudgetTransfer>);

impl BudgetTransfers {
    /// Returns whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns what happens to the budgets of a subject.
    #[must_use]
    pub fn of(&self, subject: &Subject) -> Option<BudgetTransfer> {
        match subject {
            Subject::Team(_) | Subject::User(_) | Subject::Key(_) => self.0.get(subject),
            Subject::KeyModel(id, _) => self.0.get(&Subject::Key(*id)),
            // A new organisation does not learn who the end users of an earlier one were.
            Subject::EndUser(name, _) | Subject::EndUserModel(name, ..) => {
                self.0.get(&Subject::Organisation(name.clone()))
            }
            // An organisation's parent is the cluster, so its own budgets always apply again.
            Subject::Organisation(_)
            | Subject::EndUserDefault(_)
            | Subject::Tag(_)
            | Subject::Provider(_)
            | Subject::Model(_)
            | Subject::Credential(..) => None,
        }
        .copied()
    }
}

/// Where a tenant or a key is.
struct Placement {
    /// Its owner, with what that inherits.
    owner: Owner,
    /// The lineage of its organisation. Empty if it is in none.
    organisation: String,
}

/// Where the subjects that a command affects were before it.
pub(super) struct Placements {
    /// `None` for a subject that did not exist.
    before: BTreeMap<Subject, Option<Placement>>,
    /// The `created_at` of a new tenant.
    pub(super) created_at: LogTime,
    has_deletion: bool,
}

impl Placement {
    fn of(catalog: &Catalog, subject: &Subject) -> Option<Self> {
        let owner = catalog.owner_of(subject).filter(|_| catalog.has_subject(subject))?;
        let organisation = catalog.tenants_of(&owner).only_organisation().lineage();
        Some(Self { owner: catalog.complete_owner(&owner), organisation })
    }
}

impl Placements {
    pub(super) fn new(catalog: &Catalog, at: LogTime) -> Self {
        let created_at = catalog.tenancy.as_ref().map_or(at, |tables| tables.created_at_min.max(at));
        Self { before: BTreeMap::new(), created_at, has_deletion: false }
    }

    /// Remembers where a subject is, and everything in it. Call it before the subject is created or moved.
    pub(super) fn note(&mut self, catalog: &Catalog, subject: Subject) {
        if catalog.tenancy.is_some() {
            for subject in members(catalog, &subject).into_iter().chain([subject]) {
                self.before.entry(subject).or_insert_with_key(|subject| Placement::of(catalog, subject));
            }
        }
    }

    /// The same before a tenant is deleted. A later tenant of its name is then created at a later time.
    pub(super) fn note_deletion(&mut self, catalog: &Catalog, tenant: Subject) {
        if catalog.tenancy.is_some() && !std::mem::replace(&mut self.has_deletion, true) {
            self.created_at = self.created_at.plus(Span::from_millis(1));
        }
        self.note(catalog, tenant);
    }
}

/// Returns the users and keys whose organisation may depend on a tenant.
fn members(catalog: &Catalog, tenant: &Subject) -> Vec<Subject> {
    if matches!(tenant, Subject::Key(_)) || !catalog.has_subject(tenant) {
        return Vec::new();
    }
    if let Subject::User(name) = tenant {
        return catalog.keys.of_user(name).map(|key| Subject::Key(key.id)).collect();
    }
    let is_inside = |owner: &Owner| {
        let users_team = || catalog.users.get(owner.user.as_ref()?)?.spec.team.as_ref();
        if let Subject::Team(name) = tenant {
            owner.team.as_ref() == Some(name) || users_team() == Some(name)
        } else {
            matches!(tenant, Subject::Organisation(name) if owner.organisation.as_ref() == Some(name))
        }
    };
    let users = catalog.users.values().filter(|_| matches!(tenant, Subject::Team(_)));
    let users =
        users.filter(|user| is_inside(&user.spec.place())).map(|user| Subject::User(user.spec.name.clone()));
    let keys = catalog.keys.values().filter(|key| is_inside(&key.spec.owner));
    users.chain(keys.map(|key| Subject::Key(key.id))).collect()
}

impl Attempt<'_> {
    /// Revokes the keys that would follow a user out of the scope of the role that made them, and knows their secrets.
    pub(super) fn revoke_keys_from_former_admins(&mut self) -> Result<(), Rejection> {
        let catalog = &*self.catalog;
        let is_left_behind = |(subject, before): (&Subject, &Option<Placement>)| {
            let Subject::Key(id) = subject else { return None };
            let (key, before, now) =
                (catalog.keys.get(id)?, before.as_ref()?, Placement::of(catalog, subject)?);
            let (creator, user) = (key.spec.created_by.as_ref()?, before.owner.user.as_ref()?);
            let is_own = catalog.owner_of(&creator.subject())?.user.as_ref() == Some(user);
            let stays_in_team = before.owner.team.is_some() && before.owner.team == now.owner.team;
            let has_left = creator.role == Role::TeamAdmin
                || (creator.role == Role::OrgAdmin && before.organisation != now.organisation);
            let follows_user = key.spec.owner.team.is_none() && key.spec.owner.user.as_ref() == Some(user);
            (follows_user && has_left && !stays_in_team && !is_own).then_some(*id)
        };
        let ids: Vec<KeyId> = self.placements.before.iter().filter_map(is_left_behind).collect();
        ids.into_iter().try_for_each(|id| self.revoke_key(id, Expected::Any))
    }

    /// Revokes the keys that depend on a key which the command has revoked.
    pub(super) fn revoke_dependent_keys(&mut self) -> Result<(), Rejection> {
        let keys = &self.catalog.keys;
        let has_revoked_creator = |before: &Before| matches!(before, Before::Key(id, _) if keys.get(id).is_some_and(|it| it.is_revoked() && it.role.is_delegated()));
        if self.catalog.tenancy.is_none() || !self.touched.iter().any(has_revoked_creator) {
            return Ok(());
        }
        let dependent = keys.values().filter(|key| {
            key.depends_on().is_some_and(|creator| matches!(creator.id, CreatorId::Key(_)))
                && self.catalog.creator_chain(key).any(ApiKey::is_revoked)
        });
        let ids: Vec<KeyId> = dependent.map(|key| key.id).collect();
        ids.into_iter().try_for_each(|id| self.revoke_key(id, Expected::Any))
    }

    /// Leaves revoked keys with the organisation that they were in, when their team or user is deleted or leaves it.
    pub(super) fn detach_revoked_keys(&mut self) {
        let detached: Vec<_> = (self.placements.before.iter())
            .filter_map(|(subject, before)| {
                let Subject::Key(id) = subject else { return None };
                let key = self.catalog.keys.get(id).filter(|key| key.is_revoked())?;
                let owner = remaining_owner(self.catalog, &key.spec.owner, before.as_ref()?)?;
                Some(ApiKey { spec: KeySpec { owner, ..key.spec.clone() }, ..self.next_version(key) })
            })
            .collect();
        detached.into_iter().for_each(|key| self.write_key(key));
    }

    /// Stores what the accepted command changed, and returns the transfers of budgets.
    pub(super) fn keep_placements(&mut self) -> BudgetTransfers {
        let (mut transfers, catalog) = (BTreeMap::new(), &mut *self.catalog);
        for (subject, before) in std::mem::take(&mut self.placements.before) {
            forget_detached_token_key(catalog, &subject, before.as_ref());
            let after = Placement::of(catalog, &subject);
            // A login must not pass to a later user of the name.
            if let (Subject::User(name), None) = (&subject, &after) {
                catalog.access.log_out(name);
            }
            let team = |placement: &Option<Placement>| placement.as_ref()?.owner.team.clone();
            let joins_team = team(&after).is_some() && team(&after) != team(&before);
            let after = after.map(|it| it.organisation);
            let Some(tables) = &mut catalog.tenancy else { break };
            let (name, is_new) = (subject.to_string(), before.is_none());
            let stored = tables.former_organisations.remove(&name);
            let before = before.map(|it| it.organisation);
            // The last organisation counts, however long the subject has been in none since.
            let former = before.clone().filter(|it| !it.is_empty()).or(stored);
            match (former, after) {
                (former, None) => tables.former_organisations.extend(former.or(before).map(|it| (name, it))),
                (Some(former), Some(after)) if former != after => {
                    // SCIM creates a user outside all organisations, and the first login places them.
                    if after.is_empty() && !joins_team && (!is_new || matches!(subject, Subject::User(_))) {
                        tables.former_organisations.insert(name, former);
                    } else {
                        transfers.insert(
                            subject,
                            if is_new { BudgetTransfer::Delete } else { BudgetTransfer::Restart },
                        );
                    }
                }
                (_, Some(_)) => {}
            }
        }
        if let Some(tables) = catalog.tenancy.as_mut().filter(|_| self.placements.has_deletion) {
            tables.created_at_min = self.placements.created_at.plus(Span::from_millis(1));
        }
        BudgetTransfers(transfers)
    }
}

/// Returns the part of a revoked key's owner that is still where it was, or `None` if all of it is.
fn remaining_owner(catalog: &Catalog, named: &Owner, before: &Placement) -> Option<Owner> {
    let remains = |subject: Subject| {
        // A tenant that joins its first organisation takes its history along.
        let is_same =
            |now: Placement| before.organisation.is_empty() || now.organisation == before.organisation;
        let is_apart = |now: &Placement| now.organisation.is_empty() && named.team.is_some();
        let is_user = matches!(subject, Subject::User(_));
        Placement::of(catalog, &subject).is_some_and(|now| (is_user && is_apart(&now)) || is_same(now))
    };
    let Owner { organisation, team, user } = before.owner.clone();
    let kept = Owner {
        organisation: organisation.filter(|it| remains(Subject::Organisation(it.clone()))),
        team: team.filter(|it| remains(Subject::Team(it.clone()))),
        user: user.filter(|it| remains(Subject::User(it.clone()))),
    };
    (kept != before.owner).then_some(kept)
}

/// Lets a user's next JWT create a key, if the one that stood for it was revoked with its team.
fn forget_detached_token_key(catalog: &mut Catalog, subject: &Subject, before: Option<&Placement>) {
    let (Subject::Key(id), Some(before)) = (subject, before) else { return };
    let is_detached =
        |key: &Arc<ApiKey>| key.is_revoked() && catalog.complete_owner(&key.spec.owner) != before.owner;
    if catalog.keys.get(id).is_some_and(is_detached)
        && let Some(account) =
            before.owner.user.as_ref().and_then(|user| catalog.access.accounts.get_mut(user))
    {
        Arc::make_mut(account).spec.token_keys.retain(|(_, other)| other != id);
    }
}
