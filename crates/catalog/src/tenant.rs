//! Tenants: organisations, their teams, and users.

use crate::{Object, ObjectId, Owner, Text, guardrail};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An organisation as the catalogue keeps it.
pub type Organisation = Object<OrganisationSpec>;
/// A team as the catalogue keeps it.
pub type Team = Object<TeamSpec>;
/// A user as the catalogue keeps it.
pub type User = Object<UserSpec>;

/// An organisation as people write it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
#[schemars(rename = "OrganisationSpec")]
pub struct OrganisationSpec {
    /// Its identity.
    pub name: Name,
    /// What people want to remember about it.
    #[serde(default)]
    pub description: Option<Text>,
    /// The guardrails that screen the requests of its keys.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub guardrails: BTreeSet<Name>,
}

/// A team as people write it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
#[schemars(rename = "TeamSpec")]
pub struct TeamSpec {
    /// Its identity.
    pub name: Name,
    /// The organisation it belongs to, if any.
    #[serde(default)]
    pub organisation: Option<Name>,
    /// What people want to remember about it.
    #[serde(default)]
    pub description: Option<Text>,
    /// The guardrails that screen the requests of its keys.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub guardrails: BTreeSet<Name>,
}

/// A user as people write it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserSpec {
    /// Their identity: often a mail address.
    pub name: Name,
    /// The organisation they belong to, if any.
    #[serde(default)]
    pub organisation: Option<Name>,
    /// The team they belong to, if any.
    #[serde(default)]
    pub team: Option<Name>,
    /// What people want to remember about them.
    #[serde(default)]
    pub description: Option<Text>,
}

impl OrganisationSpec {
    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        guardrail::references(&self.guardrails)
    }
}

impl TeamSpec {
    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        self.organisation
            .iter()
            .cloned()
            .map(ObjectId::Organisation)
            .chain(guardrail::references(&self.guardrails))
    }
}

impl UserSpec {
    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        let organisation = self.organisation.iter().cloned().map(ObjectId::Organisation);
        organisation.chain(self.team.iter().cloned().map(ObjectId::Team))
    }

    /// Where the user belongs.
    pub(crate) fn place(&self) -> Owner {
        Owner { organisation: self.organisation.clone(), team: self.team.clone(), user: None }
    }
}
