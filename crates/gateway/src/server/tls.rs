//! TLS for a listener, with certificates that are reloaded while it serves.

use arc_swap::ArcSwap;
use quorate_domain::{Clock, LogTime};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use schemars::JsonSchema;
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsAcceptor;

/// Polling also sees the swapped symbolic links of a Kubernetes Secret.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The PEM files of a port.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TlsFiles {
    /// The PEM file with the certificate, followed by its chain.
    pub certificate_file: PathBuf,
    /// The PEM file with its private key, without a passphrase.
    pub key_file: PathBuf,
    /// If set, every client must show a certificate from one of these authorities.
    pub client_ca_file: Option<PathBuf>,
}

/// The current TLS configuration of a port.
#[derive(Debug)]
pub struct Tls {
    files: TlsFiles,
    config: ArcSwap<ServerConfig>,
    first: Contents,
}

#[derive(Debug, PartialEq)]
struct Contents {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    client_authorities: Option<Vec<CertificateDer<'static>>>,
}

impl Tls {
    /// Reads the files.
    ///
    /// # Errors
    /// The message names the file and what is wrong with it.
    pub fn load(files: TlsFiles) -> Result<Arc<Self>, String> {
        let first = files.read()?;
        Ok(Arc::new(Self { config: ArcSwap::new(first.configure()?), files, first }))
    }

    /// Uses changed files for new connections, until the future is dropped. Unusable files change nothing.
    pub async fn reload(self: Arc<Self>, clock: Arc<dyn Clock>) {
        let (mut last, file) = (None, self.files.certificate_file.display());
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let files = self.files.clone();
            let Ok(read) = tokio::task::spawn_blocking(move || files.read()).await else { return };
            let read = read.and_then(|contents| contents.valid_at(clock.wall()));
            if read.as_ref() == last.as_ref().map_or(Ok(&self.first), Result::as_ref) {
                continue;
            }
            match last.insert(read).as_ref().map_err(String::clone).and_then(Contents::configure) {
                Ok(config) => {
                    self.config.store(config);
                    tracing::info!(%file, "reloaded a TLS certificate");
                }
                Err(error) => {
                    tracing::error!(%file, error, "cannot reload a TLS certificate; the old one stays in use");
                }
            }
        }
    }

    pub(super) fn acceptor(&self) -> TlsAcceptor {
        self.config.load_full().into()
    }
}

impl TlsFiles {
    fn read(&self) -> Result<Contents, String> {
        let client_authorities =
            self.client_ca_file.as_deref().map(|path| read_pem(path, "certificate")).transpose()?;
        let chain = read_pem(&self.certificate_file, "certificate")?;
        Ok(Contents {
            chain,
            key: read_pem(&self.key_file, "unencrypted private key")?.remove(0),
            client_authorities,
        })
    }
}

impl Contents {
    fn valid_at(self, now: LogTime) -> Result<Self, String> {
        let (_, certificate) =
            x509_parser::parse_x509_certificate(&self.chain[0]).map_err(|error| error.to_string())?;
        let (validity, now) = (certificate.validity(), (now.millis() / 1_000).cast_signed());
        let is_valid = (validity.not_before.timestamp()..=validity.not_after.timestamp()).contains(&now);
        if is_valid { Ok(self) } else { Err("the certificate has expired, or is not valid yet".to_owned()) }
    }

    fn configure(&self) -> Result<Arc<ServerConfig>, String> {
        let provider = Arc::new(quorate_tls::internal::crypto_provider());
        let mut verifier = WebPkiClientVerifier::no_client_auth();
        if let Some(authorities) = &self.client_authorities {
            let mut roots = RootCertStore::empty();
            authorities
                .iter()
                .try_for_each(|it| roots.add(it.clone()))
                .map_err(|error| format!("client_ca_file: {error}"))?;
            let builder = WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
            verifier = builder.build().map_err(|error| format!("client_ca_file: {error}"))?;
        }
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|it| {
                it.with_client_cert_verifier(verifier)
                    .with_single_cert(self.chain.clone(), self.key.clone_key())
            })
            .map_err(|error| {
                if matches!(error, rustls::Error::InvalidCertificate(_)) {
                    format!("certificate_file needs an X.509 v3 certificate with a subjectAltName: {error}")
                } else {
                    format!("key_file does not fit the first certificate of certificate_file: {error}")
                }
            })?;
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }
}

/// Returns at least one item. The parser's errors are left out, because they quote the file.
fn read_pem<T: PemObject>(path: &Path, what: &str) -> Result<Vec<T>, String> {
    let bytes = std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let text = String::from_utf8_lossy(&bytes).replace('\u{feff}', "");
    let text: String = text.lines().flat_map(|line| [line.trim(), "\n"]).collect();
    let items = T::pem_slice_iter(text.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .ok()
        .filter(|items| !items.is_empty());
    items.ok_or_else(|| format!("{} has no complete {what} in PEM format (ASCII or UTF-8)", path.display()))
}
