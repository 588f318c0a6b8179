//! Keeps what this node holds as the cluster's authority wants it: trusts its roots, renews its certificate in time; and signs for
//! others while this node leads.

use crate::command::{Command, Outcome};
use crate::host::{Disk, run_blocking};
use crate::replica::local_node::LocalNode;
use crate::replica::propose::proposer::Proposer;
use crate::transport::{Certified, Lane, Request, Response};
use crate::trust::{self, Held, Keyring, Lifetime, PublicKey};
use quorate_domain::{LogTime, NodeId, Span};
use quorate_membership::{self as membership, Certificate, Root, RootId};
use std::sync::Arc;
use std::time::Duration;

/// How often the two are compared.
const EVERY: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(5);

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
            tokio::time::sleep(EVERY).await;
            if let Err(cause) = self.follow().await {
                tracing::debug!(cause, "cannot update this node's certificate yet");
            }
        }
    }

    async fn follow(&self) -> Result<(), String> {
        let held = self.keyring.held();
        let Some(wanted) = self.wanted() else { return Ok(()) };
        if held.roots != wanted.roots || held.founding.is_some() {
            let trusting = Held { roots: wanted.roots, founding: None, ..held.clone() };
            self.hold(trusting).await?;
            tracing::info!(newest = %wanted.newest, "updated this node's trusted root certificates");
        }
        if !wanted.is_trust_known {
            let command = membership::Command::Trust { node: self.local.id, root: wanted.newest };
            self.propose(command).await?;
        }
        if held.issued_by() != wanted.signer || is_due(&held, self.local.clock.wall(), wanted.end) {
            self.renew().await?;
        }
        // Said by who holds it, once it is on its disk: the old root is trusted until then, whenever this node dies.
        let certificate = shown(&self.keyring.held())?;
        if wanted.known != Some(certificate) {
            self.propose(membership::Command::Certify { node: self.local.id, certificate }).await?;
        }
        Ok(())
    }

    fn wanted(&self) -> Option<Wanted> {
        let members = self.local.state.membership.read();
        let (authority, own) = (members.authority()?, members.get(self.local.id)?);
        let newest = authority.newest().id();
        Some(Wanted {
            roots: authority.trusted().map(|root| root.certificate.clone()).collect(),
            newest,
            signer: authority.signer().id(),
            end: authority.signer().until,
            is_trust_known: own.trusts == Some(newest),
            known: own.certificate,
        })
    }

    /// Has a certificate made for a fresh key.
    async fn renew(&self) -> Result<(), String> {
        let key = trust::draw().map_err(|error| error.to_string())?;
        let public = trust::public(&key).map_err(|error| error.to_string())?;
        let Certified { certificate, issuer, since, until } = self.ask(public).await?;
        let held = Held { key, certificate, issuer, since, until, ..self.keyring.held() };
        self.hold(held).await?;
        tracing::info!(until = until.millis(), "this node has a new certificate");
        Ok(())
    }

    async fn ask(&self, key: PublicKey) -> Result<Certified, String> {
        let leader = self.local.leader().ok_or("there is no leader")?;
        if leader == self.local.id {
            return self.certify(self.local.id, key);
        }
        let link = self.local.link(leader).ok_or("the leader's address is not known")?;
        match link.ask(Lane::Control, &Request::Certify { key }, PATIENCE).await {
            Ok(Response::Certified(certified)) => Ok(certified),
            Ok(other) => Err(format!("{other:?}")),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Signs a certificate for a member, which says so when it holds it. Only the leader does this.
    pub(crate) fn certify(&self, node: NodeId, key: PublicKey) -> Result<Certified, String> {
        let signer = self.signer().ok_or("the cluster has no certificate authority yet")?;
        let now = self.local.clock.wall();
        let life = Lifetime { since: now, until: lifetime_end(&signer, now, self.lifetime) };
        let certificate =
            trust::sign(&signer, (self.local.cluster, node), key, life).map_err(|error| error.to_string())?;
        Ok(Certified { certificate, issuer: signer.certificate, since: life.since, until: life.until })
    }

    fn signer(&self) -> Option<Root> {
        Some(self.local.state.membership.read().authority()?.signer().clone())
    }

    async fn hold(&self, held: Held) -> Result<(), String> {
        let keyring = Arc::clone(&self.keyring);
        let kept = run_blocking(&*self.disk, move || keyring.replace(held)).await;
        kept.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }

    async fn propose(&self, command: membership::Command) -> Result<(), String> {
        match self.proposer.propose(Command::Membership(command), PATIENCE).await {
            Ok(Outcome::Membership(membership::Outcome::Done)) => Ok(()),
            Ok(other) => Err(format!("{other:?}")),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// What the authority has, copied out of the table.
struct Wanted {
    roots: Vec<Vec<u8>>,
    newest: RootId,
    signer: RootId,
    /// When the root runs out that signs.
    end: LogTime,
    is_trust_known: bool,
    /// What it knows this node to hold.
    known: Option<Certificate>,
}

/// What the cluster is to know of what a node holds.
fn shown(held: &Held) -> Result<Certificate, String> {
    let key = trust::public(&held.key).map_err(|error| error.to_string())?;
    Ok(Certificate { root: held.issued_by(), since: held.since, until: held.until, key })
}

/// Whether less than a third of its time is left, and another one would last longer: none outlives the root that signs.
fn is_due(held: &Held, now: LogTime, end: LogTime) -> bool {
    let is_old = now.since(held.since).millis() / 2 >= held.until.since(held.since).millis() / 3;
    is_old && held.until < end
}

/// A certificate that outlives its root is not valid.
fn lifetime_end(root: &Root, now: LogTime, lifetime: Span) -> LogTime {
    now.plus(lifetime).min(root.until)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::tests::{DAY, NOW, held, root_of};

    #[test]
    fn a_certificate_is_renewed_when_two_thirds_are_over_unless_its_root_ends_with_it() {
        // It is good for ten days.
        let held = held(&root_of(9), 9, 3);
        let due = |day: u64, end: u64| {
            is_due(&held, LogTime::from_millis(NOW + day * DAY), LogTime::from_millis(NOW + end * DAY))
        };
        assert!(!due(6, 100) && due(7, 100) && due(11, 100));
        assert!(!due(7, 10) && !due(11, 10));
        assert!(due(7, 11));
    }
}
