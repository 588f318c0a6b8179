//! JSON response formatting: times as RFC 3339, money as dollars and revisions as entity tags.

use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use quorate_domain::{Amount, LogTime, NanoUsd, Revision, Unit, UtcOffset};
use serde::Serialize;
use serde_json::{Value, json};

/// Builds the response for one object, with its revision as the `ETag`.
pub(crate) fn with_etag(status: StatusCode, revision: Revision, object: Value) -> Response {
    let mut response = (status, Json(object)).into_response();
    if let Ok(tag) = HeaderValue::from_str(&format!("\"{revision}\"")) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response
}

/// Serialises a value, or returns null if that fails.
pub(crate) fn to_json<T: Serialize>(value: &T) -> Value {
    serde_json::to_value(value).unwrap_or(Value::Null)
}

/// Adds an object's revision and timestamps to its specification.
pub(crate) fn with_metadata(
    mut spec: Value,
    revision: Revision,
    created: LogTime,
    updated: LogTime,
) -> Value {
    if let Value::Object(fields) = &mut spec {
        fields.insert("revision".to_owned(), json!(revision));
        fields.insert("created_at".to_owned(), time(created).into());
        fields.insert("updated_at".to_owned(), time(updated).into());
    }
    spec
}

/// Formats log time as RFC 3339 in UTC. A time after the year 9999 is shown as the end of that year.
pub(crate) fn time(at: LogTime) -> String {
    let millis = i64::try_from(at.millis()).unwrap_or(i64::MAX);
    jiff::Timestamp::from_millisecond(millis).unwrap_or(jiff::Timestamp::MAX).to_string()
}

/// Formats log time as RFC 3339 with a UTC offset.
pub(crate) fn local_time(at: LogTime, offset: UtcOffset) -> Option<String> {
    let at = jiff::Timestamp::from_millisecond(i64::try_from(at.millis()).ok()?).ok()?;
    let offset = jiff::tz::Offset::from_seconds(offset.seconds()).ok()?;
    Some(at.display_with_offset(offset).to_string())
}

/// Formats dollars as an exact string, and every other unit as a number.
pub(crate) fn amount(unit: Unit, amount: Amount) -> Value {
    match unit {
        Unit::NanoUsd => Value::String(NanoUsd::new(amount.get()).to_string()),
        Unit::Tokens | Unit::Requests | Unit::Permits => json!(amount),
    }
}
