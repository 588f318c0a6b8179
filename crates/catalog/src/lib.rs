//! The replicated configuration: providers, models, routes, tenants, API keys, guardrails, prompts and
//! accounts.
//!
//! The crate is pure: [`Catalog::apply`] takes a [`Command`] and returns an [`Outcome`]. It uses no I/O,
//! clock or randomness, so the proposer of a command supplies any random bytes. A rejection is an outcome
//! too, and leaves the catalogue unchanged.
//!
//! Start with [`Catalog`], then read [`Change`]. [`Catalog::validate`] lists the invariants.

mod apply;
mod capability_region_retention_check;
mod catalog;
mod cluster_level_constants;
mod command;
mod command_outcome;
mod credential_encryption;
mod deprecated_rust_aliases;
mod guardrail;
#[doc(hidden)]
pub mod internal;
mod key;
pub mod learning;
mod mcp;
mod model;
mod options;
mod options_as_fields;
mod organisation_team_and_user_specs;
mod parameters;
mod price;
mod prompt;
mod provider;
mod receiver;
mod route;
pub mod stored;
mod tables;
mod validated_values;
mod versioned_object;

#[cfg(test)]
mod test_fixtures;

pub use apply::{BudgetTransfer, BudgetTransfers};
pub use capability_region_retention_check::{ModelRequirements, UnmetRequirement};
pub use catalog::applicable_budget_subjects::{Attribution, EndUser};
pub use catalog::authenticate::AuthenticationFailure;
pub use catalog::backfill_tenant_identity_tables::{Departures, PastChange};
pub use catalog::check_cache_purged::CacheOrigin;
pub use catalog::check_invariants::BrokenInvariant;
pub use catalog::litellm_key_lookup::imported_key_hash;
pub use catalog::owner_tenants_and_limits::Tenants;
pub use catalog::seal_provider_object_ids::{StoredObjectKind, StoredObjectRef};
pub use catalog::{Catalog, Foundation};
pub use command::account_and_login_change::AccessChange;
pub use command::expected_revision::Expected;
pub use command::{Actor, Apply, Change, Command, Founding};
pub use command_outcome::{Outcome, Rejection};
pub use credential_encryption::{EncryptionKey, Keyring, KeyringError};
pub use guardrail::{AppliesTo, Guardrail, GuardrailAction, GuardrailKind, GuardrailSpec};
pub use key::class::KeyClass;
pub use key::creator::{Creator, CreatorId};
pub use key::key_owner_permissions_and_expiry::{
    AllowedModels, ApiKey, EndUserPolicy, KeySpec, KeyState, NewKey, OnRevocation, Owner,
};
pub use key::peppered_digest::{Digest, Pepper};
pub use key::request_cost_bound_settings::{Allowance, BoundPolicy, UnknownFields};
pub use key::role::Role;
pub use key::secret_text_format::{ApiKeyText, MalformedKey};
pub use mcp::access_list::{McpAccess, ServerAccess};
pub use mcp::pins_and_grants::{
    McpEdit, McpTables, OAuthGrant, OAuthGrants, ToolDefinition, ToolDefinitions, ToolPins,
};
pub use mcp::server::{McpOAuth, McpServer, McpServerSpec, McpTimeouts, OAuthGrantType};
pub use model::ability::Ability;
pub use model::price_list_entry::{Completion, Date, DateError, Listing, PriceChange, RequiredField};
pub use model::{
    CooldownPolicy, MediaTokensMax, Model, ModelSpec, OutputLimitParameter, PromptOverhead, Tokenizer,
    UnlistedModels,
};
pub use options::{BoundMode, WithoutQuorum};
pub use organisation_team_and_user_specs::{Organisation, OrganisationSpec, Team, TeamSpec, User, UserSpec};
pub use parameters::Parameters;
pub use price::{
    BillableUsage, ContextTier, ContextTiers, ContextTiersError, MissingRate, MissingRates, Multiplier,
    MultiplierError, Priced, Prices, RegionPrices, ServiceTierPrice, ServiceTierPrices, TokenClass, ToolFees,
    UsageLimits,
};
pub use prompt::template::{Segment, Template, TemplateError};
pub use prompt::{
    Prompt, PromptDraft, PromptEdit, PromptLabel, PromptMessage, PromptRole, PromptSpec, PromptVersion,
    Weights,
};
pub use provider::base_url::{BaseUrl, BaseUrlError};
pub use provider::cloud_auth_settings::{Auth, AwsAuth, AwsName, AwsNameError, AwsRole, EntraAuth};
pub use provider::credential::{Credential, CredentialError, Reference};
pub use provider::credential_pool::{CredentialPool, CredentialPoolError};
pub use provider::health_check_settings::{CheckPath, CheckPathError, HealthCheck};
pub use provider::media_host::{MediaHost, MediaHostError};
pub use provider::passthrough_paths::PassthroughPath;
pub use provider::{
    Dialect, Provider, ProviderSpec, ProviderTls, RetryRule, RetryRules, Timeouts, WhenClientLeaves,
};
pub use receiver::{Receiver, ReceiverKind, ReceiverSpec, Smtp, SmtpSecurity};
pub use route::cache_policy::{CachePolicy, CacheScope, SemanticPolicy};
pub use route::learning_policy::LearningPolicy;
pub use route::target_conditions::{Conditions, ConditionsError, RequestAttributes};
pub use route::{Fallbacks, Route, RouteSpec, Shadow, Strategy, Target};
pub use tables::accounts_and_logins::{AccessTables, Account, Group, Login, Principal};
pub use tables::guardrails_prompts_purges::ContentTables;
pub use tables::invitations::{Invitation, InvitationEnd};
pub use tables::reused_name_tracking::{Link, OlderData, Person, TenancyTables};
pub use validated_values::field_path::{FieldPath, FieldPathError};
pub use validated_values::fraction::Fraction;
pub use validated_values::header_name::{HeaderName, HeaderNameError, PublicHeader, PublicHeaderError};
pub use validated_values::short_text::{Text, TextError};
pub use versioned_object::{Object, ObjectId};

#[doc(hidden)]
pub use deprecated_rust_aliases::{
    AwsWord, AwsWordError, Claim, Deposit, DepositKind, Described, Lack, Needs,
};
