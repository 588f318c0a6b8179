//! A certificate that has run out while no quorum could renew it, as when all nodes were off for a season.
//!
//! Every copy of the state has the authority, and none is replaced without every member: so a member can sign for itself. A node that was removed
//! meanwhile gains nothing by it, as the handshake knows it by its id.

use super::error::RecoveryError;
use super::plan_text;
use super::read_data_dir::DataDir;
use crate::host::Host;
use crate::store_error::StoreError;
use crate::trust::{self, CERTIFICATE_LIFETIME, KeyMaterial, Keyring, Lifetime};
use quorate_domain::Clock;
use std::path::Path;
use std::sync::Arc;

/// Gives the node of a directory a certificate of now, for the key that it has. Says until when that is good, as people read it.
///
/// # Errors
/// When it holds no node, is in use or cannot be written, or the authority itself has ended.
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
    let (keys, lifetime) =
        (keyring.keys(), Lifetime { since: now, until: now.plus(CERTIFICATE_LIFETIME).min(root.until) });
    let signed = trust::public(&keys.key)
        .and_then(|key| trust::sign(root, (copy.place.cluster, copy.place.node), key, lifetime));
    let certificate = signed.map_err(|error| RecoveryError::Certificate(error.to_string()))?;
    keyring.replace(KeyMaterial {
        certificate,
        issuer: root.certificate.clone(),
        since: lifetime.since,
        until: lifetime.until,
        ..keys
    })?;
    Ok(plan_text::time(lifetime.until))
}
