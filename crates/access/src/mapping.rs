//! Maps the groups of the identity provider to roles.

use crate::delegation::rank;
use quorate_catalog::{AllowedModels, Catalog, Group, KeySpec, Owner, Role};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The group that every user is in.
const EVERYONE: &str = "*";

/// A role for the members of a group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleMapping {
    /// The group's name or id, in any letter case.
    pub group: String,
    /// The role. `client` allows JWTs on the client port, and no login.
    pub role: Role,
    /// The organisation in which the role holds.
    pub organisation: Option<Name>,
    /// The team in which the role holds.
    pub team: Option<Name>,
    /// The routes that the members' JWTs and keys may use. By default all.
    pub allowed_models: Option<BTreeSet<Name>>,
    /// Whether the members may read the bodies of requests.
    #[serde(default)]
    pub read_bodies: bool,
}

impl RoleMapping {
    /// Returns the settings of a key that would give a user the same rights.
    #[must_use]
    pub fn key_spec(&self, user: &Name) -> KeySpec {
        KeySpec {
            owner: Owner {
                organisation: self.organisation.clone(),
                team: self.team.clone(),
                user: Some(user.clone()),
            },
            allowed_models: self.allowed_models.clone().map_or(AllowedModels::All, AllowedModels::Only),
            read_bodies: self.read_bodies,
            ..KeySpec::default()
        }
    }

    /// Returns whether this is the mapping's group.
    #[must_use]
    pub fn is_for(&self, group: &str) -> bool {
        self.group.trim().eq_ignore_ascii_case(group)
    }

    /// Returns a key that sorts the most powerful role first.
    #[must_use]
    pub const fn by_power(&self) -> Reverse<u8> {
        Reverse(rank(self.role))
    }
}

/// Returns the mappings that apply to a user, in their order.
///
/// If SCIM manages the user and has ever managed a group, it decides about membership. It is newer than a token's `claimed`.
#[must_use]
pub fn mappings_of<'a>(
    mappings: &'a [RoleMapping],
    catalog: &Catalog,
    user: &Name,
    claimed: &BTreeSet<String>,
) -> Vec<&'a RoleMapping> {
    let tables = catalog.access();
    let is_managed = tables.account(user).is_some_and(|account| account.profile.is_some());
    let applies = |mapping: &&RoleMapping| {
        let is_named = |group: &&Group| group.names().any(|name| mapping.is_for(name.as_str()));
        if is_managed && tables.group_names.contains(&mapping.group.trim().to_ascii_lowercase()) {
            let mut groups = tables.groups.values().map(|group| &group.spec).filter(is_named);
            groups.any(|group| group.members.contains(user))
        } else {
            mapping.group == EVERYONE || claimed.iter().any(|group| mapping.is_for(group))
        }
    };
    mappings.iter().filter(applies).collect()
}
