//! Decides how far a scoped role may change options, directly or through what a key inherits.
//!
//! Only an admin loosens `bounds.mode`. The rule ignores budgets, so it also holds for those that come later.
//! A scoped role loosens `without_quorum` only up to that of its own key. Every role that may write a key or a
//! tenant may set `delegate`, because a child key can do nothing that the holder of its parent cannot.

use crate::permission::Permission;
use crate::rights::{Denied, Rights};
use quorate_catalog::internal::{AgentLoginEdit, BoundOptions, ExtraChanges, Options};
use quorate_catalog::{ApiKey, BoundMode, Catalog, KeySpec, Owner, Role, UserSpec, WithoutQuorum};
use quorate_domain::Subject;

impl Rights {
    /// Checks the extra changes of a command. [`Self::check_change`] must accept the write of each key and
    /// tenant that they name.
    ///
    /// # Errors
    /// The caller is no admin, and loosens an option or changes more than those of keys and tenants.
    pub fn check_extra_changes(&self, catalog: &Catalog, extra: &ExtraChanges) -> Result<(), Denied> {
        let ExtraChanges { options, services, declarations, secret_ids, prices, agent_login, learning } =
            extra;
        if let Some((id, edit)) = agent_login {
            self.ensure(*edit == AgentLoginEdit::End, "may only end an agent's login")?;
            self.require(Permission::WriteKeys)?;
            let user = catalog.agent_logins().get(*id).map(|login| Subject::User(login.user.clone()));
            user.iter().try_for_each(|user| self.check_scope(catalog, user))?;
        }
        let edits_tables = !(services.is_empty() && declarations.is_empty() && secret_ids.is_empty());
        if edits_tables || prices.is_some() || learning.is_some() {
            self.require(Permission::Configure)?;
        }
        options.iter().try_for_each(|(subject, new)| self.check_options(catalog, subject, new))
    }

    fn check_options(&self, catalog: &Catalog, subject: &Subject, new: &Options) -> Result<(), Denied> {
        if self.role == Role::Admin {
            return Ok(());
        }
        self.check_inside(*subject != Subject::Cluster)?;
        // Without `..`, so that a new option does not compile until it has a rule here.
        let Options { bounds: BoundOptions { mode }, without_quorum, delegate: _, price_source } = new;
        self.check_inside(price_source.is_none())?;
        let old = catalog.options_of(subject);
        if *without_quorum != old.without_quorum {
            // An unset mode may inherit any other, now or later.
            let from = old.without_quorum.map_or(WithoutQuorum::Closed, Into::into);
            self.check_quorum_mode(from, without_quorum.map_or(WithoutQuorum::Open, Into::into))?;
        }
        self.ensure(
            looseness(*mode) <= looseness(old.bounds.mode),
            "may not set bounds.mode to estimate, or remove a strict one; ask an admin",
        )
    }

    fn check_quorum_mode(&self, from: WithoutQuorum, to: WithoutQuorum) -> Result<(), Denied> {
        self.ensure(
            to <= from.max(self.ceiling.without_quorum),
            "may not let keys set or inherit a looser without_quorum than its own key has; ask an admin",
        )
    }

    /// Checks that a key does not inherit a looser `without_quorum` by giving up its own.
    pub(crate) fn check_mode_of_updated_key(
        &self,
        catalog: &Catalog,
        old: &KeySpec,
        new: &KeySpec,
    ) -> Result<(), Denied> {
        if new.without_quorum == WithoutQuorum::Closed && old.without_quorum != WithoutQuorum::Closed {
            self.check_quorum_mode(old.without_quorum, inherited_quorum_mode(catalog, &new.owner))?;
        }
        Ok(())
    }

    /// Checks that a key of this owner inherits no looser `without_quorum` than the other keys of its user.
    fn check_quorum_mode_of_owner(&self, catalog: &Catalog, owner: &Owner) -> Result<(), Denied> {
        catalog.tenants_of(owner).user.map_or(Ok(()), |user| {
            self.check_quorum_mode(
                inherited_quorum_mode(catalog, &user.spec.parents()),
                inherited_quorum_mode(catalog, owner),
            )
        })
    }

