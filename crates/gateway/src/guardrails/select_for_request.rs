//! Finds the guardrails that apply to a request. A client can add to them, and never remove one.

use crate::error::{ContentError, RequestError, excerpt};
use crate::node_context::NodeContext;
use http::{HeaderMap, HeaderName};
use quorate_catalog::{ApiKey, Catalog, Guardrail, RouteSpec};
use quorate_domain::Name;
use quorate_guardrails::Placeholders;
use std::collections::BTreeMap;
use std::sync::Arc;

const X_GUARDRAILS: HeaderName = HeaderName::from_static("x-quorate-guardrails");

/// Returns the names in `x-quorate-guardrails`. Repeated headers form one list.
pub(crate) fn requested_in_header(headers: &HeaderMap) -> Vec<String> {
    let mut names = Vec::new();
    for value in headers.get_all(X_GUARDRAILS) {
        let list = String::from_utf8_lossy(value.as_bytes());
        names.extend(list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned));
    }
    names
}

/// Returns the guardrails of a key and its owners, of these routes, and those that the client asks for, by name.
///
/// # Errors
/// The client asks for a guardrail that does not exist.
pub(crate) fn attached<'a>(
    catalog: &'a Catalog,
    key: &'a ApiKey,
    routes: impl IntoIterator<Item = &'a RouteSpec>,
    requested: &[String],
) -> Result<Vec<Arc<Guardrail>>, RequestError> {
    attached_with(catalog, key, routes.into_iter().flat_map(|route| &route.guardrails), requested)
}

/// Does the same with the guardrails of any destination.
pub(crate) fn attached_with<'a>(
    catalog: &'a Catalog,
    key: &'a ApiKey,
    of_destination: impl IntoIterator<Item = &'a Name>,
    requested: &[String],
) -> Result<Vec<Arc<Guardrail>>, RequestError> {
    // One that is missing was detached and deleted since the key or the route was read.
    let required = catalog
        .guardrails_of(key)
        .chain(of_destination)
        .filter_map(|it| catalog.guardrails().get_key_value(it));
    let mut all: BTreeMap<_, _> = required.collect();
    for name in requested {
        let found = catalog.guardrails().get_key_value(name.as_str());
        all.extend([found.ok_or_else(|| ContentError::UnknownGuardrail(excerpt(name)))?]);
    }
    Ok(all.into_values().cloned().collect())
}

/// Starts the placeholders of a request. They are the same for all requests of one key.
pub(crate) fn placeholders_of(node: &NodeContext, key: &ApiKey) -> Result<Placeholders, RequestError> {
    Ok(Placeholders::keyed(&node.catalog().placeholder_key(key).ok_or(RequestError::NotReady)?))
}

/// Refuses content that the gateway cannot screen, if any of these guardrails would have to.
pub(crate) fn refuse_unscreened<'a>(
    guardrails: impl IntoIterator<Item = &'a Arc<Guardrail>>,
    content: &'static str,
) -> Result<(), RequestError> {
    match guardrails.into_iter().next() {
        Some(first) => Err(ContentError::CannotScreen { guardrail: first.spec.name.clone(), content }.into()),
        None => Ok(()),
    }
}
