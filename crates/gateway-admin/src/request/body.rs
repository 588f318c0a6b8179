//! The extractor for JSON request bodies.

use crate::error::AdminError;
use axum::body::{Bytes, HttpBody, to_bytes};
use axum::extract::rejection::BytesRejection;
use axum::extract::{FromRequest, Request};
use http::StatusCode;
use parking_lot::Mutex;
use quorate_domain::Name;
use quorate_input::{Document, Format, normalize, text};
use schemars::{JsonSchema, Schema};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::any::type_name;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const SHORT_BYTES_MAX: usize = 64 << 10;
const SHORT_TIMEOUT: Duration = Duration::from_secs(30);

/// A JSON object that has not been validated yet. An empty body counts as an empty object.
#[derive(Clone)]
pub(crate) struct JsonBody(Map<String, Value>);

/// The same for content that is passed on, whose numbers stay numbers.
pub(crate) struct VerbatimBody(Map<String, Value>);

impl VerbatimBody {
    pub(crate) fn read<T: DeserializeOwned>(self) -> Result<T, AdminError> {
        serde_json::from_value(Value::Object(self.0)).map_err(|error| AdminError::Body(error.to_string()))
    }
}

impl From<Map<String, Value>> for JsonBody {
    fn from(object: Map<String, Value>) -> Self {
        Self(object)
    }
}

impl JsonBody {
    /// Parses a body that has been received.
    pub(crate) fn parse(bytes: Result<Bytes, BytesRejection>) -> Result<Self, AdminError> {
        object(bytes, |text| Document::parse(text, Format::Json).map(|it| it.to_value())).map(Self)
    }

    /// Deserialises the body as the endpoint's input type.
    pub(crate) fn read<T: DeserializeOwned + JsonSchema>(self) -> Result<T, AdminError> {
        deserialize(self.normalized::<T>()?)
    }

    /// Returns the body with its values in the form that a type reads.
    pub(crate) fn normalized<T: JsonSchema>(self) -> Result<Value, AdminError> {
        let mut value = Value::Object(self.0);
        let problems = normalize(&mut value, schema_of::<T>().as_value());
        problems.first().map_or(Ok(value), |problem| Err(AdminError::Body(problem.to_string())))
    }

    /// Removes an object's options with `take`, and reads them.
    pub(crate) fn take_options<T: DeserializeOwned + JsonSchema>(
        &mut self,
        take: fn(&mut Value) -> Value,
    ) -> Result<T, AdminError> {
        let mut object = Value::Object(std::mem::take(&mut self.0));
        let options = Self(deserialize(take(&mut object))?);
        self.0 = deserialize(object)?;
        options.read()
    }

    /// Returns whether it has a field, even if that is `null`.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Returns the fields as the client wrote them.
    pub(crate) const fn fields_mut(&mut self) -> &mut Map<String, Value> {
        &mut self.0
    }

    /// Removes a field, and returns its value.
    pub(crate) fn take(&mut self, name: &str) -> Option<Value> {
        self.0.remove(name)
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

/// Returns a type's schema. Generating it takes longer than the rest of most calls.
fn schema_of<T: JsonSchema>() -> Arc<Schema> {
    static SCHEMAS: Mutex<BTreeMap<&str, Arc<Schema>>> = Mutex::new(BTreeMap::new());
    Arc::clone(SCHEMAS.lock().entry(type_name::<T>()).or_insert_with(|| Arc::new(schemars::schema_for!(T))))
}

impl<S: Send + Sync> FromRequest<S> for JsonBody {
    type Rejection = AdminError;

    async fn from_request(request: Request, state: &S) -> Result<Self, AdminError> {
        Self::parse(Bytes::from_request(request, state).await)
    }
}

impl<S: Send + Sync> FromRequest<S> for VerbatimBody {
    type Rejection = AdminError;

    async fn from_request(request: Request, state: &S) -> Result<Self, AdminError> {
        let parse = |text: &str| serde_json::from_str(text).map_err(|error| error.to_string());
        object(Bytes::from_request(request, state).await, parse).map(Self)
    }
}

fn object(
    bytes: Result<Bytes, BytesRejection>,
    parse: fn(&str) -> Result<Value, String>,
) -> Result<Map<String, Value>, AdminError> {
    let bytes = bytes.map_err(|error| read_error(&error))?;
    let text = text::decode(bytes.into()).map_err(|error| AdminError::Body(error.to_string()))?;
    let value = parse(if text.trim().is_empty() { "{}" } else { &text }).map_err(AdminError::Body)?;
    // Do not echo the value: it may be a misplaced secret.
    if let Value::Object(fields) = value {
        Ok(fields)
    } else {
        Err(AdminError::Body("expected a map".to_owned()))
    }
}

/// Deserialises a normalised value. An error names the field.
pub(crate) fn deserialize<T: DeserializeOwned>(value: Value) -> Result<T, AdminError> {
    serde_path_to_error::deserialize(value).map_err(|error| AdminError::Body(error.to_string()))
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
