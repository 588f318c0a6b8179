//! Reads a request's headers, and what the server knows of its connection.

use http::request::Parts;
use std::net::IpAddr;

/// The connection of a request. The server puts it into the request's extensions.
#[derive(Clone, Copy, Debug)]
pub struct Peer {
    /// The client's address, or that of a proxy.
    pub address: IpAddr,
    /// Whether the connection uses TLS.
    pub is_tls: bool,
}

pub(crate) fn text<'a>(parts: &'a Parts, name: &str) -> Option<&'a str> {
    str::from_utf8(parts.headers.get(name)?.as_bytes()).ok()
}

pub(crate) fn bearer_token(parts: &Parts) -> Option<&str> {
    let (scheme, token) = text(parts, "authorization")?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Returns whether the client uses HTTPS, directly or through a proxy.
pub(crate) fn is_https(parts: &Parts) -> bool {
    parts.extensions.get::<Peer>().is_some_and(|peer| peer.is_tls)
        || text(parts, "x-forwarded-proto") == Some("https")
}
