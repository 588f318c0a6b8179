//! A self-signed certificate for loopback, which every TLS hop of the benchmark uses.

use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine};
use rustls::{ClientConfig, RootCertStore};
use std::fs;
use std::path::Path;
use std::sync::Arc;

/// The paths of its PEM files, and the settings of a client that trusts it.
#[derive(Debug)]
pub(crate) struct Certificate {
    pub(crate) file: String,
    pub(crate) key_file: String,
    pub(crate) client: Arc<ClientConfig>,
}

impl Certificate {
    pub(crate) fn create(folder: &Path) -> Result<Self> {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
        let write = |name: &str, label: &str, der: &[u8]| {
            let (path, text) = (folder.join(name), BASE64_STANDARD.encode(der));
            fs::write(&path, format!("-----BEGIN {label}-----\n{text}\n-----END {label}-----\n"))
                .map(|()| path.display().to_string())
        };
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone())?;
        Ok(Self {
            file: write("certificate.pem", "CERTIFICATE", made.cert.der())?,
            key_file: write("key.pem", "PRIVATE KEY", &made.signing_key.serialize_der())?,
            client: Arc::new(
                ClientConfig::builder_with_provider(quorate_tls::internal::crypto_provider().into())
                    .with_safe_default_protocol_versions()?
                    .with_root_certificates(roots)
                    .with_no_client_auth(),
            ),
        })
    }
}
