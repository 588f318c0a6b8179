//! Cross-origin requests (CORS): which web pages may call the client port.
//!
//! Requests are authenticated by API keys and never by cookies, so credentials mode is not offered.

use crate::error::RequestError;
use axum::response::{IntoResponse, Response};
use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
    ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode};
use std::sync::Arc;

const ANY: HeaderValue = HeaderValue::from_static("*");
/// How long a browser may cache a preflight response, in seconds.
const PREFLIGHT_MAX_AGE: HeaderValue = HeaderValue::from_static("600");

/// The origins whose pages may call the client port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CorsOrigins {
    /// Every origin.
    Any,
    /// These origins, as browsers send them. An empty list turns CORS off.
    Only(Arc<[String]>),
}

/// A configured value that is not an origin.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not an origin: write \"*\", or a scheme and a host without path or wildcard, such as \"https://app.example.com\""
)]
pub struct InvalidOrigin(String);

/// The handling of a request with an `Origin` header.
pub(super) enum Cors {
    /// A preflight, which gets this response without reaching the router.
    Preflight(Response),
    /// An ordinary request, whose response gets this `Access-Control-Allow-Origin` if the origin is allowed.
    Actual(Option<HeaderValue>),
}

impl CorsOrigins {
    /// Parses the configured list. Case, a trailing slash and a default port make no difference.
    ///
    /// # Errors
    /// An entry is neither `*` nor an origin.
    pub fn parse(entries: &[String]) -> Result<Self, InvalidOrigin> {
        let named = entries.iter().filter(|entry| entry.trim() != "*");
        let origins = named.map(|entry| normalise(entry).ok_or_else(|| InvalidOrigin(entry.clone())));
        let origins = origins.collect::<Result<Arc<[String]>, _>>()?;
        Ok(if origins.len() < entries.len() { Self::Any } else { Self::Only(origins) })
    }

    /// Decides how to treat a request. Returns `None` if it has no `Origin` header.
    pub(super) fn check<B>(&self, request: &Request<B>) -> Option<Cors> {
        let headers = request.headers();
        let origin = headers.get(ORIGIN)?;
        let allowed = match self {
            Self::Any => Some(ANY),
            Self::Only(origins) => origins.iter().any(|listed| listed == origin).then(|| origin.clone()),
        };
        let is_preflight =
            request.method() == Method::OPTIONS && headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD);
        Some(if is_preflight { Cors::Preflight(preflight(headers, allowed)) } else { Cors::Actual(allowed) })
    }
}

fn normalise(entry: &str) -> Option<String> {
    let entry = entry.trim().to_ascii_lowercase();
    let (scheme, host) = entry.split_once("://")?;
    let host = host.trim_suffix('/');
    let host = match scheme {
        "http" => host.trim_suffix(":80"),
        "https" => host.trim_suffix(":443"),
        _ => host,
    };
    let is_made_of = |text: &str, marks: &[u8]| {
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || marks.contains(&byte))
    };
    (is_made_of(scheme, b"+-.") && is_made_of(host, b"-._:[]")).then(|| format!("{scheme}://{host}"))
}

fn preflight(request: &HeaderMap, allowed: Option<HeaderValue>) -> Response {
    if allowed.is_none() {
        return RequestError::InvalidHeader { name: ORIGIN, takes: "an origin listed in node.cors_origins" }
            .into_response();
    }
    let mut response = StatusCode::NO_CONTENT.into_response();
    let headers = response.headers_mut();
    // Echoed, because a wildcard does not cover `Authorization`.
    for (requested, granted) in [
        (ACCESS_CONTROL_REQUEST_METHOD, ACCESS_CONTROL_ALLOW_METHODS),
        (ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_ALLOW_HEADERS),
    ] {
        for value in request.get_all(requested) {
            headers.append(granted.clone(), value.clone());
        }
    }
    headers.insert(ACCESS_CONTROL_MAX_AGE, PREFLIGHT_MAX_AGE);
    add_headers(headers, allowed);
    response
}

/// Sets a response's CORS headers, replacing any that a provider sent.
pub(super) fn add_headers(headers: &mut HeaderMap, allowed: Option<HeaderValue>) {
    headers.remove(ACCESS_CONTROL_ALLOW_ORIGIN);
    headers.remove(ACCESS_CONTROL_ALLOW_CREDENTIALS);
    headers.append(VARY, HeaderValue::from_static("origin"));
    if let Some(origin) = allowed {
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, ANY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(entries: &[&str]) -> Result<CorsOrigins, InvalidOrigin> {
        CorsOrigins::parse(&entries.iter().map(ToString::to_string).collect::<Vec<_>>())
    }

    /// Returns the origin that a response allows, after the provider allowed every origin.
    fn allowed(origins: &CorsOrigins, origin: &str) -> Option<HeaderValue> {
        let request = Request::post("/").header(ORIGIN, origin).body(()).unwrap();
        let Some(Cors::Actual(allowed)) = origins.check(&request) else { panic!("not a preflight") };
        let mut headers = HeaderMap::from_iter([(ACCESS_CONTROL_ALLOW_ORIGIN, ANY)]);
        add_headers(&mut headers, allowed);
        headers.remove(ACCESS_CONTROL_ALLOW_ORIGIN)
    }

    #[test]
    fn origins_match_however_they_were_typed() {
        let origins =
            parse(&[" HTTPS://App.Example.com:443/", "http://localhost:5173", "tauri://localhost"]).unwrap();
        for origin in ["https://app.example.com", "http://localhost:5173", "tauri://localhost"] {
            assert_eq!(allowed(&origins, origin).unwrap(), origin);
        }
        for origin in ["http://app.example.com", "https://app.example.com.test", "http://localhost", "null"] {
            assert_eq!(allowed(&origins, origin), None, "{origin}");
        }
    }

    #[test]
    fn a_star_allows_all_and_an_empty_list_none() {
        assert_eq!(allowed(&parse(&["*"]).unwrap(), "https://a.example"), Some(ANY));
        assert_eq!(allowed(&parse(&[]).unwrap(), "https://a.example"), None);
    }

    #[test]
    fn an_entry_that_could_never_match_is_named() {
        for entry in ["app.example.com", "https://a.example/chat", "https://*.example.com", "https://", ""] {
            assert_eq!(parse(&["*", entry]), Err(InvalidOrigin(entry.to_owned())));
        }
    }
}
