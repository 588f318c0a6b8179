//! The proxy for a node's requests to providers, token services, exporters and alert receivers, and the
//! proxy that one provider has instead.

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use ipnet::IpNet;
use quorate_domain::Secret;
use reqwest::{ClientBuilder, NoProxy, Proxy, Url};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, OnceLock};

/// A proxy would reach its own machine and its own cloud identity at these addresses.
const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";
const METADATA: &str = "169.254.0.0/16,fd00:ec2::/32,metadata.google.internal";

const INVALID: &str =
    "write http://HOST:PORT or https://HOST:PORT, perhaps with USER:PASSWORD@; SOCKS is not supported";

/// The proxy configuration is global, like the TLS provider, because it describes the machine's network.
static INSTALLED: OnceLock<Egress> = OnceLock::new();

static DIRECT: Egress = Egress { proxies: Vec::new(), matcher: None, hosts: Vec::new(), ignored: Vec::new() };

/// The way to a provider and its token services.
#[derive(Clone, Debug, Default)]
pub enum ProxyChoice {
    /// The node's proxy, if it has one.
    #[default]
    OfNode,
    /// No proxy.
    Direct,
    /// The proxy at this URL, which may be a reference.
    Own(Secret<String>),
}

/// The proxies for HTTP and HTTPS. The default has none.
#[derive(Clone, Default)]
pub struct Egress {
    proxies: Vec<Proxy>,
    /// The same rules, for the connections that `reqwest` does not make.
    matcher: Option<Arc<Matcher>>,
    hosts: Vec<String>,
    /// The exceptions that can match no host.
    ignored: Vec<String>,
}

impl Egress {
    /// Takes the proxies' URLs, and the exceptions in the syntax of `NO_PROXY`.
    ///
    /// # Errors
    /// A URL is invalid. The message does not repeat it, because it may hold a password.
    pub fn new(http: Option<&str>, https: Option<&str>, no_proxy: &str) -> Result<Self, &'static str> {
        Self::except(http, https, &format!("{LOOPBACK},{no_proxy}"))
    }

    /// Takes one provider's proxy. With `carries_loopback`, only metadata services are exceptions.
    pub(crate) fn only(url: &str, carries_loopback: bool) -> Result<Self, &'static str> {
        Self::except(Some(url), Some(url), if carries_loopback { "" } else { LOOPBACK })
    }

    fn except(http: Option<&str>, https: Option<&str>, no_proxy: &str) -> Result<Self, &'static str> {
        let (mut exceptions, mut egress) = (METADATA.to_owned(), Self::default());
        for entry in no_proxy.split([',', ' ', ';']).map(str::trim).filter(|it| !it.is_empty()) {
            match exception(entry) {
                Some(exception) => exceptions.extend([",", &exception]),
                // Any entry may then be part of a URL's password.
                None if no_proxy.contains('@') => egress.ignored.push("(hidden)".to_owned()),
                None => egress.ignored.push(entry.to_owned()),
            }
        }
        let (direct, mut matcher) = (NoProxy::from_string(&exceptions), Matcher::builder().no(exceptions));
        for (text, is_for_https) in [(http, false), (https, true)] {
            let Some(text) = text else { continue };
            let url = parse_proxy(text)?;
            egress.hosts.extend(url.host_str().map(str::to_owned));
            matcher = if is_for_https { matcher.https(url.as_str()) } else { matcher.http(url.as_str()) };
            let proxy = if is_for_https { Proxy::https(url) } else { Proxy::http(url) };
            egress.proxies.push(proxy.map_err(|_| INVALID)?.no_proxy(direct.clone()));
        }
        Ok(Self { matcher: Some(Arc::new(matcher.build_strict().map_err(|_| INVALID)?)), ..egress })
    }

    /// Installs these proxies for the whole process. Only the first call has an effect.
    pub fn install(self) {
        for entry in &self.ignored {
            tracing::warn!(
                entry,
                "an entry of no_proxy is ignored; write a domain, an address or a range, without a scheme or a port"
            );
        }
        INSTALLED.get_or_init(|| self);
    }

    /// Returns the proxies.
    #[must_use]
    pub fn proxies(&self) -> &[Proxy] {
        &self.proxies
    }

    /// Returns a builder that uses the installed proxies, and never those of the environment by itself.
    pub fn client_builder() -> ClientBuilder {
        Self::installed().builder()
    }

    pub(crate) fn installed() -> &'static Self {
        INSTALLED.get().unwrap_or(&DIRECT)
    }

    pub(crate) fn builder(&self) -> ClientBuilder {
        self.proxies.iter().cloned().fold(ClientBuilder::new().no_proxy(), ClientBuilder::proxy)
    }

    /// Returns the proxy for an origin, unless that is reached directly.
    pub(crate) fn proxy_for(&self, origin: &Uri) -> Option<Intercept> {
        self.matcher.as_ref()?.intercept(origin)
    }

    pub(crate) fn host(&self) -> Option<&str> {
        self.hosts.first().map(String::as_str)
    }

    /// Returns whether the host is the node's own proxy.
    pub(crate) fn is_proxy(host: &str) -> bool {
        Self::installed().hosts.iter().any(|proxy| proxy == host)
    }
}

