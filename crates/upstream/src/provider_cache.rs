//! The node's cache of providers. Each is prepared once per revision of its settings.

use crate::cloud_auth::{AuthContext, MailIssuer, MailTokens, S3Credentials, S3Identity};
use crate::egress_proxy::{ProxyChoice, parse_proxy};
use crate::error::TransportError;
use crate::http_client_cache::HttpClientCache;
use crate::{
    Credentials, Endpoint, EndpointError, HttpVersion, MediaClient, PoolSettings, Provider, ProviderSetup,
    ProviderUnusable, TlsFiles,
};
use parking_lot::RwLock;
use quorate_domain::{Clock, Name, Revision};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// A node's prepared providers and their connections.
pub struct Upstream {
    pool: PoolSettings,
    context: AuthContext,
    /// Bounded by the number of providers in the catalogue.
    providers: RwLock<BTreeMap<Name, Prepared>>,
}

/// A prepared provider, with the revision of its settings.
struct Prepared {
    provider: Arc<Provider>,
    revision: Revision,
    is_invalidated: bool,
}

impl Prepared {
    /// Returns the provider, unless it must be prepared again.
    fn current(&self, revision: Revision) -> Option<Arc<Provider>> {
        let is_stale = self.is_invalidated && !self.provider.is_in_grace_period();
        (self.revision == revision && !is_stale && !self.provider.is_outdated())
            .then(|| Arc::clone(&self.provider))
    }
}

impl Upstream {
    /// Creates an empty cache. No connection is opened yet.
    #[must_use]
    pub fn new(pool: PoolSettings, credentials: Credentials, clock: Arc<dyn Clock>) -> Self {
        quorate_tls::internal::install_crypto_provider();
        let (credentials, connections) = (Arc::new(credentials), Arc::new(HttpClientCache::new(pool)));
        let context = AuthContext { credentials, clock, connections };
        Self { pool, context, providers: RwLock::default() }
    }

    /// Returns the keys for a bucket. `name` identifies their user in this node's log and in AWS's.
    #[must_use]
    pub fn s3_credentials(&self, name: &Name, identity: S3Identity) -> S3Credentials {
        S3Credentials::spawn(name, identity, &self.context)
    }

