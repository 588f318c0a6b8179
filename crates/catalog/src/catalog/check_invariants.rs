//! Checks the invariants that hold for every catalogue after every command.

use super::generic_table_and_undo::Spec;
use crate::versioned_object::Table;
use crate::{Catalog, ObjectId};
use quorate_domain::Revision;

/// A violated invariant. It indicates a bug in this program, never a bad command.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invariant {id} is broken: {what}")]
pub struct BrokenInvariant {
    /// The invariant's id, as listed at [`Catalog::validate`].
    pub id: &'static str,
    /// A description of the violation and of the object.
    pub what: String,
}

impl Catalog {
    /// Checks the invariants of the whole catalogue.
    ///
    /// - C1: Every reference names an object that exists.
    /// - C2: Every user and key is in at most one organisation. A violation is reported as C1.
    /// - C3: No object has a later revision than the catalogue.
    /// - C4: A founded cluster has a usable admin key that does not expire.
    /// - C6: Every object is stored under its own name or id.
    ///
    /// [`Self::apply`] keeps C5: a rejected command changes nothing. The check takes time in proportion to
    /// the catalogue, so it is meant for tests, simulations and restores.
    ///
    /// # Errors
    /// Returns the first invariant that does not hold.
    pub fn validate(&self) -> Result<(), BrokenInvariant> {
        let broken = |id, what: String| Err(BrokenInvariant { id, what });
        for (object, _) in self.revisions() {
            if let Err(rejection) = self.check_object(&object) {
                return broken("C1", rejection.to_string());
            }
        }
        if let Some((object, revision)) = self.revisions().find(|(_, revision)| *revision > self.revision) {
            return broken(
                "C3",
                format!("{object} is at revision {revision}, but the catalogue is at {}", self.revision),
            );
        }
        if self.foundation.is_some() != self.has_permanent_admin() {
            return broken("C4", "the cluster has no admin key that does not expire".to_owned());
        }
        match self.find_misnamed() {
            Some(entry) => broken("C6", format!("the object stored as {entry} has another name")),
            None => Ok(()),
        }
    }

    /// Returns the id and revision of every object.
    fn revisions(&self) -> impl Iterator<Item = (ObjectId, Revision)> + '_ {
        revisions_in(&self.providers)
            .chain(revisions_in(&self.models))
            .chain(revisions_in(&self.routes))
            .chain(revisions_in(&self.organisations))
            .chain(revisions_in(&self.teams))
            .chain(revisions_in(&self.users))
            .chain(self.keys.iter().map(|(id, key)| (ObjectId::Key(*id), key.revision)))
            .chain(revisions_in(self.guardrails()))
            .chain(revisions_in(self.prompts()))
            .chain(revisions_in(&self.receivers))
            .chain(revisions_in(&self.mcp.servers))
    }

    /// Returns the table key of an object that is not stored under its own name or id.
    fn find_misnamed(&self) -> Option<String> {
        let mut names = (self.providers.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.models.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.routes.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.organisations.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.teams.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.users.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.guardrails().iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.mcp.servers.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.receivers.iter().map(|(name, o)| (name, &o.spec.name)))
            .chain(self.prompts().iter().map(|(name, o)| (name, &o.spec.name)));
        let named = names.find(|(entry, own)| entry != own).map(|(entry, _)| entry.to_string());
        let mut keys = self.keys.iter().map(|(id, key)| (*id, key.id));
        named.or_else(|| keys.find(|(entry, own)| entry != own).map(|(entry, _)| entry.to_string()))
    }
}

fn revisions_in<S: Spec>(table: &Table<S>) -> impl Iterator<Item = (ObjectId, Revision)> {
    table.iter().map(|(name, object)| (S::id(name.clone()), object.revision))
}
