//! Keeps this node's trusted roots in line with the cluster's certificate authority, and renews its
//! certificate before it expires. On the leader, also signs the certificates of other nodes.

use crate::command::{Command, Outcome};
use crate::host::{Disk, run_blocking};
use crate::replica::propose::proposer::Proposer;
use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::{Certified, Lane, Request, Response};
use crate::trust::{self, KeyMaterial, Keyring, Lifetime, PublicKey};
use quorate_domain::{LogTime, NodeId, Span};
use quorate_membership::{self as membership, Certificate, Root, RootId};
use std::sync::Arc;
use std::time::Duration;

/// How often the node's key material is compared with the authority.
const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);

/// The task that renews this node's certificate. On the leader it also signs those of other nodes.
pub(crate) struct Certificates {
    pub(crate) local: Arc<LocalNode>,
    pub(crate) proposer: Arc<Proposer>,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) disk: Arc<dyn Disk>,
    /// The lifetime of the certificates that this node signs.
    pub(crate) lifetime: Span,
}

impl Certificates {
    /// Runs until the replica stops.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if let Err(cause) = self.reconcile().await {
                tracing::debug!(cause, "cannot update this node's certificate yet");
            }
        }
    }

    async fn reconcile(&self) -> Result<(), String> {
        let keys = self.keyring.keys();
        let Some(wanted) = self.authority_view() else { return Ok(()) };
        if keys.roots != wanted.roots || keys.founding.is_some() {
            let trusting = KeyMaterial { roots: wanted.roots, founding: None, ..keys.clone() };
            self.store_keys(trusting).await?;
            tracing::info!(newest = %wanted.newest, "updated this node's trusted root certificates");
        }
        if !wanted.is_trust_known {
            let command = membership::Command::Trust { node: self.local.id, root: wanted.newest };
            self.propose(command).await?;
        }
        if keys.issued_by() != wanted.signer || is_due(&keys, self.local.clock.wall(), wanted.end) {
            self.renew().await?;
        }
        // The node reports its certificate itself, and only once it is on disk. The cluster trusts the old
        // root until that report, so a crash at any point leaves the node with a trusted certificate.
        let certificate = public_record(&self.keyring.keys())?;
        if wanted.known != Some(certificate) {
            self.propose(membership::Command::Certify { node: self.local.id, certificate }).await?;
        }
        Ok(())
    }

    fn authority_view(&self) -> Option<AuthorityView> {
        let members = self.local.state.membership.read();
        let (authority, own) = (members.authority()?, members.get(self.local.id)?);
        let newest = authority.newest().id();
        Some(AuthorityView {
            roots: authority.trusted().map(|root| root.certificate.clone()).collect(),
            newest,
            signer: authority.signer().id(),
            end: authority.signer().until,
            is_trust_known: own.trusts == Some(newest),
            known: own.certificate,
        })
    }

    /// Generates a new key, gets a certificate for it from the leader and stores both.
    async fn renew(&self) -> Result<(), String> {
        let key = trust::generate_key().map_err(|error| error.to_string())?;
        let public = trust::public(&key).map_err(|error| error.to_string())?;
        let Certified { certificate, issuer, since, until } = self.request_certificate(public).await?;
        let keys = KeyMaterial { key, certificate, issuer, since, until, ..self.keyring.keys() };
        self.store_keys(keys).await?;
        tracing::info!(until = until.millis(), "this node has a new certificate");
        Ok(())
    }

    async fn request_certificate(&self, key: PublicKey) -> Result<Certified, String> {
        let leader = self.local.leader().ok_or("there is no leader")?;
        if leader == self.local.id {
            return self.certify(self.local.id, key);
        }
        let link = self.local.link(leader).ok_or("the leader's address is not known")?;
        match link.request(Lane::Control, &Request::Certify { key }, TIMEOUT).await {
            Ok(Response::Certified(certified)) => Ok(certified),
            Ok(other) => Err(format!("{other:?}")),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Signs a certificate for a member. Only the leader calls this. The member reports the certificate after
    /// storing it.
    pub(crate) fn certify(&self, node: NodeId, key: PublicKey) -> Result<Certified, String> {
        let signer = self.signer().ok_or("the cluster has no certificate authority yet")?;
        let since = self.local.clock.wall();
        // A certificate that outlived its root would be invalid.
        let until = since.plus(self.lifetime).min(signer.until);
        let signed = trust::sign(&signer, (self.local.cluster, node), key, Lifetime { since, until });
        let certificate = signed.map_err(|error| error.to_string())?;
        Ok(Certified { certificate, issuer: signer.certificate, since, until })
    }

    fn signer(&self) -> Option<Root> {
        Some(self.local.state.membership.read().authority()?.signer().clone())
    }

    async fn store_keys(&self, keys: KeyMaterial) -> Result<(), String> {
        let keyring = Arc::clone(&self.keyring);
        let stored = run_blocking(&*self.disk, move || keyring.replace(keys)).await;
        stored.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }

    async fn propose(&self, command: membership::Command) -> Result<(), String> {
        match self.proposer.propose(Command::Membership(command), TIMEOUT).await {
            Ok(Outcome::Membership(membership::Outcome::Done)) => Ok(()),
            Ok(other) => Err(format!("{other:?}")),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// A copy of the node table's facts about the authority and this node.
struct AuthorityView {
    roots: Vec<Vec<u8>>,
    newest: RootId,
    signer: RootId,
    /// When the signing root expires.
    end: LogTime,
    is_trust_known: bool,
    /// The certificate that the node table has recorded for this node.
    known: Option<Certificate>,
}

/// Returns the description of the certificate that the node table records.
fn public_record(keys: &KeyMaterial) -> Result<Certificate, String> {
    let key = trust::public(&keys.key).map_err(|error| error.to_string())?;
    Ok(Certificate { root: keys.issued_by(), since: keys.since, until: keys.until, key })
}

/// Returns whether at most a third of the certificate's lifetime is left and a new one would last longer. No
/// certificate outlives its signing root, which expires at `end`.
fn is_due(keys: &KeyMaterial, now: LogTime, end: LogTime) -> bool {
    let is_old = now.since(keys.since).millis() / 2 >= keys.until.since(keys.since).millis() / 3;
    is_old && keys.until < end
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::tests::{DAY, NOW, key_material, root_of};

    #[test]
    fn a_certificate_is_renewed_when_two_thirds_are_over_unless_its_root_ends_with_it() {
        // The certificate is valid for ten days.
        let keys = key_material(&root_of(9), 9, 3);
        let due = |day: u64, end: u64| {
            is_due(&keys, LogTime::from_millis(NOW + day * DAY), LogTime::from_millis(NOW + end * DAY))
        };
        assert!(!due(6, 100) && due(7, 100) && due(11, 100));
        assert!(!due(7, 10) && !due(11, 10));
        assert!(due(7, 11));
    }
}
