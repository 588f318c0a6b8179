//! Normalises a client's request target before routing: adds a missing `/v1`, and moves `?key=` to a header.

use http::header::HOST;
use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue, Request, Uri};
use percent_encoding::percent_decode_str;
use std::borrow::Cow;

const X_GOOG_API_KEY: HeaderName = HeaderName::from_static("x-goog-api-key");
/// Every route of the client port begins with one of these.
const ROOTS: [&str; 8] =
    ["/v1/", "/v1beta/", "/upload/", "/passthrough/", "/mcp", "/.well-known/", "/oauth/", "/managed/"];
/// Of our own keys, and of imported ones.
const API_KEY_PREFIXES: [&[u8]; 2] = [b"qk_", b"sk-"];

/// Rewrites the request. Afterwards its URI holds no API key, so no later stage can log or forward one.
pub(super) fn normalise<B>(request: &mut Request<B>) {
    let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
    let has_root = ROOTS.iter().any(|root| path.starts_with(root));
    if has_root && !query.contains("key=") {
        return;
    }
    let mut target = if has_root { path.to_owned() } else { format!("/v1{path}") };
    // On other paths `key` may be a parameter meant for the provider.
    let is_gemini = ["/v1beta/", "/v1/models", "/upload/"].iter().any(|root| target.starts_with(root));
    let (mut key, mut separator) = (None, '?');
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let value = pair.strip_prefix("key=").map(|value| Cow::<[u8]>::from(percent_decode_str(value)));
        match value.filter(|value| is_gemini || API_KEY_PREFIXES.iter().any(|it| value.starts_with(it))) {
            // A value that cannot be a header is an incorrect key, not a missing one.
            Some(value) => {
                key = Some(HeaderValue::from_bytes(value.trim_ascii()).unwrap_or(HeaderValue::from(0)));
            }
            None => {
                target.push(std::mem::replace(&mut separator, '&'));
                target.push_str(pair);
            }
        }
    }
    if let Some(mut key) = key {
        key.set_sensitive(true);
        request.headers_mut().entry(X_GOOG_API_KEY).or_insert(key);
    }
    // HTTP/2 names the host only in the URI.
    if let Some(host) =
        request.uri().authority().and_then(|it| HeaderValue::from_bytes(it.as_str().as_bytes()).ok())
    {
        request.headers_mut().entry(HOST).or_insert(host);
    }
    // A target that has become too long matches no route.
    *request.uri_mut() = PathAndQuery::try_from(target).map(Uri::from).unwrap_or_default();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalised(uri: &str) -> (String, Option<String>) {
        let mut request = Request::get(uri).body(()).unwrap();
        normalise(&mut request);
        let key = request.headers().get(X_GOOG_API_KEY).map(|key| key.to_str().unwrap().to_owned());
        (request.uri().to_string(), key)
    }

    #[test]
    fn a_path_without_a_version_gets_one() {
        assert_eq!(normalised("/chat/completions"), ("/v1/chat/completions".to_owned(), None));
        assert_eq!(normalised("/messages?beta=true"), ("/v1/messages?beta=true".to_owned(), None));
        for uri in ["/v1/models?limit=1", "/v1beta/models", "/passthrough/a/b?monkey=1&key=color"] {
            assert_eq!(normalised(uri), (uri.to_owned(), None));
        }
    }

    #[test]
    fn a_key_moves_from_the_uri_to_a_header() {
        for (uri, rest, key) in [
            ("/v1beta/models/m:countTokens?key=wrong", "/v1beta/models/m:countTokens", "wrong"),
            ("/models/m:x?alt=sse&key=qk%5F1&b=2", "/v1/models/m:x?alt=sse&b=2", "qk_1"),
            ("/passthrough/a/b?key=sk-1", "/passthrough/a/b", "sk-1"),
            ("/passthrough/google/files?key=qk_1&key=qk_1", "/passthrough/google/files", "qk_1"),
        ] {
            assert_eq!(normalised(uri), (rest.to_owned(), Some(key.to_owned())));
        }
    }
}
