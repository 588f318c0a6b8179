//! The node's connection pools and `reqwest` clients, cached by origin. Connections to providers go only to
//! addresses that [`crate::address_filter`] allows.

use crate::address_filter::{AddressFilter, AddressRefused, ProxyFilter};
use crate::connection_pool::{Connector, GATEWAY_AGENT, Pool};
use crate::error_chain::BoxError;
use crate::tls_config::TlsMaterial;
use crate::{Egress, HttpVersion, PoolSettings, PrivateAddresses};
use parking_lot::RwLock;
use quorate_domain::Clock;
use reqwest::{Client, ClientBuilder, Url};
use rustls::ClientConfig;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A node's connections to providers and identity services.
pub(crate) struct HttpClientCache {
    pool: PoolSettings,
    /// For identity services and WebSockets. Bounded by the number of providers in the catalogue.
    clients: RwLock<BTreeMap<Key, Client>>,
    /// For requests to providers. Bounded in the same way.
    pools: RwLock<BTreeMap<PoolKey, Arc<Pool>>>,
    /// What replaces the node's proxy.
    own: Option<OwnProxy>,
    /// The caches of providers that replace the node's proxy, by their proxy's URL. Bounded in the same way.
    by_proxy: RwLock<BTreeMap<Option<Url>, Arc<Self>>>,
}

/// A provider's proxy, or none.
#[derive(Default)]
struct OwnProxy {
    to_provider: Egress,
    /// A token service on loopback belongs to this machine, so this one leaves it out.
    to_issuers: Egress,
}

type PoolKey = (Key, HttpVersion, TlsMaterial);

/// The use of a connection, which decides its address rules and HTTP version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    /// Requests to an address that an operator configured.
    Provider,
    /// A WebSocket to such an address. It uses HTTP/1.1, because only that version has upgrades.
    Socket,
    /// Requests to an identity service. They bypass the filter, because metadata services are at addresses
    /// that are forbidden for providers.
    Issuer,
}

/// The settings that identify a client or pool. A change to any other setting keeps the connections.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    purpose: Purpose,
    /// Without path and query.
    origin: String,
    connect_timeout: Duration,
}

impl HttpClientCache {
    pub(crate) fn new(pool: PoolSettings) -> Self {
        let (clients, pools, by_proxy) = Default::default();
        Self { pool, clients, pools, own: None, by_proxy }
    }

