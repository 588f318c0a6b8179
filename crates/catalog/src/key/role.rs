//! The roles of keys. `quorate_access` defines their permissions.

use crate::cluster_level_constants::LEVEL_JSON;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The role of a key. Every role but `client` is for the admin API.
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
