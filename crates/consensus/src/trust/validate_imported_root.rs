//! Validates a root certificate that an operator supplies. Any defect that could disconnect the nodes is
//! found before a node trusts it.

use super::issue_certificates::{self, Lifetime, PublicKey};
use super::node_tls_credentials::{provider, unix};
use super::verify_chain::{ChainVerifier, Trusted};
use quorate_domain::{ClusterId, LogTime, NodeId, Secret};
use quorate_membership::{AUTHORITY_LEFT_MIN, ImportedRoot, Root, RootImportError};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::{CertificateError, Error};
use x509_parser::certificate::X509Certificate;
use x509_parser::time::ASN1Time;

/// A public key without a known private key. The certificate signed for it is only verified, never used.
const TRIAL_KEY: PublicKey = [1; 32];
const TRIAL_NODE: NodeId = NodeId::new(1);

/// Parses and validates an imported root, and test-signs a node certificate with it.
pub(crate) fn accept(
    imported: &ImportedRoot,
    cluster: ClusterId,
    now: LogTime,
) -> Result<Root, RootImportError> {
    let certificate = CertificateDer::from_pem_slice(imported.certificate.as_bytes());
    let certificate = certificate.map_err(|_| RootImportError::Certificate)?;
    let (_, read) =
        x509_parser::parse_x509_certificate(&certificate).map_err(|_| RootImportError::Certificate)?;
    let key = PrivatePkcs8KeyDer::from_pem_slice(imported.key.expose().as_bytes());
    let key = key.map_err(|_| RootImportError::Key)?.secret_pkcs8_der().to_vec();
    let pair = issue_certificates::pair(&key).map_err(|_| RootImportError::Key)?;
    if read.public_key().subject_public_key.data != pair.public_key_raw() {
        return Err(RootImportError::OtherKey);
    }
    if !may_sign(&read) {
        return Err(RootImportError::NoAuthority);
    }
    let (since, until) = (time(read.validity().not_before), time(read.validity().not_after));
    if now < since {
        return Err(RootImportError::NotYetValid);
    }
    if now >= until {
        return Err(RootImportError::Expired);
    }
    if now.plus(AUTHORITY_LEFT_MIN) > until {
        return Err(RootImportError::EndsSoon);
    }
    let root = Root { certificate: certificate.to_vec(), key: Secret::new(key), since, until };
    check_trial_certificate(&root, cluster, now)?;
    Ok(root)
}

fn may_sign(authority: &X509Certificate<'_>) -> bool {
    let usage = authority.key_usage();
    authority.is_ca() && usage.is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
}

fn time(time: ASN1Time) -> LogTime {
    LogTime::from_millis(u64::try_from(time.timestamp()).unwrap_or(0) * 1_000)
}

