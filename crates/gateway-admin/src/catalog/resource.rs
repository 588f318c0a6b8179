//! How the admin API and files read and show each kind of object that is written whole. Pure.

use crate::catalog::resolve_provider_definition::ResolvedProvider;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::{JsonBody, deserialize};
use quorate_access::Scope;
use quorate_catalog::internal::{ExtraChanges, ObjectOptions, OptionKind, Options, Put, Spec};
use quorate_catalog::{
    Catalog, GuardrailSpec, McpServerSpec, ModelSpec, OrganisationSpec, ProviderSpec, ReceiverSpec,
    RouteSpec, TeamSpec, UserSpec,
};
use quorate_domain::{LogTime, Subject};
use quorate_prices::internal::PriceList;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// A kind of named catalogue object. The defaults follow from the catalogue's description of the kind.
pub(crate) trait Resource: Put + DeserializeOwned + Send + Sync {
    /// The type whose schema describes a written object.
    type Input: JsonSchema;

    /// Reads a normalised entry that has no options.
    fn read_spec(entry: Value) -> Result<Self, AdminError> {
        deserialize(entry)
    }

    /// Checks the rules whose violation is a mistake in the request's body.
    fn check_body(&self) -> Result<(), String> {
        Ok(())
    }

    /// Returns whether callers with this scope see the object.
    fn is_in(&self, scope: &Scope, catalog: &Catalog) -> bool {
        Self::SUBJECT.is_none_or(|of| scope.contains(catalog, &of(self.name().clone())))
    }

    /// Renders the object as a file would write it, with its options and without its secrets.
    fn to_entry(&self, catalog: &Catalog) -> Value {
        Self::add_options(
            self.name(),
            catalog,
            &ExtraChanges::default(),
            json_response::to_json(&self.masked()),
        )
    }

    /// Renders the object for a response.
    fn to_json(&self, catalog: &Catalog, _now: LogTime) -> Value {
        self.to_entry(catalog)
    }
}

/// Reads and checks an object and its options.
pub(super) fn read_body<R: Resource>(body: JsonBody) -> Result<(R, ExtraChanges), AdminError> {
    let (spec, extra) = read_entry::<R>(body.normalized::<R::Input>()?)?;
    spec.check_body().map_err(AdminError::Body)?;
    extra.services.values().try_for_each(|it| spec.check_options(it)).map_err(AdminError::Body)?;
    Ok((spec, extra))
}

/// Reads a normalised entry. If its kind has options, they are returned even if all are unset.
pub(super) fn read_entry<R: Resource>(mut entry: Value) -> Result<(R, ExtraChanges), AdminError> {
    let of_tenant: Option<Options> =
        (R::OPTIONS == OptionKind::Tenant).then(|| deserialize(R::OPTIONS.take(&mut entry))).transpose()?;
    let of_object: Option<ObjectOptions> =
        R::OPTIONS.is_of_object().then(|| deserialize(R::OPTIONS.take(&mut entry))).transpose()?;
    let spec = R::read_spec(entry)?;
    let mut extra = ExtraChanges::from(R::SUBJECT.map(|of| of(spec.name().clone())).zip(of_tenant));
    extra.services.extend(of_object.map(|options| (R::id(spec.name().clone()), options)));
    Ok((spec, extra))
}

impl Resource for ProviderSpec {
    type Input = ResolvedProvider;

    fn read_spec(entry: Value) -> Result<Self, AdminError> {
        deserialize(entry).map(|ResolvedProvider(spec)| spec)
    }
}

impl Resource for ModelSpec {
    type Input = Self;

    fn read_spec(entry: Value) -> Result<Self, AdminError> {
        quorate_prices::read_model(entry).map_err(AdminError::Body)
    }

    fn to_entry(&self, catalog: &Catalog) -> Value {
        Self::add_options(&self.name, catalog, &ExtraChanges::default(), quorate_prices::write_model(self))
    }

    fn to_json(&self, catalog: &Catalog, now: LogTime) -> Value {
        let provider = catalog.providers().get(&self.provider);
        let shown = PriceList::for_model(catalog, &self.name).show(self, provider.map(|it| &it.spec), now);
        Self::add_options(&self.name, catalog, &ExtraChanges::default(), shown)
    }
}

impl Resource for RouteSpec {
    type Input = Self;

    fn read_spec(entry: Value) -> Result<Self, AdminError> {
        quorate_prices::read_route(entry).map_err(AdminError::Body)
    }
}

impl Resource for OrganisationSpec {
    type Input = Self;
}

impl Resource for TeamSpec {
    type Input = Self;
}

impl Resource for UserSpec {
    type Input = Self;
}

impl Resource for GuardrailSpec {
    type Input = Self;
}

impl Resource for McpServerSpec {
    type Input = Self;

    fn check_body(&self) -> Result<(), String> {
        self.check()
    }
}

impl Resource for ReceiverSpec {
    type Input = Self;

    fn is_in(&self, scope: &Scope, catalog: &Catalog) -> bool {
        self.team.clone().map_or(scope.is_cluster(), |team| scope.contains(catalog, &Subject::Team(team)))
    }
}
