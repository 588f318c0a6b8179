//! Converts an error event of a stream to an error response body, and the reverse.

use super::read_usage_and_error::Envelope;
use crate::wire::openai_error_body::{ErrorBody, ErrorKind};
use crate::wire::sse::{DONE, Event};
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Serialize;

#[derive(Serialize)]
struct ErrorEnvelope<'a> {
    error: &'a RawValue,
}

/// Converts a stream's error event to an error response body, keeping the provider's error object.
#[must_use]
pub fn error_event_to_body(event: &[u8]) -> Bytes {
    let data = Event::read(event).data.unwrap_or_default();
    let error = Envelope::read(&data).and_then(|envelope| envelope.raw_error());
    match error.or_else(|| serde_json::from_slice(&data).ok()) {
        Some(error) => {
            serde_json::to_vec(&ErrorEnvelope { error }).expect("parsed JSON always serialises").into()
        }
        None => error_from_text(502, &data),
    }
}

/// Converts an error response to the end of a stream that has already started.
///
/// The result is an error event, which SDKs raise as an exception, followed by `[DONE]`.
#[must_use]
pub fn error_body_to_event(status: u16, body: &[u8]) -> Bytes {
    // Serialise it again, because an event's data must be one line.
    let body = match serde_json::from_slice::<serde_json::Value>(body) {
        Ok(error_body) if error_body.get("error").is_some() => error_body.to_string().into(),
        Ok(_) | Err(_) => error_from_text(status, body),
    };
    [b"data: ", &body[..], b"\n\n", DONE].concat().into()
}

/// Builds an error body whose message is `text`, for input that has no error object.
fn error_from_text(status: u16, text: &[u8]) -> Bytes {
    ErrorBody::new(ErrorKind::of_status(status), String::from_utf8_lossy(text).into_owned()).to_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_event_becomes_a_body_with_the_same_error() {
        for (event, error_body) in [
            (
                r#"data: {"id":"c","error":{"code":529,"message":"no"}}"#,
                r#"{"error":{"code":529,"message":"no"}}"#,
            ),
            (r#"data: {"choices":[{"error":{"code":502}}]}"#, r#"{"error":{"code":502}}"#),
            ("event: error\ndata: {\"message\":\"no\"}", r#"{"error":{"message":"no"}}"#),
            (
                "event: error\ndata: no",
                r#"{"error":{"message":"no","type":"server_error","param":null,"code":null}}"#,
            ),
        ] {
            assert_eq!(error_event_to_body(format!("{event}\n\n").as_bytes()), error_body, "{event}");
        }
    }

    #[test]
    fn error_body_becomes_one_event_and_done() {
        let events = error_body_to_event(429, b"{\n \"error\": {\"code\": \"slow_down\"}\n}");
        assert_eq!(events, "data: {\"error\":{\"code\":\"slow_down\"}}\n\ndata: [DONE]\n\n");
        let events = error_body_to_event(429, b"<html>\n\n");
        assert_eq!(
            events,
            "data: {\"error\":{\"message\":\"<html>\\n\\n\",\"type\":\"rate_limit_exceeded\",\"param\":null,\"code\":null}}\n\ndata: [DONE]\n\n"
        );
    }
}
