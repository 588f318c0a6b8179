//! The extractor for JSON request bodies.

use crate::error::AdminError;
use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{FromRequest, Request};
use http::StatusCode;
use quorate_domain::Name;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// A JSON object that has not been validated yet. An empty body counts as an empty object.
pub(crate) struct JsonBody(Map<String, Value>);

impl JsonBody {
    /// Deserialises the body as the endpoint's input type.
    pub(crate) fn read<T: DeserializeOwned>(self) -> Result<T, AdminError> {
        serde_json::from_value(Value::Object(self.0)).map_err(|error| AdminError::Body(error.to_string()))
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

fn read_error(rejection: &BytesRejection) -> AdminError {
    if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE {
        return AdminError::BodyTooLarge;
    }
    AdminError::Body(rejection.body_text())
}
