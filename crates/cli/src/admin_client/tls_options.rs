//! The options for an admin port with a private certificate authority or with client certificates.

use crate::error::CliError;
use crate::read_input_file;
use clap::Args;
use reqwest::{Certificate, ClientBuilder, Identity};
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Default)]
pub(crate) struct TlsOptions {
    /// A PEM file with the authorities of the admin port's certificate.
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
    pub(super) fn apply(&self, mut builder: ClientBuilder) -> Result<ClientBuilder, CliError> {
        if let Some(path) = &self.ca_file {
            let authorities =
                Certificate::from_pem_bundle(read(path)?.as_bytes()).ok().filter(|all| !all.is_empty());
            let unusable = || CliError::Usage(format!("{} has no certificate in PEM format", path.display()));
            builder = builder.tls_certs_only(authorities.ok_or_else(unusable)?);
        }
        let paths = self.client_cert_file.iter().chain(&self.client_key_file);
        let files = paths.map(|path| read(path)).collect::<Result<Vec<_>, _>>()?;
        if !files.is_empty() {
            let unusable = |_| {
                CliError::Usage("--client-cert-file and --client-key-file need a certificate and an unencrypted key in PEM format".to_owned())
            };
            builder = builder.identity(Identity::from_pem(files.concat().as_bytes()).map_err(unusable)?);
        }
        Ok(builder)
    }
}

fn read(path: &Path) -> Result<String, CliError> {
    Ok(read_input_file::read(path)?.lines().flat_map(|line| [line.trim(), "\n"]).collect())
}
