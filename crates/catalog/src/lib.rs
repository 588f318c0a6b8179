//! The replicated configuration: providers, models, routes, tenants, API keys, guardrails, prompts and
//! accounts.
//!
//! The crate is pure: [`Catalog::apply`] takes a [`Command`] and returns an [`Outcome`]. It uses no I/O,
//! clock or randomness, so the proposer of a command supplies any random bytes. A rejection is an outcome
//! too, and leaves the catalogue unchanged.
//!
//! Start with [`Catalog`], then read [`Change`]. [`Catalog::validate`] lists the invariants.

mod apply;
mod catalog;
mod command;
mod command_outcome;
mod credential_encryption;
mod deprecated_rust_aliases;
mod format_level;
mod guardrail;
mod key;
mod model;
mod model_requirements;
mod price;
mod prompt;
mod provider;
mod route;
pub mod stored;
mod tables;
mod tenant;
mod value;
mod versioned_object;

#[cfg(test)]
mod test_fixtures;

pub use apply::{BudgetTransfer, BudgetTransfers};
pub use catalog::authenticate::AuthenticationFailure;
pub use catalog::budget_subjects::{Attribution, EndUser};
pub use catalog::cache_purges::CacheOrigin;
pub use catalog::check_invariants::BrokenInvariant;
pub use catalog::litellm_key_lookup::imported_key_hash;
pub use catalog::resolve_tenants::Tenants;
pub use catalog::sealed_object_ids::{StoredObjectKind, StoredObjectRef};
pub use catalog::tenant_identity_upgrade::{Departures, PastChange};
pub use catalog::{Catalog, Foundation};
pub use command::access_change::AccessChange;
pub use command::expected_revision::Expected;
pub use command::{Actor, Apply, Change, Command, Founding};
pub use command_outcome::{Outcome, Rejection};
pub use credential_encryption::{EncryptionKey, Keyring, KeyringError};
pub use guardrail::{AppliesTo, Guardrail, GuardrailAction, GuardrailKind, GuardrailSpec};
pub use key::api_key::{
    AllowedModels, ApiKey, EndUserPolicy, KeySpec, KeyState, NewKey, OnRevocation, Owner, WithoutQuorum,
};
pub use key::cost_bound_policy::{Allowance, BoundPolicy, UnknownFields};
pub use key::creator::{Creator, CreatorId};
pub use key::peppered_digest::{Digest, Pepper};
pub use key::role::Role;
pub use key::secret_text_format::{ApiKeyText, MalformedKey};
pub use model::ability::Ability;
pub use model::published_listing::{Completion, Date, DateError, Listing, PriceChange, RequiredField};
pub use model::{MediaTokensMax, Model, ModelSpec, OutputLimitParameter, PromptOverhead, Tokenizer};
pub use model_requirements::{ModelRequirements, UnmetRequirement};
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
pub use provider::cloud_auth::{Auth, AwsAuth, AwsName, AwsNameError, AwsRole, EntraAuth};
pub use provider::credential::{Credential, CredentialError, Reference};
pub use provider::credential_pool::{CredentialPool, CredentialPoolError};
pub use provider::health_check::{CheckPath, CheckPathError, HealthCheck};
pub use provider::{
    Dialect, Provider, ProviderSpec, ProviderTls, RetryRule, RetryRules, Timeouts, WhenClientLeaves,
};
pub use route::body_field_path::{FieldPath, FieldPathError};
pub use route::cache_policy::{CachePolicy, CacheScope, SemanticPolicy};
pub use route::target_conditions::{Conditions, ConditionsError, RequestAttributes};
pub use route::{Fallbacks, Route, RouteSpec, Shadow, Strategy, Target};
pub use tables::accounts_and_logins::{AccessTables, Account, Group, Login, Principal};
pub use tables::guardrails_prompts_purges::ContentTables;
pub use tables::tenant_identity::{Link, OlderData, Person, TenancyTables};
pub use tenant::{Organisation, OrganisationSpec, Team, TeamSpec, User, UserSpec};
pub use value::fraction::Fraction;
pub use value::header_name::{HeaderName, HeaderNameError, PublicHeader, PublicHeaderError};
pub use value::short_text::{Text, TextError};
pub use versioned_object::{Object, ObjectId};

#[doc(hidden)]
pub use deprecated_rust_aliases::{
    AwsWord, AwsWordError, Claim, Deposit, DepositKind, Described, Lack, Needs,
};