/// Rewrites an entry of `NO_PROXY` for the matcher, which knows no wildcard but a lone `*`. Returns `None` if it
/// can match no host.
fn exception(entry: &str) -> Option<String> {
    let prefix = entry.trim_end_matches(".*");
    let octets: Result<Vec<u8>, _> = prefix.split('.').map(str::parse).collect();
    if let Some(mut octets) = octets.ok().filter(|it| prefix != entry && it.len() < 4) {
        let bits = 8 * octets.len();
        octets.resize(4, 0);
        return Some(format!("{}/{bits}", Ipv4Addr::from_octets(octets.try_into().ok()?)));
    }
    let host = entry.strip_prefix("*.").unwrap_or(entry);
    let host = host.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(host);
    let is_address = host.parse::<IpAddr>().is_ok() || host.parse::<IpNet>().is_ok();
    let is_domain = host.contains(char::is_alphabetic)
        && host.chars().all(|it| it.is_ascii_alphanumeric() || ".-_".contains(it));
    (entry == "*" || is_address || is_domain).then(|| host.to_owned())
}

/// Reads a proxy's URL. The error does not repeat it.
pub(crate) fn parse_proxy(text: &str) -> Result<Url, &'static str> {
    // As in curl. TLS to the provider runs inside the tunnel.
    let scheme = if text.contains("://") { "" } else { "http://" };
    let url = quorate_input::address::url(&format!("{scheme}{}", text.trim()));
    url.ok().and_then(|url| Url::parse(&url).ok()).ok_or(INVALID)
}

impl fmt::Debug for Egress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Egress").field(&self.hosts).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wildcard_exempts_addresses_as_well_as_names() {
        for origin in ["http://example.com", "http://192.0.2.1", "http://[2001:db8::1]"] {
            let is_proxied = |no_proxy| {
                let egress = Egress::new(Some("proxy:3128"), None, no_proxy).unwrap();
                egress.matcher.unwrap().intercept(&origin.parse().unwrap()).is_some()
            };
            assert_eq!(["*", "*.internal"].map(is_proxied), [false, true], "{origin}");
        }
    }

    #[test]
    fn an_exception_matches_what_it_means_or_is_reported() {
        let egress = |no_proxy| Egress::new(Some("proxy:3128"), None, no_proxy).unwrap();
        for (no_proxy, direct, proxied) in [
            ("10.*", "10.1.2.3", "11.1.2.3"),
            ("10.*.*.*", "10.1.2.3", "11.1.2.3"),
            ("a.test; 192.168.*", "192.168.7.1", "192.169.7.1"),
            ("192.0.2.*", "192.0.2.9", "192.0.3.9"),
            ("192.0.2.0/24", "192.0.2.9", "192.0.3.9"),
            ("*.example.com", "a.example.com", "notexample.com"),
            ("[2001:db8::1]", "[2001:db8::1]", "[2001:db8::2]"),
        ] {
            let egress = egress(no_proxy);
            let is_proxied = |host| egress.proxy_for(&format!("http://{host}").parse().unwrap()).is_some();
            assert_eq!([direct, proxied].map(is_proxied), [false, true], "{no_proxy}");
            assert!(egress.ignored.is_empty(), "{no_proxy}");
        }
        for entry in [
            "api-*.example.com",
            "10.*.0.1",
            "*.*",
            "192.168.",
            "<local>",
            "10.0.0.0/33",
            "example.com:443",
            "https://example.com",
        ] {
            assert_eq!(egress(entry).ignored, [entry]);
        }
        assert_eq!(egress("http://user:pass;word@example.com").ignored, ["(hidden)"; 2]);
    }

    #[test]
    fn a_providers_proxy_may_carry_loopback_but_never_metadata() {
        let is_proxied = |carries_loopback, origin: &str| {
            Egress::only("proxy:3128", carries_loopback)
                .unwrap()
                .proxy_for(&origin.parse().unwrap())
                .is_some()
        };
        assert_eq!([true, false].map(|it| is_proxied(it, "http://localhost:1")), [true, false]);
        assert!(!is_proxied(true, "http://metadata.google.internal"));
    }
}
