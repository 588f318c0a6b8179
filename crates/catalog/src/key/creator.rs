//! The creator of a key. If a scoped role creates a key for the admin API, that key works only while its
//! creator has access.

use crate::Role;
use quorate_domain::{KeyId, Name, Subject};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The caller that created a key, or that learned its secret by a rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Creator {
    /// The key or the user.
    pub id: CreatorId,
    /// The role in which it acted.
    pub role: Role,
}

/// The key or the user behind a [`Creator`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CreatorId {
    /// A key with a role.
    Key(KeyId),
    /// A user of single sign-on.
    User(Name),
}

impl Creator {
    /// The longest chain of creators that a key can depend on.
    pub const CHAIN_MAX: usize = 16;

    /// Returns the key or the user as a subject.
    #[must_use]
    pub fn subject(&self) -> Subject {
        match &self.id {
            CreatorId::Key(id) => Subject::Key(*id),
            CreatorId::User(name) => Subject::User(name.clone()),
        }
    }
}

impl fmt::Display for Creator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.subject().fmt(f)
    }
}
