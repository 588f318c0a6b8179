//! Checks the invariants that hold for every catalogue after every command.

use crate::Catalog;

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
        for (object, ..) in self.objects() {
            if let Err(rejection) = self.check_object(&object) {
                return broken("C1", rejection.to_string());
            }
        }
        if let Some((object, _, revision)) = self.objects().find(|(.., revision)| *revision > self.revision) {
            return broken(
                "C3",
                format!("{object} is at revision {revision}, but the catalogue is at {}", self.revision),
            );
        }
        if self.foundation.is_some() != self.has_permanent_admin() {
            return broken("C4", "the cluster has no admin key that does not expire".to_owned());
        }
        match self.objects().find(|(entry, own, _)| entry != own) {
            Some((entry, ..)) => broken("C6", format!("the object stored as {entry} has another name")),
            None => Ok(()),
        }
    }
}
