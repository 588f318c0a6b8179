//! The HTTP client of one target. Its errors never contain the URL, which may hold a secret.

use reqwest::header::{HeaderMap, RETRY_AFTER};
use reqwest::{Client, Method, StatusCode, Url};
use std::error::Error;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(60);
/// Enough for an error message.
const ERROR_BYTES_MAX: usize = 4 << 10;

/// Connects on first use. Clones share their connections.
#[derive(Clone, Debug, Default)]
pub(crate) struct HttpClient {
    client: Arc<OnceLock<Client>>,
    /// The addresses of the target, if its name must not be resolved again.
    pinned: Option<Vec<SocketAddr>>,
}

/// Why a target did not accept a request.
#[derive(Debug)]
pub(crate) enum HttpError {
    Transport(String),
    /// The body may quote the request, credentials included.
    Status {
        status: StatusCode,
        body: String,
        retry_after: Duration,
    },
}

impl HttpClient {
    /// Creates a client that connects only to these addresses, or to the proxy.
    pub(crate) fn pinned_to(addresses: Vec<SocketAddr>) -> Self {
        Self { pinned: Some(addresses), ..Self::default() }
    }

    /// Sends a request, and reads a successful response until it has at least `bytes_max` bytes.
    pub(crate) async fn send(
        &self,
        (method, url): (Method, Url),
        headers: HeaderMap,
        body: Vec<u8>,
        bytes_max: usize,
    ) -> Result<Vec<u8>, HttpError> {
        let client = self.client(&url)?;
        let mut response = client.request(method, url).headers(headers).body(body).send().await?;
        let (status, mut body) = (response.status(), Vec::new());
        let bytes_max = if status.is_success() { bytes_max } else { ERROR_BYTES_MAX };
        while body.len() < bytes_max
            && let Some(chunk) = response.chunk().await?
        {
            body.extend_from_slice(&chunk);
        }
        if status.is_success() {
            Ok(body)
        } else {
            let seconds = response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.parse().ok());
            let retry_after = Duration::from_secs(seconds.unwrap_or(0));
            Err(HttpError::Status { status, body: String::from_utf8_lossy(&body).into_owned(), retry_after })
        }
    }

    /// Sends a request whose response matters only by its status.
    pub(crate) async fn deliver(
        &self,
        to: (Method, Url),
        headers: HeaderMap,
        body: Vec<u8>,
    ) -> Result<(), HttpError> {
        self.send(to, headers, body, ERROR_BYTES_MAX).await.map(drop)
    }

    fn client(&self, url: &Url) -> reqwest::Result<&Client> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }
        quorate_tls::internal::install_crypto_provider();
        let mut builder = quorate_upstream::Egress::client_builder()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(TIMEOUT)
            .user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION")));
        if let Some((host, addresses)) = url.domain().zip(self.pinned.as_ref()) {
            builder = builder.resolve_to_addrs(host, addresses);
        }
        // A machine that uses no TLS need not have any certificates.
        let client = if url.scheme() == "http" { builder.tls_certs_only([]) } else { builder }.build()?;
        Ok(self.client.get_or_init(|| client))
    }
}

impl From<reqwest::Error> for HttpError {
    fn from(error: reqwest::Error) -> Self {
        let error = error.without_url();
        let causes = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source());
        Self::Transport(causes.last().map(ToString::to_string).unwrap_or_default())
    }
}

impl HttpError {
    /// Describes the error, with the part of the response's body that `excerpt` finds safe to log.
    pub(crate) fn describe(self, excerpt: impl FnOnce(&str) -> Option<&str>) -> String {
        match self {
            Self::Transport(cause) => cause,
            Self::Status { status, body, .. } => match excerpt(&body) {
                Some(excerpt) => format!("status {}: {excerpt}", status.as_u16()),
                None => format!("status {}", status.as_u16()),
            },
        }
    }
}
