//! API keys: whose they are, what they open, and for how long.

use crate::{BoundPolicy, Creator, Digest, ObjectId, Role, Text, guardrail};
use quorate_domain::{AddressRange, KeyId, LogTime, Name, Revision, Tags};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// An API key as the catalogue keeps it: its secret is known by digest only. A key is never deleted, so that its
/// id is never given again and what it spent keeps its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    /// Its identity.
    pub id: KeyId,
    /// What it is for.
    pub role: Role,
    /// What people wrote.
    pub spec: KeySpec,
    /// Where it is in its life.
    pub state: KeyState,
    /// The digest of the text that is valid now.
    pub digest: Digest,
    /// The most that any of its versions let nodes do without a quorum: one that is cut off may go by an old version.
    pub loosest: WithoutQuorum,
    /// The change that wrote this version.
    pub revision: Revision,
    /// When the key was created.
    pub created_at: LogTime,
    /// When this version was written.
    pub updated_at: LogTime,
}

/// What people decide about a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
pub struct KeySpec {
    /// What people call it.
    pub label: Option<Text>,
    /// Whose budgets it spends.
    pub owner: Owner,
    /// Which routes it may use.
    pub allowed_models: AllowedModels,
    /// When it ceases to be valid, in milliseconds of log time.
    pub expires_at: Option<LogTime>,
    /// What becomes of its requests on a node that does not know whether it was revoked.
    pub without_quorum: WithoutQuorum,
    /// What becomes of its open streams when it is revoked.
    pub on_revocation: OnRevocation,
    /// Tags that all its requests bear.
    pub tags: Tags,
    /// Tags that its requests may give themselves, besides.
    pub request_tags: Tags,
    /// Whether its requests must say whose they are in the end.
    pub end_user: EndUserPolicy,
    /// Providers that it may ask whatever it likes, with this cluster's credentials.
    pub passthrough: BTreeSet<Name>,
    /// The only region whose models may have its requests.
    pub region: Option<Name>,
    /// Whether only models may have its requests that keep nothing.
    pub zero_retention: bool,
    /// How its requests are bounded where they do not show what they can cost.
    #[serde(skip_serializing_if = "BoundPolicy::is_default")]
    pub bounds: BoundPolicy,
    /// Whether the bodies of its requests and responses are recorded. `zero_retention` overrides it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub record_bodies: bool,
    /// The guardrails that screen the requests of the key.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub guardrails: BTreeSet<Name>,
    /// Whether its role may also read the bodies of requests.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub read_bodies: bool,
    /// The role that disabled it, or `scim` for the deactivation of its user. An update of the key keeps this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disabled_by: Option<Role>,
    /// The client addresses from which it works. If there are none, it works from all.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub allowed_addresses: BTreeSet<AddressRange>,
    /// The scoped key or the person that created it. An update of the key keeps this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_by: Option<Box<Creator>>,
}

/// Whether requests must name the end user they are for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EndUserPolicy {
    /// Those that name none are limited by no budget of end users.
    #[default]
    Optional,
    /// Those that name none are refused.
    Required,
}

/// What becomes of a key's requests on a node whose lease has ended: one that has not heard from a majority for longer
/// than the revocation bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WithoutQuorum {
    /// They are refused until the node knows.
    #[default]
    Closed,
    /// They go on as far as grants cover them, and no further: the amounts stay exact. There is no bound on how long the
    /// key is admitted after its revocation.
    GrantOnly,
    /// They go on, whatever it costs: what no grant covers is *overspent*, and told when a majority is reached again. There is
    /// no bound on how long the key is admitted after its revocation either.
    Open,
}

/// What becomes of a key's open streams when it is revoked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OnRevocation {
    /// They go on to their end.
    #[default]
    FinishStreams,
    /// They end with an error within the revocation bound.
    CutStreams,
}

/// The tenants whose budgets a key spends, besides its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Owner {
    /// The organisation; else the one of the team or the user.
    pub organisation: Option<Name>,
    /// The team; else the one of the user.
    pub team: Option<Name>,
    /// The user.
    pub user: Option<Name>,
}

/// Which routes a key may use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AllowedModels {
    /// Every route, those of the future too.
    #[default]
    All,
    /// These routes and no other.
    Only(BTreeSet<Name>),
}

