//! The tables of accounts, groups and logins, and the id of the encryption key. Snapshots store them as one section.

use crate::stored::{LEVEL_JSON, LEVEL_TENANCY};
use crate::{Catalog, Creator, Digest, Expected, KeySpec, Link, NewKey, Object, Owner, Role, Text};
use quorate_domain::{KeyId, LogTime, Name};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// The part of the catalogue that decides who may log in. It needs cluster level 3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessTables {
    /// The accounts, by their user's name. They outlive the user, so that a deactivation is never forgotten.
    #[serde(with = "crate::stored::json")]
    pub accounts: BTreeMap<Name, Arc<Object<Account>>>,
    /// The user for each name at the identity provider. A person who is renamed there has several.
    pub login_names: BTreeMap<Name, Name>,
    /// The SCIM groups, by id.
    #[serde(with = "crate::stored::json")]
    pub groups: BTreeMap<Name, Arc<Object<Group>>>,
    /// Every name that a group has had, in lower case. Deleting a group must not revive older claims to it.
    pub group_names: BTreeSet<String>,
    /// The logins, by the id in their token.
    #[serde(with = "crate::stored::json")]
    pub logins: BTreeMap<KeyId, Arc<Login>>,
    /// The id of the key that encrypts all stored credentials, once encryption is on.
    pub encryption_key: Option<Name>,
}

/// A user as the identity provider knows them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The role that deactivated it. While there is one, the user's keys, logins and tokens are refused.
    pub deactivated_by: Option<Role>,
    /// The SCIM attributes, if SCIM manages the account.
    pub profile: Option<Map<String, Value>>,
    /// The keys that stand for the user's JWTs, each with the settings that it was created for.
    pub token_keys: Vec<(KeySpec, KeyId)>,
}

/// A SCIM group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// Its display name.
    pub name: Text,
    /// Its id at the identity provider.
    pub external_id: Option<Text>,
    /// The names of its users.
    pub members: BTreeSet<Name>,
}

/// A login to the console or the command line. Its token has the form of a key, and opens only the admin API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The digest of its token.
    pub digest: Digest,
    /// Who logged in.
    pub principal: Principal,
    /// When it ends.
    pub expires_at: LogTime,
    /// If set, the token is that of a link. It can only be exchanged for another, before this time.
    pub redeem_by: Option<LogTime>,
}

/// Who calls the admin API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Principal {
    /// The holder of a key, with the digest of the secret that was shown. A rotation therefore ends a login too.
    Key(KeyId, Digest),
    /// A user of single sign-on, with the groups in their token.
    User(Name, BTreeSet<String>),
}

/// A change of the access tables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessChange {
    /// Ties a name at the identity provider to a user, and creates the user and the account if they are missing.
    Enrol {
        /// The name at the identity provider.
        login_name: Name,
        /// The user.
        user: Name,
        /// The team and organisation for a user who has neither, and no keys.
        home: Owner,
    },
    /// Writes an account's SCIM attributes.
    PutProfile {
        /// The user.
        user: Name,
        /// The account's revision that the change requires.
        expected: Expected,
        /// The attributes.
        profile: Map<String, Value>,
    },
    /// Deactivates an account, revokes its keys, and removes its SCIM attributes and memberships.
    DeleteProfile(Name),
    /// Deactivates an account, which disables its keys and ends its logins. Or activates it, which enables those keys.
    /// The role `scim` cannot undo an admin's deactivation.
    SetActive(Name, bool, Role),
    /// Creates the key for a user's JWTs. Rejected if one with these settings exists.
    CreateTokenKey(Name, Box<NewKey>),
    /// Writes a group's names, and adds and removes members.
    EditGroup {
        /// The group's id.
        id: Name,
        /// The revision that the change requires.
        expected: Expected,
        /// The names, and the members to add.
        group: Group,
        /// The members to remove.
        removed: BTreeSet<Name>,
    },
    /// Deletes a group.
    DeleteGroup(Name),
    /// Starts a login.
    LogIn(KeyId, Login),
    /// Ends a login.
    LogOut(KeyId),
    /// Disables or enables a key.
    SetDisabled {
        /// The key.
        id: KeyId,
        /// The revision that the change requires.
        expected: Expected,
        /// The role that disables it, or `None` to enable it.
        by: Option<Role>,
    },
    /// Requires all stored credentials to be encrypted with the key of this id.
    RequireEncryption(Name),
    /// Writes or removes the link between a user and a person.
    Link {
        /// The user.
        user: Name,
        /// The link, or `None` to remove it.
        link: Option<Link>,
        /// Whether it may replace a link of this user or of this person to another. Otherwise that is rejected.
        replaces: bool,
    },
    /// Moves a user out of their team or organisation, ends their logins, and stops their keys that name what they leave.
    Move {
        /// The user.
        user: Name,
        /// Their new team and organisation.
        home: Owner,
    },
    /// Makes a key depend on a caller who has learned its secret.
    SetCreator(KeyId, Creator),
}

