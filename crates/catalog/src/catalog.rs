//! The [`Catalog`] and its accessors. The child modules add lookups and checks.

pub(crate) mod applicable_budget_subjects;
pub(crate) mod authenticate;
pub(crate) mod backfill_tenant_identity_tables;
pub(crate) mod check_cache_purged;
pub(crate) mod check_invariants;
mod check_invitations;
mod check_receivers;
mod check_references;
mod declarations;
pub(crate) mod delegation;
mod erase;
mod find_user_by_login_or_scim_id;
mod indirectly_disabled_keys;
mod inherited_options;
pub(crate) mod kind_rules;
pub(crate) mod kinds;
mod learned_routes;
pub(crate) mod litellm_key_lookup;
mod loaded_prices;
mod members;
pub(crate) mod owner_tenants_and_limits;
pub(crate) mod seal_provider_object_ids;
mod service_options;

use crate::learning::LearningTable;
use crate::learning::details::LearningDetailTable;
use crate::options::{ObjectOptionTable, OptionTable};
use crate::tables::agent_logins::AgentLogins;
use crate::tables::child_keys::ChildKeys;
use crate::tables::erasures::ErasureTable;
use crate::tables::file_state::FileState;
use crate::tables::keys_by_id_and_user::KeyTable;
use crate::tables::price_table::PriceTable;
use crate::versioned_object::Table;
use crate::{
    AccessTables, ApiKey, ContentTables, Digest, Guardrail, McpServer, McpTables, Model, ModelSpec,
    Organisation, OrganisationSpec, Pepper, Prompt, Provider, ProviderSpec, Receiver, ReceiverSpec, Route,
    RouteSpec, Team, TeamSpec, TenancyTables, User, UserSpec,
};
use quorate_domain::{ClusterId, KeyId, LogTime, Name, Revision, Secret};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// All replicated configuration. A clone shares every object with the original.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalog {
    pub(crate) foundation: Option<Foundation>,
    pub(crate) revision: Revision,
    pub(crate) providers: Table<ProviderSpec>,
    pub(crate) models: Table<ModelSpec>,
    pub(crate) routes: Table<RouteSpec>,
    pub(crate) organisations: Table<OrganisationSpec>,
    pub(crate) teams: Table<TeamSpec>,
    pub(crate) users: Table<UserSpec>,
    pub(crate) keys: KeyTable,
    #[serde(skip)]
    pub(crate) content: ContentTables,
    #[serde(skip)]
    pub(crate) access: AccessTables,
    #[serde(skip)]
    pub(crate) tenancy: Option<TenancyTables>,
    #[serde(skip)]
    pub(crate) receivers: Table<ReceiverSpec>,
    #[serde(skip)]
    pub(crate) mcp: McpTables,
    #[serde(skip)]
    pub(crate) learning: LearningTable,
    #[serde(skip)]
    pub(crate) learning_details: LearningDetailTable,
    #[serde(skip)]
    pub(crate) options: Arc<OptionTable>,
    #[serde(skip)]
    pub(crate) services: ObjectOptionTable,
    #[serde(skip)]
    pub(crate) files: FileState,
    #[serde(skip)]
    pub(crate) prices: Arc<PriceTable>,
    #[serde(skip)]
    pub(crate) children: ChildKeys,
    #[serde(skip)]
    pub(crate) erasures: ErasureTable,
    #[serde(skip)]
    pub(crate) agent_logins: AgentLogins,
}

/// The identity and the secret that a cluster was created with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Foundation {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The time at which the cluster was created.
    pub at: LogTime,
    pub(crate) pepper: Pepper,
}

impl Catalog {
    /// Returns a function that yields a copy of the catalogue as it is now. The keys are copied only by that
    /// function, which needs no lock.
    pub fn deferred_copy(&self) -> impl FnOnce() -> Self + Send + Sync + use<> {
        let (keys, children) = (self.keys.shared.clone(), self.children.clone());
        let rest = self.without_keys();
        move || Self { keys: keys.into(), children, ..rest }
    }

