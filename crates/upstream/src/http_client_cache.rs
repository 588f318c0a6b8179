//! The node's connection pools and `reqwest` clients, cached by origin. Connections to providers go only to
//! addresses that [`crate::address_filter`] allows.

use crate::address_filter::{AddressFilter, AddressRefused};
use crate::connection_pool::{Connector, GATEWAY_AGENT, Pool};
use crate::error_chain::BoxError;
use crate::tls_config::TlsMaterial;
use crate::{Egress, HttpVersion, PoolSettings};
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
        Self { pool, clients: RwLock::default(), pools: RwLock::default() }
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
        let builder = builder(self.pool, purpose, connect_timeout);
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
        let rules = (connect_timeout, self.pool.private_addresses);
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
        builder(self.pool, Purpose::Socket, connect_timeout).tls_backend_preconfigured(tls).build()
    }
}

pub(crate) fn builder(pool: PoolSettings, purpose: Purpose, connect_timeout: Duration) -> ClientBuilder {
    let builder = Egress::client_builder()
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