    /// Returns the cache whose connections go through this proxy, or through none, instead of the node's.
    pub(crate) fn through(&self, proxy: Option<Url>) -> Result<Arc<Self>, &'static str> {
        // Through a proxy, `localhost` would escape the resolver's filter.
        let carries_loopback = self.pool.private_addresses == PrivateAddresses::Allowed;
        let own = match proxy.as_ref().map(Url::as_str) {
            Some(url) => OwnProxy {
                to_provider: Egress::only(url, carries_loopback)?,
                to_issuers: Egress::only(url, false)?,
            },
            None => OwnProxy::default(),
        };
        let new = || Arc::new(Self { own: Some(own), ..Self::new(self.pool) });
        Ok(Arc::clone(self.by_proxy.write().entry(proxy).or_insert_with(new)))
    }

    fn egress_to_provider(&self) -> &Egress {
        self.own.as_ref().map_or(Egress::installed(), |own| &own.to_provider)
    }

    fn builder(&self, purpose: Purpose, connect_timeout: Duration) -> ClientBuilder {
        let Some(own) = self.own.as_ref().filter(|_| purpose != Purpose::Socket) else {
            return builder_with(self.egress_to_provider(), self.pool, purpose, connect_timeout);
        };
        let builder = builder_with(&own.to_issuers, self.pool, purpose, connect_timeout);
        let filter = AddressFilter(self.pool.private_addresses);
        match own.to_issuers.host().filter(|_| purpose == Purpose::Issuer) {
            Some(host) => builder.dns_resolver(Arc::new(ProxyFilter { host: host.to_owned(), filter })),
            None => builder,
        }
    }

    /// Checks a URL whose host is an IP address, because that never reaches the filtering resolver.
    pub(crate) fn check(&self, purpose: Purpose, url: &Url) -> Result<(), AddressRefused> {
        match purpose {
            Purpose::Provider | Purpose::Socket => self.pool.private_addresses.check_host(url),
            Purpose::Issuer => Ok(()),
        }
    }

    /// Returns the `reqwest` client for the origin of `url`.
    ///
    /// # Errors
    /// The origin needs TLS, and the machine has no certificate authorities.
    pub(crate) fn client(
        &self,
        purpose: Purpose,
        url: &Url,
        connect_timeout: Duration,
    ) -> Result<Client, reqwest::Error> {
        let key = Key { purpose, origin: url.origin().ascii_serialization(), connect_timeout };
        if let Some(client) = self.clients.read().get(&key) {
            return Ok(client.clone());
        }
        let builder = self.builder(purpose, connect_timeout);
        // Plain HTTP does not load the machine's certificates, because it may have none.
        let client = if url.scheme() == "http" { builder.tls_certs_only([]) } else { builder }.build()?;
        Ok(self.clients.write().entry(key).or_insert(client).clone())
    }

    /// Returns the pool for a provider at the origin of `url`.
    ///
    /// # Errors
    /// The origin needs TLS, and the machine has no certificate authorities.
    pub(crate) fn pool(
        &self,
        url: &Url,
        connect_timeout: Duration,
        http: HttpVersion,
        (tls, clock): (&TlsMaterial, &Arc<dyn Clock>),
    ) -> Result<Arc<Pool>, BoxError> {
        let key = (
            Key { purpose: Purpose::Provider, origin: url.origin().ascii_serialization(), connect_timeout },
            http,
            tls.clone(),
        );
        if let Some(pool) = self.pools.read().get(&key) {
            return Ok(Arc::clone(pool));
        }
        let rules = (connect_timeout, self.pool.private_addresses, self.egress_to_provider());
        let connector = Connector::new(key.0.origin.parse()?, rules, || tls.config(http))?;
        let pool = Arc::new(Pool::new(connector, self.pool, Arc::clone(clock)));
        Ok(Arc::clone(self.pools.write().entry(key).or_insert(pool)))
    }

    /// Returns a client for one WebSocket to a provider with TLS settings of its own.
    pub(crate) fn socket_client(
        &self,
        tls: ClientConfig,
        connect_timeout: Duration,
    ) -> reqwest::Result<Client> {
        self.builder(Purpose::Socket, connect_timeout).tls_backend_preconfigured(tls).build()
    }
}

/// Returns a builder that uses the node's proxy.
pub(crate) fn builder(pool: PoolSettings, purpose: Purpose, connect_timeout: Duration) -> ClientBuilder {
    builder_with(Egress::installed(), pool, purpose, connect_timeout)
}

fn builder_with(
    egress: &Egress,
    pool: PoolSettings,
    purpose: Purpose,
    connect_timeout: Duration,
) -> ClientBuilder {
    let builder = egress
        .builder()
        .redirect(reqwest::redirect::Policy::none())
        .referer(false)
        .tcp_nodelay(true)
        .connect_timeout(connect_timeout)
        .pool_max_idle_per_host(pool.idle_connections_max)
        .pool_idle_timeout(pool.idle_connection_time)
        .retry(reqwest::retry::never().max_retries_per_request(0))
        .user_agent(GATEWAY_AGENT);
    match purpose {
        Purpose::Provider => builder.dns_resolver(Arc::new(AddressFilter(pool.private_addresses))),
        Purpose::Socket => builder.http1_only().dns_resolver(Arc::new(AddressFilter(pool.private_addresses))),
        Purpose::Issuer => builder,
    }
}
