//! Checks that references between objects resolve, that each user and key is in at most one organisation, and
//! that an admin key remains.

use super::kinds::{Spec, UndoRecord};
use crate::versioned_object::Table;
use crate::{ApiKey, Catalog, KeySpec, ObjectId, Owner, Rejection};
use quorate_domain::{KeyId, Name};

impl Catalog {
    /// Checks the references of a key before it is created. Its user is exempt, because it may be created
    /// with the key.
    ///
    /// # Errors
    /// An object is missing, or the key would be in two organisations.
    pub fn check_planned_key(&self, id: KeyId, key: &KeySpec) -> Result<(), Rejection> {
        match key.references().find(|named| !matches!(named, ObjectId::User(_)) && !self.exists(named)) {
            Some(object) => Err(Rejection::Missing { object }),
            None => self.check_owner(&ObjectId::Key(id), &key.owner),
        }
    }

    /// Checks an object that a command changed: its own references, and the objects that refer to it.
    pub(crate) fn check_changed(&self, before: &UndoRecord) -> Result<(), Rejection> {
        let id = before.id();
        if self.exists(&id) {
            self.check_object(&id)?;
        } else {
            self.check_unused(&id)?;
        }
        match before {
            UndoRecord::Team(name, Some(team)) => {
                let moved =
                    self.teams.get(name).is_some_and(|now| now.spec.organisation != team.spec.organisation);
                if moved {
                    self.check_no_receiver_follows(&team.spec)?;
                }
                self.check_members(moved, &id)
            }
            UndoRecord::Receiver(name, _) => self.check_receiver(name),
            UndoRecord::User(name, Some(user)) => {
                let moved = self.users.get(name).is_some_and(|now| now.spec.parents() != user.spec.parents());
                self.check_members(moved, &id)?;
                self.check_admin_remains_without(name)
            }
            UndoRecord::Key(key, Some(former))
                if former.is_permanent_admin() && !self.has_permanent_admin() =>
            {
                Err(Rejection::LastAdminKey { key: *key })
            }
            UndoRecord::Key(..)
            | UndoRecord::Team(..)
            | UndoRecord::User(..)
            | UndoRecord::Provider(..)
            | UndoRecord::Model(..)
            | UndoRecord::Route(..)
            | UndoRecord::Guardrail(..)
            | UndoRecord::Prompt(..)
            | UndoRecord::McpServer(..)
            | UndoRecord::Organisation(..) => Ok(()),
        }
    }

    /// Checks that an object's references exist (invariant C1), and that it is in at most one organisation
    /// (invariant C2).
    pub(crate) fn check_object(&self, id: &ObjectId) -> Result<(), Rejection> {
        if let Some(missing) = self.references_of(id).into_iter().flatten().find(|named| !self.exists(named))
        {
            return Err(Rejection::Dangling { object: id.clone(), missing });
        }
        self.check_organisation(id)
    }

    /// Returns whether a usable admin key without an expiry time exists (invariant C4).
    pub(crate) fn has_permanent_admin(&self) -> bool {
        self.keys.values().any(|key| key.is_permanent_admin() && self.disabled_owner(key).is_none())
    }

    /// Checks that disabling a user did not stop the last admin key.
    fn check_admin_remains_without(&self, user: &Name) -> Result<(), Rejection> {
        if self.users.get(user).is_none_or(|it| !it.spec.disabled) || self.has_permanent_admin() {
            return Ok(());
        }
        let last = self.keys.values().find(|key| key.is_permanent_admin());
        last.map_or(Ok(()), |key| Err(Rejection::LastAdminKey { key: key.id }))
    }

