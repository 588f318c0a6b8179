//! Renders accounts and groups as SCIM resources, and turns a written resource into changes of the catalogue. Pure.

use super::attributes::{self, Kind, items};
use super::response::{BaseUrl, ScimError};
use crate::json_response;
use quorate_catalog::{AccessChange, Account, Catalog, Expected, Group, Object, Owner, Role, Text};
use quorate_domain::{Name, Revision};
use quorate_identity::{Settings, login_names};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

const PROFILE_BYTES_MAX: usize = 8 << 10;

/// A stored resource, with its name in the catalogue.
pub(super) enum Resource {
    User(Name, Arc<Object<Account>>),
    Group(Name, Arc<Object<Group>>),
}

impl Resource {
    pub(super) fn all(catalog: &Catalog, kind: Kind) -> Vec<Self> {
        let tables = catalog.access();
        let accounts = tables.accounts.iter().filter(|(_, account)| account.spec.profile.is_some());
        match kind {
            Kind::User => accounts.map(|(name, it)| Self::User(name.clone(), Arc::clone(it))).collect(),
            Kind::Group => {
                tables.groups.iter().map(|(name, it)| Self::Group(name.clone(), Arc::clone(it))).collect()
            }
        }
    }

    pub(super) fn find(catalog: &Catalog, kind: Kind, id: &str) -> Result<Self, ScimError> {
        let name = if kind == Kind::User { user_of(id) } else { id.parse().ok() };
        name.and_then(|name| Self::named(catalog, kind, name)).ok_or_else(ScimError::missing)
    }

    pub(super) fn named(catalog: &Catalog, kind: Kind, name: Name) -> Option<Self> {
        let tables = catalog.access();
        match kind {
            Kind::User => tables
                .accounts
                .get(&name)
                .filter(|it| it.spec.profile.is_some())
                .map(|it| Self::User(name, Arc::clone(it))),
            Kind::Group => tables.groups.get(&name).map(|it| Self::Group(name, Arc::clone(it))),
        }
    }

    pub(super) const fn name(&self) -> &Name {
        let (Self::User(name, _) | Self::Group(name, _)) = self;
        name
    }

    fn revision(&self) -> Revision {
        match self {
            Self::User(_, account) => account.revision,
            Self::Group(_, group) => group.revision,
        }
    }

    /// Renders one attribute, whose name may have any letter case.
    pub(super) fn attribute(&self, name: &str, BaseUrl(base): &BaseUrl) -> Value {
        let is = |known: &str| known.eq_ignore_ascii_case(name);
        match self {
            Self::User(user, _) if is("id") => json!(id_of(user)),
            Self::User(_, account) => match account.spec.profile.iter().flatten().find(|(key, _)| is(key)) {
                // An admin may have changed it.
                Some(_) if is("active") => json!(account.spec.deactivated_by.is_none()),
                found => json!(found.map(|(_, value)| value)),
            },
            Self::Group(id, _) if is("id") => json!(id),
            Self::Group(_, group) if is("displayName") => json!(group.spec.name),
            Self::Group(_, group) if is("externalId") => json!(group.spec.external_id),
            Self::Group(_, group) if is("members") && !group.spec.members.is_empty() => group
                .spec
                .members
                .iter()
                .map(id_of)
                .map(|id| json!({ "value": id, "$ref": format!("{base}/Users/{id}") }))
                .collect(),
            Self::Group(..) => Value::Null,
        }
    }

    pub(super) fn render(&self, base: &BaseUrl) -> Value {
        let (kind, id, created, modified) = match self {
            Self::User(user, it) => (Kind::User, id_of(user), it.created_at, it.updated_at),
            Self::Group(id, it) => (Kind::Group, id.to_string(), it.created_at, it.updated_at),
        };
        let meta = json!({
            "resourceType": format!("{kind:?}"),
            "created": json_response::time(created),
            "lastModified": json_response::time(modified),
            "location": format!("{}/{kind:?}s/{id}", base.0),
        });
        let stored = kind
            .attributes()
            .iter()
            .map(|(name, _)| (*name, self.attribute(name, base)))
            .filter(|it| !it.1.is_null());
        stored.chain([("schemas", json!([kind.urn()])), ("id", json!(id)), ("meta", meta)]).collect()
    }
}

