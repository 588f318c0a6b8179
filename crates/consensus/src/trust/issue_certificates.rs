//! Creates Ed25519 keys and X.509 certificates with rcgen (RFC 8410, RFC 5280).
//!
//! The output depends only on the arguments and on this crate's random numbers. A seeded simulation therefore
//! produces the same bytes again, unless an imported root signs with ECDSA.

use crate::host;
use quorate_domain::{ClusterId, LogTime, NodeId, Secret, Span};
use quorate_membership::Root;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519, PublicKeyData, SerialNumber, SignatureAlgorithm,
};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use std::time::Duration;
use time::OffsetDateTime;

/// The default lifetime of a node certificate. It is renewed when a third of it is left.
pub const CERTIFICATE_LIFETIME: Span = Span::from_millis(90 * 24 * 60 * 60 * 1_000);

/// Certificates are backdated, so that a node whose clock is behind by less than this accepts a new one.
const BACKDATED: Span = Span::from_millis(24 * 60 * 60 * 1_000);
/// The lifetime of a generated root. It is long because operators rotate roots, and nothing renews them
/// automatically.
const ROOT_LIFETIME: Span = Span::from_millis(10 * 365 * 24 * 60 * 60 * 1_000);
/// The PKCS#8 prefix of an Ed25519 seed (RFC 8410, section 7).
const PKCS8: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];

/// An Ed25519 private key.
pub(crate) type KeySeed = Secret<[u8; 32]>;
/// An Ed25519 public key.
pub(crate) type PublicKey = [u8; 32];

/// A certificate's period of validity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lifetime {
    pub(crate) since: LogTime,
    pub(crate) until: LogTime,
}

/// Generates a private key.
pub(crate) fn generate_key() -> Result<KeySeed, getrandom::Error> {
    let mut seed = [0; 32];
    host::fill(&mut seed)?;
    Ok(Secret::new(seed))
}

/// Encodes a private key for rustls.
pub(super) fn pkcs8(seed: &KeySeed) -> Vec<u8> {
    [&PKCS8[..], seed.expose()].concat()
}

/// Returns the public key of a private key.
pub(crate) fn public(seed: &KeySeed) -> Result<PublicKey, rcgen::Error> {
    let pair = pair(&pkcs8(seed))?;
    pair.public_key_raw().try_into().map_err(|_| rcgen::Error::UnsupportedSignatureAlgorithm)
}

/// Returns the DNS name in a node's certificate.
pub(crate) fn name(cluster: ClusterId, node: NodeId) -> String {
    format!("node-{node}.{:016x}.quorate.internal", cluster.get())
}

/// Creates a root certificate for a cluster.
pub(crate) fn root(cluster: ClusterId, key: &KeySeed, now: LogTime) -> Result<Root, rcgen::Error> {
    let lifetime = Lifetime { since: now, until: now.plus(ROOT_LIFETIME) };
    let name = format!("quorate {:016x} {}", cluster.get(), now.millis());
    let mut params = params(name, lifetime, &public(key)?)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = pkcs8(key);
    let certificate = params.self_signed(&pair(&key)?)?.der().to_vec();
    Ok(Root { certificate, key: Secret::new(key), since: lifetime.since, until: lifetime.until })
}

/// Signs a node's certificate.
pub(crate) fn sign(
    root: &Root,
    (cluster, node): (ClusterId, NodeId),
    key: PublicKey,
    lifetime: Lifetime,
) -> Result<Vec<u8>, rcgen::Error> {
    let issued_by = CertificateDer::from(root.certificate.as_slice());
    let issuer = Issuer::from_ca_cert_der(&issued_by, pair(root.key.expose())?)?;
    let mut params = params(format!("quorate node {node}"), lifetime, &key)?;
    params.subject_alt_names = vec![rcgen::SanType::DnsName(name(cluster, node).try_into()?)];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    Ok(params.signed_by(&Subject(key), &issuer)?.der().to_vec())
}

fn params(name: String, lifetime: Lifetime, key: &PublicKey) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = at(LogTime::from_millis(lifetime.since.millis().saturating_sub(BACKDATED.millis())));
    params.not_after = at(lifetime.until);
    // The leading 1 keeps the serial number positive and its encoded length constant.
    let serial = [&[1][..], &key[..8], &lifetime.since.millis().to_be_bytes()[3..]].concat();
    params.serial_number = Some(SerialNumber::from(serial));
    Ok(params)
}

fn at(time: LogTime) -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::from_secs(time.millis() / 1_000)
}

/// Parses a signing key of any supported algorithm.
pub(super) fn pair(pkcs8: &[u8]) -> Result<KeyPair, rcgen::Error> {
    KeyPair::try_from(&PrivatePkcs8KeyDer::from(pkcs8))
}

/// The public key of a certificate's subject.
struct Subject(PublicKey);

impl PublicKeyData for Subject {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ED25519
    }
}
