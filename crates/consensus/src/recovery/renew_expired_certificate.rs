//! Replaces a certificate that expired while no majority could renew it, for example when all nodes were off
//! for months.
//!
//! Every copy of the state holds the authority's key, and a rotation cannot complete without every member. A
//! member can therefore sign its own certificate. A removed node gains nothing from this, because the
//! handshake rejects its id.

use super::error::RecoveryError;
use super::plan_text;
use super::read_data_dir::DataDir;
use crate::host::Host;
use crate::store_error::StoreError;
use crate::trust::{self, CERTIFICATE_LIFETIME, KeyMaterial, Keyring, Lifetime};
use quorate_domain::Clock;
use std::path::Path;
use std::sync::Arc;

/// Returns whether `dir` has a readable certificate that has expired.
#[must_use]
pub fn has_certificate_expired(dir: &Path, clock: &Arc<dyn Clock>) -> bool {
    let keyring = Keyring::load(&Host::machine().disk, dir, clock).ok().flatten();
    keyring.is_some_and(|keyring| keyring.keys().until <= clock.wall())
}

/// Signs a new certificate for the existing key of the node in `dir`. Returns its expiry time, formatted in
/// UTC.
///
/// # Errors
/// Fails if the directory holds no node, is in use or cannot be written, or if the authority has expired.
pub fn renew_certificate(dir: &Path, clock: &Arc<dyn Clock>) -> Result<String, RecoveryError> {
    let (copy, _locked) = DataDir::open(dir)?;
    let missing =
        |what: &str| StoreError::Corrupt { dir: dir.to_owned(), cause: format!("its {what} is missing") };
    let keyring = Keyring::load(&Host::machine().disk, dir, clock)?.ok_or_else(|| missing("certificate"))?;
    let members = copy.state.membership.read();
    let root = members.authority().ok_or_else(|| missing("authority"))?.signer();
    let now = clock.wall();
    if root.until <= now {
        return Err(RecoveryError::AuthorityEnded { at: plan_text::time(root.until) });
    }
    let (keys, until) = (keyring.keys(), now.plus(CERTIFICATE_LIFETIME).min(root.until));
    let lifetime = Lifetime { since: now, until };
    let signed = trust::public(&keys.key)
        .and_then(|key| trust::sign(root, (copy.place.cluster, copy.place.node), key, lifetime));
    let certificate = signed.map_err(|error| RecoveryError::Certificate(error.to_string()))?;
    let issuer = root.certificate.clone();
    keyring.replace(KeyMaterial { certificate, issuer, since: now, until, ..keys })?;
    Ok(plan_text::time(until))
}