/// A user's id is the name in hex, which is safe in a path and in a filter that ignores case.
fn id_of(user: &Name) -> String {
    user.as_str()
        .bytes()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn user_of(id: &str) -> Option<Name> {
    let byte = |at: usize| u8::from_str_radix(id.get(at..at + 2)?, 16).ok().map(char::from);
    (0..id.len()).step_by(2).map(byte).collect::<Option<String>>()?.parse().ok()
}

/// Returns the user that a resource describes, and the changes that store it. A rename keeps the user.
pub(super) fn write_user(
    catalog: &Catalog,
    sso: Option<&Settings>,
    old: Option<&Resource>,
    resource: &Value,
) -> Result<(Name, Vec<AccessChange>), ScimError> {
    let (tables, mut profile) = (catalog.access(), attributes::read(Kind::User.attributes(), resource)?);
    let names = login_names(&profile, sso);
    if names.is_empty() || json!(profile).to_string().len() > PROFILE_BYTES_MAX {
        return Err(ScimError::of("invalidValue", "userName, or all attributes together, are too long"));
    }
    let (user, names) = link_names(catalog, sso, old.map(Resource::name), &names)?;
    if old.is_none() {
        profile.entry("active").or_insert(json!(true));
    }
    let switch = profile
        .get("active")
        .and_then(Value::as_bool)
        .filter(|active| *active == tables.is_deactivated(&user));
    let revision = old.map(Resource::revision).or(tables.accounts.get(&user).map(|it| it.revision));
    let enrol = |login_name| AccessChange::Enrol { login_name, user: user.clone(), home: Owner::default() };
    let mut changes: Vec<_> = names.into_iter().map(enrol).collect();
    changes.push(AccessChange::PutProfile {
        user: user.clone(),
        expected: revision.map_or(Expected::Absent, Expected::Revision),
        profile,
    });
    changes.extend(switch.map(|active| AccessChange::SetActive(user.clone(), active, Role::Scim)));
    Ok((user, changes))
}

/// Returns the user whom these login names stand for, and the names to tie to them. The first is the `userName`.
fn link_names(
    catalog: &Catalog,
    sso: Option<&Settings>,
    existing: Option<&Name>,
    names: &[Name],
) -> Result<(Name, Vec<Name>), ScimError> {
    let tables = catalog.access();
    let is_free = |user: &Name| !catalog.users().contains_key(user) && tables.account(user).is_none();
    let (mut user, mut linked) = (existing.cloned(), Vec::new());
    for name in names {
        let holder = catalog.user_for_login(name);
        let is_taken = match tables.account(holder).and_then(|account| account.profile.as_ref()) {
            _ if is_free(holder) || user.as_ref() == Some(holder) => false,
            Some(profile) if !login_names(profile, sso).contains(name) => false,
            // Two people may list one mailbox.
            Some(_) if *name != names[0] => continue,
            Some(_) => true,
            // Adopt a user who came before SCIM. Taking the name from one would put their keys out of its reach.
            None => user.get_or_insert_with(|| holder.clone()) != holder && !tables.is_deactivated(holder),
        };
        if is_taken {
            return Err(ScimError::of("uniqueness", format!("{name} already stands for the user {holder}")));
        }
        linked.push(name.clone());
    }
    // The name's earlier holder may have been renamed.
    let numbered = (2..100).filter_map(|number| format!("{}/{number}", names[0]).parse().ok());
    let user = user.or_else(|| names[..1].iter().cloned().chain(numbered).find(is_free));
    Ok((user.ok_or_else(|| ScimError::of("uniqueness", "no user can have this userName"))?, linked))
}

/// Returns the change that stores a group.
pub(super) fn write_group(
    catalog: &Catalog,
    (id, old): (&Name, Option<&Resource>),
    resource: &Value,
) -> Result<AccessChange, ScimError> {
    let given = Value::Object(attributes::read(Kind::Group.attributes(), resource)?);
    let text = |name: &str| {
        Text::parse(given[name].as_str().unwrap_or_default())
            .map_err(|error| ScimError::of("invalidValue", format!("{name}: {error}")))
    };
    let (name, external_id) =
        (text("displayName")?, given.get("externalId").map(|_| text("externalId")).transpose()?);
    let groups = &catalog.access().groups;
    if groups
        .iter()
        .any(|(other, group)| other != id && group.spec.name.as_str().eq_ignore_ascii_case(name.as_str()))
    {
        return Err(ScimError::of("uniqueness", "another group has this displayName"));
    }
    let member = |item: &Value| {
        let found = Resource::find(catalog, Kind::User, item["value"].as_str().unwrap_or_default());
        found
            .map(|user| user.name().clone())
            .map_err(|_| ScimError::of("invalidValue", format!("member {} is not a user", item["value"])))
    };
    let wanted: BTreeSet<_> = items(&given["members"]).iter().map(member).collect::<Result<_, _>>()?;
    let none = BTreeSet::new();
    let expected = old.map_or(Expected::Absent, |old| Expected::Revision(old.revision()));
    let old = groups.get(id).map_or(&none, |group| &group.spec.members);
    Ok(AccessChange::EditGroup {
        id: id.clone(),
        expected,
        group: Group { name, external_id, members: &wanted - old },
        removed: old - &wanted,
    })
}