/// Signs a trial certificate and verifies it as a joining node would. This finds name constraints and other
/// defects that only verification reveals.
fn check_trial_certificate(root: &Root, cluster: ClusterId, now: LogTime) -> Result<(), RootImportError> {
    let lifetime = Lifetime { since: now, until: root.until };
    let signed = issue_certificates::sign(root, (cluster, TRIAL_NODE), TRIAL_KEY, lifetime);
    let signed = CertificateDer::from(signed.map_err(|_| RootImportError::Subject)?);
    let issuer = CertificateDer::from(root.certificate.as_slice());
    let verifier = ChainVerifier::new(Trusted::Pinned(vec![root.id()]), &provider());
    match verifier.check(&signed, &[issuer], unix(now)) {
        Ok(()) => Ok(()),
        // The key is the root's own, so the issuer name must differ: rcgen keeps only one attribute of each
        // kind.
        Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => Err(RootImportError::Subject),
        Err(error) => Err(RootImportError::Disbelieved(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::tests::{DAY, NOW};
    use rcgen::{
        BasicConstraints, CertificateParams, CertifiedIssuer, DnType, GeneralSubtree, IsCa, Issuer, KeyPair,
        KeyUsagePurpose, NameConstraints, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ED25519,
    };
    use rustls::RootCertStore;
    use time::{Duration, OffsetDateTime};

    const CLUSTER: ClusterId = ClusterId::new(9);

    fn at(millis: u64) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + Duration::milliseconds(i64::try_from(millis).unwrap())
    }

    /// Returns the parameters of a typical company's intermediate authority: valid for a year, below a root
    /// that the cluster does not know.
    fn params(name: &str) -> CertificateParams {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        (params.not_before, params.not_after) = (at(NOW - DAY), at(NOW + 365 * DAY));
        params
    }

    fn signed(params: &CertificateParams, key: &KeyPair, by: &Issuer<'_, KeyPair>) -> ImportedRoot {
        let certificate = params.signed_by(key, by).unwrap().pem();
        ImportedRoot { certificate, key: Secret::new(key.serialize_pem()) }
    }

    fn company() -> CertifiedIssuer<'static, KeyPair> {
        let mut params = params("company");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
    }

    fn accepted(imported: &ImportedRoot) -> Result<Root, RootImportError> {
        accept(imported, CLUSTER, LogTime::from_millis(NOW))
    }

    /// Returns the reason why a valid authority is rejected after `change`.
    fn refused(change: impl Fn(&mut CertificateParams)) -> RootImportError {
        let mut params = params("quorate");
        change(&mut params);
        accepted(&signed(&params, &KeyPair::generate().unwrap(), &company())).unwrap_err()
    }

    #[test]
    fn an_authority_of_any_kind_of_key_signs_for_nodes_and_its_siblings_do_not() {
        let company = company();
        for algorithm in [&PKCS_ED25519, &PKCS_ECDSA_P256_SHA256, &PKCS_ECDSA_P384_SHA384] {
            let import = |name| signed(&params(name), &KeyPair::generate_for(algorithm).unwrap(), &company);
            let (own, sibling) = (accepted(&import("quorate")).unwrap(), accepted(&import("web")).unwrap());
            assert_eq!((own.since.millis(), own.until.millis()), (NOW - DAY, NOW + 365 * DAY));
            let mut trusted = RootCertStore::empty();
            trusted.add(CertificateDer::from(own.certificate.as_slice())).unwrap();
            let verifier = ChainVerifier::new(Trusted::Roots(trusted), &provider());
            let trusts = |root: &Root| {
                let lifetime = Lifetime { since: own.since, until: own.until };
                let node =
                    issue_certificates::sign(root, (CLUSTER, TRIAL_NODE), TRIAL_KEY, lifetime).unwrap();
                let above = [root.certificate.as_slice(), company.der()].map(CertificateDer::from);
                verifier.check(&node.into(), &above, unix(LogTime::from_millis(NOW))).is_ok()
            };
            assert!(trusts(&own) && !trusts(&sibling), "{algorithm:?}");
        }
    }

    #[test]
    fn a_root_that_would_break_peer_connections_is_rejected() {
        assert_eq!(refused(|params| params.is_ca = IsCa::ExplicitNoCa), RootImportError::NoAuthority);
        assert_eq!(refused(|params| params.is_ca = IsCa::NoCa), RootImportError::NoAuthority);
        let only_crls = refused(|params| params.key_usages = vec![KeyUsagePurpose::CrlSign]);
        assert_eq!(only_crls, RootImportError::NoAuthority);
        assert_eq!(refused(|params| params.not_after = at(NOW)), RootImportError::Expired);
        assert_eq!(
            refused(|params| params.not_after = at(NOW + 30 * DAY - 1_000)),
            RootImportError::EndsSoon
        );
        assert_eq!(refused(|params| params.not_before = at(NOW + 1_000)), RootImportError::NotYetValid);
        let twice = refused(|params| {
            params.distinguished_name.push(DnType::OrganizationalUnitName, "search");
            params.distinguished_name.push(DnType::CustomDnType(vec![2, 5, 4, 11]), "europe");
        });
        assert_eq!(twice, RootImportError::Subject);
        let elsewhere = refused(|params| {
            let permitted_subtrees = vec![GeneralSubtree::DnsName("acme.example".to_owned())];
            params.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: vec![] });
        });
        assert!(matches!(elsewhere, RootImportError::Disbelieved(_)), "{elsewhere}");
    }

    #[test]
    fn malformed_or_mismatched_pem_files_are_rejected() {
        let company = company();
        let import = || signed(&params("quorate"), &KeyPair::generate().unwrap(), &company);
        let (one, other) = (import(), import());
        let with = |certificate: &str, key: &str| {
            let (certificate, key) = (certificate.to_owned(), Secret::new(key.to_owned()));
            accepted(&ImportedRoot { certificate, key }).unwrap_err()
        };
        assert_eq!(with(&one.certificate, other.key.expose()), RootImportError::OtherKey);
        assert_eq!(with(one.key.expose(), one.key.expose()), RootImportError::Certificate);
        assert_eq!(with(&one.certificate, &one.certificate), RootImportError::Key);
        let encrypted = one.key.expose().replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
        assert_eq!(with(&one.certificate, &encrypted), RootImportError::Key);
    }
}
