//! This node makes itself known to its cluster: that it founded it, that it started, what it is called and where it listens. If the
//! cluster knows better, the node ends.

use crate::command::{Command, Outcome, Proposal};
use crate::replica::copy_quarantine;
use crate::replica::error::RunError;
use crate::replica::health::cluster_status;
use crate::replica::propose::proposer;
use crate::replica::shared::Core;
use crate::transport::{HandshakeError, Lane, Refusal, Request, Response};
use crate::trust::Myself;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_domain::{Name, NodeId};
use quorate_membership::{self as membership, Founding, Introduction, Membership, Mismatch, Rejection};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How often what the cluster knows is compared with what is so. A newcomer waits for it.
const EVERY: Duration = Duration::from_millis(200);
/// The same for the founder of a cluster that has no members yet, whose start waits for its first entry.
const EVERY_WHILE_FOUNDING: Duration = Duration::from_millis(10);
const PATIENCE: Duration = Duration::from_secs(5);
/// Long enough for a leader that looks first whether there is a majority.
const ASK_PATIENCE: Duration = Duration::from_secs(2);

/// Runs until the cluster says for good that this node is not who it says it is.
pub(crate) async fn run(core: Arc<Core>) -> RunError {
    let mut called = None;
    loop {
        let has_no_members = core.state.membership.read().cluster().is_none();
        let is_founding = has_no_members && core.keyring.held().founding.is_some();
        tokio::time::sleep(if is_founding { EVERY_WHILE_FOUNDING } else { EVERY }).await;
        if !*core.takes_part.borrow() && copy_quarantine::is_alone(&core).await && !original_runs(&core).await
        {
            copy_quarantine::take_part(&core);
        }
        let name = name_in_the_table(&core);
        if name.is_some() {
            core.let_in.send_replace(true);
        }
        if name != called {
            tell_of_other_name(&core, name.as_ref());
            called = name;
        }
        let Err(rejection) = introduce(&core).await else { continue };
        tracing::debug!(%rejection, "the cluster rejected this node's identity");
        if let Some(end) = end(core.node, rejection) {
            return end;
        }
    }
}

/// What this start of the node is called.
fn name_in_the_table(core: &Core) -> Option<Name> {
    let members = core.state.membership.read();
    let own = members.get(core.node).filter(|own| own.boot == core.register.myself.boot)?;
    Some(own.name.clone())
}

fn tell_of_other_name(core: &Core, called: Option<&Name>) {
    if let (Some(wanted), Some(called)) = (&core.profile.name, called)
        && wanted != called
    {
        tracing::error!(%wanted, %called, "another member has this node's name, so it keeps its previous name; correct node.name");
    }
}

async fn introduce(core: &Core) -> Result<(), Rejection> {
    let Some(command) = introduction(core) else { return Ok(()) };
    // Once the others have let this start in, an original that wakes up is the one that ends, though this table does not say so yet.
    if !*core.let_in.borrow() && original_runs(core).await {
        return Err(Rejection::Cloned);
    }
    if let Some(other) = who_is_at_my_address(core).await {
        return Err(Rejection::AddressTaken(other));
    }
    let outcome = match core.leader() {
        Some(_) if *core.takes_part.borrow() => {
            proposer::propose(core, Command::Membership(command), PATIENCE).await.ok()
        }
        // Who takes no part knows at most who led before.
        Some(_) | None => announce(core, command).await,
    };
    match outcome {
        Some(Outcome::Membership(membership::Outcome::Rejected(rejection))) => Err(rejection),
        Some(Outcome::Membership(membership::Outcome::Done)) => {
            core.let_in.send_replace(true);
            copy_quarantine::take_part(core);
            Ok(())
        }
        // Without an outcome it is tried again.
        Some(_) | None => Ok(()),
    }
}

/// What is to be said: nothing, if the cluster knows.
fn introduction(core: &Core) -> Option<membership::Command> {
    let members = core.state.membership.read();
    let Myself { cluster, lineage: _, node, storage, starts, boot, levels: _ } = core.register.myself;
    let profile = core.profile.clone();
    let introduce =
        |profile| Some(membership::Command::Introduce(Introduction { node, storage, starts, boot, profile }));
    match (members.cluster(), members.get(node)) {
        // Its own table is of before.
        _ if !*core.takes_part.borrow() => introduce(profile),
        (None, _) if core.leads() => {
            let root = core.keyring.held().founding?;
            let founding = Founding { cluster, storage, profile, root, starts, boot };
            Some(membership::Command::Found(founding))
        }
        (Some(_), Some(known)) if known.profile != profile || known.boot != boot => introduce(profile),
        (None | Some(_), _) => None,
    }
}