    /// Returns a copy that has no keys, and so is cheap to make. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn without_keys(&self) -> Self {
        Self {
            keys: KeyTable::default(),
            children: ChildKeys::default(),
            revision: self.revision,
            foundation: self.foundation.clone(),
            providers: self.providers.clone(),
            models: self.models.clone(),
            routes: self.routes.clone(),
            organisations: self.organisations.clone(),
            teams: self.teams.clone(),
            users: self.users.clone(),
            content: self.content.clone(),
            access: self.access.clone(),
            tenancy: self.tenancy.clone(),
            receivers: self.receivers.clone(),
            mcp: self.mcp.clone(),
            learning: self.learning.clone(),
            learning_details: self.learning_details.clone(),
            options: Arc::clone(&self.options),
            services: self.services.clone(),
            files: self.files.clone(),
            erasures: Arc::clone(&self.erasures),
            agent_logins: self.agent_logins.clone(),
            prices: Arc::clone(&self.prices),
        }
    }

    /// Returns the cluster's identity, or `None` before the cluster is founded.
    #[must_use]
    pub const fn foundation(&self) -> Option<&Foundation> {
        self.foundation.as_ref()
    }

    /// Returns the revision of the latest change.
    #[must_use]
    pub const fn revision(&self) -> Revision {
        self.revision
    }

    /// Returns the digest of a key's secret, or `None` before the cluster is founded.
    #[must_use]
    pub fn digest(&self, text: &str) -> Option<Digest> {
        self.foundation.as_ref().map(|foundation| foundation.pepper.digest(text))
    }

    /// Returns the hash key from which nodes derive shared ids for provider credentials, or `None` before the
    /// cluster is founded.
    #[must_use]
    pub fn credential_key(&self) -> Option<Secret<[u8; 16]>> {
        self.foundation.as_ref().map(|foundation| Secret::new(foundation.pepper.mac(b"credential", &[])))
    }

    /// Returns the provider with this name.
    #[must_use]
    pub fn provider(&self, name: &str) -> Option<Arc<Provider>> {
        self.providers.get(name).cloned()
    }

    /// Returns the model with this name.
    #[must_use]
    pub fn model(&self, name: &str) -> Option<Arc<Model>> {
        self.models.get(name).cloned()
    }

    /// Returns the route with exactly this name.
    #[must_use]
    pub fn route(&self, name: &str) -> Option<Arc<Route>> {
        self.routes.get(name).cloned()
    }

    /// Returns whether any model of a route is at this provider.
    #[must_use]
    pub fn route_reaches(&self, route: &RouteSpec, provider: &Name) -> bool {
        route.models().filter_map(|name| self.models.get(name)).any(|model| model.spec.provider == *provider)
    }

    /// Returns the route for a requested model name: the route of that name, or else the longest matching
    /// prefix route.
    #[must_use]
    pub fn route_for(&self, name: &str) -> Option<Arc<Route>> {
        let of_prefix = || {
            let ends = (1..=name.len().min(Name::LENGTH_MAX)).rev();
            let mut routes = ends.filter_map(|end| self.routes.get(name.get(..end)?));
            routes.find(|route| route.spec.prefix).or_else(|| self.routes.get(Name::CATCH_ALL_ROUTE))
        };
        let route = self.routes.get(name).or_else(of_prefix);
        route.filter(|route| route.spec.without_prefix(name).is_some()).cloned()
    }

    /// Returns the organisation with this name.
    #[must_use]
    pub fn organisation(&self, name: &str) -> Option<Arc<Organisation>> {
        self.organisations.get(name).cloned()
    }

    /// Returns the team with this name.
    #[must_use]
    pub fn team(&self, name: &str) -> Option<Arc<Team>> {
        self.teams.get(name).cloned()
    }

    /// Returns the user with this name.
    #[must_use]
    pub fn user(&self, name: &str) -> Option<Arc<User>> {
        self.users.get(name).cloned()
    }

    /// Returns the key with this id, even if it is revoked.
    #[must_use]
    pub fn key(&self, id: KeyId) -> Option<Arc<ApiKey>> {
        self.keys.get(&id).cloned()
    }

    /// Returns all providers, by name.
    #[must_use]
    pub const fn providers(&self) -> &BTreeMap<Name, Arc<Provider>> {
        &self.providers
    }

    /// Returns all models, by name.
    #[must_use]
    pub const fn models(&self) -> &BTreeMap<Name, Arc<Model>> {
        &self.models
    }

    /// Returns all routes, by name.
    #[must_use]
    pub const fn routes(&self) -> &BTreeMap<Name, Arc<Route>> {
        &self.routes
    }

    /// Returns all organisations, by name.
    #[must_use]
    pub const fn organisations(&self) -> &BTreeMap<Name, Arc<Organisation>> {
        &self.organisations
    }

    /// Returns all teams, by name.
    #[must_use]
    pub const fn teams(&self) -> &BTreeMap<Name, Arc<Team>> {
        &self.teams
    }

    /// Returns all users, by name.
    #[must_use]
    pub const fn users(&self) -> &BTreeMap<Name, Arc<User>> {
        &self.users
    }

    /// Returns all keys by id, including revoked ones.
    #[must_use]
    pub const fn keys(&self) -> &BTreeMap<KeyId, Arc<ApiKey>> {
        &self.keys.by_id
    }

    /// Returns the keys that name a user, including revoked ones.
    pub fn keys_of_user<'a>(&'a self, user: &Name) -> impl Iterator<Item = &'a Arc<ApiKey>> + use<'a> {
        self.keys.of_user(user)
    }

    /// Returns all guardrails, by name.
    #[must_use]
    pub const fn guardrails(&self) -> &BTreeMap<Name, Arc<Guardrail>> {
        &self.content.guardrails
    }

    /// Returns all prompts, by name.
    #[must_use]
    pub const fn prompts(&self) -> &BTreeMap<Name, Arc<Prompt>> {
        &self.content.prompts
    }

    /// Returns all alert receivers, by name. They need cluster level 4.
    #[must_use]
    pub const fn receivers(&self) -> &BTreeMap<Name, Arc<Receiver>> {
        &self.receivers
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_receivers(self, receivers: BTreeMap<Name, Arc<Receiver>>) -> Self {
        Self { receivers, ..self }
    }

    /// Returns all MCP servers, by name.
    #[must_use]
    pub const fn mcp_servers(&self) -> &BTreeMap<Name, Arc<McpServer>> {
        &self.mcp.servers
    }

    /// Returns the tables of MCP.
    #[must_use]
    pub const fn mcp(&self) -> &McpTables {
        &self.mcp
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_mcp_tables(self, mcp: McpTables) -> Self {
        Self { mcp, ..self }
    }

    /// Returns the tables that the catalogue's own serialised form leaves out.
    #[must_use]
    pub const fn content_tables(&self) -> &ContentTables {
        &self.content
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_content_tables(self, content: ContentTables) -> Self {
        Self { content, ..self }
    }

    /// Returns the tables of accounts, groups and logins.
    #[must_use]
    pub const fn access(&self) -> &AccessTables {
        &self.access
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_access_tables(self, access: AccessTables) -> Self {
        Self { access, ..self }
    }

    /// Returns the logins of agents. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub const fn agent_logins(&self) -> &AgentLogins {
        &self.agent_logins
    }

    /// Completes a catalogue that was read from a snapshot. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn with_agent_logins(self, agent_logins: AgentLogins) -> Self {
        Self { agent_logins, ..self }
    }

    /// Returns the tables of level 4, or `None` below that level.
    #[must_use]
    pub const fn tenancy(&self) -> Option<&TenancyTables> {
        self.tenancy.as_ref()
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_tenancy_tables(self, tenancy: Option<TenancyTables>) -> Self {
        Self { tenancy, ..self }
    }
}