    /// Returns the source of a mail server's tokens. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn mail_tokens(&self, issuer: MailIssuer) -> MailTokens {
        MailTokens::new(issuer, self.context.clone())
    }

    /// Prepares requests to one URL. No connection is opened yet.
    ///
    /// # Errors
    /// The address is invalid or forbidden, or a TLS file is unusable.
    pub fn endpoint(
        &self,
        url: &str,
        connect_timeout: Duration,
        tls: &TlsFiles,
    ) -> Result<Endpoint, EndpointError> {
        Endpoint::new(url, (self.pool, connect_timeout), tls, &self.context.clock)
    }

    /// Creates a client for media URLs, with this node's address rules.
    #[must_use]
    pub fn media_client(&self) -> MediaClient {
        MediaClient::new(self.pool)
    }

    /// Returns the resolver of this node's credential references.
    #[must_use]
    pub fn credentials(&self) -> &Credentials {
        &self.context.credentials
    }

    /// Returns the prepared provider. It is prepared again if `revision` has changed, if it was invalidated,
    /// or if its credentials or TLS files are due to be read again.
    ///
    /// # Errors
    /// The provider cannot be used from this node. Another target may still work.
    pub fn provider<S: Into<ProviderSetup>>(
        &self,
        name: &Name,
        revision: Revision,
        settings: impl FnOnce() -> S,
    ) -> Result<Arc<Provider>, ProviderUnusable> {
        self.provider_with_proxy(name, revision, || (settings().into(), ProxyChoice::OfNode))
    }

    /// Works like [`Self::provider`], with a choice of proxy. It is unstable.
    ///
    /// # Errors
    /// The provider cannot be used from this node.
    #[doc(hidden)]
    pub fn provider_with_proxy(
        &self,
        name: &Name,
        revision: Revision,
        settings: impl FnOnce() -> (ProviderSetup, ProxyChoice),
    ) -> Result<Arc<Provider>, ProviderUnusable> {
        if let Some(provider) =
            self.providers.read().get(name).and_then(|prepared| prepared.current(revision))
        {
            return Ok(provider);
        }
        let (setup, proxy) = settings();
        let provider = Arc::new(self.prepare(name, &setup, &proxy)?);
        let mut providers = self.providers.write();
        // If two callers prepared the provider at once, the first copy wins, so that only one copy fetches
        // temporary credentials.
        if let Some(first) = providers.get(name).and_then(|prepared| prepared.current(revision)) {
            return Ok(first);
        }
        providers.insert(
            name.clone(),
            Prepared { provider: Arc::clone(&provider), revision, is_invalidated: false },
        );
        Ok(provider)
    }

    /// Returns the provider as it was last prepared, if it ever was.
    #[must_use]
    pub fn last_prepared(&self, name: &Name) -> Option<Arc<Provider>> {
        self.providers.read().get(name).map(|prepared| Arc::clone(&prepared.provider))
    }

    /// Marks a provider to be prepared again, so that its credentials are read again. Call it when the
    /// provider rejects them.
    ///
    /// A provider with temporary credentials is kept until it is 30 seconds old. Otherwise each request to
    /// one forbidden model would make the requests to all other models wait for a new credential.
    pub fn invalidate(&self, name: &Name) {
        if let Some(prepared) = self.providers.write().get_mut(name) {
            prepared.is_invalidated = true;
        }
    }

    /// Checks that this node has every variable and file that a provider names. It sends nothing.
    ///
    /// # Errors
    /// One is missing or unusable.
    pub fn check(
        &self,
        ProviderSetup { settings, http, tls }: &ProviderSetup,
    ) -> Result<(), Box<dyn std::error::Error>> {
        let mut values = settings.credentials.iter().chain(settings.headers.iter().map(|(_, value)| value));
        values.try_for_each(|value| self.context.credentials.resolve(value).map(drop))?;
        let tls = tls.read()?;
        Ok(if tls.is_empty() { Ok(()) } else { tls.config(*http).map(drop) }?)
    }

    /// Checks that this node can resolve a provider's proxy, and may use it. It sends nothing, and is unstable.
    ///
    /// # Errors
    /// A variable or file is missing, or the address is invalid or forbidden.
    #[doc(hidden)]
    pub fn check_proxy(&self, name: &Name, proxy: &ProxyChoice) -> Result<(), ProviderUnusable> {
        self.context_for(name, proxy).map(drop)
    }

    /// Prepares a provider outside the cache. It has its own connections, which end with it.
    ///
    /// # Errors
    /// The provider cannot be used from this node.
    pub fn prepare_uncached(&self, name: &Name, setup: &ProviderSetup) -> Result<Provider, ProviderUnusable> {
        self.prepare_uncached_with_proxy(name, setup, &ProxyChoice::OfNode)
    }

    /// Works like [`Self::prepare_uncached`], with a choice of proxy. It is unstable.
    ///
    /// # Errors
    /// The provider cannot be used from this node.
    #[doc(hidden)]
    pub fn prepare_uncached_with_proxy(
        &self,
        name: &Name,
        setup: &ProviderSetup,
        proxy: &ProxyChoice,
    ) -> Result<Provider, ProviderUnusable> {
        let context =
            AuthContext { connections: Arc::new(HttpClientCache::new(self.pool)), ..self.context.clone() };
        Self { pool: self.pool, context, providers: RwLock::default() }.prepare(name, setup, proxy)
    }

    /// Returns the context whose connections take the provider's proxy.
    fn context_for(&self, name: &Name, proxy: &ProxyChoice) -> Result<AuthContext, ProviderUnusable> {
        let invalid = |advice: &str| ProviderUnusable::Client {
            provider: name.clone(),
            source: TransportError::of_connection(format!("proxy: {advice}").into()),
        };
        let url = match proxy {
            ProxyChoice::OfNode => return Ok(self.context.clone()),
            ProxyChoice::Direct => None,
            ProxyChoice::Own(written) => {
                let unreadable = |source| ProviderUnusable::Credential { provider: name.clone(), source };
                let text = self.context.credentials.resolve(written).map_err(unreadable)?;
                let url = parse_proxy(text.expose()).map_err(invalid)?;
                let refused = |source| ProviderUnusable::Address { provider: name.clone(), source };
                self.pool.private_addresses.check_host(&url).map_err(refused)?;
                Some(url)
            }
        };
        let connections = self.context.connections.through(url).map_err(invalid)?;
        Ok(AuthContext { connections, ..self.context.clone() })
    }

    fn prepare(
        &self,
        name: &Name,
        setup: &ProviderSetup,
        proxy: &ProxyChoice,
    ) -> Result<Provider, ProviderUnusable> {
        let ProviderSetup { settings, http, tls } = setup;
        let (vendor, base_url) = (settings.vendor(name)?, settings.base_url(name)?);
        self.pool
            .private_addresses
            .check_host(&base_url)
            .map_err(|source| ProviderUnusable::Address { provider: name.clone(), source })?;
        if vendor.is_some_and(|it| it.name.starts_with("azure")) && base_url.path() == "/" {
            // Azure's own 404 does not say why. A relay in front of Azure may need no path.
            tracing::warn!(provider = %name, "base_url has no path, but Azure serves its API below /openai/v1");
        }
        let context = self.context_for(name, proxy)?;
        let AuthContext { clock, connections, .. } = &context;
        let credentials = settings.prepare_credentials(name, vendor, &context)?;
        let tls =
            tls.read().map_err(|source| ProviderUnusable::Credential { provider: name.clone(), source })?;
        let unusable = |source| ProviderUnusable::Client { provider: name.clone(), source };
        let pool = connections.pool(&base_url, settings.timeouts.connect, *http, (&tls, clock));
        let pool = pool.map_err(TransportError::of_connection).map_err(unusable)?;
        let connection = (pool, Arc::clone(connections), Arc::clone(clock));
        let mut provider =
            Provider::new(name.clone(), (settings, vendor), &base_url, credentials, connection);
        provider.socket_tls = (!tls.is_empty())
            .then(|| tls.config(HttpVersion::Http1))
            .transpose()
            .map_err(TransportError::of_tls)
            .map_err(unusable)?;
        provider.reads_files =
            !tls.is_empty() || matches!(proxy, ProxyChoice::Own(it) if it.expose().starts_with("${file:"));
        Ok(provider)
    }
}

impl fmt::Debug for Upstream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Upstream").field("pool", &self.pool).finish_non_exhaustive()
    }
}
