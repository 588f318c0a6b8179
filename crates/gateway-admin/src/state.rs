//! The [`Admin`] state that all handlers share.

use crate::client_url::ClientUrl;
use crate::error::AdminError;
use crate::health::checks::Session;
use crate::login_limit::LoginLimit;
use crate::node_traits::alert_sender::AlertSender;
use crate::node_traits::bill_source::ConfiguredBill;
use crate::node_traits::cluster_setup::Setup;
use crate::node_traits::encryption::PeerKeys;
use crate::node_traits::erasure_progress::ErasureProgress;
use crate::node_traits::log_level::LogLevel;
use crate::node_traits::price_download::PriceDownload;
use crate::node_traits::proxy_state::RequestPath;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_catalog::Keyring;
use quorate_domain::Clock;
use quorate_gateway_funds::Funds;
use quorate_gateway_replica::Replica;
use quorate_identity::{Issuer, SsoError};
use quorate_membership::internal::Readiness;
use quorate_records::ClusterRecords;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The timeout of one proposal or read barrier. It outlasts an election, so that a change requested during
/// one still succeeds.
pub(crate) const CONSENSUS_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the path of this node's file, and its differences from the cluster.
type FileComparison =
    Arc<dyn for<'a> Fn(&'a Admin) -> BoxFuture<'a, Result<(String, Vec<String>), AdminError>> + Send + Sync>;

/// The shared state of the admin API.
pub struct Admin {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) setup: Arc<dyn Setup>,
    pub(crate) log: Arc<dyn LogLevel>,
    pub(crate) replica: OnceLock<Arc<dyn Replica>>,
    pub(crate) funds: OnceLock<Funds>,
    pub(crate) request_path: OnceLock<Arc<dyn RequestPath>>,
    records: OnceLock<Arc<ClusterRecords>>,
    alert_sender: OnceLock<Arc<dyn AlertSender>>,
    pub(crate) receiver_tests: LoginLimit,
    bills: OnceLock<Vec<ConfiguredBill>>,
    pub(crate) catalog_writer: tokio::sync::Mutex<()>,
    pub(crate) security: Security,
    pub(crate) peer_keys: OnceLock<Arc<dyn PeerKeys>>,
    pub(crate) login_limit: LoginLimit,
    pub(crate) client_url: OnceLock<ClientUrl>,
    pub(crate) file_comparison: Mutex<Option<FileComparison>>,
    pub(crate) objects_file_failure: Mutex<Option<String>>,
    pub(crate) price_download: OnceLock<Arc<dyn PriceDownload>>,
    /// The cause for which this node's last scheduled load of prices failed.
    pub(crate) price_source_failure: Mutex<Option<String>>,
    pub(crate) erasure_progress: Mutex<ErasureProgress>,
}

/// A node's identity provider and encryption keys.
#[derive(Clone, Default)]
pub struct Security {
    /// The provider of single sign-on.
    pub issuer: Option<Arc<Issuer>>,
    /// The keys of stored credentials.
    pub keyring: Keyring,
}

