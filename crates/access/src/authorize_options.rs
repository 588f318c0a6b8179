//! Decides how far a scoped role may change options, directly or through what a key inherits.
//!
//! Only an admin loosens `bounds.mode`. The rule ignores budgets, so it also holds for those that come later.

use crate::rights::{Denied, Rights};
use quorate_catalog::internal::{BoundOptions, ExtraChanges, Options};
use quorate_catalog::{BoundMode, Catalog, Owner, Role, UserSpec};
use quorate_domain::{Name, Subject};

impl Rights {
    /// Checks the extra changes of a command. [`Self::check_change`] must accept the write of each key and
    /// tenant that they name.
    ///
    /// # Errors
    /// An option is loosened, or is the cluster's, and the caller is no admin.
    pub fn check_extra_changes(&self, catalog: &Catalog, extra: &ExtraChanges) -> Result<(), Denied> {
        let ExtraChanges { options } = extra;
        options.iter().try_for_each(|(subject, new)| self.check_options(catalog, subject, new))
    }

    pub(crate) fn check_options(
        &self,
        catalog: &Catalog,
        subject: &Subject,
        new: &Options,
    ) -> Result<(), Denied> {
        if self.role == Role::Admin {
            return Ok(());
        }
        self.check_inside(*subject != Subject::Cluster)?;
        // Without `..`, so that a new option does not compile until it has a rule here.
        let Options { bounds: BoundOptions { mode } } = new;
        let old = catalog.options_of(subject);
        self.ensure(
            looseness(*mode) <= looseness(old.bounds.mode),
            "may not set bounds.mode to estimate, or remove a strict one; ask an admin",
        )
    }

    /// Checks that a new key does not spend a strict user's budgets through another team.
    pub(crate) fn check_mode_of_new_key(&self, catalog: &Catalog, owner: &Owner) -> Result<(), Denied> {
        let home = catalog.tenants_of(owner).user.map(|user| user.spec.parents());
        self.ensure(
            is_strict(catalog, owner) || home.is_none_or(|home| !is_strict(catalog, &home)),
            "may not loosen a user's bounds.mode with a key in another team",
        )
    }

    /// Checks that writing a user brings estimates neither to the user's budgets nor to a new team's.
    pub(crate) fn check_mode_of_user(&self, catalog: &Catalog, user: &UserSpec) -> Result<(), Denied> {
        let (old, home) = (catalog.users().get(&user.name).map(|it| it.spec.parents()), user.parents());
        let loosens = match old {
            Some(old) if old.team == home.team => false,
            _ if is_strict(catalog, &home) => home.team.is_some() && brings_estimates(catalog, &user.name),
            Some(old) => is_strict(catalog, &old),
            // Budgets outlast their user, whose earlier team is not known.
            None => {
                catalog.former_organisation(&Subject::User(user.name.clone())).is_some()
                    && self.has_strict_tenant(catalog)
            }
        };
        self.ensure(!loosens, "may not loosen bounds.mode by moving a user, or by creating one again")
    }

    fn has_strict_tenant(&self, catalog: &Catalog) -> bool {
        is_strict(catalog, self.scope.tenants())
            || catalog.options().iter().any(|(subject, options)| {
                matches!(subject, Subject::Team(_))
                    && options.bounds.mode == Some(BoundMode::Strict)
                    && self.scope.contains(catalog, subject)
            })
    }
}

/// Ranks an unset mode above `strict`, because it may inherit `estimate`, now or later.
const fn looseness(mode: Option<BoundMode>) -> u8 {
    match mode {
        Some(BoundMode::Strict) => 0,
        None => 1,
        Some(_) => 2,
    }
}

fn is_strict(catalog: &Catalog, owner: &Owner) -> bool {
    catalog.options_above(owner).find_map(|it| it.bounds.mode).unwrap_or_default() == BoundMode::Strict
}

/// Returns whether a key that follows its user to another team sets `estimate` itself.
fn brings_estimates(catalog: &Catalog, user: &Name) -> bool {
    let mut following = catalog.keys_of_user(user).filter(|key| key.spec.owner.team.is_none());
    following.any(|key| catalog.options_of(&Subject::Key(key.id)).bounds.mode == Some(BoundMode::Estimate))
}
