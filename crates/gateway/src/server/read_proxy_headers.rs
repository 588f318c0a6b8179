//! Reads what proxies say about a request: the client's address, and the end user.

use crate::request::attribution::X_END_USER;
use http::{HeaderMap, HeaderName, Request};
use quorate_domain::AddressRange;
use quorate_gateway_admin::ClientAddress;
use std::net::{IpAddr, SocketAddr};

const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// End users are recorded, so a header with a key must not name one.
const SECRET_HEADERS: [&str; 7] = [
    "authorization",
    "cookie",
    "x-quorate-key",
    "x-api-key",
    "api-key",
    "x-goog-api-key",
    "x-litellm-api-key",
];

/// What a port believes of the headers that proxies add.
#[derive(Clone, Debug, Default)]
pub struct Forwarding {
    trusted_proxies: Vec<AddressRange>,
    end_user_header: Option<HeaderName>,
}

impl Forwarding {
    /// Checks the settings.
    ///
    /// # Errors
    /// The text cannot be the name of the end user's header.
    pub fn new(trusted_proxies: Vec<AddressRange>, end_user_header: Option<&str>) -> Result<Self, String> {
        let parse = |text: &str| match HeaderName::try_from(text.trim()) {
            Ok(name) if SECRET_HEADERS.contains(&name.as_str()) => Err(format!("{name} holds a secret")),
            parsed => parsed.map_err(|_| format!("{text:?} is not the name of a header")),
        };
        Ok(Self { trusted_proxies, end_user_header: end_user_header.map(parse).transpose()? })
    }

    /// Puts the client's address into a request's extensions, and the configured end user into its headers.
    pub(super) fn apply<B>(&self, peer: IpAddr, request: &mut Request<B>) {
        let client = self.client_address(peer, request.headers());
        request.extensions_mut().insert(client);
        self.name_end_user(request.headers_mut());
    }

    /// Returns the last address on the request's way that is not a trusted proxy's. The client wrote what is before it.
    fn client_address(&self, peer: IpAddr, headers: &HeaderMap) -> ClientAddress {
        let is_trusted = |address: &IpAddr| self.trusted_proxies.iter().any(|range| range.contains(*address));
        let mut client = Some(peer);
        if is_trusted(&peer) {
            let lists = headers.get_all(X_FORWARDED_FOR).into_iter().rev();
            for hop in lists.flat_map(|list| list.as_bytes().rsplit(|byte| *byte == b',')) {
                client = parse_hop(hop);
                if !client.as_ref().is_some_and(is_trusted) {
                    break;
                }
            }
        }
        ClientAddress(client)
    }

    /// Copies the configured header into our own, which all later stages read.
    fn name_end_user(&self, headers: &mut HeaderMap) {
        let Some(name) = &self.end_user_header else { return };
        let values: Vec<_> =
            headers.get_all(name).iter().filter(|value| !value.is_empty()).cloned().collect();
        if !values.is_empty() {
            headers.remove(X_END_USER);
            values.into_iter().for_each(|value| _ = headers.append(X_END_USER, value));
        }
    }
}

/// Some proxies add the port, and some put an IPv6 address in brackets.
fn parse_hop(hop: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(hop).ok()?.trim();
    let bare = text.strip_circumfix('[', ']').unwrap_or(text);
    bare.parse().ok().or_else(|| Some(text.parse::<SocketAddr>().ok()?.ip()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(peer: &str, lists: &[&'static str]) -> Option<String> {
        let forwarding = Forwarding::new(vec!["10.0.0.0/8".parse().unwrap()], None).unwrap();
        let headers =
            lists.iter().map(|list| (X_FORWARDED_FOR, http::HeaderValue::from_static(list))).collect();
        forwarding.client_address(peer.parse().unwrap(), &headers).0.map(|it| it.to_string())
    }

    #[test]
    fn only_a_trusted_proxy_can_name_the_client() {
        assert_eq!(client("203.0.113.9", &["192.0.2.1"]).unwrap(), "203.0.113.9");
        assert_eq!(client("10.0.0.1", &["192.0.2.1, 203.0.113.9, 10.0.0.2"]).unwrap(), "203.0.113.9");
        assert_eq!(client("::ffff:10.0.0.1", &["192.0.2.1", "203.0.113.9:4711"]).unwrap(), "203.0.113.9");
        assert_eq!(client("10.0.0.1", &["[2001:db8::1]"]).unwrap(), "2001:db8::1");
        assert_eq!(client("10.0.0.1", &[]).unwrap(), "10.0.0.1");
    }

    #[test]
    fn a_malformed_hop_leaves_the_address_unknown() {
        for list in ["192.0.2.1, unknown", "192.0.2.1,", "192.0.2.1/24"] {
            assert_eq!(client("10.0.0.1", &[list]), None, "{list}");
        }
    }
}
