//! The result of a provider's connection test.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The result of asking a provider for its models.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ProviderTest {
    /// Whether the provider listed its models. It is null if its API cannot be tested without cost.
    pub ok: Option<bool>,
    /// The result or the cause, for people. It never quotes the provider, which may repeat a credential.
    pub message: String,
    /// The provider's HTTP status, if it responded.
    pub status: Option<u16>,
    /// The duration of the test, if a request was attempted.
    pub latency_ms: Option<u64>,
    /// The provider's models, by name.
    pub models: Vec<ListedModel>,
}

/// A model in a provider's own list.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedModel {
    /// The name to use as `upstream_model`.
    pub id: String,
    /// The context window, if the provider states it.
    pub context_tokens: Option<u64>,
}
