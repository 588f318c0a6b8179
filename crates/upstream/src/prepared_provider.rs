//! A prepared provider, with its parsed URLs, credentials and connection pool.

use crate::connection_pool::Pool;
use crate::http_client_cache::HttpClientCache;
use crate::prepare_credential_headers::{self, PreparedCredential};
use crate::url_cache::UrlCache;
use crate::{ProviderSettings, Timeouts};
use quorate_dialect::{Dialect, Vendor};
use quorate_domain::{Clock, CredentialId, MonoTime, Name, Subject};
use reqwest::Url;
use std::fmt;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;

/// The time after preparation during which a rejection does not replace a provider's temporary credentials.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// The interval at which a node tries again to resolve a provider's missing credentials.
const MISSING_CREDENTIAL_RETRY: Duration = Duration::from_secs(30);

const FILES_READ_EVERY: Duration = Duration::from_secs(300);

/// A provider that is ready for requests.
pub struct Provider {
    pub(crate) name: Name,
    pub(crate) dialect: Dialect,
    /// The vendor's entry, which lists how its requests differ from the dialect.
    pub(crate) vendor: Option<&'static Vendor>,
    pub(crate) timeouts: Timeouts,
    pub(crate) pool: Arc<Pool>,
    /// The source of clients for WebSockets.
    pub(crate) connections: Arc<HttpClientCache>,
    /// The TLS configuration for WebSockets, if the provider has its own TLS files.
    pub(crate) socket_tls: Option<rustls::ClientConfig>,
    /// Whether its certificates or its proxy come from files, which may be replaced.
    pub(crate) reads_files: bool,
    pub(crate) clock: Arc<dyn Clock>,
    prepared_at: MonoTime,
    /// The credentials that resolve on this node. There is at least one.
    prepared_credentials: Vec<PreparedCredential>,
    /// The ids of `prepared_credentials`, in the same order.
    credentials: Vec<CredentialId>,
    /// The number of credentials in the catalogue, including those that do not resolve on this node.
    n_configured: usize,
    pub(crate) urls: UrlCache,
}

impl Provider {
    pub(crate) fn new(
        name: Name,
        (settings, vendor): (&ProviderSettings, Option<&'static Vendor>),
        base_url: &Url,
        prepared_credentials: Vec<PreparedCredential>,
        (pool, connections, clock): (Arc<Pool>, Arc<HttpClientCache>, Arc<dyn Clock>),
    ) -> Self {
        Self {
            name,
            dialect: settings.dialect,
            vendor,
            timeouts: settings.timeouts,
            pool,
            connections,
            socket_tls: None,
            reads_files: false,
            prepared_at: clock.mono(),
            clock,
            credentials: prepared_credentials.iter().map(|prepared| prepared.id).collect(),
            prepared_credentials,
            n_configured: settings.credentials.len(),
            urls: UrlCache::new(base_url),
        }
    }

    /// Returns the provider's name in the catalogue.
    #[must_use]
    pub const fn name(&self) -> &Name {
        &self.name
    }

    /// Returns the provider's wire format. This crate translates to and from it.
    #[must_use]
    pub const fn dialect(&self) -> Dialect {
        self.dialect
    }

    /// Returns the entry of the provider's vendor.
    #[must_use]
    pub const fn vendor(&self) -> Option<&'static Vendor> {
        self.vendor
    }

    /// Returns whether the provider supports OpenAI's Responses API natively, and stores responses.
    #[must_use]
    pub const fn has_responses(&self) -> bool {
        match self.vendor {
            Some(vendor) => vendor.has_responses,
            None => false,
        }
    }

    /// Returns the ids of the credentials that this node can use.
    /// [`Attempt::credential`](crate::Attempt::credential) is an index into them.
    #[must_use]
    pub fn credentials(&self) -> &[CredentialId] {
        &self.credentials
    }

    /// Returns the id of the first configured credential, whose account holds the stored objects. The slice
    /// is empty if that credential does not resolve on this node.
    #[must_use]
    pub fn main_credential(&self) -> &[CredentialId] {
        let is_resolved = self.prepared_credentials.first().is_some_and(|prepared| prepared.index == 0);
        &self.credentials[..usize::from(is_resolved)]
    }

    /// Returns a label such as `2 of 3` for the credential at `index` of [`Provider::credentials`].
    #[must_use]
    pub fn credential_label(&self, index: usize) -> String {
        prepare_credential_headers::label(self.credential_at(index).index, self.n_configured)
    }

    /// Returns the budget subject of the credential at `index` of [`Provider::credentials`]. It is the same
    /// on all nodes, even if they lack other credentials.
    #[must_use]
    pub fn credential_subject(&self, index: usize) -> Subject {
        let position = u8::try_from(self.credential_at(index).index).unwrap_or(u8::MAX);
        Subject::Credential(self.name.clone(), NonZeroU8::MIN.saturating_add(position))
    }

    /// Returns the position, from 1, of the credential at `index` of [`Provider::credentials`] among the
    /// configured ones. Returns `None` if the provider has none.
    #[must_use]
    pub fn credential_number(&self, index: usize) -> Option<usize> {
        (self.n_configured > 0).then(|| self.credential_at(index).index + 1)
    }

    /// Returns the header in which the provider expects an API key, and the prefix of its value.
    #[must_use]
    pub fn credential_header(&self) -> (&'static str, &'static str) {
        self.vendor.and_then(|vendor| vendor.credential).unwrap_or_else(|| self.dialect.credential())
    }

    /// Returns the values of the headers that are configured for the provider. Those with secrets are marked as
    /// sensitive.
    pub fn header_values(&self) -> impl Iterator<Item = &http::HeaderValue> {
        self.prepared_credentials.iter().flat_map(|credential| credential.headers.values())
    }

    pub(crate) fn credential_at(&self, index: usize) -> &PreparedCredential {
        self.prepared_credentials.get(index).unwrap_or(&self.prepared_credentials[0])
    }

    /// Returns whether the provider uses temporary credentials and was prepared only recently.
    pub(crate) fn is_in_grace_period(&self) -> bool {
        self.prepared_credentials.iter().any(|it| it.refresher.is_some()) && self.age() < GRACE_PERIOD
    }

    /// Returns whether it is time to look again for missing credentials or renewed certificates.
    pub(crate) fn is_outdated(&self) -> bool {
        (self.prepared_credentials.len() < self.n_configured && self.age() >= MISSING_CREDENTIAL_RETRY)
            || (self.reads_files && self.age() >= FILES_READ_EVERY)
    }

    fn age(&self) -> Duration {
        self.clock.mono().since(self.prepared_at)
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Provider").field("name", &self.name).finish_non_exhaustive()
    }
}
