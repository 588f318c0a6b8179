//! The form of SCIM's responses and errors.

use crate::error::AdminError;
use crate::request::headers;
use crate::state::Admin;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use serde_json::{Value, json};

/// The most resources in one response.
pub(super) const RESULTS_MAX: usize = 200;

/// A response body.
pub(super) struct Scim(pub(super) Value);

/// The URL of `/scim/v2` as the client sees it.
#[derive(Clone)]
pub(super) struct BaseUrl(pub(super) String);

#[derive(Debug, PartialEq)]
pub(super) struct ScimError {
    pub(super) status: StatusCode,
    scim_type: Option<&'static str>,
    detail: String,
}

impl BaseUrl {
    pub(super) fn of(admin: &Admin, parts: &Parts) -> Self {
        let host =
            headers::text(parts, "host").or(parts.uri.authority().map(|it| it.as_str())).unwrap_or_default();
        let own = format!("{}://{host}", if headers::is_https(parts) { "https" } else { "http" });
        Self(format!("{}/scim/v2", admin.public_url().unwrap_or(&own)))
    }
}

impl Scim {
    pub(super) fn list(resources: &[Value], start_index: usize, total: usize) -> Self {
        Self(json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
            "totalResults": total,
            "startIndex": start_index,
            "itemsPerPage": resources.len(),
            "Resources": resources,
        }))
    }
}

impl ScimError {
    pub(super) fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        Self { status, scim_type: None, detail: detail.into() }
    }

    pub(super) fn missing() -> Self {
        Self::new(StatusCode::NOT_FOUND, "there is no such resource")
    }

    /// Returns a client's error with one of the keywords of RFC 7644, section 3.12.
    pub(super) fn of(scim_type: &'static str, detail: impl Into<String>) -> Self {
        let status = if scim_type == "uniqueness" { StatusCode::CONFLICT } else { StatusCode::BAD_REQUEST };
        Self { scim_type: Some(scim_type), ..Self::new(status, detail) }
    }
}

impl From<AdminError> for ScimError {
    fn from(error: AdminError) -> Self {
        let scim_type = matches!(error, AdminError::Body(_)).then_some("invalidSyntax");
        Self { scim_type, detail: error.to_string(), status: error.into_response().status() }
    }
}

impl IntoResponse for Scim {
    fn into_response(self) -> Response {
        ([(CONTENT_TYPE, "application/scim+json")], self.0.to_string()).into_response()
    }
}

impl IntoResponse for ScimError {
    fn into_response(self) -> Response {
        let schemas = ["urn:ietf:params:scim:api:messages:2.0:Error"];
        let mut body = json!({ "schemas": schemas, "status": self.status.as_str(), "detail": self.detail });
        if let Some(scim_type) = self.scim_type {
            body["scimType"] = json!(scim_type);
        }
        (self.status, Scim(body)).into_response()
    }
}
