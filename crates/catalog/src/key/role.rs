//! The roles of keys. `quorate_access` says what each may do.

use crate::KeySpec;
use crate::stored::LEVEL_JSON;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What a key is for. Every role but `client` is for the admin API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Sends requests to models.
    #[default]
    Client,
    /// Has every permission, even if the key has an owner.
    Admin,
    /// Reads everything but secrets and bodies, and manages nodes.
    Operator,
    /// Reads the cluster, or the key's organisation or team.
    Viewer,
    /// Manages an organisation.
    OrgAdmin,
    /// Manages a team.
    TeamAdmin,
    /// Manages a user's own keys.
    Member,
    /// Provisions accounts and groups for an identity provider.
    Scim,
}

impl Role {
    /// Checks that a key's owner gives the role exactly one scope.
    ///
    /// # Errors
    /// The message says what the role needs.
    pub fn check(self, spec: &KeySpec) -> Result<(), String> {
        let (has_organisation, has_team) = (spec.owner.organisation.is_some(), spec.owner.team.is_some());
        let problem = match self {
            Self::Client | Self::Scim if spec.read_bodies => "cannot have read_bodies",
            Self::Operator | Self::Scim if has_organisation || has_team => {
                "covers the cluster, and takes no team or organisation"
            }
            Self::OrgAdmin if !has_organisation || has_team => "needs an organisation, and takes no team",
            Self::TeamAdmin if !has_team => "needs a team",
            Self::Member if spec.owner.user.is_none() => "needs a user",
            Self::Client
            | Self::Admin
            | Self::Operator
            | Self::Viewer
            | Self::OrgAdmin
            | Self::TeamAdmin
            | Self::Member
            | Self::Scim => return Ok(()),
        };
        Err(format!("the role {self} {problem}"))
    }

    /// Returns whether the role can create keys, and holds in only a part of the cluster.
    #[must_use]
    pub const fn is_delegated(self) -> bool {
        matches!(self, Self::OrgAdmin | Self::TeamAdmin | Self::Member)
    }

    pub(crate) const fn level(self) -> u32 {
        if matches!(self, Self::Client | Self::Admin) { 1 } else { LEVEL_JSON }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
