//! A client key as a configuration file declares it.

use crate::budgets::parse_definition::NewBudget;
use crate::catalog::key_request_bodies::parse_expiry;
use quorate_catalog::internal::{QuorumMode, add_options_to_schema};
use quorate_catalog::{
    AllowedModels, BoundPolicy, Catalog, Digest, EndUserPolicy, KeyClass, KeySpec, MalformedKey, McpAccess,
    OnRevocation, Owner, Role, Text, WithoutQuorum,
};
use quorate_domain::{AddressRange, KeyId, Name, Subject, Tags};
use quorate_ledger::BudgetSpec;
use schemars::JsonSchema;
use serde::Deserialize;
use std::fmt;

/// A virtual key for clients. Each has a `secret`, a `sha256` or an `id`. See `docs/budgets.md`, and
/// `docs/bounds.md` for the settings under `bounds`.
#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(transform = add_options_to_schema)]
pub struct KeyEntry {
    /// A name for the key that is shown to people.
    pub label: String,
    /// The key's secret: one from `quorate key mint`, or one that starts with `sk-`. A file must refer to it
    /// as `${env:NAME}` or `${file:PATH}`, and a literal secret there is rejected. It is required unless
    /// `sha256` or `id` is set.
    // In a request to the admin API, this is the secret itself.
    pub secret: String,
    /// LiteLLM's hash of an `sk-` key, in place of `secret`. See `docs/litellm.md`.
    pub sha256: Option<String>,
    /// The id of an existing key, in place of `secret`. Beside a new `secret`, it names the key to rotate.
    pub id: Option<u64>,
    /// The organisation that owns the key. The key spends the budgets of its user, team and organisation.
    pub organisation: Option<Name>,
    /// The team that owns the key. The key spends the team's budgets.
    pub team: Option<Name>,
    /// The user that owns the key. The key spends the user's budgets.
    pub user: Option<Name>,
    /// The routes that the key may use. By default, it may use all routes.
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    #[schemars(with = "Option<Vec<quorate_domain::RouteName>>")]
    pub allowed_models: Option<Vec<Name>>,
    /// The time at which the key stops working. By default, it does not expire.
    pub expires_at: Option<String>,
    /// Whether the key is disabled. If the file never sets this, an existing key stays enabled or disabled.
    pub disabled: Option<bool>,
    /// Whether a node that has lost its quorum still serves the key. With `grant_only`, it serves as far as its
    /// grants cover, and with `open` it may overspend. `closed` takes the mode of the key's team, organisation
    /// or cluster, if they set one, and `always_closed` does not. See
    /// `docs/budgets.md#serve-without-a-quorum`.
    #[schemars(with = "QuorumMode")]
    pub without_quorum: WithoutQuorum,
    /// How revoking the key affects its open streams. With `finish_streams`, they run to their end. With
    /// `cut_streams`, they end with an error.
    pub on_revocation: OnRevocation,
    /// The tags of all the key's requests. The budgets of the subject `tag:NAME` apply to requests with that
    /// tag.
    pub tags: Tags,
    /// The tags that a request may add in the header `x-quorate-tags`.
    pub request_tags: Tags,
    /// Whether naming an end user is `optional` or `required` for each request.
    pub end_user: EndUserPolicy,
    /// The providers to which the key may send any request, with your credentials.
    pub passthrough: Vec<Name>,
    /// Limits the key to models with this `region`.
    pub region: Option<Name>,
    /// Whether the key may use only models with `zero_retention`. The bodies of its requests are then never
    /// recorded.
    pub zero_retention: bool,
    /// The settings that bound the cost of a request whose body does not show it. See `docs/bounds.md`.
    pub bounds: BoundPolicy,
    /// Whether the bodies of the key's requests and responses are recorded. See `docs/records.md#bodies`.
    pub record_bodies: bool,
    /// The guardrails that screen all of the key's requests. See `docs/guardrails.md`.
    pub guardrails: Vec<Name>,
    /// The only client addresses and ranges from which the key works. An empty list allows all addresses. See
    /// `docs/tenants.md#limit-a-key-to-addresses`.
    pub allowed_addresses: Vec<AddressRange>,
    /// The only MCP servers and tools that the key may use, as `SERVER` or `SERVER/TOOL`. By default it gets those
    /// of its team and organisation. See `docs/mcp.md#access`.
    pub mcp: Option<McpAccess>,
    /// The priority at a provider's limits: `interactive` or `background`. See `docs/routing.md#background-keys`.
    pub class: KeyClass,
    /// The key's own limits. Each is a text such as `"$50/month"`, or a table like those of `[[budgets]]`
    /// without `subject` and `end_users_max`.
    pub budgets: Vec<NewBudget>,
}

