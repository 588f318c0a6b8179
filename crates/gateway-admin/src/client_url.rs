//! The URL of the client port, for the code snippets of the console.

use crate::request::headers;
use http::request::Parts;
use http::uri::Authority;
use quorate_catalog::BaseUrl;
use std::net::SocketAddr;

/// What a node knows of the address at which clients reach it.
#[derive(Clone, Debug)]
pub struct ClientUrl {
    /// The URL that the operator configured, such as a load balancer's.
    pub configured: Option<BaseUrl>,
    /// The address that the client port is bound to.
    pub listener: SocketAddr,
    /// Whether that port uses TLS.
    pub is_tls: bool,
}

impl ClientUrl {
    /// Returns the URL without `/v1`. A port that listens on all addresses takes the admin request's host.
    pub(crate) fn for_request(&self, parts: &Parts) -> String {
        if let Some(url) = self.configured.as_ref().map(BaseUrl::as_str) {
            return url.trim_suffix("/v1").to_owned();
        }
        let scheme = if self.is_tls { "https" } else { "http" };
        if !self.listener.ip().is_unspecified() {
            return format!("{scheme}://{}", self.listener);
        }
        let authority = parts.uri.authority().cloned().or_else(|| headers::text(parts, "host")?.parse().ok());
        format!(
            "{scheme}://{}:{}",
            authority.as_ref().map_or("localhost", Authority::host),
            self.listener.port()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_setting_comes_before_the_listener_and_the_listener_before_the_host() {
        for (configured, listener, host, expected) in [
            (Some("https://llm.example/v1/"), "10.0.0.1:80", "gw:81", "https://llm.example"),
            (None, "10.0.0.1:80", "gw:81", "https://10.0.0.1:80"),
            (None, "0.0.0.0:80", "gw:81", "https://gw:80"),
            (None, "[::]:80", "[::1]:81", "https://[::1]:80"),
            (None, "[::]:80", "no host", "https://localhost:80"),
        ] {
            let configured = configured.map(|url| BaseUrl::parse(url).unwrap());
            let url = ClientUrl { configured, listener: listener.parse().unwrap(), is_tls: true };
            let (parts, ()) = http::Request::get("/me").header("host", host).body(()).unwrap().into_parts();
            assert_eq!(url.for_request(&parts), expected);
        }
    }
}
