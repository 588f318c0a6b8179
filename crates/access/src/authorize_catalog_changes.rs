//! Decides which changes of the catalogue a caller may make. A caller grants only rights that it has.

use crate::permission::Permission;
use crate::rights::{Denied, Rights};
use quorate_catalog::{
    AccessChange, AllowedModels, ApiKey, Catalog, Change, Invitation, KeySpec, McpAccess, Owner,
    ReceiverSpec, Role, TeamSpec, UserSpec,
};
use quorate_domain::{AddressRange, KeyId, Name, Subject};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Rights {
    /// Checks one change against the catalogue that it will be applied to.
    ///
    /// # Errors
    /// The change reaches outside the scope, grants more than the caller holds, or lifts a restriction.
    pub fn check_change(&self, catalog: &Catalog, change: &Change) -> Result<(), Denied> {
        match change {
            Change::RotateKey { id, .. } if stands_for_tokens(catalog, *id) => {
                self.ensure(false, "may not give a secret to a key that stands for a user's JWTs")
            }
            _ if self.role == Role::Admin => Ok(()),
            Change::CreateKey(new) => {
                self.check_new_key(catalog, new.role, &new.spec)?;
                self.check_mode_of_new_key(catalog, &new.spec.owner)
            }
            Change::UpdateKey { id, spec, .. } => {
                let old = self.managed_key(catalog, *id)?;
                self.ensure(spec.owner == old.spec.owner, "may not change a key's owner")?;
                self.check_mode_of_updated_key(catalog, &old.spec, spec)?;
                self.check_restricted(catalog, spec, &old.spec, true)
            }
            Change::RotateKey { id, .. } => {
                // The caller learns the new secret.
                let key = self.managed_key(catalog, *id)?;
                let mcp = key.spec.mcp.is_some().then(|| catalog.mcp_access(&key));
                // The tags that link a key to a named budget only limit it.
                let counts = |tag: &&Name| {
                    !tag.as_str().starts_with(Catalog::NAMED_BUDGET_PREFIX) || self.ceiling.tags.contains(tag)
                };
                let tags: BTreeSet<_> = key.spec.tags.iter().filter(counts).cloned().collect();
                let tags = tags.try_into().expect("they are no more than the key has");
                self.check_new_key(catalog, key.role, &KeySpec { tags, mcp, ..key.spec.clone() })?;
                self.check_mode_of_rotated_key(catalog, &key)
            }
            Change::RevokeKey { id, .. } => self.managed_key(catalog, *id).map(drop),
            Change::PutTeam { spec, .. } => self.check_team(catalog, spec),
            Change::DeleteTeam { name, .. } => self.check_team_deletion(catalog, name),
            Change::PutUser { spec, .. } => self.check_user(catalog, spec),
            Change::DeleteUser { name, .. } => {
                self.check_tenant(catalog, &Subject::User(name.clone()))?;
                self.check_switch(catalog.users().get(name).and_then(|it| it.spec.disabling_role()), None)?;
                self.ensure(
                    catalog.access().account(name).is_none(),
                    "may not delete a user of single sign-on",
                )
            }
            Change::PutReceiver { spec, .. } => {
                self.check_receiver(catalog, spec)?;
                let old = catalog.receivers().get(&spec.name);
                let is_free = old.is_none_or(|old| self.check_receiver(catalog, &old.spec).is_ok());
                self.ensure(is_free, "may not use this name, which a receiver outside that scope has")
            }
            Change::DeleteReceiver { name, .. } => {
                catalog.receivers().get(name).map_or(Ok(()), |old| self.check_receiver(catalog, &old.spec))
            }
            Change::PurgeCache { .. } => self.require(Permission::Operate),
            Change::Access(change) => self.check_access_change(catalog, change),
            Change::PutProvider { .. }
            | Change::DeleteProvider { .. }
            | Change::PutModel { .. }
            | Change::DeleteModel { .. }
            | Change::PutRoute { .. }
            | Change::DeleteRoute { .. }
            | Change::PutOrganisation { .. }
            | Change::DeleteOrganisation { .. }
            | Change::PutGuardrail { .. }
            | Change::DeleteGuardrail { .. }
            | Change::PutMcpServer { .. }
            | Change::DeleteMcpServer { .. }
            | Change::EditMcpServer { .. }
            | Change::EditLearning { .. }
            | Change::EditPrompt { .. }
            | Change::DeletePrompt { .. } => self.require(Permission::Configure),
        }
    }

    /// Checks that the caller may change and test an alert receiver.
    ///
    /// # Errors
    /// The receiver is that of a team outside the scope, or is the cluster's and the caller is no admin.
    pub fn check_receiver(&self, catalog: &Catalog, receiver: &ReceiverSpec) -> Result<(), Denied> {
        let Some(team) = &receiver.team else {
            return self
                .ensure(self.has(Permission::Configure), "may manage only receivers that name a team");
        };
        self.require(Permission::WriteTenants)?;
        self.check_scope(catalog, &Subject::Team(team.clone()))
    }

    fn check_access_change(&self, catalog: &Catalog, change: &AccessChange) -> Result<(), Denied> {
        match change {
            AccessChange::SetDisabled { id, .. } => {
                let by = self.managed_key(catalog, *id)?.spec.disabled_by.unwrap_or(self.role);
                self.ensure(
                    rank(by) <= rank(self.role),
                    format_args!("may not change a key that the role {by} disabled"),
                )
            }
            AccessChange::Enrol { .. }
            | AccessChange::PutProfile { .. }
            | AccessChange::DeleteProfile(_)
            | AccessChange::SetActive(..)
            | AccessChange::EditGroup { .. }
            | AccessChange::DeleteGroup(_) => self.require(Permission::Provision),
            AccessChange::Move { .. } if self.has(Permission::Provision) => Ok(()),
            // Only the offboarding of a team proposes this for a scoped role, after it has revoked the team's keys.
            AccessChange::Move { user, home } => {
                self.check_tenant(catalog, &Subject::User(user.clone()))?;
                self.check_guardrails_stay(catalog, user, home)
            }
            AccessChange::SetCreator(id, _) => self.managed_key(catalog, *id).map(drop),
            AccessChange::Invite(invitation) => self.check_invitation(catalog, invitation),
            AccessChange::WithdrawInvitation(id) => {
                self.require(Permission::WriteTenants)?;
                let invitation =
                    catalog.invitation(*id).ok_or_else(|| Denied(format!("there is no invitation {id}")))?;
                self.check_scope(catalog, &Subject::Team(invitation.team.clone()))
            }
            AccessChange::CreateTokenKey(..)
            | AccessChange::AcceptInvitation(_)
            | AccessChange::LogIn(..)
            | AccessChange::LogOut(_)
            | AccessChange::Link { .. }
            | AccessChange::RequireEncryption(_) => self.require(Permission::ManageSecrets),
        }
    }

    /// Returns a key in the scope that has no right which the caller lacks.
    fn managed_key(&self, catalog: &Catalog, id: KeyId) -> Result<Arc<ApiKey>, Denied> {
        self.check_scope(catalog, &Subject::Key(id))?;
        let key = catalog.key(id).ok_or_else(|| Denied(format!("there is no key {id}")))?;
        let with_id = |Denied(reason)| Denied(format!("{reason}, so it may not change key {id}"));
        self.check_covers(catalog, key.role, &key.spec).map_err(with_id).map(|()| key)
    }

    fn check_covers(&self, catalog: &Catalog, role: Role, spec: &KeySpec) -> Result<(), Denied> {
        self.require(Permission::WriteKeys)?;
        let other = Self::new(catalog, role, spec);
        Permission::ALL.into_iter().filter(|it| other.has(*it)).try_for_each(|it| self.require(it))?;
        let is_inside = self.scope.contains_owner(catalog, other.scope.tenants());
        self.ensure(is_inside, format_args!("may not manage a key of {}", other.scope))
    }

    /// Checks an invitation as a new key in its team. The catalogue checks that the user, whom the same command
    /// may create, is in that team.
    fn check_invitation(&self, catalog: &Catalog, invitation: &Invitation) -> Result<(), Denied> {
        self.require(Permission::WriteTenants)?;
        let mut spec = invitation.key.spec.clone();
        spec.owner.team = Some(invitation.team.clone());
        self.check_granted_rights(catalog, invitation.key.role, &spec)
    }

    fn check_new_key(&self, catalog: &Catalog, role: Role, spec: &KeySpec) -> Result<(), Denied> {
        self.check_granted_rights(catalog, role, spec)?;
        let other = spec.owner.user.clone().filter(|user| self.ceiling.owner.user.as_ref() != Some(user));
        other.map_or(Ok(()), |user| self.check_scope(catalog, &Subject::User(user)))
    }

    fn check_granted_rights(&self, catalog: &Catalog, role: Role, spec: &KeySpec) -> Result<(), Denied> {
        self.check_covers(catalog, role, spec)?;
        // The key spends the budgets of every tenant that it names.
        let (own, new) = (self.scope.tenants(), catalog.complete_owner(&spec.owner));
        let has_team = new.team == own.team
            || new.team.is_some_and(|team| self.scope.contains(catalog, &Subject::Team(team)));
        self.ensure(
            has_team && new.organisation == own.organisation,
            "may not name another team or organisation",
        )?;
        // A key for the admin API must end when the caller's own access does.
        let (is_client, user) = (role == Role::Client, &self.ceiling.owner.user);
        let is_tied = is_client || role == Role::Member || user.is_none() || *user == spec.owner.user;
        self.ensure(
            is_tied,
            format_args!("may create a key with the role {role} only for the caller's own user"),
        )?;
        self.check_restricted(catalog, spec, &self.ceiling, !is_client)
    }

    /// Checks that `spec` is at least as restricted as `ceiling`.
    fn check_restricted(
        &self,
        catalog: &Catalog,
        spec: &KeySpec,
        ceiling: &KeySpec,
        must_expire: bool,
    ) -> Result<(), Denied> {
        // Without `..`, so that a new field does not compile until it has a rule here.
        let KeySpec {
            label: _,
            owner: _,
            disabled_by: _,
            created_by: _,
            allowed_addresses,
            allowed_models,
            expires_at,
            without_quorum,
            on_revocation,
            tags,
            request_tags,
            end_user,
            passthrough,
            region,
            zero_retention,
            bounds,
            record_bodies,
            guardrails,
            read_bodies,
            mcp,
            class,
        } = spec;
        let has_models = match allowed_models {
            AllowedModels::All => ceiling.allowed_models == AllowedModels::All,
            AllowedModels::Only(routes) => {
                routes.iter().all(|route| ceiling.allowed_models.contains(route.as_str()))
            }
        };
        let is_covered = |range: &AddressRange| ceiling.allowed_addresses.iter().any(|it| it.covers(*range));
        let has_addresses = ceiling.allowed_addresses.is_empty()
            || (!allowed_addresses.is_empty() && allowed_addresses.iter().all(is_covered));
        let has_tag = |tag: &Name| ceiling.tags.contains(tag) || ceiling.request_tags.contains(tag);
        let reads_bodies = self.has(Permission::ReadBodies);
        let rules = [
            ("allowed_models", has_models),
            ("allowed_addresses", has_addresses),
            ("mcp", narrows_mcp(catalog, &spec.owner, ceiling.mcp.as_ref(), mcp.as_ref())),
            (
                "expires_at",
                !must_expire || ceiling.expires_at.is_none_or(|end| expires_at.is_some_and(|at| at <= end)),
            ),
            ("without_quorum", *without_quorum <= ceiling.without_quorum),
            ("on_revocation", *on_revocation >= ceiling.on_revocation),
            ("tags", tags.iter().all(has_tag) && ceiling.tags.iter().all(|tag| tags.contains(tag))),
            ("request_tags", request_tags.iter().all(has_tag)),
            ("end_user", *end_user >= ceiling.end_user),
            ("passthrough", passthrough.is_subset(&ceiling.passthrough)),
            ("region", ceiling.region.is_none() || *region == ceiling.region),
            (
                "zero_retention",
                *zero_retention == ceiling.zero_retention || (*zero_retention && !ceiling.record_bodies),
            ),
            ("bounds", *bounds == ceiling.bounds),
            ("record_bodies", *record_bodies == ceiling.record_bodies || (*record_bodies && reads_bodies)),
            ("guardrails", guardrails.is_superset(&ceiling.guardrails)),
            ("read_bodies", !read_bodies || reads_bodies),
            ("class", ceiling.class.is_interactive() || !class.is_interactive()),
        ];
        rules.into_iter().try_for_each(|(field, holds)| {
            self.ensure(holds, format_args!("may not loosen or replace a key's {field}"))
        })
    }

    fn check_tenant(&self, catalog: &Catalog, tenant: &Subject) -> Result<(), Denied> {
        self.require(Permission::WriteTenants)?;
        if catalog.has_subject(tenant) { self.check_below(catalog, tenant) } else { Ok(()) }
    }

    fn check_team(&self, catalog: &Catalog, team: &TeamSpec) -> Result<(), Denied> {
        self.check_tenant(catalog, &Subject::Team(team.name.clone()))?;
        let place = Owner { organisation: team.organisation.clone(), ..Owner::default() };
        self.ensure(self.scope.contains_owner(catalog, &place), "may not put a team outside that scope")?;
        let old = catalog.teams().get(&team.name);
        self.check_switch(old.and_then(|old| old.spec.disabling_role()), team.disabling_role())?;
        self.check_models(
            old.and_then(|old| old.spec.allowed_models.as_ref()),
            team.allowed_models.as_ref(),
        )?;
        let old_mcp = old.and_then(|old| old.spec.mcp.as_ref());
        self.ensure(
            narrows_mcp(catalog, &place, old_mcp, team.mcp.as_ref()),
            "may not loosen a tenant's mcp",
        )?;
        self.ensure(old.and_then(|old| old.spec.markup) == team.markup, "may not change a mark-up")?;
        self.ensure(
            old.is_none_or(|old| team.guardrails.is_superset(&old.spec.guardrails)),
            "may not remove a guardrail",
        )
    }

    fn check_team_deletion(&self, catalog: &Catalog, name: &Name) -> Result<(), Denied> {
        let team = Subject::Team(name.clone());
        self.check_tenant(catalog, &team)?;
        // The caller could create it again, enabled and without its options.
        self.check_switch(catalog.teams().get(name).and_then(|it| it.spec.disabling_role()), None)?;
        self.check_options_of_deleted_team(catalog, &team)
    }

    fn check_user(&self, catalog: &Catalog, user: &UserSpec) -> Result<(), Denied> {
        self.check_tenant(catalog, &Subject::User(user.name.clone()))?;
        let place = Owner { organisation: user.organisation.clone(), team: user.team.clone(), user: None };
        // A team without an organisation would otherwise accept any, and a foreign one the caller's.
        let has_organisation =
            catalog.complete_owner(&place).organisation == self.scope.tenants().organisation;
        let has_team =
            user.team.clone().is_none_or(|team| self.scope.contains(catalog, &Subject::Team(team)));
        let is_inside = has_organisation && has_team && self.scope.contains_owner(catalog, &place);
        self.ensure(is_inside, "may not put a user outside that scope")?;
        self.check_mode_of_user(catalog, user)?;

        let Some(old) = catalog.users().get(&user.name) else { return Ok(()) };
        self.check_switch(old.spec.disabling_role(), user.disabling_role())?;
        self.check_models(old.spec.allowed_models.as_ref(), user.allowed_models.as_ref())?;
        self.check_guardrails_stay(catalog, &user.name, &place)?;
        let left = catalog.tenants_of(&old.spec.parents()).team.filter(|_| old.spec.team != user.team);
        if old.spec.team != user.team {
            self.check_mcp_after_move(catalog, &user.name, &place)?;
        }
        self.check_switch(left.and_then(|team| team.spec.disabling_role()), None)
    }

    /// Checks the keys that follow a user. Where no tenant has a list, a key's own list would grant access.
    fn check_mcp_after_move(&self, catalog: &Catalog, user: &Name, home: &Owner) -> Result<(), Denied> {
        let to = catalog.tenants_of(home);
        let granted = McpAccess::common(to.mcp_lists());
        let mut following =
            catalog.keys_of_user(user).filter(|key| !key.is_revoked() && key.spec.owner.team.is_none());
        let is_allowed = following.all(|key| {
            let access = McpAccess::common(key.spec.mcp.iter().chain(to.mcp_lists()));
            let leaves_list =
                catalog.tenants_of(&key.spec.owner).team.is_some_and(|it| it.spec.mcp.is_some());
            (!leaves_list && catalog.mcp_access(key).covers(&access))
                || self.ceiling.mcp.iter().chain([&granted]).all(|list| list.covers(&access))
        });
        self.ensure(is_allowed, "may not loosen the mcp of a user's keys by moving the user")
    }

    fn check_guardrails_stay(&self, catalog: &Catalog, user: &Name, home: &Owner) -> Result<(), Denied> {
        let from = catalog.tenants_of(&Owner { user: Some(user.clone()), ..Owner::default() });
        let to = catalog.tenants_of(home);
        from.guardrails().try_for_each(|name| {
            let stays = to.guardrails().any(|it| it == name);
            self.ensure(stays, format_args!("may not move a user away from the guardrail {name}"))
        })
    }

    fn check_models(&self, old: Option<&BTreeSet<Name>>, new: Option<&BTreeSet<Name>>) -> Result<(), Denied> {
        let is_narrower = old.is_none_or(|old| new.is_some_and(|new| new.is_subset(old)));
        self.ensure(is_narrower, "may not loosen a tenant's allowed_models")
    }

    /// Checks a change of the role that has disabled a tenant.
    fn check_switch(&self, old: Option<Role>, new: Option<Role>) -> Result<(), Denied> {
        let by = old.filter(|_| old != new).unwrap_or(self.role);
        self.ensure(
            rank(by) <= rank(self.role),
            format_args!("may not enable, empty or delete a tenant that the role {by} disabled"),
        )
    }

    /// Notes in a change which role disables a team or a user. This role can keep the earlier one, or replace a lower one.
    pub fn sign(&self, catalog: &Catalog, change: &mut Change) {
        let by = |old: Option<Role>, written: Option<Role>| {
            let kept = old.filter(|old| written == Some(*old) || rank(*old) > rank(self.role));
            Some(kept.unwrap_or(self.role)).filter(|role| role.is_delegated())
        };
        if let Change::PutTeam { spec, .. } = change {
            let old = catalog.teams().get(&spec.name).and_then(|old| old.spec.disabling_role());
            spec.disabled_by = by(old, spec.disabled_by).filter(|_| spec.disabled);
        } else if let Change::PutUser { spec, .. } = change {
            let old = catalog.users().get(&spec.name).and_then(|old| old.spec.disabling_role());
            spec.disabled_by = by(old, spec.disabled_by).filter(|_| spec.disabled);
        }
    }
}

fn stands_for_tokens(catalog: &Catalog, id: KeyId) -> bool {
    let user = catalog.key(id).and_then(|key| key.spec.owner.user.clone());
    let account = user.as_ref().and_then(|user| catalog.access().account(user));
    account.is_some_and(|account| account.token_keys.iter().any(|(_, key)| *key == id))
}

/// A role cannot enable a key that one of a higher rank disabled.
pub(crate) const fn rank(role: Role) -> u8 {
    match role {
        Role::Client | Role::Scim => 0,
        Role::Member => 1,
        Role::Viewer => 2,
        Role::TeamAdmin => 3,
        Role::OrgAdmin => 4,
        Role::Operator => 5,
        Role::Admin => 6,
    }
}

/// Returns whether a list allows no more than the one that it replaces, or else than the owner's tenants do.
fn narrows_mcp(catalog: &Catalog, owner: &Owner, old: Option<&McpAccess>, new: Option<&McpAccess>) -> bool {
    let ceiling = || old.cloned().unwrap_or_else(|| McpAccess::common(catalog.tenants_of(owner).mcp_lists()));
    new.map_or(old.is_none(), |new| ceiling().covers(new))
}
