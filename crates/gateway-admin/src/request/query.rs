//! Query parameters. Unknown ones are rejected by name: otherwise a mistyped `expected_revision` would make a
//! conditional change unconditional.

use super::page::Page;
use crate::error::AdminError;
use axum::extract::{FromRequestParts, Query};
use http::Uri;
use http::request::Parts;
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// The query of an endpoint without parameters.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoQuery {}

/// The query of a read.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReadQuery {
    pub(crate) consistency: Option<Consistency>,
}

/// The filter of a list of budgets.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SubjectQuery {
    pub(crate) subject: Option<String>,
}

/// The filter of a list of alerts or receivers.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TeamQuery {
    pub(crate) team: Option<quorate_domain::Name>,
}

/// The query of a conditional change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RevisionQuery {
    pub(crate) expected_revision: Option<String>,
}

/// The query of a membership change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlanQuery {
    #[serde(default)]
    pub(crate) dry_run: bool,
    pub(crate) expected_revision: Option<u64>,
    /// Comma-separated node ids.
    pub(crate) expected_voters: Option<String>,
}

/// A weaker read consistency. By default, a read sees every change acknowledged before it.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Consistency {
    /// This node's own copy, which may be stale.
    Local,
}

/// Deserialises the query as the endpoint's parameter type.
pub(crate) fn read<T: DeserializeOwned>(parts: &Parts) -> Result<T, AdminError> {
    read_uri(&parts.uri)
}

/// Deserialises the query of a list. The parameters that are not common to all lists make up `F`.
pub(crate) fn read_listing<F: DeserializeOwned>(parts: &Parts) -> Result<(ReadQuery, Page, F), AdminError> {
    let only = |is_wanted: fn(&str) -> bool| {
        let pairs = parts.uri.query().unwrap_or_default().split('&');
        let pairs: Vec<_> =
            pairs.filter(|pair| is_wanted(pair.split('=').next().unwrap_or_default())).collect();
        Uri::try_from(format!("/?{}", pairs.join("&")))
            .map_err(|error| AdminError::Request(error.to_string()))
    };
    Ok((
        read_uri(&only(|name| name == "consistency")?)?,
        read_uri(&only(|name| Page::PARAMETERS.contains(&name))?)?,
        read_uri(&only(|name| name != "consistency" && !Page::PARAMETERS.contains(&name))?)?,
    ))
}

fn read_uri<T: DeserializeOwned>(uri: &Uri) -> Result<T, AdminError> {
    let parsed = Query::try_from_uri(uri);
    parsed.map(|Query(query)| query).map_err(|error| AdminError::Request(error.body_text()))
}

impl<S: Send + Sync> FromRequestParts<S> for NoQuery {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, AdminError> {
        read(parts)
    }
}
