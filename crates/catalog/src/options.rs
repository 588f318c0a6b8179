//! The settings that the released specs lack (docs/CONTRIBUTING.md#add-a-catalogue-field).
//!
//! People see them as fields of their object. The catalogue keeps them in a table beside the specs.

use crate::ObjectId;
use quorate_domain::{Name, Subject};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Options by their key, team, organisation or cluster.
pub type OptionTable = BTreeMap<Subject, Options>;

/// Options by their guardrail or MCP server.
pub type ServiceTable = BTreeMap<ObjectId, ServiceOptions>;

/// The options of an external guardrail or an MCP server. By default, all are unset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ServiceOptions {
    /// A label of your choice for the external service's region. A key with a `region` can use only services in
    /// that region.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<Name>,
    /// Whether the external service stores nothing of a call. A key with `zero_retention` requires this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zero_retention: Option<bool>,
}

/// The options of a key, a team, an organisation or the cluster. By default, all are unset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The settings that bound the cost of a request whose body does not show it.
    #[serde(skip_serializing_if = "is_default")]
    pub bounds: BoundOptions,
    /// Whether a node that has lost its quorum still serves the keys below. The nearest value of team,
    /// organisation and cluster applies to each key that is left at `closed`. See
    /// `docs/budgets.md#serve-without-a-quorum`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<WithoutQuorum>")]
    pub without_quorum: Option<QuorumMode>,
}

/// The treatment of a key's requests on a node whose lease has ended. Such a node has had no contact with a
/// majority for longer than the revocation bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WithoutQuorum {
    /// The node rejects the requests until it has a lease again.
    #[default]
    Closed,
    /// The node serves the requests only as far as its grants cover them, so amounts stay exact. It may admit
    /// the key for an unbounded time after a revocation.
    GrantOnly,
    /// The node serves the requests at any cost. Spending that no grant covers is overspend, which the node
    /// reports when it reaches a majority again. It may admit the key for an unbounded time after a
    /// revocation.
    Open,
}

/// The treatment of a key's requests on a node that has lost its quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum QuorumMode {
    /// The node rejects the requests, unless the key's team, organisation or cluster sets another mode.
    Closed,
    /// The node serves the requests as far as its grants cover them. It may admit a revoked key.
    GrantOnly,
    /// The node serves the requests at any cost, and reports the overspend later. It may admit a revoked key.
    Open,
    /// The node rejects the requests, whatever the key's tenants set.
    AlwaysClosed,
}

impl From<QuorumMode> for WithoutQuorum {
    fn from(mode: QuorumMode) -> Self {
        match mode {
            QuorumMode::Closed | QuorumMode::AlwaysClosed => Self::Closed,
            QuorumMode::GrantOnly => Self::GrantOnly,
            QuorumMode::Open => Self::Open,
        }
    }
}

/// The options under `bounds`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BoundOptions {
    /// What searches, code, image tools and documents reserve. With `estimate`, a budget can be exceeded. The
    /// nearest value of key, team, organisation and cluster applies, or else `strict`. Only an admin can
    /// loosen it. See `docs/bounds.md`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<BoundMode>,
}

/// The treatment of work whose cost has no useful bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum BoundMode {
    /// The request reserves its upper bound, and is rejected if it has none.
    #[default]
    Strict,
    /// The request reserves an estimate, and can take a budget past its limit.
    Estimate,
}

impl Options {
    /// Returns whether no option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

impl ServiceOptions {
    /// Returns whether no option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
