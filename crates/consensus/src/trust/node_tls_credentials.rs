//! This node's key, certificate and trusted roots, on disk and as TLS configurations.

use super::issue_certificates::{self, KeySeed, Lifetime};
use super::verify_chain::{ChainVerifier, Trusted};
use crate::codec::{self, Kind};
use crate::host::{Disk, replace_file};
use crate::store_error::StoreError;
use parking_lot::RwLock;
use quorate_domain::{Clock, ClusterId, LogTime, NodeId, Secret};
use quorate_membership::{Root, RootId};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, UnixTime};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fmt;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const FILE: &str = "certificate";

/// A node's key, certificate and trusted roots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyMaterial {
    /// The private key.
    pub(crate) key: KeySeed,
    /// The node's certificate.
    pub(crate) certificate: Vec<u8>,
    /// The root that signed the certificate.
    pub(crate) issuer: Vec<u8>,
    /// The start of the certificate's validity.
    pub(crate) since: LogTime,
    /// The end of the certificate's validity.
    pub(crate) until: LogTime,
    /// The trusted roots, the newest last.
    pub(crate) roots: Vec<Vec<u8>>,
    /// A founder's root with its private key, kept until the replicated state has it.
    pub(crate) founding: Option<Root>,
}

impl KeyMaterial {
    /// Signs a certificate for `key` with `root`, which becomes the only trusted root.
    pub(crate) fn issue(
        root: &Root,
        subject: (ClusterId, NodeId),
        key: KeySeed,
        lifetime: Lifetime,
    ) -> Result<Self, rcgen::Error> {
        let certificate =
            issue_certificates::sign(root, subject, issue_certificates::public(&key)?, lifetime)?;
        let (issuer, Lifetime { since, until }) = (root.certificate.clone(), lifetime);
        Ok(Self { key, certificate, roots: vec![issuer.clone()], issuer, since, until, founding: None })
    }

    /// Returns the id of the root that signed the certificate.
    pub(crate) fn issued_by(&self) -> RootId {
        RootId::of(&self.issuer)
    }
}

/// Key material and the TLS configurations built from it. They are always replaced together.
#[derive(Debug)]
struct TlsConfigs {
    keys: KeyMaterial,
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

/// The store of a node's current key material.
pub(crate) struct Keyring {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    clock: Arc<dyn Clock>,
    configs: RwLock<Arc<TlsConfigs>>,
    changes: watch::Sender<u64>,
}

impl Keyring {
    /// Loads the keyring of a data directory. Returns `None` if it has none yet.
    pub(crate) fn load(
        disk: &Arc<dyn Disk>,
        dir: &Path,
        clock: &Arc<dyn Clock>,
    ) -> Result<Option<Self>, StoreError> {
        let path = dir.join(FILE);
        let keys = match disk.open(&path).and_then(|file| file.read(0, file.size()?)) {
            Ok(bytes) => codec::decode(Kind::Certificate, &bytes)
                .map_err(|error| StoreError::from_own(&path, &error))?,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(StoreError::from_io(&path, &error)),
        };
        let configs = tls_configs(keys, clock).map_err(|error| damaged(&path, &error))?;
        Ok(Some(Self::of(configs, (disk, dir, clock))))
    }

    /// Durably stores a node's first key material.
    pub(crate) fn create(
        keys: KeyMaterial,
        (disk, dir, clock): (&Arc<dyn Disk>, &Path, &Arc<dyn Clock>),
    ) -> Result<Self, StoreError> {
        write(&**disk, dir, &keys)?;
        let configs = tls_configs(keys, clock).map_err(|error| damaged(&dir.join(FILE), &error))?;
        Ok(Self::of(configs, (disk, dir, clock)))
    }

    fn of(configs: TlsConfigs, (disk, dir, clock): (&Arc<dyn Disk>, &Path, &Arc<dyn Clock>)) -> Self {
        let (disk, dir, clock) = (Arc::clone(disk), dir.to_owned(), Arc::clone(clock));
        let configs = RwLock::new(Arc::new(configs));
        Self { disk, dir, clock, configs, changes: watch::Sender::new(0) }
    }

    /// Returns the current key material.
    pub(crate) fn keys(&self) -> KeyMaterial {
        self.configs.read().keys.clone()
    }

    /// Subscribes to changes of the key material.
    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        self.configs.read().server.clone()
    }

    pub(crate) fn client(&self) -> Arc<ClientConfig> {
        self.configs.read().client.clone()
    }

    /// Stores new key material durably, and then starts using it. Blocks.
    pub(crate) fn replace(&self, keys: KeyMaterial) -> Result<(), StoreError> {
        let configs =
            tls_configs(keys, &self.clock).map_err(|error| damaged(&self.dir.join(FILE), &error))?;
        write(&*self.disk, &self.dir, &configs.keys)?;
        *self.configs.write() = Arc::new(configs);
        self.changes.send_modify(|count| *count += 1);
        Ok(())
    }
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keyring").field("dir", &self.dir).finish_non_exhaustive()
    }
}

