//! The certificates of a `ca_file`, each of which is an authority, a server's own certificate, or both.
//!
//! `openssl req -x509` marks a self-signed certificate as an authority, and the usual check refuses an authority
//! as a server's certificate. So a server that presents exactly one of the file's certificates needs no chain.
//!
//! The same command makes private authorities, and nothing in the result tells the two apart. So such a
//! certificate vouches for others too, but not for a host that has its own in the file.

use crate::crypto::crypto_provider;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WantsClientCert, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme,
};
use std::sync::Arc;
use webpki::RawPublicKeyEntity;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

/// The only certificates that a client trusts.
#[derive(Debug)]
pub struct Trust {
    listed: Vec<CertificateDer<'static>>,
    /// Those that may issue others.
    authorities: RootCertStore,
    /// Those that look like a server's self-signed certificate.
    of_servers: Vec<CertificateDer<'static>>,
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
        let algorithms = crypto_provider().signature_verification_algorithms;
        let of_servers = listed.iter().filter(|it| is_of_server(it)).cloned().collect();
        (!listed.is_empty()).then_some(Self { listed, authorities, of_servers, algorithms })
    }

    /// Returns the certificates that may vouch for a host. One server's key cannot stand in for another's.
    fn authorities_for(&self, name: &ServerName<'_>) -> RootCertStore {
        let mut authorities = self.authorities.clone();
        let (own, others): (Vec<_>, Vec<_>) =
            self.of_servers.iter().partition(|it| check_own_name(it, name).is_ok());
        if !own.is_empty() {
            for other in others.into_iter().filter_map(|it| webpki::anchor_from_trusted_cert(it).ok()) {
                authorities.roots.retain(|it| *it != other);
            }
        }
        authorities
    }

    /// Begins a client's configuration.
    #[must_use]
    pub fn builder(self) -> ConfigBuilder<ClientConfig, WantsClientCert> {
        ClientConfig::builder_with_provider(Arc::new(crypto_provider()))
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
        if self.listed.iter().any(|it| it.as_ref() == presented.as_ref()) {
            check_dates_and_purpose(&parse(presented).ok_or(CertificateError::BadEncoding)?, now)?;
            return check_own_name(presented, name).map(|()| ServerCertVerified::assertion());
        }
        if is_authority(presented) == Some(true) {
            // The chain's check would blame the mark, and not the missing trust.
            return Err(CertificateError::UnknownIssuer.into());
        }
        let (parsed, authorities) = (ParsedCertificate::try_from(presented)?, self.authorities_for(name));
        verify_server_cert_signed_by_trust_anchor(
            &parsed,
            &authorities,
            intermediates,
            now,
            self.algorithms.all,
        )?;
        verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let der = public_key(certificate)?;
        let key = RawPublicKeyEntity::try_from(&der).map_err(|_| CertificateError::BadEncoding)?;
        // A scheme of TLS 1.2 names no curve, so it may stand for several algorithms.
        let offered = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
        let mut algorithms = offered.flat_map(|(_, algorithms)| *algorithms);
        if algorithms.any(|it| key.verify_signature(*it, message, signature.signature()).is_ok()) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(CertificateError::BadSignature.into())
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &public_key(certificate)?, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    x509_parser::parse_x509_certificate(der).ok().map(|(_, certificate)| certificate)
}

/// Returns a certificate's key. rustls reads none of version 1, which `openssl x509 -req` writes.
fn public_key(der: &CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
    match ParsedCertificate::try_from(der) {
        Ok(parsed) => Ok(parsed.subject_public_key_info()),
        Err(error) => parse(der).map(|it| it.public_key().raw.to_vec().into()).ok_or(error),
    }
}

/// Returns whether a certificate is its own issuer, names a host, and has no key usage for issuing others.
fn is_of_server(der: &[u8]) -> bool {
    let Some(certificate) = parse(der) else { return false };
    let is_host =
        |name: &GeneralName<'_>| matches!(name, GeneralName::DNSName(_) | GeneralName::IPAddress(_));
    let names_host = match certificate.subject_alternative_name() {
        Ok(Some(names)) => names.value.general_names.iter().any(is_host),
        // A single word is as likely the name of an authority.
        Ok(None) | Err(_) => common_names(&certificate)
            .iter()
            .any(|it| it == "localhost" || (it.contains('.') && !it.contains(' '))),
    };
    let issues = certificate.key_usage().ok().flatten().is_some_and(|it| it.value.key_cert_sign());
    names_host && !issues && certificate.subject().as_raw() == certificate.issuer().as_raw()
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

/// Checks that a listed certificate names a host. Without alternative names, which `openssl req` omits by
/// default, its common name counts, as in curl.
fn check_own_name(der: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<(), Error> {
    let Some(bare) = parse(der).filter(|it| matches!(it.subject_alternative_name(), Ok(None))) else {
        return verify_server_name(&ParsedCertificate::try_from(der)?, name);
    };
    let presented = common_names(&bare);
    if presented.iter().any(|it| it.eq_ignore_ascii_case(&name.to_str())) {
        return Ok(());
    }
    Err(CertificateError::NotValidForNameContext { expected: name.to_owned(), presented }.into())
}

fn common_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    certificate.subject().iter_common_name().filter_map(|it| it.as_str().ok()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::{ClientConnection, Connection, ServerConfig, ServerConnection};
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

    /// Returns whether a client accepts a server that presents the listed certificate and signs with `key`.
    fn connects(
        listed: &CertificateDer<'static>,
        key: &KeyPair,
        version: &'static rustls::SupportedProtocolVersion,
    ) -> bool {
        let key =
            rustls::crypto::ring::sign::any_supported_type(&key.serialize_der().try_into().unwrap()).unwrap();
        let identity = SingleCertAndKey::from(CertifiedKey::new(vec![listed.clone()], key));
        let server = ServerConfig::builder_with_provider(Arc::new(crypto_provider()))
            .with_protocol_versions(&[version])
            .unwrap()
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(identity));
        let client = Trust::new(vec![listed.clone()]).unwrap().builder().with_no_client_auth();
        let mut from =
            Connection::from(ClientConnection::new(Arc::new(client), "a.lab".try_into().unwrap()).unwrap());
        let mut to = Connection::from(ServerConnection::new(Arc::new(server)).unwrap());
        while from.wants_write() {
            let mut bytes = Vec::new();
            from.write_tls(&mut bytes).unwrap();
            to.read_tls(&mut bytes.as_slice()).unwrap();
            if to.process_new_packets().is_err() {
                return false;
            }
            std::mem::swap(&mut from, &mut to);
        }
        !from.is_handshaking() && !to.is_handshaking()
    }

    #[test]
    fn a_server_needs_the_key_of_the_listed_certificate() {
        let (key, other) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
        let own = CertificateParams::new(vec!["a.lab".to_owned()]).unwrap().self_signed(&key).unwrap();
        for version in rustls::ALL_VERSIONS {
            assert_eq!([&key, &other].map(|it| connects(own.der(), it, version)), [true, false]);
        }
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
