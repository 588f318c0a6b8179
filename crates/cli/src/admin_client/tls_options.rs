//! The options for an admin port with a private certificate authority or with client certificates.

use crate::error::CliError;
use crate::read_input_file;
use clap::Args;
use quorate_tls::internal::{Trust, alpn_protocols};
use reqwest::{ClientBuilder, Identity};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Default)]
pub(crate) struct TlsOptions {
    /// A PEM file with the admin port's self-signed certificate, or with its authorities.
    ///
    /// They replace those of the system. See `docs/security.md#tls`.
    #[arg(
        long,
        global = true,
        env = "QUORATE_CA_FILE",
        value_name = "FILE",
        help_heading = "Connection and output"
    )]
    ca_file: Option<PathBuf>,
    /// A PEM file with a client certificate.
    #[arg(
        long,
        global = true,
        env = "QUORATE_CLIENT_CERT_FILE",
        value_name = "FILE",
        help_heading = "Connection and output"
    )]
    client_cert_file: Option<PathBuf>,
    /// A PEM file with the client certificate's key, unless the certificate's file has it.
    #[arg(
        long,
        global = true,
        env = "QUORATE_CLIENT_KEY_FILE",
        value_name = "FILE",
        help_heading = "Connection and output"
    )]
    client_key_file: Option<PathBuf>,
}

impl TlsOptions {
    pub(super) fn apply(&self, builder: ClientBuilder) -> Result<ClientBuilder, CliError> {
        let trust = self.ca_file.as_deref().map(read_trust).transpose()?;
        let paths = self.client_cert_file.iter().chain(&self.client_key_file);
        let files = paths.map(|path| read(path)).collect::<Result<Vec<_>, _>>()?;
        let identity = (!files.is_empty()).then(|| files.concat().into_bytes());
        let configured = match (trust, identity) {
            (None, None) => Some(builder),
            (None, Some(pem)) => Identity::from_pem(&pem).ok().map(|identity| builder.identity(identity)),
            (Some(trust), pem) => {
                config(trust, pem.as_deref()).map(|it| builder.tls_backend_preconfigured(it))
            }
        };
        configured.ok_or_else(|| {
            CliError::Usage("--client-cert-file and --client-key-file need a certificate and an unencrypted key in PEM format".to_owned())
        })
    }
}

fn read_trust(path: &Path) -> Result<Trust, CliError> {
    let unusable = || CliError::Usage(format!("{} has no certificate in PEM format", path.display()));
    Trust::from_pem(read(path)?.as_bytes()).ok_or_else(unusable)
}

/// Returns `None` if the client's certificate or key is unusable.
fn config(trust: Trust, identity: Option<&[u8]>) -> Option<rustls::ClientConfig> {
    let mut config = match identity {
        None => trust.builder().with_no_client_auth(),
        Some(pem) => {
            let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>().ok()?;
            trust.builder().with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(pem).ok()?).ok()?
        }
    };
    config.alpn_protocols = alpn_protocols();
    Some(config)
}

fn read(path: &Path) -> Result<String, CliError> {
    Ok(read_input_file::read(path)?.lines().flat_map(|line| [line.trim(), "\n"]).collect())
}
