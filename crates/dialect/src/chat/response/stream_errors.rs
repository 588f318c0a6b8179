//! Converts an error event of a stream to an error response body, and the reverse.

use super::summary::Envelope;
use crate::wire::error_body::{ErrorBody, ErrorKind};
use crate::wire::sse::{DONE, Event};
use bytes::Bytes;
use serde::Serialize;
use serde_json::value::RawValue;

#[derive(Serialize)]
struct Refusal<'a> {
    error: &'a RawValue,
}

/// The body that an error inside a stream would have had as an answer of its own, in the provider's words.
#[must_use]
pub fn error_event_to_body(event: &[u8]) -> Bytes {
    let data = Event::read(event).data.unwrap_or_default();
    let error = Envelope::read(&data).and_then(|envelope| envelope.raw_error());
    match error.or_else(|| serde_json::from_slice(&data).ok()) {
        Some(error) => {
            serde_json::to_vec(&Refusal { error }).expect("what was read as JSON can be written").into()
        }
        None => plain(502, &data),
    }
}

/// The end of a stream that is refused after it has begun: an event with the error, which SDKs raise, and `[DONE]`.
#[must_use]
pub fn error_body_to_event(status: u16, body: &[u8]) -> Bytes {
    // Written anew: in an event it must be one line.
    let body = match serde_json::from_slice::<serde_json::Value>(body) {
        Ok(refusal) if refusal.get("error").is_some() => refusal.to_string().into(),
        Ok(_) | Err(_) => plain(status, body),
    };
    [b"data: ", &body[..], b"\n\n", DONE].concat().into()
}

/// What is no error by its form is one by its words.
fn plain(status: u16, words: &[u8]) -> Bytes {
    ErrorBody::new(ErrorKind::of_status(status), String::from_utf8_lossy(words).into_owned()).to_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_inside_a_stream_is_a_refusal_in_the_same_words() {
        for (event, refusal) in [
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
            assert_eq!(error_event_to_body(format!("{event}\n\n").as_bytes()), refusal, "{event}");
        }
    }

    #[test]
    fn a_refusal_that_comes_late_is_one_event_and_the_end() {
        let told = error_body_to_event(429, b"{\n \"error\": {\"code\": \"slow_down\"}\n}");
        assert_eq!(told, "data: {\"error\":{\"code\":\"slow_down\"}}\n\ndata: [DONE]\n\n");
        let told = error_body_to_event(429, b"<html>\n\n");
        assert_eq!(
            told,
            "data: {\"error\":{\"message\":\"<html>\\n\\n\",\"type\":\"rate_limit_exceeded\",\"param\":null,\"code\":null}}\n\ndata: [DONE]\n\n"
        );
    }
}
