//! The form of `allowed_models` in requests and responses.

use quorate_catalog::AllowedModels;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

/// The value of `allowed_models`: `"all"` or a list of route names.
#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "allowed_models: expected \"all\" or a list of route names")]
pub(crate) enum AllowedModelsInput {
    Keyword(AllKeyword),
    Only(Vec<quorate_domain::RouteName>),
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AllKeyword {
    All,
}

impl Default for AllowedModelsInput {
    fn default() -> Self {
        Self::Keyword(AllKeyword::All)
    }
}

pub(crate) fn allowed_models_json(allowed: &AllowedModels) -> Value {
    match allowed {
        AllowedModels::All => json!("all"),
        AllowedModels::Only(routes) => json!(routes),
    }
}
