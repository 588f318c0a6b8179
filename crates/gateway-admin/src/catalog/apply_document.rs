//! `POST /apply`: writes many objects atomically, in any order.

use crate::auth::caller::Administrator;
use crate::catalog::price_updates::complete_and_commit;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::{
    Change, Expected, GuardrailSpec, ModelSpec, OrganisationSpec, PromptDraft, ProviderSpec, RouteSpec,
    TeamSpec, UserSpec,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The objects of a configuration file or of `POST /admin/v1/apply`. Other objects are left unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Document {
    /// Providers.
    #[serde(deserialize_with = "crate::catalog::resolve_provider_definition::deserialize_providers")]
    #[schemars(with = "Vec<super::resolve_provider_definition::ProviderInput>")]
    pub providers: Vec<ProviderSpec>,
    /// Models.
    #[serde(deserialize_with = "quorate_prices::read_models")]
    pub models: Vec<ModelSpec>,
    /// Routes.
    #[serde(deserialize_with = "quorate_prices::read_routes")]
    pub routes: Vec<RouteSpec>,
    /// Organisations.
    pub organisations: Vec<OrganisationSpec>,
    /// Teams.
    pub teams: Vec<TeamSpec>,
    /// Users.
    pub users: Vec<UserSpec>,
    /// Guardrails.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub guardrails: Vec<GuardrailSpec>,
    /// Prompts. Each becomes a new version if it differs from the latest.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub prompts: Vec<PromptDraft>,
}

impl Document {
    /// Returns the changes that make the catalogue match the document. Objects that already match do not
    /// change.
    #[must_use]
    pub fn changes(self) -> Vec<Change> {
        let expected = Expected::Any;
        let providers = self.providers.into_iter().map(|spec| Change::PutProvider { expected, spec });
        let models = self.models.into_iter().map(|spec| Change::PutModel { expected, spec });
        let routes = self.routes.into_iter().map(|spec| Change::PutRoute { expected, spec });
        let organisations =
            self.organisations.into_iter().map(|spec| Change::PutOrganisation { expected, spec });
        let teams = self.teams.into_iter().map(|spec| Change::PutTeam { expected, spec });
        let users = self.users.into_iter().map(|spec| Change::PutUser { expected, spec });
        let guardrails = self.guardrails.into_iter().map(|spec| Change::PutGuardrail { expected, spec });
        let content = guardrails.chain(self.prompts.into_iter().map(Change::from));
        providers
            .chain(models)
            .chain(routes)
            .chain(organisations)
            .chain(teams)
            .chain(users)
            .chain(content)
            .collect()
    }
}

pub(crate) async fn apply(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Json<Value>, AdminError> {
    let document: Document = body.read()?;
    // Two versions in one document would both be added again at every apply.
    let mut names = BTreeSet::new();
    if let Some(twice) = document.prompts.iter().find(|prompt| !names.insert(&prompt.name)) {
        return Err(AdminError::Body(format!("prompt {} is defined twice", twice.name)));
    }
    let revision = complete_and_commit(&admin, &caller, document.changes()).await?;
    Ok(Json(json!({ "revision": revision })))
}
