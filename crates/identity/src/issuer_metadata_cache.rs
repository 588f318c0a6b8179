//! The identity provider's metadata and keys, fetched when needed and kept while it is down.

use crate::error::SsoError;
use crate::settings::Settings;
use crate::verify::{KeySet, read_header};
use arc_swap::ArcSwapOption;
use quorate_domain::{Clock, LogTime, MonoTime};
use quorate_tls::internal::{Trust, alpn_protocols};
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use serde_json::Value;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// A key that the provider withdraws is refused after this time at the latest.
const REFRESH_INTERVAL: Duration = Duration::from_secs(300);
/// Tokens with unknown keys cause at most one fetch in this time.
const FETCH_GAP: Duration = Duration::from_secs(2);

/// An OpenID Connect provider.
pub struct Issuer {
    pub(crate) settings: Settings,
    pub(crate) http: Client,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) published: ArcSwapOption<Published>,
    last_fetch: tokio::sync::Mutex<Option<(MonoTime, Fetched)>>,
}

type Fetched = Result<Arc<Published>, SsoError>;

pub(crate) struct Published {
    pub(crate) metadata: Metadata,
    keys: KeySet,
}

/// The discovery document. An issuer of workload tokens has no endpoints.
#[derive(Deserialize)]
pub(crate) struct Metadata {
    pub(crate) issuer: String,
    jwks_uri: String,
    pub(crate) authorization_endpoint: Option<String>,
    pub(crate) token_endpoint: Option<String>,
    pub(crate) userinfo_endpoint: Option<String>,
    pub(crate) device_authorization_endpoint: Option<String>,
    pub(crate) token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

impl Published {
    pub(crate) fn verify(&self, token: &str, audience: &str, now: LogTime) -> Result<Value, SsoError> {
        self.keys.verify(token, &self.metadata.issuer, audience, now)
    }
}

impl Issuer {
    /// Creates the client. It does not contact the provider.
    ///
    /// # Errors
    /// The certificate authorities cannot be loaded.
    pub fn new(settings: Settings, clock: Arc<dyn Clock>) -> Result<Arc<Self>, SsoError> {
        quorate_tls::internal::install_crypto_provider();
        let is_secure = settings.issuer.starts_with("https:");
        let builder = Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .timeout(TIMEOUT)
            .https_only(is_secure);
        let builder = settings.proxies.expose().iter().cloned().fold(builder, reqwest::ClientBuilder::proxy);
        let builder = match &settings.authorities {
            _ if !is_secure => builder.no_proxy().tls_certs_only([]),
            Some(pem) => {
                let unusable = || SsoError::Off("certificate in PEM format in sso.ca_file");
                let mut tls = Trust::from_pem(pem).ok_or_else(unusable)?.builder().with_no_client_auth();
                tls.alpn_protocols = alpn_protocols();
                builder.tls_backend_preconfigured(tls)
            }
            None => builder,
        };
        let http = builder.user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION"))).build()?;
        Ok(Arc::new(Self {
            settings,
            http,
            clock,
            published: ArcSwapOption::empty(),
            last_fetch: None.into(),
        }))
    }

    /// Returns the settings.
    #[must_use]
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Keeps the keys current until the future is dropped.
    pub async fn keep_fresh(self: Arc<Self>) {
        loop {
            drop(self.refresh().await);
            tokio::time::sleep(REFRESH_INTERVAL).await;
        }
    }

    pub(crate) async fn published(&self) -> Fetched {
        match self.published.load_full() {
            Some(published) => Ok(published),
            None => self.refresh().await,
        }
    }

    /// Returns a token's claims. Fetches the keys again if the token's is unknown.
    pub(crate) async fn verify(&self, token: &str, audience: &str) -> Result<Value, SsoError> {
        read_header(token)?;
        match self.published().await?.verify(token, audience, self.clock.wall()) {
            Err(SsoError::UnknownKey) => self.refresh().await?.verify(token, audience, self.clock.wall()),
            result => result,
        }
    }

    async fn refresh(&self) -> Fetched {
        let mut last = self.last_fetch.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(at, _)| self.clock.mono().since(*at) < FETCH_GAP) {
            return result.clone();
        }
        let result = self.fetch().await;
        match &result {
            Ok(published) => self.published.store(Some(Arc::clone(published))),
            Err(error) => {
                tracing::warn!(%error, "cannot fetch the identity provider's keys; known ones stay valid");
            }
        }
        last.insert((self.clock.mono(), result)).1.clone()
    }

    async fn fetch(&self) -> Fetched {
        let issuer = self.settings.issuer.trim_end_matches('/');
        let document =
            expect_success(self.http.get(format!("{issuer}/.well-known/openid-configuration"))).await?;
        let metadata = Metadata::deserialize(document)
            .map_err(|error| SsoError::Unavailable(format!("discovery: {error}")))?;
        if metadata.issuer.trim_end_matches('/') != issuer {
            return Err(SsoError::Unavailable(format!(
                "its issuer is {:.200}, which differs from sso.issuer",
                metadata.issuer
            )));
        }
        let keys = KeySet::parse(&expect_success(self.http.get(&metadata.jwks_uri)).await?);
        if keys.is_empty() {
            return Err(SsoError::Unavailable("it publishes no signing key".to_owned()));
        }
        Ok(Arc::new(Published { metadata, keys }))
    }
}

/// Returns the JSON object of a successful response.
pub(crate) async fn expect_success(request: RequestBuilder) -> Result<Value, SsoError> {
    let (status, body) = send(request).await?;
    if status.is_success() {
        Ok(body)
    } else {
        Err(SsoError::Unavailable(format!("it responded with {status}")))
    }
}

/// Returns the status and the JSON object of a response.
pub(crate) async fn send(request: RequestBuilder) -> Result<(StatusCode, Value), SsoError> {
    let (mut response, mut body) = (request.header("accept", "application/json").send().await?, Vec::new());
    while let Some(chunk) = response.chunk().await?.filter(|_| body.len() < RESPONSE_BYTES_MAX) {
        body.extend_from_slice(&chunk);
    }
    let (status, body) = (response.status(), serde_json::from_slice(&body).ok().filter(Value::is_object));
    body.map(|body| (status, body))
        .ok_or_else(|| SsoError::Unavailable(format!("it responded with {status} and no JSON")))
}

impl From<reqwest::Error> for SsoError {
    fn from(error: reqwest::Error) -> Self {
        let error = error.without_url();
        let causes = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source());
        Self::Unavailable(causes.last().map(ToString::to_string).unwrap_or_default())
    }
}