/// An entry in the terms of one cluster.
#[derive(Debug)]
pub struct ResolvedKey {
    /// Its id.
    pub id: KeyId,
    /// The digest of its secret, unless the entry has only an id.
    pub digest: Option<Digest>,
    /// Its settings.
    pub spec: KeySpec,
    /// Its own limits.
    pub budgets: Vec<BudgetSpec>,
}

impl KeyEntry {
    /// Validates an entry whose `secret` is the key itself.
    ///
    /// # Errors
    /// The message starts with the invalid field.
    pub fn resolve(&self, catalog: &Catalog) -> Result<ResolvedKey, String> {
        let with_digest = |(id, digest)| (id, Some(digest));
        let (id, digest) = match (self.secret.trim(), &self.sha256, self.id) {
            ("", None, Some(id)) => (KeyId::new(id), None),
            ("", Some(hash), _) => {
                with_digest(catalog.identify_hash(hash).ok_or("sha256: must be 64 hexadecimal digits")?)
            }
            (text, None, _) if !text.is_empty() => {
                with_digest(catalog.identify(text).ok_or_else(|| format!("secret: {MalformedKey}"))?)
            }
            _ => return Err("secret: give either secret or sha256, or the id of an existing key".to_owned()),
        };
        let budgets: Result<_, _> =
            self.budgets.iter().map(|budget| budget.spec_for(Subject::Key(id))).collect();
        Ok(ResolvedKey {
            id,
            digest,
            spec: self.spec()?,
            budgets: budgets.map_err(|cause| format!("budgets: {cause}"))?,
        })
    }

    pub(super) fn spec(&self) -> Result<KeySpec, String> {
        let label = (!self.label.is_empty()).then(|| Text::parse(&self.label)).transpose();
        let only = |routes: &Vec<Name>| AllowedModels::Only(routes.iter().cloned().collect());
        Ok(KeySpec {
            label: label.map_err(|cause| format!("label: {cause}"))?,
            owner: Owner {
                organisation: self.organisation.clone(),
                team: self.team.clone(),
                user: self.user.clone(),
            },
            allowed_models: self.allowed_models.as_ref().map_or(AllowedModels::All, only),
            expires_at: self.expires_at.as_deref().map(parse_expiry).transpose()?,
            without_quorum: self.without_quorum,
            on_revocation: self.on_revocation,
            tags: self.tags.clone(),
            request_tags: self.request_tags.clone(),
            end_user: self.end_user,
            passthrough: self.passthrough.iter().cloned().collect(),
            region: self.region.clone(),
            zero_retention: self.zero_retention,
            bounds: self.bounds,
            record_bodies: self.record_bodies,
            guardrails: self.guardrails.iter().cloned().collect(),
            read_bodies: false,
            disabled_by: (self.disabled == Some(true)).then_some(Role::Admin),
            allowed_addresses: self.allowed_addresses.iter().copied().collect(),
            mcp: self.mcp.clone(),
            class: self.class,
            created_by: None,
        })
    }
}

impl fmt::Debug for KeyEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyEntry").field("label", &self.label).finish_non_exhaustive()
    }
}
