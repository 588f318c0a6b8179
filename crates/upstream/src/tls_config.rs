//! Builds a provider's TLS configuration: whom it trusts, its client certificate and HTTP versions.

use crate::CredentialError;
use quorate_tls::internal::{Trust, alpn_protocols};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, Error};
use rustls_platform_verifier::BuilderVerifierExt;

/// The HTTP version used with a provider.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum HttpVersion {
    /// HTTP/2 if the provider offers it in the TLS handshake, otherwise HTTP/1.1.
    #[default]
    Negotiated,
    /// Always HTTP/1.1.
    Http1,
}

/// The paths of PEM files.
#[derive(Clone, Debug, Default)]
pub struct TlsFiles {
    /// The authorities or the server's own certificate, in place of the system's authorities.
    pub authorities: Option<String>,
    /// A client certificate with its chain.
    pub certificate: Option<String>,
    /// Its key, unless the certificate's file has it.
    pub private_key: Option<String>,
}

/// The content of those files. Providers share connections only if theirs is equal.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TlsMaterial {
    authorities: Option<String>,
    identity: Option<String>,
}

impl TlsFiles {
    pub(crate) fn read(&self) -> Result<TlsMaterial, CredentialError> {
        let read = |path: &String| match quorate_input::text::read(path) {
            Ok(text) => Ok(text.lines().flat_map(|line| [line.trim(), "\n"]).collect::<String>()),
            Err(source) => Err(CredentialError::Unreadable { path: path.clone(), source }),
        };
        let identity =
            self.certificate.as_ref().map(|path| self.private_key.iter().chain([path]).map(read).collect());
        Ok(TlsMaterial {
            authorities: self.authorities.as_ref().map(read).transpose()?,
            identity: identity.transpose()?,
        })
    }
}

impl TlsMaterial {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Loads the authorities once for all clients of a pool.
    pub(crate) fn config(&self, http: HttpVersion) -> Result<ClientConfig, Error> {
        let builder = match &self.authorities {
            None => ClientConfig::builder_with_provider(quorate_tls::internal::crypto_provider().into())
                .with_safe_default_protocol_versions()?
                .with_platform_verifier()?,
            Some(pem) => {
                Trust::from_pem(pem.as_bytes()).ok_or_else(|| no_certificate("tls.ca_file"))?.builder()
            }
        };
        let mut config = match &self.identity {
            None => builder.with_no_client_auth(),
            Some(pem) => {
                let no_key = |_| {
                    Error::General("tls.key_file has no unencrypted private key in PEM format".to_owned())
                };
                let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(no_key)?;
                builder.with_client_auth_cert(chain(pem)?, key)?
            }
        };
        config.alpn_protocols = match http {
            HttpVersion::Negotiated => alpn_protocols(),
            HttpVersion::Http1 => vec![b"http/1.1".into()],
        };
        Ok(config)
    }
}

fn chain(pem: &str) -> Result<Vec<CertificateDer<'static>>, Error> {
    let all = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
    all.ok().filter(|all| !all.is_empty()).ok_or_else(|| no_certificate("tls.certificate_file"))
}

fn no_certificate(field: &str) -> Error {
    Error::General(format!("{field} has no certificate in PEM format"))
}
