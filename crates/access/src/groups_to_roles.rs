//! Maps the groups of the identity provider to roles.

use crate::authorize_catalog_changes::rank;
use quorate_catalog::{AllowedModels, Catalog, Group, KeySpec, Owner, Role};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The group that every user is in.
pub const EVERYONE: &str = "*";

/// A role for the members of a group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleMapping {
    /// The group's name or id, in any letter case, or `*` for all users.
    pub group: String,
    /// Limits the mapping to the accounts of one company, such as `example.com`. The group `*` needs this
    /// with a public issuer.
    #[serde(default)]
    pub domain: Option<String>,
    /// The role. `client` allows JWTs on the client port, and no login.
    pub role: Role,
    /// The organisation in which the role holds.
    pub organisation: Option<Name>,
    /// The team in which the role holds.
    pub team: Option<Name>,
    /// The routes that the members' JWTs and keys may use. By default all.
    #[serde(default, deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    #[schemars(with = "Option<Vec<quorate_domain::RouteName>>")]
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

    /// Returns the entry that a user's claimed groups have if the user is of the mapping's domain. No group has its form.
    #[must_use]
    pub fn domain_entry(&self) -> Option<String> {
        Some(Self::entry_of_domain(self.domain.as_ref()?))
    }

    /// Returns the same for the domain of a token.
    #[must_use]
    pub fn entry_of_domain(domain: &str) -> String {
        format!("\n{}", domain.trim().trim_start_matches('@').to_ascii_lowercase())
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
    let applies = |mapping: &&RoleMapping| {
        let is_named = |group: &&Group| group.names().any(|name| mapping.is_for(name.as_str()));
        if is_known_to_scim(catalog, user, mapping) {
            let mut groups = catalog.access().groups.values().map(|group| &group.spec).filter(is_named);
            groups.any(|group| group.members.contains(user))
        } else {
            mapping.group == EVERYONE || claimed.iter().any(|group| mapping.is_for(group))
        }
    };
    let has_domain = |mapping: &&RoleMapping| mapping.domain_entry().is_none_or(|it| claimed.contains(&it));
    mappings.iter().filter(applies).filter(has_domain).collect()
}

/// Returns whether SCIM decides if a user is in a mapping's group.
#[must_use]
pub fn is_known_to_scim(catalog: &Catalog, user: &Name, mapping: &RoleMapping) -> bool {
    let tables = catalog.access();
    tables.account(user).is_some_and(|account| account.profile.is_some())
        && tables.group_names.contains(&mapping.group.trim().to_ascii_lowercase())
}

/// Returns the first team of some mappings that exists, or else their first organisation.
#[must_use]
pub fn home_of(catalog: &Catalog, mappings: &[&RoleMapping]) -> Owner {
    let team =
        mappings.iter().find_map(|it| it.team.clone().filter(|team| catalog.teams().contains_key(team)));
    let is_known = |name: &Name| team.is_none() && catalog.organisations().contains_key(name);
    let organisation = mappings.iter().find_map(|it| it.organisation.clone().filter(is_known));
    Owner { organisation, team, user: None }
}

/// Returns where a user now belongs, if the identity provider has moved them.
///
/// That is so if one of `all` mappings names their place, none of their `own` does, and those name another.
#[must_use]
pub fn new_home(catalog: &Catalog, user: &Name, all: &[RoleMapping], own: &[&RoleMapping]) -> Option<Owner> {
    let place = catalog.users().get(user)?.spec.parents();
    let names_place = |mapping: &RoleMapping| match &place.team {
        Some(team) => mapping.team.as_ref() == Some(team),
        None => place.organisation.is_some() && mapping.organisation == place.organisation,
    };
    // The role of `*` is a fallback, which does not hold a user who has a group with a place.
    let has_place = |mapping: &&RoleMapping| mapping.team.is_some() || mapping.organisation.is_some();
    let named: Vec<_> = own.iter().copied().filter(has_place).filter(|it| it.group != EVERYONE).collect();
    let own = if named.is_empty() { own } else { &named };
    let home = home_of(catalog, own);
    let has_moved = all.iter().any(names_place) && !own.iter().copied().any(names_place);
    (has_moved && home != Owner::default()).then_some(home)
}
