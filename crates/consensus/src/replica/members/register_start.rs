//! This node makes itself known to its cluster: that it founded it, that it started, what it is called and where it listens. If the
//! cluster knows better, the node ends.

use crate::command::{Command, Outcome, Proposal};
use crate::replica::copy_quarantine::Quarantine;
use crate::replica::error::RunError;
use crate::replica::local_node::LocalNode;
use crate::replica::propose::proposer::Proposer;
use crate::transport::{HandshakeError, Lane, Refusal, Request, Response};
use crate::trust::{Keyring, Myself, Shown};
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
const EVERY: Duration = Duration::from_millis(200);
/// The same for the founder of a cluster that has no members yet, whose start waits for its first entry.
const EVERY_WHILE_FOUNDING: Duration = Duration::from_millis(10);
const PATIENCE: Duration = Duration::from_secs(5);
/// Long enough for a leader that looks first whether there is a majority.
const ASK_PATIENCE: Duration = Duration::from_secs(2);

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
            let is_founding = has_no_members && self.keyring.held().founding.is_some();
            tokio::time::sleep(if is_founding { EVERY_WHILE_FOUNDING } else { EVERY }).await;
            if !self.quarantine.takes_part() && self.is_alone().await && !self.original_runs().await {
                self.quarantine.take_part();
            }
            let name = self.name_in_the_table();
            if name.is_some() {
                self.quarantine.mark_start_recorded();
            }
            if name != called {
                self.tell_of_other_name(name.as_ref());
                called = name;
            }
            let Err(rejection) = self.introduce().await else { continue };
            tracing::debug!(%rejection, "the cluster rejected this node's identity");
            if let Some(end) = end(self.local.id, rejection) {
                return end;
            }
        }
    }

    /// What this start of the node is called.
    fn name_in_the_table(&self) -> Option<Name> {
        let members = self.local.state.membership.read();
        let own = members.get(self.local.id).filter(|own| own.boot == self.local.boot)?;
        Some(own.name.clone())
    }

    fn tell_of_other_name(&self, called: Option<&Name>) {
        if let (Some(wanted), Some(called)) = (&self.profile.name, called)
            && wanted != called
        {
            tracing::error!(%wanted, %called, "another member has this node's name, so it keeps its previous name; correct node.name");
        }
    }

    async fn introduce(&self) -> Result<(), Rejection> {
        let Some(command) = self.introduction() else { return Ok(()) };
        // Once the others have let this start in, an original that wakes up is the one that ends, though this table does not say so yet.
        if !self.quarantine.is_start_recorded() && self.original_runs().await {
            return Err(Rejection::Cloned);
        }
        if let Some(other) = self.who_is_at_my_address().await {
            return Err(Rejection::AddressTaken(other));
        }
        let outcome = match self.local.leader() {
            Some(_) if self.quarantine.takes_part() => {
                self.proposer.propose(Command::Membership(command), PATIENCE).await.ok()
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
    fn introduction(&self) -> Option<membership::Command> {
        let members = self.local.state.membership.read();
        let Myself { cluster, lineage: _, node, storage, starts, boot, levels: _ } =
            self.local.register.myself;
        let profile = self.profile.clone();
        let introduce = |profile| {
            Some(membership::Command::Introduce(Introduction { node, storage, starts, boot, profile }))
        };
        match (members.cluster(), members.get(node)) {
            // Its own table is of before.
            _ if !self.quarantine.takes_part() => introduce(profile),
            (None, _) if self.local.leads() => {
                let root = self.keyring.held().founding?;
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
        let met = self.local.links.meet(&before, Some(self.local.id)).await;
        matches!(met, Err(HandshakeError::Refused(Refusal::Card(Mismatch::Cloned(_)))))
    }

    /// The other member that answers at the address which this node is to have from now on: peers would look for this one in vain. One that
    /// does not answer there has left the address to this machine, or is off.
    async fn who_is_at_my_address(&self) -> Option<NodeId> {
        let address = &self.profile.peer_address;
        let others = neighbours(&self.local.state.membership.read(), self.local.id, address);
        for other in others {
            if self.local.links.meet(address, Some(other)).await.is_ok() {
                return Some(other);
            }
        }
        None
    }

    /// The leader looks for this node at its old address, so that this node hears of no leader. Its peers know.
    async fn announce(&self, command: membership::Command) -> Option<Outcome> {
        let request = if let membership::Command::Introduce(told) = &command
            && !self.quarantine.takes_part()
        {
            Request::Recognise(told.clone())
        } else {
            Request::Propose(vec![Proposal { origin: None, command: Command::Membership(command) }])
        };
        let logged = self.local.logged_addresses();
        // All that are in an old log may be gone.
        let heard = self.local.register.whereabouts().into_iter().map(|heard| (heard.node, heard.address));
        let others: BTreeMap<_, _> = heard.chain(logged).filter(|(node, _)| *node != self.local.id).collect();
        // All at once, as some may be silent. Whoever is told twice believes the first.
        let asked = others.iter().map(|(node, address)| self.ask((*node, address), &request));
        asked.collect::<FuturesUnordered<_>>().filter_map(std::future::ready).next().await
    }

    /// Asks a member, and the leader if that is another one.
    async fn ask(&self, (node, address): (NodeId, &str), request: &Request) -> Option<Outcome> {
        let mut answer = self.local.links.to(node, address).ask(Lane::Control, request, ASK_PATIENCE).await;
        if let Ok(Response::NotLeader(Some(hint))) = answer {
            answer =
                self.local.links.to(hint.node, &hint.address).ask(Lane::Control, request, ASK_PATIENCE).await;
        }
        match answer {
            Ok(Response::Proposed(outcomes)) => outcomes.into_iter().next(),
            Ok(_) | Err(_) => None,
        }
    }

    /// Whether there is nobody whom it would have to ask: by its own log, which may be old, and by the seeds.
    async fn is_alone(&self) -> bool {
        // A file that was written for all nodes names this one, too.
        let others = self.seeds.iter().filter(|seed| **seed != self.profile.peer_address);
        let calls = others.map(|seed| self.local.links.meet(seed, None));
        let is_nobody = |met: &Result<Option<Shown>, HandshakeError>| match met {
            Ok(shown) => shown.is_some_and(|shown| shown.boot == self.local.boot),
            // Also whoever does not take this node's certificate, which may be as old as its log.
            Err(error) => !error.is_from_somebody(),
        };
        self.quarantine.votes_alone() && join_all(calls).await.iter().all(is_nobody)
    }
}

/// The others that are to be found at this address, if this node was not before.
fn neighbours(members: &Membership, own: NodeId, address: &str) -> Vec<NodeId> {
    if members.get(own).is_none_or(|known| known.address() == address) {
        return Vec::new();
    }
    members.iter().filter(|(_, record)| record.address() == address).map(|(id, _)| id).collect()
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