    /// Returns the objects that a key refers to. From level 4, a revoked key refers only to its owners.
    pub(super) fn key_references<'a>(&self, key: &'a ApiKey) -> Box<dyn Iterator<Item = ObjectId> + 'a> {
        if key.is_revoked() && self.tenancy.is_some() {
            Box::new(key.spec.owner.references())
        } else {
            Box::new(key.spec.references())
        }
    }

    fn check_unused(&self, id: &ObjectId) -> Result<(), Rejection> {
        match self.referrers_of(id).next() {
            Some(by) => Err(Rejection::StillUsed { object: id.clone(), by }),
            None => Ok(()),
        }
    }

    /// Checks that the members of a team or user that has moved are still in at most one organisation.
    fn check_members(&self, moved: bool, id: &ObjectId) -> Result<(), Rejection> {
        if !moved {
            return Ok(());
        }
        // A key can belong to a team through its user, so check two levels of referrers.
        for member in self.referrers_of(id) {
            self.check_organisation(&member)?;
            self.referrers_of(&member).try_for_each(|key| self.check_organisation(&key))?;
        }
        Ok(())
    }

    fn referrers_of<'a>(&'a self, id: &'a ObjectId) -> Box<dyn Iterator<Item = ObjectId> + 'a> {
        // Only keys refer to a user, and nothing refers to a key.
        if let ObjectId::User(name) = id {
            Box::new(self.keys.of_user(name).map(|key| ObjectId::Key(key.id)))
        } else if matches!(id, ObjectId::Key(_)) {
            Box::new(std::iter::empty())
        } else {
            Box::new(self.search_referrers_of(id))
        }
    }

    /// A rejection names the first referrer, so replicas of all releases must search in this order.
    fn search_referrers_of<'a>(&'a self, id: &'a ObjectId) -> impl Iterator<Item = ObjectId> + 'a {
        let keys = self.keys.iter().filter(move |(_, key)| self.key_references(key).any(|it| it == *id));
        referrers_in(&self.models, id)
            .chain(referrers_in(&self.routes, id))
            .chain(referrers_in(&self.teams, id))
            .chain(referrers_in(&self.users, id))
            .chain(keys.map(|(id, _)| ObjectId::Key(*id)))
            .chain(referrers_in(&self.organisations, id))
            .chain(referrers_in(self.guardrails(), id))
            .chain(referrers_in(&self.receivers, id))
            .chain(referrers_in(&self.mcp.servers, id))
    }

    /// Checks that all owners of a user or key lead to the same organisation (invariant C2).
    fn check_organisation(&self, id: &ObjectId) -> Result<(), Rejection> {
        let owner = match id {
            ObjectId::User(name) => self.users.get(name).map(|user| user.spec.parents()),
            ObjectId::Key(id) => self.keys.get(id).map(|key| key.spec.owner.clone()),
            ObjectId::Provider(_)
            | ObjectId::Model(_)
            | ObjectId::Route(_)
            | ObjectId::Organisation(_)
            | ObjectId::Guardrail(_)
            | ObjectId::Receiver(_)
            | ObjectId::McpServer(_)
            | ObjectId::Prompt(_)
            | ObjectId::Group(_)
            | ObjectId::Login(_)
            | ObjectId::Team(_) => None,
        };
        owner.map_or(Ok(()), |owner| self.check_owner(id, &owner))
    }

    fn check_owner(&self, id: &ObjectId, owner: &Owner) -> Result<(), Rejection> {
        let mut organisations = self.organisations_of(owner);
        let Some(one) = organisations.next() else { return Ok(()) };
        match organisations.find(|other| *other != one) {
            Some(other) => Err(Rejection::TwoOrganisations {
                object: id.clone(),
                one: one.clone(),
                other: other.clone(),
            }),
            None => Ok(()),
        }
    }
}

/// Returns the objects of a table that refer to `id`.
fn referrers_in<'a, S: Spec>(table: &'a Table<S>, id: &'a ObjectId) -> impl Iterator<Item = ObjectId> + 'a {
    let referrers = table.iter().filter(move |(_, object)| object.spec.references().any(|it| it == *id));
    referrers.map(|(name, _)| S::id(name.clone()))
}
