//! The extractor for JSON request bodies.

use crate::error::AdminError;
use axum::body::{Bytes, HttpBody, to_bytes};
use axum::extract::rejection::BytesRejection;
use axum::extract::{FromRequest, Request};
use http::StatusCode;
use quorate_domain::Name;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::time::Duration;

const SHORT_BYTES_MAX: usize = 64 << 10;
const SHORT_TIMEOUT: Duration = Duration::from_secs(30);

/// A JSON object that has not been validated yet. An empty body counts as an empty object.
pub(crate) struct JsonBody(Map<String, Value>);

impl JsonBody {
    /// Deserialises the body as the endpoint's input type.
    pub(crate) fn read<T: DeserializeOwned>(self) -> Result<T, AdminError> {
        serde_json::from_value(Value::Object(self.0)).map_err(|error| AdminError::Body(error.to_string()))
    }

    /// Adds the fields that the body lacks.
    pub(crate) fn with_defaults(self, defaults: Map<String, Value>) -> Self {
        Self(defaults.into_iter().chain(self.0).collect())
    }

    /// Inserts the name from the path. The body may repeat that name but not contradict it.
    pub(crate) fn with_name(mut self, name: &Name) -> Result<Self, AdminError> {
        let name = Value::String(name.to_string());
        match self.0.insert("name".to_owned(), name.clone()) {
            Some(other) if other != name => {
                Err(AdminError::Body(format!("name {other} in the body differs from {name} in the path")))
            }
            Some(_) | None => Ok(self),
        }
    }
}

impl<S: Send + Sync> FromRequest<S> for JsonBody {
    type Rejection = AdminError;

    async fn from_request(request: Request, state: &S) -> Result<Self, AdminError> {
        let bytes = Bytes::from_request(request, state).await.map_err(|error| read_error(&error))?;
        if bytes.trim_ascii().is_empty() {
            return Ok(Self(Map::new()));
        }
        match serde_json::from_slice(&bytes) {
            Ok(Value::Object(fields)) => Ok(Self(fields)),
            // Do not echo the value: it may be a misplaced secret.
            Ok(_) => Err(AdminError::Body("expected a map".to_owned())),
            Err(error) => Err(AdminError::Body(error.to_string())),
        }
    }
}

/// Receives a short body before any handler runs. A response in the middle of the upload, such as a refusal, would cost
/// the client its connection, and fail the next request on it.
pub(crate) async fn receive_short_body(request: Request) -> Result<Request, AdminError> {
    if request.body().size_hint().upper().is_none_or(|length| length > SHORT_BYTES_MAX as u64) {
        return Ok(request);
    }
    let (parts, body) = request.into_parts();
    match tokio::time::timeout(SHORT_TIMEOUT, to_bytes(body, SHORT_BYTES_MAX)).await {
        Ok(Ok(bytes)) => Ok(Request::from_parts(parts, bytes.into())),
        Ok(Err(_)) | Err(_) => Err(AdminError::Body("it did not arrive completely".to_owned())),
    }
}

fn read_error(rejection: &BytesRejection) -> AdminError {
    if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE {
        return AdminError::BodyTooLarge;
    }
    AdminError::Body(rejection.body_text())
}
