//! The settings that the released specs lack (docs/CONTRIBUTING.md#add-a-catalogue-field).
//!
//! People see them as fields of their object. The catalogue keeps them in a table beside the specs.

pub(crate) mod provider_proxy;

use crate::{BaseUrl, EntraAuth, ObjectId, Text};
use provider_proxy::ProviderProxy;
use quorate_domain::{Name, Span, Subject};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Options by their key, team, organisation or cluster.
pub type OptionTable = BTreeMap<Subject, Options>;

/// Options by their provider, model, guardrail, MCP server or receiver.
pub type ObjectOptionTable = BTreeMap<ObjectId, ObjectOptions>;

/// The options of an object that is no subject of budgets. Each kind has only some of them. By default, all
/// are unset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ObjectOptions {
    /// A label of your choice for the external service's region. A key with a `region` can use only services in
    /// that region.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<Name>,
    /// Whether the external service stores nothing of a call. A key with `zero_retention` requires this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zero_retention: Option<bool>,
    /// The vendor's name of the model behind a local name, such as `gpt-4o` for a deployment at Azure. The model
    /// gets its prices, limits, request rules, tokenizer and its name on a bill from it. Write `VENDOR/NAME` for
    /// another vendor's entry. See `docs/models.md#deployments-with-local-names`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base_model: Option<Text>,
    /// The proxy for this provider and its token services, in place of the node's: a URL such as
    /// `http://proxy:3128`, or `direct` for none. A URL with a password must come from `${env:NAME}` or
    /// `${file:/path}`. See `docs/providers.md#proxies-and-private-authorities`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub proxy: Option<ProviderProxy>,
    /// For a receiver of the cluster with `smtp`: logs in with OAuth. With `{ entra = { … } }`, `smtp.password`
    /// is the application's secret. With `"google"`, it is the content of a credential file. See
    /// `docs/alerts.md#email-with-oauth`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub smtp_oauth: Option<SmtpOauth>,
    /// Whether each request tells the MCP server its caller's user, team, organisation and key id, in headers. See
    /// `docs/mcp.md#tell-a-server-who-calls`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub send_caller: Option<bool>,
    /// Whether the guardrail's service gets only the messages of a request that it has not passed before. It then
    /// judges them without the rest of the conversation. See `docs/guardrails.md#earlier-turns`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only_new_messages: Option<bool>,
}

/// The service that issues a mail server's tokens. It is written as `"google"` or `{"entra": {}}`.
// It has no URL, because a changed URL would carry the stored secret to another host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SmtpOauth {
    /// Gets tokens for Gmail, as a user with a refresh token or as a service account with delegation.
    Google,
    /// Gets tokens for Microsoft 365, as an application. The default scope is that of Exchange Online.
    Entra(EntraAuth),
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
    /// Whether a client key may make child keys, which have a budget of their own and also spend its budgets. The
    /// nearest value of key, team, organisation and cluster applies, or else `false`. See `docs/delegation.md`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delegate: Option<bool>,
    /// The addresses from which the leader loads prices on a schedule. By default, nothing is loaded. See
    /// `docs/prices.md#load-prices-on-a-schedule`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub price_source: Option<PriceSource>,
}

/// A schedule for loading price files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PriceSource {
    /// From 1 to 4 URLs of price files. Where the files disagree, the higher price counts.
    #[schemars(with = "Vec<String>")]
    pub urls: Vec<BaseUrl>,
    /// The time between two loads, which is at least a second. The default is six hours.
    #[serde(default, rename = "interval_ms", skip_serializing_if = "Option::is_none")]
    pub interval: Option<Span>,
}

impl PriceSource {
    const URLS_MAX: usize = 4;
    const INTERVAL_MIN: Span = Span::from_millis(1_000);
    const INTERVAL_DEFAULT: Span = Span::from_millis(6 * 60 * 60 * 1_000);

    /// Returns the time between two loads.
    #[must_use]
    pub fn interval(&self) -> Span {
        self.interval.unwrap_or(Self::INTERVAL_DEFAULT)
    }

    /// Checks the number of URLs and the interval.
    ///
    /// # Errors
    /// The message begins with the field.
    pub fn check(&self) -> Result<(), String> {
        if !(1..=Self::URLS_MAX).contains(&self.urls.len()) {
            return Err(format!("price_source.urls: write from 1 to {} URLs", Self::URLS_MAX));
        }
        if self.interval() < Self::INTERVAL_MIN {
            return Err("price_source.interval_ms: must be at least a second".to_owned());
        }
        Ok(())
    }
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

impl ObjectOptions {
    /// Returns whether no option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
