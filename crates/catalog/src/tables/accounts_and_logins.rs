//! The tables of accounts, groups and logins, and the id of the encryption key. Snapshots store them as one
//! section.

use crate::{Creator, CreatorId, Digest, KeySpec, Object, Role, Text};
use quorate_domain::{KeyId, LogTime, Name};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// The tables that control logins. They need cluster level 3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessTables {
    /// The accounts, by their user's name. They outlive the user, so that a deactivation is never forgotten.
    #[serde(with = "crate::stored::json")]
    pub accounts: BTreeMap<Name, Arc<Object<Account>>>,
    /// The user for each name at the identity provider. A person who is renamed there has several names.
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
    /// The role that deactivated the account. While it is set, the user's keys, logins and tokens are
    /// rejected.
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

/// A login to the console or the command line. Its token has the form of a key, and is valid only for the
/// admin API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The digest of its token.
    pub digest: Digest,
    /// The caller that logged in.
    pub principal: Principal,
    /// The time at which the login expires.
    pub expires_at: LogTime,
    /// If set, the token belongs to a login link. It can only be exchanged for another token, before this
    /// time.
    pub redeem_by: Option<LogTime>,
}

/// A caller of the admin API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Principal {
    /// The holder of a key, with the digest of the secret that it presented. A rotation therefore ends a
    /// login too.
    Key(KeyId, Digest),
    /// A user of single sign-on, with the groups in their token.
    User(Name, BTreeSet<String>),
}

impl Creator {
    /// Describes a caller of the admin API.
    #[must_use]
    pub fn new(principal: &Principal, role: Role) -> Self {
        let id = match principal {
            Principal::Key(id, _) => CreatorId::Key(*id),
            Principal::User(name, _) => CreatorId::User(name.clone()),
        };
        Self { id, role }
    }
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

/// Formats the actor for the audit log, such as `key:17` or `user:ann@example.com`.
impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(id, _) => write!(f, "key:{id}"),
            Self::User(name, _) => write!(f, "user:{name}"),
        }
    }
}
