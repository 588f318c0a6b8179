//! Keeps what this node holds as the cluster's authority wants it: trusts its roots, renews its certificate in time; and signs for
//! others while this node leads.

use crate::command::{Command, Outcome};
use crate::host::run_blocking;
use crate::replica::propose::proposer;
use crate::replica::shared::Core;
use crate::transport::{Certified, Lane, Request, Response};
use crate::trust::{self, Held, Lifetime, PublicKey};
use quorate_domain::{LogTime, NodeId, Span};
use quorate_membership::{self as membership, Certificate, Root, RootId};
use std::sync::Arc;
use std::time::Duration;

/// How often the two are compared.
const EVERY: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(5);

/// Runs until the replica stops.
pub(crate) async fn run(core: Arc<Core>) {
    loop {
        tokio::time::sleep(EVERY).await;
        if let Err(cause) = follow(&core).await {
            tracing::debug!(cause, "cannot update this node's certificate yet");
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

async fn follow(core: &Arc<Core>) -> Result<(), String> {
    let held = core.keyring.held();
    let Some(wanted) = wanted(core) else { return Ok(()) };
    if held.roots != wanted.roots || held.founding.is_some() {
        let trusting = Held { roots: wanted.roots, founding: None, ..held.clone() };
        hold(core, trusting).await?;
        tracing::info!(newest = %wanted.newest, "updated this node's trusted root certificates");
    }
    if !wanted.is_trust_known {
        let command = membership::Command::Trust { node: core.node, root: wanted.newest };
        propose(core, command).await?;
    }
    if held.issued_by() != wanted.signer || is_due(&held, core.clock.wall(), wanted.end) {
        renew(core).await?;
    }
    // Said by who holds it, once it is on its disk: the old root is trusted until then, whenever this node dies.
    let certificate = shown(&core.keyring.held())?;
    if wanted.known != Some(certificate) {
        propose(core, membership::Command::Certify { node: core.node, certificate }).await?;
    }
    Ok(())
}

fn wanted(core: &Core) -> Option<Wanted> {
    let members = core.state.membership.read();
    let (authority, own) = (members.authority()?, members.get(core.node)?);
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

/// Has a certificate made for a fresh key.
async fn renew(core: &Arc<Core>) -> Result<(), String> {
    let key = trust::draw().map_err(|error| error.to_string())?;
    let public = trust::public(&key).map_err(|error| error.to_string())?;
    let Certified { certificate, issuer, since, until } = ask(core, public).await?;
    let held = Held { key, certificate, issuer, since, until, ..core.keyring.held() };
    hold(core, held).await?;
    tracing::info!(until = until.millis(), "this node has a new certificate");
    Ok(())
}

async fn ask(core: &Arc<Core>, key: PublicKey) -> Result<Certified, String> {
    let leader = core.leader().ok_or("there is no leader")?;
    if leader == core.node {
        return certify(core, core.node, key);
    }
    let link = core.link(leader).ok_or("the leader's address is not known")?;
    match link.ask(Lane::Control, &Request::Certify { key }, PATIENCE).await {
        Ok(Response::Certified(certified)) => Ok(certified),
        Ok(other) => Err(format!("{other:?}")),
        Err(error) => Err(error.to_string()),
    }
}

/// Signs a certificate for a member, which says so when it holds it. Only the leader does this.
pub(crate) fn certify(core: &Core, node: NodeId, key: PublicKey) -> Result<Certified, String> {
    let signer = signer(core).ok_or("the cluster has no certificate authority yet")?;
    let now = core.clock.wall();
    let life = Lifetime { since: now, until: lifetime_end(&signer, now, core.certificates) };
    let certificate =
        trust::sign(&signer, (core.cluster, node), key, life).map_err(|error| error.to_string())?;
    Ok(Certified { certificate, issuer: signer.certificate, since: life.since, until: life.until })
}

/// A certificate that outlives its root is not valid.
fn lifetime_end(root: &Root, now: LogTime, lifetime: Span) -> LogTime {
    now.plus(lifetime).min(root.until)
}

fn signer(core: &Core) -> Option<Root> {
    Some(core.state.membership.read().authority()?.signer().clone())
}

async fn hold(core: &Arc<Core>, held: Held) -> Result<(), String> {
    let keyring = Arc::clone(&core.keyring);
    let kept = run_blocking(&*core.disk, move || keyring.replace(held)).await;
    kept.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

async fn propose(core: &Core, command: membership::Command) -> Result<(), String> {
    match proposer::propose(core, Command::Membership(command), PATIENCE).await {
        Ok(Outcome::Membership(membership::Outcome::Done)) => Ok(()),
        Ok(other) => Err(format!("{other:?}")),
        Err(error) => Err(error.to_string()),
    }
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