    /// Checks that the caller may unset the options of a team, as its deletion does.
    pub(crate) fn check_options_of_deleted_team(
        &self,
        catalog: &Catalog,
        team: &Subject,
    ) -> Result<(), Denied> {
        self.ensure(
            self.check_options(catalog, team, &Options::default()).is_ok(),
            "may not delete or offboard a team whose bounds.mode is strict or that limits without_quorum; ask an admin",
        )
    }

    /// Checks that the caller, who learns the new secret, could have created a key in this mode.
    pub(crate) fn check_mode_of_rotated_key(&self, catalog: &Catalog, key: &ApiKey) -> Result<(), Denied> {
        self.ensure(
            !sets_estimate(catalog, key),
            "may not rotate a key that sets bounds.mode to estimate; ask an admin",
        )?;
        self.check_quorum_mode_of_owner(catalog, &key.spec.owner)?;
        if uses_estimates(catalog, key) {
            self.check_mode_of_new_key(catalog, &key.spec.owner)
        } else {
            Ok(())
        }
    }

    /// Checks that a new key does not spend a strict user's budgets through another team.
    pub(crate) fn check_mode_of_new_key(&self, catalog: &Catalog, owner: &Owner) -> Result<(), Denied> {
        self.check_quorum_mode_of_owner(catalog, owner)?;
        let home = catalog.tenants_of(owner).user.map(|user| user.spec.parents());
        self.ensure(
            is_strict(catalog, owner) || home.is_none_or(|home| !is_strict(catalog, &home)),
            "may not loosen a user's bounds.mode with a key in another team",
        )
    }

    /// Checks that writing a user brings estimates neither to the user's budgets nor to a new team's.
    pub(crate) fn check_mode_of_user(&self, catalog: &Catalog, user: &UserSpec) -> Result<(), Denied> {
        let (old, home) = (catalog.users().get(&user.name).map(|it| it.spec.parents()), user.parents());
        // Budgets outlast their user, whose earlier team is not known.
        let is_former = catalog.former_organisation(&Subject::User(user.name.clone())).is_some();
        let before = old.as_ref().map(|old| inherited_quorum_mode(catalog, old));
        if let Some(before) = before.or_else(|| is_former.then(|| self.strictest_quorum_mode(catalog))) {
            self.check_quorum_mode(before, inherited_quorum_mode(catalog, &home))?;
        }
        let loosens = match old {
            Some(old) if old.team == home.team => false,
            _ if is_strict(catalog, &home) => brings_estimates(catalog, user),
            Some(old) => is_strict(catalog, &old),
            None => is_former && self.has_strict_tenant(catalog),
        };
        self.ensure(!loosens, "may not loosen bounds.mode by moving a user, or by creating one again")
    }

    fn has_strict_tenant(&self, catalog: &Catalog) -> bool {
        is_strict(catalog, self.scope.tenants())
            || self.options_of_teams(catalog).any(|it| it.bounds.mode == Some(BoundMode::Strict))
    }

    fn strictest_quorum_mode(&self, catalog: &Catalog) -> WithoutQuorum {
        let of_teams = self.options_of_teams(catalog).filter_map(|it| it.without_quorum).map(Into::into);
        of_teams.fold(inherited_quorum_mode(catalog, self.scope.tenants()), Ord::min)
    }

    fn options_of_teams<'a>(&self, catalog: &'a Catalog) -> impl Iterator<Item = &'a Options> {
        let of_teams = catalog.options().iter().filter(|(subject, _)| matches!(subject, Subject::Team(_)));
        of_teams.filter(move |(subject, _)| self.scope.contains(catalog, subject)).map(|(_, options)| options)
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

fn inherited_quorum_mode(catalog: &Catalog, owner: &Owner) -> WithoutQuorum {
    catalog.options_above(owner).find_map(|it| it.without_quorum).map(Into::into).unwrap_or_default()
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
