//! Decides how far a scoped role may change options, directly or through what a key inherits.
//!
//! Only an admin loosens `bounds.mode`. The rule ignores budgets, so it also holds for those that come later.

use crate::rights::{Denied, Rights};
use quorate_catalog::internal::{BoundOptions, ExtraChanges, Options};
use quorate_catalog::{ApiKey, BoundMode, Catalog, Owner, Role, UserSpec};
use quorate_domain::Subject;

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

    fn check_options(&self, catalog: &Catalog, subject: &Subject, new: &Options) -> Result<(), Denied> {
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

    /// Checks that the caller may unset the options of a team, as its deletion does.
    pub(crate) fn check_options_of_deleted_team(
        &self,
        catalog: &Catalog,
        team: &Subject,
    ) -> Result<(), Denied> {
        self.ensure(
            self.check_options(catalog, team, &Options::default()).is_ok(),
            "may not delete or offboard a team whose bounds.mode is strict; ask an admin",
        )
    }

    /// Checks that the caller, who learns the new secret, could have created a key in this mode.
    pub(crate) fn check_mode_of_rotated_key(&self, catalog: &Catalog, key: &ApiKey) -> Result<(), Denied> {
        self.ensure(
            !sets_estimate(catalog, key),
            "may not rotate a key that sets bounds.mode to estimate; ask an admin",
        )?;
        if uses_estimates(catalog, key) {
            self.check_mode_of_new_key(catalog, &key.spec.owner)
        } else {
            Ok(())
        }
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
            _ if is_strict(catalog, &home) => brings_estimates(catalog, user),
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

/// Returns whether a user who moves to a strict place brings estimates along. A key that names a team keeps
/// its mode, and any other key brings the mode that it sets to the new team.
fn brings_estimates(catalog: &Catalog, user: &UserSpec) -> bool {
    catalog.keys_of_user(&user.name).any(|key| match key.spec.owner.team {
        Some(_) => uses_estimates(catalog, key),
        None => user.team.is_some() && sets_estimate(catalog, key),
    })
}

fn sets_estimate(catalog: &Catalog, key: &ApiKey) -> bool {
    catalog.options_of(&Subject::Key(key.id)).bounds.mode == Some(BoundMode::Estimate)
}

fn uses_estimates(catalog: &Catalog, key: &ApiKey) -> bool {
    key.role == Role::Client && !key.is_revoked() && catalog.bound_mode(key) == BoundMode::Estimate
}
