//! This node makes itself known to its cluster: that it founded it, that it started, what it is called and where it listens. If the
//! cluster knows better, the node ends.

use crate::command::{Command, Outcome, Proposal};
use crate::replica::copy_quarantine::Quarantine;
use crate::replica::error::RunError;
use crate::replica::local_node::LocalNode;
use crate::replica::propose::proposer::Proposer;
use crate::transport::{HandshakeError, Lane, Refusal, Request, Response};
use crate::trust::{Keyring, LocalIdentity, PeerBoot};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use quorate_domain::{Name, NodeId};
use quorate_membership::{
    self as membership, Founding, Introduction, Membership, Mismatch, Profile, Rejection,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How often what the cluster knows is compared with what is so. A newcomer waits for it.
const INTERVAL: Duration = Duration::from_millis(200);
/// The same for the founder of a cluster that has no members yet, whose start waits for its first entry.
const FOUNDING_INTERVAL: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(5);
/// Long enough for a leader that looks first whether there is a majority.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(2);

/// The task that records this start of the node in the node table.
pub(crate) struct Registration {
    pub(crate) local: Arc<LocalNode>,
    pub(crate) quarantine: Arc<Quarantine>,
    pub(crate) proposer: Arc<Proposer>,
    pub(crate) keyring: Arc<Keyring>,
    /// The name, addresses and release that this node was started with.
    pub(crate) profile: Profile,
    pub(crate) seeds: Vec<String>,
}

impl Registration {
    /// Runs until the cluster says for good that this node is not who it says it is.
    pub(crate) async fn run(self: Arc<Self>) -> RunError {
        let mut called = None;
        loop {
            let has_no_members = self.local.state.membership.read().cluster().is_none();
            let is_founding = has_no_members && self.keyring.keys().founding.is_some();
            tokio::time::sleep(if is_founding { FOUNDING_INTERVAL } else { INTERVAL }).await;
            if !self.quarantine.takes_part() && self.is_alone().await && !self.original_runs().await {
                self.quarantine.take_part();
            }
            let name = self.registered_name();
            if name.is_some() {
                self.quarantine.mark_start_recorded();
            }
            if name != called {
                self.log_name_conflict(name.as_ref());
                called = name;
            }
            let Err(rejection) = self.register_start().await else { continue };
            tracing::debug!(%rejection, "the cluster rejected this node's identity");
            if let Some(error) = fatal_error(self.local.id, rejection) {
                return error;
            }
        }
    }

    /// What this start of the node is called.
    fn registered_name(&self) -> Option<Name> {
        let members = self.local.state.membership.read();
        let own = members.get(self.local.id).filter(|own| own.boot == self.local.boot)?;
        Some(own.name.clone())
    }

    fn log_name_conflict(&self, called: Option<&Name>) {
        if let (Some(wanted), Some(called)) = (&self.profile.name, called)
            && wanted != called
        {
            tracing::error!(%wanted, %called, "another member has this node's name, so it keeps its previous name; correct node.name");
        }
    }

    async fn register_start(&self) -> Result<(), Rejection> {
        let Some(command) = self.start_command() else { return Ok(()) };
        // Once the others have let this start in, an original that wakes up is the one that ends, though this table does not say so yet.
        if !self.quarantine.is_start_recorded() && self.original_runs().await {
            return Err(Rejection::Cloned);
        }
        if let Some(other) = self.address_owner().await {
            return Err(Rejection::AddressTaken(other));
        }
        let outcome = match self.local.leader() {
            Some(_) if self.quarantine.takes_part() => {
                self.proposer.propose(Command::Membership(command), TIMEOUT).await.ok()
            }
            // Who takes no part knows at most who led before.
            Some(_) | None => self.announce(command).await,
        };
        match outcome {
            Some(Outcome::Membership(membership::Outcome::Rejected(rejection))) => Err(rejection),
            Some(Outcome::Membership(membership::Outcome::Done)) => {
                self.quarantine.mark_start_recorded();
                self.quarantine.take_part();
                Ok(())
            }
            // Without an outcome it is tried again.
            Some(_) | None => Ok(()),
        }
    }

    /// What is to be said: nothing, if the cluster knows.
    fn start_command(&self) -> Option<membership::Command> {
        let members = self.local.state.membership.read();
        let LocalIdentity { cluster, lineage: _, node, storage, starts, boot, levels: _ } =
            self.local.registry.identity;
        let profile = self.profile.clone();
        let introduce = |profile| {
            Some(membership::Command::Introduce(Introduction { node, storage, starts, boot, profile }))
        };
        match (members.cluster(), members.get(node)) {
            // Its own table is of before.
            _ if !self.quarantine.takes_part() => introduce(profile),
            (None, _) if self.local.is_leader() => {
                let root = self.keyring.keys().founding?;
                let founding = Founding { cluster, storage, profile, root, starts, boot };
                Some(membership::Command::Found(founding))
            }
            (Some(_), Some(known)) if known.profile != profile || known.boot != boot => introduce(profile),
            (None | Some(_), _) => None,
        }
    }

    /// Whether this node still runs where it was before: then this one has a copy of its directory. It is asked for by its address, since whoever looks for it by its id
    /// finds the latest start of it, which is this one. That may be this node's own address: a machine that was cloned says the same, and means another.
    async fn original_runs(&self) -> bool {
        let known = self.local.state.membership.read().get(self.local.id).map(|own| own.address().to_owned());
        let Some(before) = known else { return false };
        let probed = self.local.links.probe(&before, Some(self.local.id)).await;
        matches!(probed, Err(HandshakeError::Refused(Refusal::Card(Mismatch::Cloned(_)))))
    }

    /// The other member that answers at the address which this node is to have from now on: peers would look for this one in vain. One that
    /// does not answer there has left the address to this machine, or is off.
    async fn address_owner(&self) -> Option<NodeId> {
        let address = &self.profile.peer_address;
        let others = members_at(&self.local.state.membership.read(), self.local.id, address);
        for other in others {
            if self.local.links.probe(address, Some(other)).await.is_ok() {
                return Some(other);
            }
        }
        None
    }

    /// The leader looks for this node at its old address, so that this node hears of no leader. Its peers know.
    async fn announce(&self, command: membership::Command) -> Option<Outcome> {
        let request = if let membership::Command::Introduce(start) = &command
            && !self.quarantine.takes_part()
        {
            Request::Recognise(start.clone())
        } else {
            Request::Propose(vec![Proposal { origin: None, command: Command::Membership(command) }])
        };
        let in_raft = self.local.raft_addresses();
        // All that are in an old log may be gone.
        let reported = self
            .local
            .registry
            .peer_addresses()
            .into_iter()
            .map(|reported| (reported.node, reported.address));
        let others: BTreeMap<_, _> =
            reported.chain(in_raft).filter(|(node, _)| *node != self.local.id).collect();
        // All at once, as some may be silent. Whoever is told twice believes the first.
        let attempts = others.iter().map(|(node, address)| self.send_via((*node, address), &request));
        attempts.collect::<FuturesUnordered<_>>().filter_map(std::future::ready).next().await
    }

    /// Asks a member, and the leader if that is another one.
    async fn send_via(&self, (node, address): (NodeId, &str), request: &Request) -> Option<Outcome> {
        let mut response =
            self.local.links.to(node, address).request(Lane::Control, request, ANNOUNCE_TIMEOUT).await;
        if let Ok(Response::NotLeader(Some(hint))) = response {
            response = self
                .local
                .links
                .to(hint.node, &hint.address)
                .request(Lane::Control, request, ANNOUNCE_TIMEOUT)
                .await;
        }
        match response {
            Ok(Response::Proposed(outcomes)) => outcomes.into_iter().next(),
            Ok(_) | Err(_) => None,
        }
    }

    /// Whether there is nobody whom it would have to ask: by its own log, which may be old, and by the seeds.
    async fn is_alone(&self) -> bool {
        // A file that was written for all nodes names this one, too.
        let others = self.seeds.iter().filter(|seed| **seed != self.profile.peer_address);
        let probes = others.map(|seed| self.local.links.probe(seed, None));
        let is_no_peer = |probed: &Result<Option<PeerBoot>, HandshakeError>| match probed {
            Ok(peer) => peer.is_some_and(|peer| peer.boot == self.local.boot),
            // Also whoever does not take this node's certificate, which may be as old as its log.
            Err(error) => !error.peer_responded(),
        };
        self.quarantine.votes_alone() && join_all(probes).await.iter().all(is_no_peer)
    }
}

/// The others that are to be found at this address, if this node was not before.
fn members_at(members: &Membership, own: NodeId, address: &str) -> Vec<NodeId> {
    if members.get(own).is_none_or(|known| known.address() == address) {
        return Vec::new();
    }
    members.iter().filter(|(_, record)| record.address() == address).map(|(id, _)| id).collect()
}

/// Why the node ends, if it must.
fn fatal_error(node: NodeId, rejection: Rejection) -> Option<RunError> {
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