impl Account {
    /// Returns the `externalId` of its SCIM profile, in lower case.
    #[must_use]
    pub fn external_id(&self) -> Option<String> {
        let id = self.profile.as_ref()?.get("externalId")?.as_str()?.trim();
        (!id.is_empty()).then(|| id.to_ascii_lowercase())
    }

    /// Returns the key for JWTs that map to these settings.
    #[must_use]
    pub fn token_key(&self, spec: &KeySpec) -> Option<KeyId> {
        self.token_keys.iter().find(|(known, _)| known == spec).map(|(_, id)| *id)
    }
}

impl Group {
    /// Returns its display name, and its external id.
    pub fn names(&self) -> impl Iterator<Item = &Text> {
        self.external_id.iter().chain([&self.name])
    }
}

impl AccessTables {
    /// Returns a user's account.
    #[must_use]
    pub fn account(&self, user: &Name) -> Option<&Account> {
        self.accounts.get(user).map(|account| &account.spec)
    }

    /// Returns whether a user is deactivated.
    #[must_use]
    pub fn is_deactivated(&self, user: &Name) -> bool {
        self.account(user).is_some_and(|account| account.deactivated_by.is_some())
    }
}

impl Catalog {
    /// Returns the tables of accounts, groups and logins.
    #[must_use]
    pub const fn access(&self) -> &AccessTables {
        &self.access
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_access_tables(self, access: AccessTables) -> Self {
        Self { access, ..self }
    }

    /// Returns the user that a name at the identity provider stands for, who may not exist yet.
    #[must_use]
    pub fn user_for_login<'a>(&'a self, login_name: &'a Name) -> &'a Name {
        let exact = || self.users.contains_key(login_name).then_some(login_name);
        let in_any_case =
            || self.users.keys().find(|user| user.as_str().eq_ignore_ascii_case(login_name.as_str()));
        self.access.login_names.get(login_name).or_else(exact).or_else(in_any_case).unwrap_or(login_name)
    }

    /// Returns an owner with the team and organisation that it inherits filled in.
    #[must_use]
    pub fn complete_owner(&self, owner: &Owner) -> Owner {
        let organisation = self.organisations_of(owner).next().cloned();
        Owner { organisation, team: self.team_of(owner).cloned(), user: owner.user.clone() }
    }
}

impl AccessChange {
    pub(crate) const fn level(&self) -> u32 {
        match self {
            Self::Link { .. } | Self::Move { .. } | Self::SetCreator(..) => LEVEL_TENANCY,
            Self::Enrol { .. }
            | Self::PutProfile { .. }
            | Self::DeleteProfile(_)
            | Self::SetActive(..)
            | Self::CreateTokenKey(..)
            | Self::EditGroup { .. }
            | Self::DeleteGroup(_)
            | Self::LogIn(..)
            | Self::LogOut(_)
            | Self::SetDisabled { .. }
            | Self::RequireEncryption(_) => LEVEL_JSON,
        }
    }

    /// Returns the action and the object, as logs name them.
    #[must_use]
    pub fn describe(&self) -> (&'static str, String) {
        match self {
            Self::Enrol { user, .. } => ("enrol", format!("account {user}")),
            Self::PutProfile { user, .. } => ("write", format!("account {user}")),
            Self::DeleteProfile(user) => ("delete", format!("account {user}")),
            Self::SetActive(user, true, _) => ("activate", format!("account {user}")),
            Self::SetActive(user, false, _) => ("deactivate", format!("account {user}")),
            Self::CreateTokenKey(_, key) => ("create", format!("key {}", key.id)),
            Self::EditGroup { id, .. } => ("write", format!("group {id}")),
            Self::DeleteGroup(id) => ("delete", format!("group {id}")),
            Self::LogIn(id, _) => ("start", format!("login {id}")),
            Self::LogOut(id) => ("end", format!("login {id}")),
            Self::SetDisabled { id, by: Some(_), .. } => ("disable", format!("key {id}")),
            Self::SetDisabled { id, by: None, .. } => ("enable", format!("key {id}")),
            Self::RequireEncryption(key) => ("use", format!("encryption-key {key}")),
            Self::Link { user, link: Some(_), .. } => ("link", format!("account {user}")),
            Self::Link { user, link: None, .. } => ("unlink", format!("account {user}")),
            Self::Move { user, .. } => ("move", format!("user {user}")),
            Self::SetCreator(id, _) => ("take over", format!("key {id}")),
        }
    }
}

/// The actor in the audit log, such as `key:17` or `user:ann@example.com`.
impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(id, _) => write!(f, "key:{id}"),
            Self::User(name, _) => write!(f, "user:{name}"),
        }
    }
}