impl Admin {
    /// Returns whether this node takes requests, as `/readyz` reports it.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        let is_open = self.request_path.get().is_some_and(|path| path.is_open() && !path.is_draining());
        self.replica().is_ok_and(|it| {
            it.readiness(self.clock.mono()) == Readiness::Ready
                && Session::of(&**it, is_open) == Session::Open
        })
    }

    /// Returns a catalogue that has only the cluster's loaded prices, with the time and the format level. It is
    /// unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn model_catalogue(&self) -> Option<(quorate_catalog::Catalog, quorate_domain::LogTime, u32)> {
        let replica = self.replica().ok()?;
        let prices = Arc::clone(replica.catalog().read().prices());
        let level = replica.membership().read().level();
        Some((quorate_catalog::Catalog::default().with_prices(prices), self.clock.wall(), level))
    }

    /// Returns the id of the key with this secret, or with this hash of LiteLLM's. It grants no access to that key.
    #[must_use]
    pub fn key_id(&self, secret_or_hash: &str) -> Option<u64> {
        let catalog = self.replica().ok()?.catalog().read();
        catalog
            .identify(secret_or_hash)
            .or_else(|| catalog.identify_hash(secret_or_hash))
            .map(|(id, _)| id.get())
    }

    /// Returns whether a secret, or LiteLLM's hash of one, names a key whose current secret is another.
    #[must_use]
    pub fn is_replaced_secret(&self, secret_or_hash: &str) -> bool {
        let Ok(replica) = self.replica() else { return false };
        let catalog = replica.catalog().read();
        let named = catalog.identify(secret_or_hash).or_else(|| catalog.identify_hash(secret_or_hash));
        named.is_some_and(|(id, digest)| catalog.key(id).is_some_and(|key| key.digest != digest))
    }

    /// Creates the API of a node that is not in a cluster yet. It can only found or join one.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>, setup: Arc<dyn Setup>, log: Arc<dyn LogLevel>) -> Self {
        Self {
            clock,
            setup,
            log,
            replica: OnceLock::new(),
            funds: OnceLock::new(),
            request_path: OnceLock::new(),
            records: OnceLock::new(),
            alert_sender: OnceLock::new(),
            receiver_tests: LoginLimit::default(),
            bills: OnceLock::new(),
            catalog_writer: tokio::sync::Mutex::default(),
            security: Security::default(),
            peer_keys: OnceLock::new(),
            login_limit: LoginLimit::default(),
            client_url: OnceLock::new(),
            file_comparison: Mutex::default(),
            objects_file_failure: Mutex::default(),
            price_download: OnceLock::new(),
            price_source_failure: Mutex::default(),
            erasure_progress: Mutex::default(),
        }
    }

    /// Enables single sign-on and encryption at rest.
    #[must_use]
    pub fn with_security(self, security: Security) -> Self {
        Self { security, ..self }
    }

    /// Lets it ask the other nodes for their encryption keys. Later calls have no effect.
    pub fn attach_peer_keys(&self, peers: Arc<dyn PeerKeys>) {
        self.peer_keys.get_or_init(|| peers);
    }

    /// Attaches the address of the client port. Later calls have no effect.
    pub fn attach_client_url(&self, url: ClientUrl) {
        self.client_url.get_or_init(|| url);
    }

    /// Enables the rest of the API once the node is in a cluster. Later calls have no effect.
    pub fn attach(&self, replica: Arc<dyn Replica>) {
        self.replica.get_or_init(|| replica);
    }

    /// Attaches the funds, to report this node's reservations. Later calls have no effect.
    pub fn attach_funds(&self, funds: Funds) {
        self.funds.get_or_init(|| funds);
    }

    /// Attaches the request path, to report the requests in flight. Later calls have no effect.
    pub fn attach_request_path(&self, request_path: Arc<impl RequestPath>) {
        self.request_path.get_or_init(|| request_path);
    }

    /// Enables the endpoints for request records and spend reports. Later calls have no effect.
    pub fn attach_records(&self, records: Arc<ClusterRecords>) {
        self.records.get_or_init(|| records);
    }

    /// Attaches the bills of the node's configuration file. Later calls have no effect.
    pub fn attach_bills(&self, bills: Vec<ConfiguredBill>) {
        self.bills.get_or_init(|| bills);
    }

    /// Lets it check and test alert receivers. Later calls have no effect.
    pub fn attach_alert_sender(&self, sender: Arc<impl AlertSender>) {
        self.alert_sender.get_or_init(|| sender);
    }

    pub(crate) fn alert_sender(&self) -> Result<&Arc<dyn AlertSender>, AdminError> {
        self.alert_sender.get().ok_or(AdminError::NotInitialised)
    }

    /// Returns the attached bills.
    #[must_use]
    pub fn bills(&self) -> &[ConfiguredBill] {
        self.bills.get().map_or(&[], Vec::as_slice)
    }

    /// Returns the records. Fails if this node keeps none.
    pub(crate) fn records(&self) -> Result<&Arc<ClusterRecords>, AdminError> {
        self.records.get().ok_or(AdminError::RecordsOff)
    }

    pub(crate) fn issuer(&self) -> Result<&Issuer, AdminError> {
        Ok(self.security.issuer.as_deref().ok_or(SsoError::Off("table [sso]"))?)
    }

    /// Returns the URL at which browsers reach the admin port, if it is configured.
    pub(crate) fn public_url(&self) -> Option<&str> {
        self.security.issuer.as_ref()?.settings().admin_url.as_deref()
    }

    /// Waits until this replica has every change that was acknowledged before.
    pub(crate) async fn catch_up(&self) -> Result<(), AdminError> {
        Ok(self.replica()?.read_barrier(CONSENSUS_TIMEOUT).await?)
    }

    /// Returns the replica. Fails until the node is in a cluster.
    pub(crate) fn replica(&self) -> Result<&Arc<dyn Replica>, AdminError> {
        self.replica.get().ok_or(AdminError::NotInitialised)
    }
}
