//! Downloads a URL that a client has named, with the providers' address rules and proxy.
//!
//! The path and the query may be secrets, so errors name only the host.

use crate::error_chain::causes;
use crate::http_client_cache::{Purpose, builder};
use crate::{AddressRefused, Egress, PoolSettings, PrivateAddresses};
use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, LOCATION};
use http::{HeaderName, StatusCode};
use parking_lot::Mutex;
use reqwest::{Client, Response, Url};
use std::collections::BTreeMap;
use std::time::Duration;

const REDIRECTS_MAX: usize = 3;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the addresses that a host and port may have, or `None` if they may not be fetched.
pub type HostRule<'a> = &'a (dyn Fn(&str, u16) -> Option<PrivateAddresses> + Sync);

/// A node's clients for downloads. They send no credential and no header of the request.
pub struct MediaClient {
    settings: PoolSettings,
    /// By whether they use TLS, and whether they reach private addresses.
    clients: Mutex<BTreeMap<(bool, bool), Client>>,
}

/// A successful response whose body is still to be read. The caller limits its size and time.
pub struct Download {
    response: Response,
    host: String,
}

/// The reason why a URL cannot be downloaded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DownloadError {
    /// The URL cannot be parsed, has another scheme, or has a user.
    #[error("the URL is not an http or https URL without a user")]
    InvalidUrl,
    /// The rule does not allow this host.
    #[error("the host {0} is not among the provider's media_hosts")]
    NotListed(String),
    /// This host has no allowed address.
    #[error("the host {0} has a private or forbidden address")]
    Address(String),
    /// The connection to a host failed, for this reason.
    #[error("the connection to {0} failed: {1}")]
    Connection(String, String),
    /// A host responded with this status.
    #[error("the host {0} responded with status {1}")]
    Status(String, u16),
    /// This host sent a `Content-Encoding`.
    #[error("the host {0} sent compressed content, which was not asked for")]
    Encoded(String),
    /// The redirects do not end.
    #[error("the URL redirects more than {REDIRECTS_MAX} times")]
    TooManyRedirects,
    /// The destination of a redirect failed.
    #[error("after a redirect, {0}")]
    Redirected(Box<Self>),
}

impl MediaClient {
    pub(crate) fn new(settings: PoolSettings) -> Self {
        // Clients choose the hosts, so idle connections would have no bound.
        Self { settings: PoolSettings { idle_connections_max: 0, ..settings }, clients: Mutex::default() }
    }

    /// Checks a URL without a connection.
    ///
    /// # Errors
    /// The URL is invalid, or its host is not allowed.
    pub fn check(&self, url: &str, rule: HostRule<'_>) -> Result<(), DownloadError> {
        self.addresses_for(&Url::parse(url).map_err(|_| DownloadError::InvalidUrl)?, rule).map(drop)
    }

    /// Requests a URL. Each redirect is checked like the URL itself.
    ///
    /// # Errors
    /// See [`DownloadError`].
    pub async fn open(&self, url: &str, rule: HostRule<'_>) -> Result<Download, DownloadError> {
        let mut url = Url::parse(url).map_err(|_| DownloadError::InvalidUrl)?;
        for redirects in 0..=REDIRECTS_MAX {
            let in_context =
                |error| if redirects == 0 { error } else { DownloadError::Redirected(Box::new(error)) };
            let download = self.get(&url, rule).await.map_err(in_context)?;
            let (status, location) = (download.response.status(), download.header(&LOCATION));
            match url.join(location).ok().filter(|_| status.is_redirection() && !location.is_empty()) {
                Some(next) => url = next,
                None => return download.accepted().map_err(in_context),
            }
        }
        Err(DownloadError::TooManyRedirects)
    }

    async fn get(&self, url: &Url, rule: HostRule<'_>) -> Result<Download, DownloadError> {
        let (addresses, host) = (self.addresses_for(url, rule)?, url.authority().to_owned());
        let client = self.client(url.scheme() == "https", addresses).map_err(|it| failure(&host, it))?;
        let response = client.get(url.clone()).header(ACCEPT_ENCODING, "identity").send().await;
        Ok(Download { response: response.map_err(|error| failure(&host, error))?, host })
    }

    fn addresses_for(&self, url: &Url, rule: HostRule<'_>) -> Result<PrivateAddresses, DownloadError> {
        let is_plain = matches!(url.scheme(), "http" | "https") && !url.authority().contains('@');
        let origin = url.host_str().zip(url.port_or_known_default()).filter(|_| is_plain);
        let (host, port) = origin.ok_or(DownloadError::InvalidUrl)?;
        let named = || url.authority().chars().take(256).collect();
        let addresses = match rule(host, port).ok_or_else(|| DownloadError::NotListed(named()))? {
            PrivateAddresses::Allowed => self.settings.private_addresses,
            PrivateAddresses::Refused => PrivateAddresses::Refused,
        };
        // The resolver lets the proxy's name have a private address.
        let is_exempt = addresses == PrivateAddresses::Refused && Egress::is_proxy(host);
        let is_allowed = !is_exempt && addresses.check_host(url).is_ok();
        is_allowed.then_some(addresses).ok_or_else(|| DownloadError::Address(named()))
    }

    fn client(&self, has_tls: bool, private_addresses: PrivateAddresses) -> reqwest::Result<Client> {
        let key = (has_tls, private_addresses == PrivateAddresses::Allowed);
        let mut clients = self.clients.lock();
        if let Some(client) = clients.get(&key) {
            return Ok(client.clone());
        }
        let settings = PoolSettings { private_addresses, ..self.settings };
        let builder = builder(settings, Purpose::Provider, CONNECT_TIMEOUT).http1_only();
        let client = if has_tls { builder } else { builder.tls_certs_only([]) }.build()?;
        Ok(clients.entry(key).or_insert(client).clone())
    }
}

impl Download {
    /// Returns the declared type, which may be empty.
    #[must_use]
    pub fn content_type(&self) -> &str {
        self.header(&CONTENT_TYPE)
    }

    /// Returns the next chunk, or `None` after the last.
    ///
    /// # Errors
    /// The response breaks off.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>, DownloadError> {
        self.response.chunk().await.map_err(|error| failure(&self.host, error))
    }

    fn header(&self, name: &HeaderName) -> &str {
        self.response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    fn accepted(self) -> Result<Self, DownloadError> {
        // Object stores repeat any value from the upload, such as `utf-8` or `aws-chunked`.
        let is_compressed = matches!(self.header(&CONTENT_ENCODING), "br" | "deflate" | "gzip" | "zstd");
        match self.response.status() {
            StatusCode::OK if is_compressed => Err(DownloadError::Encoded(self.host)),
            StatusCode::OK => Ok(self),
            status => Err(DownloadError::Status(self.host, status.as_u16())),
        }
    }
}

fn failure(host: &str, error: reqwest::Error) -> DownloadError {
    let error = error.without_url();
    if AddressRefused::in_causes_of(&error).is_some() {
        return DownloadError::Address(host.to_owned());
    }
    let reason = causes(&error).last().map(ToString::to_string);
    DownloadError::Connection(host.to_owned(), reason.unwrap_or_default())
}
