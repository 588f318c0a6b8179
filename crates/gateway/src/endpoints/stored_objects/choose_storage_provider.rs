//! Finds the providers and models at which a key may store objects.

use super::batch_cost_bound::Candidate;
use crate::endpoints::direct_call::DirectRequest;
use crate::error::{RequestError, excerpt};
use http::HeaderName;
use quorate_catalog::{Catalog, Dialect, Model, ModelRequirements, Provider, RouteSpec, Strategy};
use quorate_dialect::{PathStyle, Vendor};
use quorate_domain::Name;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Selects the provider that stores or lists objects.
const X_PROVIDER: HeaderName = HeaderName::from_static("x-quorate-provider");

/// Returns the provider for a request that has no stored id: the one named in [`X_PROVIDER`], or else the
/// only one of this dialect behind the key's models.
pub(super) fn storage_provider(request: &DirectRequest, dialect: Dialect) -> Result<Name, RequestError> {
    let mut usable = usable_providers(request, dialect);
    let takes = "the name of one of the providers behind your models (required if there are several)";
    let invalid = || RequestError::InvalidHeader { name: X_PROVIDER, takes };
    match request.headers.expose().get(X_PROVIDER) {
        Some(named) => {
            let named = named.to_str().ok().and_then(|text| Name::parse(text).ok());
            named.and_then(|name| usable.take(&name)).ok_or_else(invalid)
        }
        None if usable.len() > 1 => Err(invalid()),
        None => usable.pop_first().ok_or(RequestError::NoMatchingProvider),
    }
}

/// Returns the provider for a batch on a route: the one named in [`X_PROVIDER`], or else the route's first that
/// has batches in this dialect.
pub(super) fn batch_provider(
    request: &DirectRequest,
    route: &RouteSpec,
    dialect: Dialect,
) -> Result<Arc<Provider>, RequestError> {
    let (catalog, named) = (request.services.node.catalog(), request.headers.expose().get(X_PROVIDER));
    let models = usable_models(request, route, &catalog);
    let mut providers = models.iter().filter_map(|model| catalog.provider(model.spec.provider.as_str()));
    let is_wanted = |provider: &Arc<Provider>| named.is_none_or(|name| name == provider.spec.name.as_str());
    providers.find(|it| stores_objects(it, dialect) && is_wanted(it)).ok_or(RequestError::Unsupported(
        "this model has no provider that runs batches in this API; a batch is not translated for another one",
    ))
}

/// Returns whether a provider has a dialect's own endpoints for stored objects. Vertex AI has others.
pub(super) fn stores_objects(provider: &Provider, dialect: Dialect) -> bool {
    let vendor = provider.spec.vendor.as_ref().and_then(|vendor| Vendor::named(vendor.as_str()));
    let has_paths = |vendor: &Vendor| matches!(vendor.paths, PathStyle::OfDialect | PathStyle::Deployments);
    provider.spec.dialect == dialect && vendor.is_none_or(has_paths)
}

/// Returns the route for a model name in a batch, and the provider's name for the model behind it.
pub(super) fn batch_target(
    request: &DirectRequest,
    provider: &Name,
    model: &str,
) -> Result<(Candidate, String), RequestError> {
    let route = request.services.admission.keys.route(&request.key, model)?;
    let models = usable_models(request, &route.spec, &request.services.node.catalog());
    let found = models.into_iter().find(|model| model.spec.provider == *provider);
    let found = found.ok_or_else(|| RequestError::ModelNotFound(excerpt(model)))?;
    let named = route.spec.without_prefix(model).and_then(|rest| found.spec.named(rest));
    let name = named.as_ref().unwrap_or(&found.spec).upstream_model.as_str().to_owned();
    Ok((Candidate { route: route.spec.name.clone(), model: found }, name))
}

/// Returns the providers of a dialect behind the models that the key may use.
fn usable_providers(request: &DirectRequest, dialect: Dialect) -> BTreeSet<Name> {
    let catalog = request.services.node.catalog();
    let routes = catalog.routes().values();
    let routes = routes.filter(|route| catalog.allows_route(&request.key, route.spec.name.as_str()));
    let models = routes.flat_map(|route| usable_models(request, &route.spec, &catalog));
    let providers = models.filter_map(|model| catalog.provider(model.spec.provider.as_str()));
    let providers = providers.filter(|provider| stores_objects(provider, dialect));
    providers.map(|provider| provider.spec.name.clone()).collect()
}

/// Returns the route's models whose conditions match the request, and that meet the key's region and
/// retention requirements.
pub(super) fn usable_models(
    request: &DirectRequest,
    route: &RouteSpec,
    catalog: &Catalog,
) -> Vec<Arc<Model>> {
    let (attributes, needs) = (request.attributes(), ModelRequirements::of_key(&request.key.spec));
    let targets = route.targets.iter().filter(|target| target.is_for(&attributes));
    let models = targets.filter_map(|target| catalog.model(target.model.as_str()));
    let mut models: Vec<_> = models.filter(|model| needs.are_met_by(&model.spec)).collect();
    // A batch is not routed line by line, so a learned route gives it to its best target.
    let best = catalog.best_target(&route.name).filter(|_| route.strategy == Strategy::Learned);
    models.sort_by_key(|model| Some(&model.spec.name) != best);
    models
}
