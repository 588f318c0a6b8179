//! Finds the disabled tenant, or the creator that lost its access, that stops a key from working.

use crate::{ApiKey, Catalog, Creator, CreatorId, Owner, Role, Tenants};
use quorate_domain::{LogTime, Name, Subject};

impl Catalog {
    /// Returns the key and then each key that it depends on. The length is limited, so that a cycle ends too.
    pub fn creator_chain<'a>(&'a self, key: &'a ApiKey) -> impl Iterator<Item = &'a ApiKey> {
        let parent = |key: &&'a ApiKey| match key.depends_on()?.id {
            CreatorId::Key(id) => self.keys.get(&id).map(|it| &**it),
            CreatorId::User(_) => None,
        };
        std::iter::successors(Some(key), parent).take(Creator::CHAIN_MAX + 1)
    }

    /// Returns the disabled tenant, or the creator without access, that stops a key.
    #[must_use]
    pub fn stopped_by(&self, key: &ApiKey, now: LogTime) -> Option<Subject> {
        if let Some(tenant) = self.disabled_owner(key) {
            return Some(tenant);
        }
        key.depends_on()?;
        self.creator_chain(key).enumerate().find_map(|(depth, key)| {
            let creator = key.depends_on()?;
            (depth == Creator::CHAIN_MAX || !self.still_delegates(creator, key, now))
                .then(|| creator.subject())
        })
    }

    pub(crate) fn disabled_owner(&self, key: &ApiKey) -> Option<Subject> {
        self.disabled_tenant(key.role, &key.spec.owner)
    }

    /// Returns the disabled tenant that stops a role with this owner: its user, or a tenant of its scope.
    #[must_use]
    pub fn disabled_tenant(&self, role: Role, owner: &Owner) -> Option<Subject> {
        let all = self.tenants_of(owner);
        match role {
            Role::Client | Role::Member => all,
            Role::Admin | Role::Operator | Role::Scim => all.only_user(),
            Role::Viewer | Role::OrgAdmin | Role::TeamAdmin => {
                Tenants { user: all.user, ..self.tenants_of(&Owner { user: None, ..owner.clone() }) }
            }
        }
        .disabled()
    }

    pub(super) fn is_active_user(&self, name: &Name) -> bool {
        self.users.get(name).is_some_and(|user| !user.spec.disabled) && !self.access.is_deactivated(name)
    }

    fn still_delegates(&self, creator: &Creator, key: &ApiKey, now: LogTime) -> bool {
        match &creator.id {
            CreatorId::User(name) => self.is_active_user(name),
            CreatorId::Key(id) => self.keys.get(id).is_some_and(|parent| {
                let (above, own) =
                    (self.complete_owner(&parent.spec.owner), self.complete_owner(&key.spec.owner));
                // Either key, or its team, may have moved since.
                let is_in_scope = if parent.role == Role::OrgAdmin {
                    above.organisation == own.organisation
                } else {
                    above.team == own.team
                };
                is_in_scope && parent.check_usable(now).is_ok() && self.disabled_owner(parent).is_none()
            }),
        }
    }
}
