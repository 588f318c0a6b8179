//! Connections: one pool for each address. They lead where [`crate::address_filter`] lets them.

use crate::address_filter::{AddressRefused, Guard};
use crate::connection_pool::{Connector, OUR_USER_AGENT, Pool};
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

/// The connections of a node to providers, and to those who issue what it proves itself by.
pub(crate) struct Connections {
    pool: PoolSettings,
    /// Bounded by the number of providers in the catalogue.
    clients: RwLock<BTreeMap<Key, Client>>,
    /// For requests to providers. Bounded in the same way.
    pools: RwLock<BTreeMap<PoolKey, Arc<Pool>>>,
}

type PoolKey = (Key, HttpVersion, TlsMaterial);

/// Whom a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    /// A provider, at an address that operators wrote.
    Provider,
    /// The same, for a connection that becomes a WebSocket: only HTTP/1 has upgrades.
    Socket,
    /// An issuer of proofs. Machines have theirs where no provider may be.
    Issuer,
}

/// What a pool of connections depends on: a change of anything else keeps the connections.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    reach: Reach,
    /// Without path and query.
    origin: String,
    connect_timeout: Duration,
}

impl Connections {
    pub(crate) fn new(pool: PoolSettings) -> Self {
        Self { pool, clients: RwLock::default(), pools: RwLock::default() }
    }

    /// Judges an address whose host nobody looks up.
    pub(crate) fn check(&self, reach: Reach, url: &Url) -> Result<(), AddressRefused> {
        match reach {
            Reach::Provider | Reach::Socket => self.pool.private_addresses.check_host(url),
            Reach::Issuer => Ok(()),
        }
    }

    /// What sends to this address.
    ///
    /// # Errors
    /// When the machine has no certificate authorities, and the address needs them.
    pub(crate) fn client(
        &self,
        reach: Reach,
        url: &Url,
        connect_timeout: Duration,
    ) -> Result<Client, reqwest::Error> {
        let key = Key { reach, origin: url.origin().ascii_serialization(), connect_timeout };
        if let Some(client) = self.clients.read().get(&key) {
            return Ok(client.clone());
        }
        let client = self.build(&key, url.scheme())?;
        Ok(self.clients.write().entry(key).or_insert(client).clone())
    }

    /// Returns the pool for a provider at this address.
    ///
    /// # Errors
    /// When the machine has no certificate authorities, and the address needs them.
    pub(crate) fn pool(
        &self,
        url: &Url,
        connect_timeout: Duration,
        http: HttpVersion,
        (tls, clock): (&TlsMaterial, &Arc<dyn Clock>),
    ) -> Result<Arc<Pool>, BoxError> {
        let key = (
            Key { reach: Reach::Provider, origin: url.origin().ascii_serialization(), connect_timeout },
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
        builder(self.pool, Reach::Socket, connect_timeout).tls_backend_preconfigured(tls).build()
    }

    fn build(&self, key: &Key, scheme: &str) -> Result<Client, reqwest::Error> {
        let builder = builder(self.pool, key.reach, key.connect_timeout);
        match scheme {
            // Without TLS the machine's certificates are not even looked for: it need not have any.
            "http" => builder.tls_certs_only([]).build(),
            _ => builder.build(),
        }
    }
}

fn builder(pool: PoolSettings, reach: Reach, connect_timeout: Duration) -> ClientBuilder {
    let builder = Egress::client_builder()
        .redirect(reqwest::redirect::Policy::none())
        .referer(false)
        .tcp_nodelay(true)
        .connect_timeout(connect_timeout)
        .pool_max_idle_per_host(pool.idle_connections_max)
        .pool_idle_timeout(pool.idle_connection_time)
        .retry(reqwest::retry::never().max_retries_per_request(0))
        .user_agent(OUR_USER_AGENT);
    match reach {
        Reach::Provider => builder.dns_resolver(Arc::new(Guard(pool.private_addresses))),
        Reach::Socket => builder.http1_only().dns_resolver(Arc::new(Guard(pool.private_addresses))),
        Reach::Issuer => builder,
    }
}
