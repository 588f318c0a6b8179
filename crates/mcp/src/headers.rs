//! The HTTP headers that repeat parts of a message.

use crate::{Message, Mode, RpcError, STATELESS_REVISION};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::{HeaderMap, HeaderName, HeaderValue};

/// Names the session.
pub const SESSION_ID: HeaderName = HeaderName::from_static("mcp-session-id");
/// Names the protocol's revision.
pub const REVISION: HeaderName = HeaderName::from_static("mcp-protocol-version");
/// Names the event after which a stream resumes.
pub const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
const METHOD: HeaderName = HeaderName::from_static("mcp-method");
const NAME: HeaderName = HeaderName::from_static("mcp-name");
pub(crate) const PARAM_PREFIX: &str = "mcp-param-";

/// Returns whether a message belongs to the stateless era. Revisions are dates, so they sort as text.
#[must_use]
pub fn is_stateless(headers: &HeaderMap, message: Option<&Message>) -> bool {
    message.is_some_and(|it| it.revision.is_some())
        || headers.get(REVISION).is_some_and(|it| it.as_bytes() >= STATELESS_REVISION.as_bytes())
}

/// Checks a client's headers against its message.
///
/// # Errors
/// A header contradicts the body, or a stateless request lacks something that it must have.
pub fn check(headers: &HeaderMap, message: &Message) -> Result<(), RpcError> {
    let is_strict = message.is_request() && is_stateless(headers, Some(message));
    if is_strict && !(message.revision.is_some() && message.has_capabilities) {
        return Err(RpcError::new(
            RpcError::INVALID_PARAMS,
            "_meta needs protocolVersion and clientCapabilities",
        ));
    }
    let needs_name = matches!(message.method(), "tools/call" | "prompts/get" | "resources/read");
    for (name, expected) in mirrored(message) {
        let mut values = headers.get_all(&name).iter().peekable();
        let is_missing = values.peek().is_none() && is_strict && (name != NAME || needs_name);
        if is_missing || values.any(|value| !matches(value, expected)) {
            return Err(RpcError::new(
                RpcError::HEADER_MISMATCH,
                format!("the header {name} must equal the body's value"),
            ));
        }
    }
    Ok(())
}

/// Adds the headers that a server needs with a message, or with a GET or DELETE.
pub fn add(headers: &mut HeaderMap, mode: &Mode, message: Option<&Message>) {
    if let Mode::Session(revision, id) = mode {
        for (name, value) in [(REVISION, revision), (SESSION_ID, id)] {
            headers.extend(value.as_ref().and_then(|it| Some((name, it.as_bytes().try_into().ok()?))));
        }
    } else {
        headers.insert(REVISION, const { HeaderValue::from_static(STATELESS_REVISION) });
        for (name, value) in message.into_iter().flat_map(mirrored) {
            headers.insert(name, encode(value));
        }
    }
}

/// Returns the client's headers that mirror fields which the gateway does not decode.
#[must_use]
pub fn passed_on(headers: &HeaderMap, message: &Message) -> HeaderMap {
    let is_passed = |name: &HeaderName| {
        name.as_str().starts_with(PARAM_PREFIX) || (message.known_method().is_none() && name == NAME)
    };
    headers
        .iter()
        .filter(|(name, _)| is_passed(name))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

fn mirrored(message: &Message) -> impl Iterator<Item = (HeaderName, &str)> {
    let item = message.item.as_ref().filter(|_| message.method() != "completion/complete");
    let all = [
        (REVISION, message.revision.as_deref()),
        (METHOD, Some(message.method())),
        (NAME, item.map(|it| &*it.name)),
    ];
    all.into_iter().filter_map(|(name, value)| Some((name, value?)))
}

fn base64_part(value: &[u8]) -> Option<&[u8]> {
    value.strip_circumfix(b"=?base64?", b"?=")
}

fn matches(value: &HeaderValue, expected: &str) -> bool {
    let value = value.as_bytes().trim_ascii();
    base64_part(value).map_or(value == expected.as_bytes(), |encoded| {
        BASE64_STANDARD.decode(encoded).is_ok_and(|decoded| decoded == expected.as_bytes())
    })
}

pub(crate) fn encode(text: &str) -> HeaderValue {
    let is_plain = text.bytes().all(|it| matches!(it, b' '..=b'~'))
        && text.trim() == text
        && base64_part(text.as_bytes()).is_none();
    let value = if is_plain {
        text.try_into()
    } else {
        format!("=?base64?{}?=", BASE64_STANDARD.encode(text)).try_into()
    };
    value.expect("visible ASCII is a valid header")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_encoded_as_in_the_specification() {
        for (text, header) in [
            ("us-west1", "us-west1"),
            ("Hello, 世界", "=?base64?SGVsbG8sIOS4lueVjA==?="),
            (" padded ", "=?base64?IHBhZGRlZCA=?="),
            ("line1\nline2", "=?base64?bGluZTEKbGluZTI=?="),
            ("=?base64?literal?=", "=?base64?PT9iYXNlNjQ/bGl0ZXJhbD89?="),
        ] {
            assert_eq!(encode(text), header);
            assert!(matches(&encode(text), text) && !matches(&encode(text), "other"));
        }
    }
}