/// Where a key is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyState {
    /// One text opens it.
    Active,
    /// The text before opens it as well, for a while.
    Rotating {
        /// The digest of the text before.
        old: Digest,
        /// The first instant at which the text before is no longer valid.
        until: LogTime,
    },
    /// Nothing opens it any more, for ever.
    Revoked {
        /// Since when.
        at: LogTime,
    },
}

/// A new API key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewKey {
    /// Its id, drawn by the proposer ([`crate::ApiKeyText::draw_id`]).
    pub id: KeyId,
    /// What it is for.
    pub role: Role,
    /// What people decide about it.
    pub spec: KeySpec,
    /// The digest of its text.
    pub digest: Digest,
}

impl AllowedModels {
    /// Whether the route may be used.
    #[must_use]
    pub fn contains(&self, route: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(routes) => routes.contains(route),
        }
    }

    fn listed(&self) -> impl Iterator<Item = &Name> {
        let listed = match self {
            Self::All => None,
            Self::Only(routes) => Some(routes),
        };
        listed.into_iter().flatten()
    }
}

impl Owner {
    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        let organisation = self.organisation.iter().cloned().map(ObjectId::Organisation);
        let team = self.team.iter().cloned().map(ObjectId::Team);
        organisation.chain(team).chain(self.user.iter().cloned().map(ObjectId::User))
    }
}

impl ApiKey {
    /// Whether the key was revoked.
    #[must_use]
    pub const fn is_revoked(&self) -> bool {
        matches!(self.state, KeyState::Revoked { .. })
    }

    /// Whether the key's own time is over.
    #[must_use]
    pub fn has_expired_at(&self, now: LogTime) -> bool {
        self.spec.expires_at.is_some_and(|end| now >= end)
    }

    /// Whether time alone can end it, or one of the texts that open it.
    #[must_use]
    pub const fn ends_by_itself(&self) -> bool {
        self.spec.expires_at.is_some() || matches!(self.state, KeyState::Rotating { .. })
    }

    /// Whether a node that is cut off may go on admitting it, whatever it says now, when its lease has ended. An admin key changes nothing there.
    #[must_use]
    pub fn may_go_on_without_quorum(&self) -> bool {
        self.role == Role::Client && self.loosest != WithoutQuorum::Closed
    }

    /// An admin key that nothing but a revocation ends.
    pub(crate) fn is_lasting_admin(&self) -> bool {
        self.role == Role::Admin
            && !self.is_revoked()
            && self.spec.expires_at.is_none()
            && self.spec.disabled_by.is_none()
    }

    /// Whether the digest is that of a text that opens the key. Takes as long for a wrong one as for a right one.
    pub(crate) fn is_opened_by(&self, digest: Digest, now: LogTime) -> bool {
        let current = self.digest == digest;
        let before = match self.state {
            KeyState::Rotating { old, until } => (old == digest) & (now < until),
            KeyState::Active | KeyState::Revoked { .. } => false,
        };
        current | before
    }

    /// Returns the creator whose end also ends this key. Client keys, and the keys that an admin made, have none.
    #[must_use]
    pub fn depends_on(&self) -> Option<&Creator> {
        self.spec.created_by.as_deref().filter(|it| self.role != Role::Client && it.role.is_delegated())
    }
}

impl KeySpec {
    /// Returns these settings with the fields that an update of a key keeps.
    #[must_use]
    pub fn replacing(self, old: &Self) -> Self {
        Self { disabled_by: old.disabled_by, created_by: old.created_by.clone(), ..self }
    }

    /// Returns whether the key works from a client's address. An unknown address is in no range.
    #[must_use]
    pub fn allows_address(&self, address: Option<IpAddr>) -> bool {
        self.allowed_addresses.is_empty()
            || address.is_some_and(|address| self.allowed_addresses.iter().any(|it| it.contains(address)))
    }

    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        let routes = self.allowed_models.listed().cloned().map(ObjectId::Route);
        let providers = self.passthrough.iter().cloned().map(ObjectId::Provider);
        self.owner.references().chain(routes).chain(providers).chain(guardrail::references(&self.guardrails))
    }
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
}
