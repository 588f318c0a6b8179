//! The tables of cluster level 4, which keep tenants and people apart when names are reused. Snapshots store
//! them as one section (docs/adr/0058-tenant-identity.md).

use super::invitations::InvitationTable;
use quorate_domain::{LogTime, Name};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The tables that need cluster level 4. They exist from the log entry that reaches that level.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TenancyTables {
    /// When the cluster reached the level.
    pub(crate) since: LogTime,
    /// The earliest `created_at` of a new tenant. It exceeds that of every deleted tenant, even if log time
    /// stands still.
    pub(crate) created_at_min: LogTime,
    /// The organisation that a subject's budgets belong to, while the subject is deleted or in no
    /// organisation. Keys are subjects, and values are lineages.
    pub(crate) former_organisations: BTreeMap<String, String>,
    /// The lineages that own the objects which providers stored under a bare tenant name before this level.
    pub(crate) heirs: Arc<BTreeSet<String>>,
    /// The subjects whose spend totals from before this level may include an earlier tenant of their name.
    pub(crate) reused_names: BTreeSet<String>,
    /// The person behind each user of single sign-on.
    pub(crate) links: BTreeMap<Name, Arc<Link>>,
    /// The user of each person, by [`Person::key`]. This is the inverse of `links`.
    pub(crate) people: BTreeMap<String, Name>,
    /// The user for each SCIM `externalId`, in lower case. An entry outlives its profile.
    pub(crate) external_ids: BTreeMap<String, Name>,
    /// The invitations to teams.
    #[serde(default, skip_serializing_if = "InvitationTable::is_empty")]
    pub(crate) invitations: InvitationTable,
}

/// A person or a service, as an identity provider identifies them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// The provider's issuer URL, without a final slash.
    pub issuer: String,
    /// The provider's id for them, which never changes.
    pub subject: String,
}

/// The person behind a user, with the attributes of their latest login.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The person.
    pub person: Person,
    /// Their email address.
    pub email: Option<String>,
    /// The name with which they log in at the provider.
    pub username: Option<Name>,
    /// Whether only the provider's administrators can change that name.
    pub is_username_managed: bool,
    /// When the newest token that placed the user was issued. An older one does not move them.
    pub issued_at: LogTime,
}

/// The share of the data from before level 4 that belongs to a tenant. That data identifies its owner only by
/// name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OlderData {
    /// None: the tenant was created later.
    None,
    /// Only the data written since the tenant's creation. A total that began earlier may include another
    /// tenant.
    AfterCreation,
    /// All data, including the totals of the hour and the day of the tenant's creation.
    All,
}

impl Person {
    pub(crate) fn key(&self) -> String {
        format!("{} {}", self.issuer, self.subject)
    }
}

impl Link {
    /// Returns whether a SCIM `externalId` certainly belongs to another person.
    ///
    /// That is so if it differs from the subject, and both have the form that Entra, Okta or Auth0 use for
    /// subjects. Any other value may be a nickname, or come from another directory.
    #[must_use]
    pub fn contradicts(&self, external_id: &str) -> bool {
        let is_guid = |id: &str| id.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
        let is_okta = |id: &str| id.starts_with("00u") && id.len() == 20;
        let ids = [self.person.subject.as_str(), external_id.trim()];
        let are_alike = (self.is_username_managed && ids.into_iter().all(is_guid))
            || ids.into_iter().all(is_okta)
            || ids.iter().all(|id| id.contains('|'));
        are_alike && !ids[0].eq_ignore_ascii_case(ids[1])
    }

    /// Returns the person's username if it is an email address other than `name`.
    #[must_use]
    pub fn other_username(&self, name: &Name) -> Option<&Name> {
        self.username.as_ref().filter(|it| *it != name && it.as_str().contains('@'))
    }
}

impl TenancyTables {
    pub(crate) fn link(&mut self, user: Name, link: Option<Link>) {
        let taken_from = link.as_ref().and_then(|link| self.people.get(&link.person.key()).cloned());
        for old in taken_from.iter().chain([&user]).filter_map(|user| self.links.remove(user)) {
            self.people.remove(&old.person.key());
        }
        if let Some(link) = link {
            self.people.insert(link.person.key(), user.clone());
            self.links.insert(user, Arc::new(link));
        }
    }

    /// Notes that a user's profile now has another `externalId`.
    pub(crate) fn set_external_id(&mut self, user: &Name, old: Option<String>, new: Option<String>) {
        if let Some(old) = old.filter(|old| self.external_ids.get(old) == Some(user)) {
            self.external_ids.remove(&old);
        }
        self.external_ids.extend(new.map(|new| (new, user.clone())));
    }
}
