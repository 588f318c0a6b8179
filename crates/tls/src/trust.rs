//! The certificates of a `ca_file`, each of which is an authority, a server's own certificate, or both.
//!
//! `openssl req -x509` marks a self-signed certificate as an authority, and the usual check refuses an authority
//! as a server's certificate. So a server that presents exactly one of the file's certificates needs no chain.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WantsClientCert, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, ring, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme,
};
use std::sync::Arc;
use x509_parser::certificate::X509Certificate;

/// The only certificates that a client trusts.
#[derive(Debug)]
pub struct Trust {
    listed: Vec<CertificateDer<'static>>,
    /// Those that may issue others.
    authorities: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Returns the names of HTTP/2 and HTTP/1.1 for the TLS handshake.
#[must_use]
pub fn alpn_protocols() -> Vec<Vec<u8>> {
    vec![b"h2".into(), b"http/1.1".into()]
}

impl Trust {
    /// Reads a PEM file's content. Returns `None` if it has no certificate, or a damaged one.
    #[must_use]
    pub fn from_pem(pem: &[u8]) -> Option<Self> {
        Self::new(CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>().ok()?)
    }

    fn new(listed: Vec<CertificateDer<'static>>) -> Option<Self> {
        let mut authorities = RootCertStore::empty();
        // Old roots have no extension that says what they are.
        for certificate in listed.iter().filter(|it| is_authority(it) != Some(false)) {
            authorities.add(certificate.clone()).ok()?;
        }
        let algorithms = ring::default_provider().signature_verification_algorithms;
        (!listed.is_empty()).then_some(Self { listed, authorities, algorithms })
    }

    /// Begins a client's configuration.
    #[must_use]
    pub fn builder(self) -> ConfigBuilder<ClientConfig, WantsClientCert> {
        ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self))
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(presented)?;
        if self.listed.iter().any(|it| it.as_ref() == presented.as_ref()) {
            let own = parse(presented).ok_or(CertificateError::BadEncoding)?;
            check_dates_and_purpose(&own, now)?;
            if has_only_common_name(&own, name) {
                return Ok(ServerCertVerified::assertion());
            }
        } else if is_authority(presented) == Some(true) {
            // The chain's check would blame the mark, and not the missing trust.
            return Err(CertificateError::UnknownIssuer.into());
        } else {
            let algorithms = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.authorities,
                intermediates,
                now,
                algorithms,
            )?;
        }
        verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    x509_parser::parse_x509_certificate(der).ok().map(|(_, certificate)| certificate)
}

/// Returns `None` if the certificate does not say.
fn is_authority(der: &[u8]) -> Option<bool> {
    let certificate = parse(der)?;
    certificate.basic_constraints().ok()?.map(|it| it.value.ca)
}

fn check_dates_and_purpose(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let (validity, now) = (certificate.validity(), i64::try_from(now.as_secs()).unwrap_or(i64::MAX));
    if now < validity.not_before.timestamp() {
        return Err(CertificateError::NotValidYet);
    }
    if now > validity.not_after.timestamp() {
        return Err(CertificateError::Expired);
    }
    let usage = certificate.extended_key_usage().map_err(|_| CertificateError::BadEncoding)?;
    if usage.is_none_or(|it| it.value.server_auth) { Ok(()) } else { Err(CertificateError::InvalidPurpose) }
}

/// Returns whether the certificate has no alternative names, and its subject is the server. `openssl req` adds
/// none by default, and curl accepts that too.
fn has_only_common_name(certificate: &X509Certificate<'_>, name: &ServerName<'_>) -> bool {
    let mut common_names = certificate.subject().iter_common_name().filter_map(|it| it.as_str().ok());
    matches!(certificate.subject_alternative_name(), Ok(None))
        && common_names.any(|it| it.eq_ignore_ascii_case(&name.to_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
    use std::time::Duration;

    const AUTHORITY: IsCa = IsCa::Ca(BasicConstraints::Unconstrained);
    /// A time in 2030.
    const NOW_S: u64 = 1_900_000_000;

    fn params(names: &[&str], is_ca: IsCa) -> CertificateParams {
        let names: Vec<String> = names.iter().map(|it| (*it).to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.distinguished_name.push(DnType::CommonName, "gpu.lab");
        (params.not_before, params.not_after) = (date_time_ymd(2030, 1, 1), date_time_ymd(2031, 1, 1));
        params.is_ca = is_ca;
        params
    }

    fn self_signed(names: &[&str]) -> CertificateDer<'static> {
        params(names, AUTHORITY).self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
    }

    fn accepts(
        listed: &CertificateDer<'static>,
        presented: &CertificateDer<'_>,
        name: &str,
        at_s: u64,
    ) -> bool {
        let (trust, name) = (Trust::new(vec![listed.clone()]).unwrap(), ServerName::try_from(name).unwrap());
        let now = UnixTime::since_unix_epoch(Duration::from_secs(at_s));
        trust.verify_server_cert(presented, &[], &name, &[], now).is_ok()
    }

    #[test]
    fn a_listed_certificate_is_trusted_only_for_its_name_and_dates() {
        let own = self_signed(&["a.lab"]);
        assert!(accepts(&own, &own, "a.lab", NOW_S));
        assert!(!accepts(&own, &own, "gpu.lab", NOW_S), "alternative names replace the common name");
        assert!(!accepts(&own, &own, "a.lab", 1_800_000_000));
        assert!(!accepts(&own, &own, "a.lab", 2_000_000_000));
        assert!(!accepts(&own, &self_signed(&["a.lab"]), "a.lab", NOW_S));
    }

    #[test]
    fn the_common_name_counts_if_there_is_no_other() {
        let own = self_signed(&[]);
        assert_eq!(["gpu.lab", "a.lab"].map(|name| accepts(&own, &own, name, NOW_S)), [true, false]);
    }

    #[test]
    fn only_an_authority_vouches_for_what_it_has_signed() {
        for (is_ca, vouches) in [(AUTHORITY, true), (IsCa::ExplicitNoCa, false)] {
            let (own, key) = (params(&["a.lab"], is_ca), KeyPair::generate().unwrap());
            let listed = own.self_signed(&key).unwrap().der().clone();
            let issued = params(&["b.lab"], IsCa::ExplicitNoCa)
                .signed_by(&KeyPair::generate().unwrap(), &Issuer::new(own, key))
                .unwrap();
            assert_eq!(accepts(&listed, issued.der(), "b.lab", NOW_S), vouches);
        }
    }
}
