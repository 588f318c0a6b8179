//! Finds the providers and models at which a key may store objects.

use crate::endpoints::direct_call::DirectRequest;
use crate::error::RequestError;
use http::HeaderName;
use quorate_catalog::{Catalog, Dialect, Model, ModelRequirements, RouteSpec};
use quorate_domain::Name;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Selects the provider that stores or lists objects.
const X_PROVIDER: HeaderName = HeaderName::from_static("x-quorate-provider");

/// Returns the provider for a request that has no stored id: the one named in [`X_PROVIDER`], or else the
/// only one behind the key's models.
pub(super) fn storage_provider(request: &DirectRequest) -> Result<Name, RequestError> {
    let mut usable = usable_providers(request);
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

/// Returns the providers of OpenAI's dialect behind the models that the key may use.
fn usable_providers(request: &DirectRequest) -> BTreeSet<Name> {
    let catalog = request.services.node.catalog();
    let routes = catalog.routes().values();
    let routes = routes.filter(|route| catalog.allows_route(&request.key, route.spec.name.as_str()));
    let models = routes.flat_map(|route| usable_models(request, &route.spec, &catalog));
    let providers = models.filter_map(|model| catalog.provider(model.spec.provider.as_str()));
    let providers = providers.filter(|provider| provider.spec.dialect == Dialect::OpenAi);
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
    models.filter(|model| needs.are_met_by(&model.spec)).collect()
}