/// Whether this node still runs where it was before: then this one has a copy of its directory. It is asked for by its address, since whoever looks for it by its id
/// finds the latest start of it, which is this one. That may be this node's own address: a machine that was cloned says the same, and means another.
async fn original_runs(core: &Core) -> bool {
    let known = core.state.membership.read().get(core.node).map(|own| own.address().to_owned());
    let Some(before) = known else { return false };
    let met = core.links.meet(&before, Some(core.node)).await;
    matches!(met, Err(HandshakeError::Refused(Refusal::Card(Mismatch::Cloned(_)))))
}

/// The other member that answers at the address which this node is to have from now on: peers would look for this one in vain. One that
/// does not answer there has left the address to this machine, or is off.
async fn who_is_at_my_address(core: &Core) -> Option<NodeId> {
    let address = &core.profile.peer_address;
    let others = neighbours(&core.state.membership.read(), core.node, address);
    for other in others {
        if core.links.meet(address, Some(other)).await.is_ok() {
            return Some(other);
        }
    }
    None
}

/// The others that are to be found at this address, if this node was not before.
fn neighbours(members: &Membership, own: NodeId, address: &str) -> Vec<NodeId> {
    if members.get(own).is_none_or(|known| known.address() == address) {
        return Vec::new();
    }
    members.iter().filter(|(_, record)| record.address() == address).map(|(id, _)| id).collect()
}

/// The leader looks for this node at its old address, so that this node hears of no leader. Its peers know.
async fn announce(core: &Core, command: membership::Command) -> Option<Outcome> {
    let request = if let membership::Command::Introduce(told) = &command
        && !*core.takes_part.borrow()
    {
        Request::Recognise(told.clone())
    } else {
        Request::Propose(vec![Proposal { origin: None, command: Command::Membership(command) }])
    };
    let logged = cluster_status::status(core).peers.into_iter().map(|peer| (peer.node, peer.address));
    // All that are in an old log may be gone.
    let heard = core.register.whereabouts().into_iter().map(|heard| (heard.node, heard.address));
    let others: BTreeMap<_, _> = heard.chain(logged).filter(|(node, _)| *node != core.node).collect();
    // All at once, as some may be silent. Whoever is told twice believes the first.
    let asked = others.iter().map(|(node, address)| ask(core, (*node, address), &request));
    asked.collect::<FuturesUnordered<_>>().filter_map(std::future::ready).next().await
}

/// Asks a member, and the leader if that is another one.
async fn ask(core: &Core, (node, address): (NodeId, &str), request: &Request) -> Option<Outcome> {
    let mut answer = core.links.to(node, address).ask(Lane::Control, request, ASK_PATIENCE).await;
    if let Ok(Response::NotLeader(Some(hint))) = answer {
        answer = core.links.to(hint.node, &hint.address).ask(Lane::Control, request, ASK_PATIENCE).await;
    }
    match answer {
        Ok(Response::Proposed(outcomes)) => outcomes.into_iter().next(),
        Ok(_) | Err(_) => None,
    }
}

/// Why the node ends, if it must.
fn end(node: NodeId, rejection: Rejection) -> Option<RunError> {
    let mismatch = match rejection {
        Rejection::Cloned => Mismatch::Cloned(node),
        Rejection::RolledBack { .. } => Mismatch::RolledBack(node),
        Rejection::OtherStorage { node, storage } => Mismatch::OtherStorage { node, storage },
        Rejection::AddressTaken(_) => return Some(RunError::Misnamed(rejection)),
        // One that was removed is still needed for the change of voters that lets it go. Peers tell it at the next handshake after that.
        Rejection::Removed
        // Said to newcomers.
        | Rejection::NameTaken(_)
        | Rejection::Unknown(_)
        | Rejection::NotFounded
        | Rejection::TokenUnknown
        | Rejection::TokenExpired
        | Rejection::TokenUsedUp
        | Rejection::TooManyTokens(_)
        | Rejection::Conflict { .. }
        | Rejection::OtherLeader(_)
        | Rejection::Voters(..)
        | Rejection::RotationUnderWay
        | Rejection::LevelMoved { .. }
        | Rejection::LevelSkipped { .. }
        | Rejection::LevelUnknown { .. }
        | Rejection::Level { .. }
        | Rejection::OtherKey(_) => return None,
    };
    Some(RunError::Expelled(Refusal::Card(mismatch)))
}
