//! Records this node in the node table: the founding of a new cluster, each start, and its name and
//! addresses. Stops the node if the cluster rejects its identity (M2).
//! `replica/copied_data_dir_quarantine.rs` describes the states.

use crate::command::{Command, Outcome, Proposal};
use crate::replica::copied_data_dir_quarantine::Quarantine;
use crate::replica::error::RunError;
use crate::replica::propose::proposer::Proposer;
use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::{HandshakeError, Lane, Refusal, Request, Response};
use crate::trust::{Keyring, LocalIdentity, PeerBoot};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use quorate_domain::{Name, NodeId};
use quorate_membership::{
    self as membership, Founding, IdentityMismatch, Membership, NodeStarted, Profile, Rejection,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How often the node table is compared with this process. A joining node waits this long to be recorded.
const INTERVAL: Duration = Duration::from_millis(200);
/// The shorter interval of a founder, whose start waits for the founding entry.
const FOUNDING_INTERVAL: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(5);
/// Long enough for a leader that first checks whether a majority is reachable.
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
    /// Runs until the cluster rejects this node's identity for good.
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

    /// Returns this node's name in the node table, if the table has recorded this start.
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
        // Once this start is recorded, an original that wakes up is the one that must stop, even if this
        // node's table does not show the start yet.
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
            // A quarantined node knows at most a former leader.
            Some(_) | None => self.announce(command).await,
        };
        match outcome {
            Some(Outcome::Membership(membership::Outcome::Rejected(rejection))) => Err(rejection),
            Some(Outcome::Membership(membership::Outcome::Done)) => {
                self.quarantine.mark_start_recorded();
                self.quarantine.take_part();
                Ok(())
            }
            // Without an outcome, the next round tries again.
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the command that brings the node table up to date, or `None` if there is nothing to propose.
    fn start_command(&self) -> Option<membership::Command> {
        let members = self.local.state.membership.read();
        let LocalIdentity { cluster, lineage: _, node, storage, starts, boot, levels: _ } =
            self.local.registry.identity;
        let profile = self.profile.clone();
        let introduce = |profile| {
            Some(membership::Command::Introduce(NodeStarted { node, storage, starts, boot, profile }))
        };
        match (members.cluster(), members.get(node)) {
            // A quarantined node's own table is outdated.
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

    /// Returns whether another process still runs as this node at its recorded address. If so, this process
    /// has a copy of its directory.
    ///
    /// The probe goes by address, because a lookup by id finds the latest start, which is this process. The
    /// address may equal this node's own: on a cloned machine, the same address can lead to another host.
    async fn original_runs(&self) -> bool {
        let known = self.local.state.membership.read().get(self.local.id).map(|own| own.address().to_owned());
        let Some(before) = known else { return false };
        let probed = self.local.links.probe(&before, Some(self.local.id)).await;
        matches!(probed, Err(HandshakeError::Refused(Refusal::Card(IdentityMismatch::Cloned(_)))))
    }

    /// Returns the other member that responds at this node's new address. Peers would fail to reach this node
    /// there. A member that does not respond has given up the address or is off.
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

    /// Sends the command to the leader by way of the peers. This node may know of no leader, because the
    /// leader dials its old address.
    async fn announce(&self, command: membership::Command) -> Option<Outcome> {
        let request = if let membership::Command::Introduce(start) = &command
            && !self.quarantine.takes_part()
        {
            Request::Recognise(start.clone())
        } else {
            Request::Propose(vec![Proposal { origin: None, command: Command::Membership(command) }])
        };
        let in_raft = self.local.raft_addresses();
        // All members in an old log may have left, so addresses from handshakes are tried too.
        let reported = self.local.registry.peer_addresses().into_iter().map(|peer| (peer.node, peer.address));
        let others: BTreeMap<_, _> =
            reported.chain(in_raft).filter(|(node, _)| *node != self.local.id).collect();
        // Ask all peers at once, because some may be silent. If the command arrives twice, the first one
        // counts.
        let attempts = others.iter().map(|(node, address)| self.send_via((*node, address), &request));
        attempts.collect::<FuturesUnordered<_>>().filter_map(std::future::ready).next().await
    }

    /// Sends the request to a member, and follows one redirect to the leader.
    async fn send_via(&self, (node, address): (NodeId, &str), request: &Request) -> Option<Outcome> {
        let links = &self.local.links;
        let mut response = links.to(node, address).request(Lane::Control, request, ANNOUNCE_TIMEOUT).await;
        if let Ok(Response::NotLeader(Some(hint))) = response {
            let leader = links.to(hint.node, &hint.address);
            response = leader.request(Lane::Control, request, ANNOUNCE_TIMEOUT).await;
        }
        match response {
            Ok(Response::Proposed(outcomes)) => outcomes.into_iter().next(),
            Ok(_) | Err(_) => None,
        }
    }

    /// Returns whether there is no other node to ask: this node is the only voter in its own log, which may
    /// be outdated, and no seed responds.
    async fn is_alone(&self) -> bool {
        // A configuration file that all nodes share lists this node as a seed too.
        let others = self.seeds.iter().filter(|seed| **seed != self.profile.peer_address);
        let probes = others.map(|seed| self.local.links.probe(seed, None));
        let is_no_peer = |probed: &Result<Option<PeerBoot>, HandshakeError>| match probed {
            Ok(peer) => peer.is_some_and(|peer| peer.boot == self.local.boot),
            // A peer that rejects this node's certificate counts as present. The certificate may be as
            // outdated as the log.
            Err(error) => !error.peer_responded(),
        };
        self.quarantine.votes_alone() && join_all(probes).await.iter().all(is_no_peer)
    }
}

/// Returns the members recorded at `address`, if that address is new for this node.
fn members_at(members: &Membership, own: NodeId, address: &str) -> Vec<NodeId> {
    if members.get(own).is_none_or(|known| known.address() == address) {
        return Vec::new();
    }
    members.iter().filter(|(_, record)| record.address() == address).map(|(id, _)| id).collect()
}

/// Returns the error that stops the node, if the rejection is fatal.
fn fatal_error(node: NodeId, rejection: Rejection) -> Option<RunError> {
    let mismatch = match rejection {
        Rejection::Cloned => IdentityMismatch::Cloned(node),
        Rejection::RolledBack { .. } => IdentityMismatch::RolledBack(node),
        Rejection::OtherStorage { node, storage } => IdentityMismatch::OtherStorage { node, storage },
        Rejection::AddressTaken(_) => return Some(RunError::Misnamed(rejection)),
        // A removed node is still needed for the change of voters that excludes it. Its peers reject it at
        // the first handshake after that.
        Rejection::Removed
        // These apply to joining nodes and to other commands.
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