/// The TLS configuration of a node without a certificate. It trusts only the roots that its join token names.
#[derive(Clone, Debug)]
pub(crate) struct JoinCredentials {
    pub(crate) client: Arc<ClientConfig>,
}

impl JoinCredentials {
    pub(crate) fn new(roots: &[RootId], clock: &Arc<dyn Clock>) -> Result<Self, rustls::Error> {
        let provider = provider();
        let verifier = ChainVerifier::new(Trusted::Pinned(roots.to_owned()), &provider);
        let mut client = ClientConfig::builder_with_details(provider, time(clock))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        client.resumption = Resumption::disabled();
        Ok(Self { client: Arc::new(client) })
    }
}

/// Returns the root that every holder of `secret` derives. Its name and key depend on nothing else.
pub(crate) fn shared_secret_root(secret: &Secret<String>) -> Result<Root, rcgen::Error> {
    let key = Sha256::new().chain_update("quorate discovery root\0").chain_update(secret.expose()).finalize();
    issue_certificates::root(ClusterId::new(0), &Secret::new(key.into()), LogTime::default())
}

/// Returns TLS configurations that trust exactly the holders of `secret`, whatever their clocks say.
pub(crate) fn shared_secret_tls(
    secret: &Secret<String>,
    clock: &Arc<dyn Clock>,
) -> io::Result<(Arc<ClientConfig>, Arc<ServerConfig>)> {
    const YEAR_9999: LogTime = LogTime::from_millis(253_370_764_800_000);
    let root = shared_secret_root(secret).map_err(io::Error::other)?;
    let key = issue_certificates::generate_key().map_err(|error| io::Error::other(error.to_string()))?;
    let lifetime = Lifetime { since: LogTime::default(), until: YEAR_9999 };
    let keys = KeyMaterial::issue(&root, (ClusterId::new(0), NodeId::new(0)), key, lifetime);
    let configs = tls_configs(keys.map_err(io::Error::other)?, clock).map_err(io::Error::other)?;
    Ok((configs.client, configs.server))
}

fn tls_configs(keys: KeyMaterial, clock: &Arc<dyn Clock>) -> Result<TlsConfigs, rustls::Error> {
    let provider = provider();
    let mut roots = RootCertStore::empty();
    for root in &keys.roots {
        roots.add(CertificateDer::from(root.as_slice()).into_owned())?;
    }
    let chain: Vec<_> =
        [&keys.certificate, &keys.issuer].map(|der| CertificateDer::from(der.as_slice()).into_owned()).into();
    let key = || PrivatePkcs8KeyDer::from(issue_certificates::pkcs8(&keys.key)).into();
    let callers = WebPkiClientVerifier::builder_with_provider(Arc::new(roots.clone()), Arc::clone(&provider))
        // A client without a certificate may connect, but only to request a join.
        .allow_unauthenticated()
        .build()
        .map_err(|error| rustls::Error::General(error.to_string()))?;
    let mut server = ServerConfig::builder_with_details(Arc::clone(&provider), time(clock))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(callers)
        .with_single_cert(chain.clone(), key())?;
    // Without session resumption, every connection presents its certificates. A peer that is no longer
    // trusted cannot get in through an old session.
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    let verifier = ChainVerifier::new(Trusted::Roots(roots), &provider);
    let mut client = ClientConfig::builder_with_details(provider, time(clock))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_auth_cert(chain, key())?;
    client.resumption = Resumption::disabled();
    Ok(TlsConfigs { keys, server: Arc::new(server), client: Arc::new(client) })
}

pub(super) fn provider() -> Arc<CryptoProvider> {
    Arc::new(quorate_tls::internal::crypto_provider())
}

fn write(disk: &dyn Disk, dir: &Path, keys: &KeyMaterial) -> Result<(), StoreError> {
    replace_file(disk, dir, FILE, &codec::encode(Kind::Certificate, keys))
}

fn damaged(path: &Path, error: &rustls::Error) -> StoreError {
    StoreError::Corrupt { dir: path.to_owned(), cause: error.to_string() }
}

/// The node's clock, as rustls needs it.
struct TlsClock(Arc<dyn Clock>);

fn time(clock: &Arc<dyn Clock>) -> Arc<dyn TimeProvider> {
    Arc::new(TlsClock(Arc::clone(clock)))
}

impl TimeProvider for TlsClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(unix(self.0.wall()))
    }
}

/// Converts log time to rustls's time.
pub(super) const fn unix(time: LogTime) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_millis(time.millis()))
}

impl fmt::Debug for TlsClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsClock")
    }
}
