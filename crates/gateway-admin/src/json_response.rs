//! JSON response formatting: times as RFC 3339, money as dollars and revisions as entity tags.

use crate::responses::{AmountInput, Versioned};
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use quorate_domain::{Amount, LogTime, NanoUsd, Revision, Unit, UtcOffset};
use serde::Serialize;
use serde_json::Value;

/// Builds the response for one object, with its revision as the `ETag`.
pub(crate) fn with_etag(status: StatusCode, revision: Revision, object: impl Serialize) -> Response {
    let mut response = (status, Json(object)).into_response();
    if let Ok(tag) = HeaderValue::from_bytes(format!("\"{revision}\"").as_bytes()) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response
}

/// Serialises a value, or returns null if that fails.
pub(crate) fn to_json<T: Serialize>(value: &T) -> Value {
    serde_json::to_value(value).unwrap_or(Value::Null)
}

/// Formats an object's revision and times.
pub(crate) fn versioned(revision: Revision, created: LogTime, updated: LogTime) -> Versioned {
    Versioned { revision: revision.get(), created_at: time(created), updated_at: time(updated) }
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
pub(crate) fn amount(unit: Unit, amount: Amount) -> AmountInput {
    match unit {
        Unit::NanoUsd => AmountInput::Text(NanoUsd::new(amount.get()).to_string()),
        Unit::Tokens | Unit::Requests | Unit::Permits => AmountInput::Whole(amount.get()),
    }
}
