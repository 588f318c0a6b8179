//! Changes to accounts, groups, logins and credential encryption.

use crate::cluster_level_constants::{LEVEL_JSON, LEVEL_TENANCY};
use crate::{Creator, Expected, Group, Invitation, Link, Login, NewKey, Owner, Role};
use quorate_domain::{KeyId, Name};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// A change of the access tables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessChange {
    /// Ties a name at the identity provider to a user, and creates the user and the account if they are
    /// missing.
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
    /// Deactivates an account, which disables its keys and ends its logins, or activates it, which enables
    /// those keys. The role `scim` cannot undo an admin's deactivation.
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
        /// Whether the link may replace another link of this user or this person. Otherwise such a change is
        /// rejected.
        replaces: bool,
    },
    /// Moves a user to another team or organisation and ends their logins. Their keys in another organisation
    /// are revoked, and those in the team that they leave are disabled.
    Move {
        /// The user.
        user: Name,
        /// Their new team and organisation.
        home: Owner,
    },
    /// Makes a key depend on a caller that has learned its secret.
    SetCreator(KeyId, Creator),
    /// Stores an invitation. Rejected unless its user is in its team.
    Invite(Box<Invitation>),
    /// Marks an invitation as used. Rejected if it has ended. The same command creates its key.
    AcceptInvitation(KeyId),
    /// Withdraws an invitation. Rejected if it was used.
    WithdrawInvitation(KeyId),
}

impl AccessChange {
    pub(crate) const fn level(&self) -> u32 {
        match self {
            Self::Link { .. }
            | Self::Move { .. }
            | Self::SetCreator(..)
            | Self::Invite(_)
            | Self::AcceptInvitation(_)
            | Self::WithdrawInvitation(_) => LEVEL_TENANCY,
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
            Self::Invite(invitation) => ("create", format!("invitation {}", invitation.key.id)),
            Self::AcceptInvitation(id) => ("accept", format!("invitation {id}")),
            Self::WithdrawInvitation(id) => ("withdraw", format!("invitation {id}")),
        }
    }
}
