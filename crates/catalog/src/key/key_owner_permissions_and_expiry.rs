//! API keys: their owners, permissions and lifetimes.

use crate::{
    BoundPolicy, Creator, Digest, KeyClass, McpAccess, ObjectId, Role, Text, WithoutQuorum, guardrail,
};
use quorate_domain::{AddressRange, KeyId, LogTime, Name, Revision, Tags};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// A stored API key. The catalogue keeps only a digest of its secret.
///
/// A key is never deleted, so that its id is never reused and its past spending can still be attributed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    /// The key's id.
    pub id: KeyId,
    /// The key's role.
    pub role: Role,
    /// The key's settings.
    pub spec: KeySpec,
    /// Whether the key is active, being rotated or revoked.
    pub state: KeyState,
    /// The digest of the current secret.
    pub digest: Digest,
    /// The most permissive [`WithoutQuorum`] that the key has ever set or inherited. A partitioned node may
    /// still use an old version.
    pub loosest: WithoutQuorum,
    /// The revision that wrote this version.
    pub revision: Revision,
    /// When the key was created.
    pub created_at: LogTime,
    /// When this version was written.
    pub updated_at: LogTime,
}

/// The settings of an API key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
pub struct KeySpec {
    /// A name for display.
    pub label: Option<Text>,
    /// The tenants whose budgets the key spends.
    pub owner: Owner,
    /// The routes that the key may use.
    pub allowed_models: AllowedModels,
    /// The log time at which the key expires.
    pub expires_at: Option<LogTime>,
    /// How a node treats the key's requests when it cannot tell whether the key was revoked.
    pub without_quorum: WithoutQuorum,
    /// How a revocation affects the key's open streams.
    pub on_revocation: OnRevocation,
    /// The tags of all the key's requests.
    pub tags: Tags,
    /// The further tags that a request may add.
    pub request_tags: Tags,
    /// Whether each request must name its end user.
    pub end_user: EndUserPolicy,
    /// The providers to which the key may send any request, with the cluster's credentials.
    pub passthrough: BTreeSet<Name>,
    /// If set, the key may use only models in this region.
    pub region: Option<Name>,
    /// Whether the key may use only models that retain no request data.
    pub zero_retention: bool,
    /// The settings that bound the cost of a request whose body does not show it.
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
    /// The role that disabled it, or `scim` for the deactivation of its user. An update of the key keeps
    /// this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disabled_by: Option<Role>,
    /// The client addresses that may use the key. An empty set allows all.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub allowed_addresses: BTreeSet<AddressRange>,
    /// The scoped key or the person that created it. An update of the key keeps this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_by: Option<Box<Creator>>,
    /// The MCP servers and tools that the key may use, within its tenants' lists. `None` takes those lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mcp: Option<McpAccess>,
    /// The priority of the key's requests at a provider's limits.
    #[serde(skip_serializing_if = "KeyClass::is_interactive")]
    pub class: KeyClass,
}

/// Whether a request must name its end user.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EndUserPolicy {
    /// A request may name no end user. No end-user budget then applies to it.
    #[default]
    Optional,
    /// A request that names no end user is rejected.
    Required,
}

/// The effect of a revocation on a key's open streams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OnRevocation {
    /// The streams run to their end.
    #[default]
    FinishStreams,
    /// The streams end with an error within the revocation bound.
    CutStreams,
}

/// The tenants whose budgets a key spends, besides its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Owner {
    /// The organisation. If it is unset, that of the team or the user applies.
    pub organisation: Option<Name>,
    /// The team. If it is unset, the user's team applies.
    pub team: Option<Name>,
    /// The user.
    pub user: Option<Name>,
}

/// The routes that a key may use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AllowedModels {
    /// Every route, including those created later.
    #[default]
    All,
    /// Only these routes.
    Only(#[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")] BTreeSet<Name>),
}

/// The lifecycle state of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyState {
    /// Only the current secret is valid.
    Active,
    /// The previous secret is also valid, for a limited time.
    Rotating {
        /// The digest of the previous secret.
        old: Digest,
        /// The first instant at which the previous secret is invalid.
        until: LogTime,
    },
    /// The key is permanently invalid.
    Revoked {
        /// The time of the revocation.
        at: LogTime,
    },
}

/// A new API key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewKey {
    /// The random id that the proposer generated with [`crate::ApiKeyText::id_from_random`].
    pub id: KeyId,
    /// The key's role.
    pub role: Role,
    /// The key's settings.
    pub spec: KeySpec,
    /// The digest of the key's secret.
    pub digest: Digest,
}

impl NewKey {
    pub(crate) fn into_key(self, at: LogTime, revision: Revision) -> ApiKey {
        let Self { id, role, spec, digest } = self;
        let loosest = spec.without_quorum;
        let state = KeyState::Active;
        ApiKey { id, role, spec, state, digest, loosest, revision, created_at: at, updated_at: at }
    }
}

impl AllowedModels {
    /// Returns whether the route is allowed.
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
    /// Returns whether the key is revoked.
    #[must_use]
    pub const fn is_revoked(&self) -> bool {
        matches!(self.state, KeyState::Revoked { .. })
    }

    /// Returns whether the key has expired at `now`.
    #[must_use]
    pub fn has_expired_at(&self, now: LogTime) -> bool {
        self.spec.expires_at.is_some_and(|end| now >= end)
    }

    /// Returns whether the passing of time can invalidate the key or its previous secret.
    #[must_use]
    pub const fn can_expire(&self) -> bool {
        self.spec.expires_at.is_some() || matches!(self.state, KeyState::Rotating { .. })
    }

    /// Returns whether a partitioned node may still admit the key after its lease has ended.
    ///
    /// Every version of the key counts, not only the current one. This is false for keys of the admin API,
    /// because such a node cannot commit changes.
    #[must_use]
    pub fn may_serve_without_quorum(&self) -> bool {
        self.role == Role::Client && self.loosest != WithoutQuorum::Closed
    }

    /// Returns whether this is a usable admin key without an expiry time.
    pub(crate) fn is_permanent_admin(&self) -> bool {
        self.role == Role::Admin
            && !self.is_revoked()
            && self.spec.expires_at.is_none()
            && self.spec.disabled_by.is_none()
    }

    /// Returns whether the digest belongs to a secret that is valid at `now`. A mismatch takes as long as a
    /// match.
    pub(crate) fn matches_digest(&self, digest: Digest, now: LogTime) -> bool {
        let current = self.digest == digest;
        let before = match self.state {
            KeyState::Rotating { old, until } => (old == digest) & (now < until),
            KeyState::Active | KeyState::Revoked { .. } => false,
        };
        current | before
    }

    /// Returns the creator whose loss of access also stops this key. Client keys and keys that an admin
    /// created have none.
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
        self.owner
            .references()
            .chain(routes)
            .chain(providers)
            .chain(guardrail::references(&self.guardrails))
            .chain(McpAccess::references(self.mcp.as_ref()))
    }
}

impl Role {
    /// Checks that a key's owner gives the role exactly one scope.
    ///
    /// # Errors
    /// The message names the requirement that the key does not meet.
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
