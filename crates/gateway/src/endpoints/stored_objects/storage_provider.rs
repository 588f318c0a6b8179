//! Chooses the provider for a list or an upload, which no route decides.

use crate::endpoints::direct_call::DirectRequest;
use crate::error::RequestError;
use crate::pipeline::batch_line::stores_objects;
use crate::request::{Attributes, attribution};
use http::HeaderName;
use quorate_catalog::{Dialect, ModelRequirements, Target};
use quorate_domain::Name;
use std::collections::BTreeSet;

/// Selects the provider that stores or lists objects.
pub(super) const X_PROVIDER: HeaderName = HeaderName::from_static("x-quorate-provider");

/// Returns the provider named in [`X_PROVIDER`], or else the only one of this dialect behind the key's models.
pub(super) fn storage_provider(request: &DirectRequest, dialect: Dialect) -> Result<Name, RequestError> {
    let mut usable = usable_providers(request, dialect, false)?;
    match named_provider(request, dialect)? {
        Some(named) => Ok(named),
        None if usable.len() > 1 => Err(invalid_header()),
        None => usable.pop_first().ok_or(RequestError::NoMatchingProvider),
    }
}

/// Returns the provider for a file. Among several, the route that the client names in `model` can choose it. Other
/// vendors imitate Anthropic's and Google's APIs without their files, so those two are preferred.
pub(super) fn file_provider(
    request: &DirectRequest,
    dialect: Dialect,
    model: Option<&str>,
) -> Result<Name, RequestError> {
    if request.headers.expose().contains_key(X_PROVIDER) {
        return storage_provider(request, dialect);
    }
    let route = model.and_then(|name| request.services.admission.keys.route(&request.key, name).ok());
    let mut usable = usable_providers(request, dialect, false)?;
    if let Some(route) = route {
        usable.retain(|provider| request.services.node.catalog().route_reaches(&route.spec, provider));
    }
    if usable.len() > 1 {
        usable.retain(|provider| {
            ["anthropic", "gemini"].iter().any(|vendor| has_vendor(request, provider, vendor))
        });
    }
    usable.pop_first().filter(|_| usable.is_empty()).map_or_else(|| storage_provider(request, dialect), Ok)
}

pub(super) fn has_vendor(request: &DirectRequest, provider: &Name, vendor: &str) -> bool {
    request
        .provider(provider)
        .is_ok_and(|it| it.spec.vendor.as_ref().is_some_and(|own| own.as_str() == vendor))
}

/// Returns the provider named in [`X_PROVIDER`], which must be behind one of the key's models.
pub(super) fn named_provider(
    request: &DirectRequest,
    dialect: Dialect,
) -> Result<Option<Name>, RequestError> {
    let Some(named) = request.headers.expose().get(X_PROVIDER) else { return Ok(None) };
    usable_providers(request, dialect, true)?
        .into_iter()
        .find(|it| named == it.as_str())
        .map(Some)
        .ok_or_else(invalid_header)
}

/// Returns the providers of the targets whose conditions match the request, and that meet the key's requirements.
/// With `any_body`, conditions on fields count as met, because a batch's lines may meet them.
pub(super) fn usable_providers(
    request: &DirectRequest,
    dialect: Dialect,
    any_body: bool,
) -> Result<BTreeSet<Name>, RequestError> {
    let (key, headers, catalog) = (&request.key, request.headers.expose(), request.services.node.catalog());
    let (tags, needs) = (attribution::tags(headers)?, ModelRequirements::of_key(&key.spec));
    let attributes = Attributes::new(key, Some(&tags), headers, &[]);
    let is_met = |it: &&Target| {
        it.is_for(&attributes)
            || any_body && Target { fields: Default::default(), ..(*it).clone() }.is_for(&attributes)
    };
    let routes =
        catalog.routes().values().filter(|route| catalog.allows_route(key, route.spec.name.as_str()));
    let models = routes
        .flat_map(|route| &route.spec.targets)
        .filter(is_met)
        .filter_map(|it| catalog.model(it.model.as_str()));
    let providers = models
        .filter(|it| needs.are_met_by(&it.spec))
        .filter_map(|it| catalog.provider(it.spec.provider.as_str()));
    Ok(providers.filter(|it| stores_objects(it, dialect)).map(|it| it.spec.name.clone()).collect())
}

pub(super) const fn invalid_header() -> RequestError {
    let takes = "the name of one of the providers behind your models (required if there are several)";
    RequestError::InvalidHeader { name: X_PROVIDER, takes }
}
