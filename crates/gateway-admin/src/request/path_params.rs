//! Extractors for the name or id in a request's path.

use crate::error::AdminError;
use axum::extract::{FromRequestParts, Path};
use http::request::Parts;
use quorate_domain::Name;
use serde::de::DeserializeOwned;

/// The name at the end of a path. It may contain slashes, as in `/models/openai/gpt-4o`.
pub(crate) struct PathName(pub(crate) Name);

/// The names in a path that has several. A slash within one is written `%2F`.
pub(crate) struct PathNames<T>(pub(crate) T);

/// The numeric id in a path.
pub(crate) struct PathId(pub(crate) u64);

impl<S: Send + Sync> FromRequestParts<S> for PathName {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, AdminError> {
        let Path(text) = path::<String, S>(parts, state).await?;
        Name::parse(&text).map(Self).map_err(|error| AdminError::Request(error.to_string()))
    }
}

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for PathNames<T> {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, AdminError> {
        path(parts, state).await.map(|Path(names)| Self(names))
    }
}

impl<S: Send + Sync> FromRequestParts<S> for PathId {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, AdminError> {
        path::<u64, S>(parts, state).await.map(|Path(number)| Self(number))
    }
}

async fn path<T: DeserializeOwned + Send, S: Send + Sync>(
    parts: &mut Parts,
    state: &S,
) -> Result<Path<T>, AdminError> {
    Path::from_request_parts(parts, state).await.map_err(|error| AdminError::Request(error.body_text()))
}
