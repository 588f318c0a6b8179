//! One provider, prepared: its URLs parsed, its headers made, its connections pooled.

use crate::connection_pool::Pool;
use crate::http_client_cache::Connections;
use crate::provider_credentials::{self, Identity};
use crate::{ProviderSettings, Timeouts};
use http::uri::{InvalidUri, Uri};
use quorate_dialect::{Dialect, Vendor};
use quorate_domain::{Clock, CredentialId, MonoTime, Name, Subject};
use reqwest::Url;
use std::fmt;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;

/// For so long after a provider is prepared, its refusals do not make us ask for another proof.
const PROOFS_ARE_NEW_FOR: Duration = Duration::from_secs(30);

/// So often a node looks for a credential that it does not have, while others do.
const LOOKED_FOR_EVERY: Duration = Duration::from_secs(30);

const TLS_FILES_READ_EVERY: Duration = Duration::from_secs(300);

/// A provider ready to be sent to.
pub struct Provider {
    pub(crate) name: Name,
    pub(crate) dialect: Dialect,
    /// Whose row says where its requests are not those of the dialect.
    pub(crate) vendor: Option<&'static Vendor>,
    pub(crate) timeouts: Timeouts,
    pub(crate) pool: Arc<Pool>,
    /// For connections that become something else.
    pub(crate) connections: Arc<Connections>,
    /// Their TLS settings, if the provider has its own.
    pub(crate) socket_tls: Option<rustls::ClientConfig>,
    pub(crate) clock: Arc<dyn Clock>,
    prepared_at: MonoTime,
    /// At least one.
    identities: Vec<Identity>,
    /// Theirs, in the same order.
    credentials: Vec<CredentialId>,
    /// How many credentials there are, those included that have no value on this node.
    n_written: usize,
    /// Ends with a slash.
    base_url: Url,
    /// The addresses of [`COMMON_PATHS`], so that most requests parse none.
    common_urls: [Option<Arc<Address>>; COMMON_PATHS.len()],
}

/// A request's address, for signatures and for the connection.
pub(crate) struct Address {
    pub(crate) url: Url,
    pub(crate) uri: Uri,
}

impl Address {
    fn of(url: Url) -> Result<Arc<Self>, InvalidUri> {
        Ok(Arc::new(Self { uri: url.as_str().parse()?, url }))
    }
}

const COMMON_PATHS: [&str; 3] = ["chat/completions", "messages", "responses"];

impl Provider {
    pub(crate) fn new(
        name: Name,
        (settings, vendor): (&ProviderSettings, Option<&'static Vendor>),
        base_url: &Url,
        identities: Vec<Identity>,
        (pool, connections, clock): (Arc<Pool>, Arc<Connections>, Arc<dyn Clock>),
    ) -> Self {
        let base_url = folder(base_url);
        Self {
            name,
            dialect: settings.dialect,
            vendor,
            timeouts: settings.timeouts,
            pool,
            connections,
            socket_tls: None,
            prepared_at: clock.mono(),
            clock,
            credentials: identities.iter().map(|identity| identity.id).collect(),
            identities,
            n_written: settings.credentials.len(),
            common_urls: COMMON_PATHS.map(|path| Address::of(joined(&base_url, path)).ok()),
            base_url,
        }
    }

    /// Its name in the catalogue.
    #[must_use]
    pub const fn name(&self) -> &Name {
        &self.name
    }

    /// The wire format it speaks. Whatever it is, requests and answers are OpenAI's on this side.
    #[must_use]
    pub const fn dialect(&self) -> Dialect {
        self.dialect
    }

    /// Whether it has OpenAI's Responses API itself, and keeps responses.
    #[must_use]
    pub const fn has_responses(&self) -> bool {
        match self.vendor {
            Some(vendor) => vendor.has_responses,
            None => false,
        }
    }

    /// The credentials that it can be asked by from this node. An [`Attempt`](crate::Attempt) says the place of one of them.
    #[must_use]
    pub fn credentials(&self) -> &[CredentialId] {
        &self.credentials
    }

    /// The first credential of all, alone: what the provider keeps is in its account. Nothing, if it has no value on this node.
    #[must_use]
    pub fn main_credential(&self) -> &[CredentialId] {
        let is_there = self.identities.first().is_some_and(|identity| identity.place == 0);
        &self.credentials[..usize::from(is_there)]
    }

    /// What people call the credential at this place of [`Provider::credentials`]: `2 of 3`.
    #[must_use]
    pub fn credential_shown(&self, place: usize) -> String {
        provider_credentials::shown(self.identity(place).place, self.n_written)
    }

    /// Whose budgets limit the credential at this place of [`Provider::credentials`]. The same on all nodes, whichever others they lack.
    #[must_use]
    pub fn credential_subject(&self, place: usize) -> Subject {
        let written_at = u8::try_from(self.identity(place).place).unwrap_or(u8::MAX);
        Subject::Credential(self.name.clone(), NonZeroU8::MIN.saturating_add(written_at))
    }

    pub(crate) fn identity(&self, place: usize) -> &Identity {
        self.identities.get(place).unwrap_or(&self.identities[0])
    }

    /// Whether what proves us was asked for only a moment ago.
    pub(crate) fn has_new_proofs(&self) -> bool {
        self.identities.iter().any(|identity| identity.keeper.is_some()) && self.age() < PROOFS_ARE_NEW_FOR
    }

    /// Whether it is time to look again for credentials that had no value, or for renewed certificates.
    pub(crate) fn is_outdated(&self) -> bool {
        (self.identities.len() < self.n_written && self.age() >= LOOKED_FOR_EVERY)
            || (self.socket_tls.is_some() && self.age() >= TLS_FILES_READ_EVERY)
    }

    fn age(&self) -> Duration {
        self.clock.mono().since(self.prepared_at)
    }

    /// The address of a path, which may have a query.
    pub(crate) fn url(&self, path: &str) -> Url {
        joined(&self.base_url, path)
    }

    /// The same for a request. It fails if the address is too long.
    pub(crate) fn address(&self, path: &str) -> Result<Arc<Address>, InvalidUri> {
        let common = COMMON_PATHS.iter().zip(&self.common_urls).find(|(common, _)| **common == path);
        common.and_then(|(_, address)| address.clone()).map_or_else(|| Address::of(self.url(path)), Ok)
    }
}

fn joined(base_url: &Url, path: &str) -> Url {
    base_url.join(path).expect("the paths of dialects are relative and well-formed")
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Provider").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The same address, below which others can be.
fn folder(url: &Url) -> Url {
    let mut folder = url.clone();
    folder.set_path(&format!("{}/", url.path().trim_end_matches('/')));
    folder
}
