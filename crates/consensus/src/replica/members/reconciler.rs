//! Makes Raft's membership match the node table: adds new nodes, sets the voters and drops removed nodes
//! (M3). Once the two match, it proposes the autopilot's next change to the table.
//!
//! The reconciler compares and corrects instead of following a script, so a new leader continues where the
//! old one stopped.

use crate::command::Command;
use crate::raft_types::{Peer, Types};
use crate::replica::leadership::follower_progress::Leadership;
use crate::replica::propose::proposer::Proposer;
use crate::replica::shared_raft_handles::LocalNode;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{ChangeMembers, RaftMetrics, ReadPolicy};
use quorate_membership::{
    self as membership, AutopilotAction, ConditionalChange, LeaderView, Objection, Requester,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How often the two memberships are compared. A joining node waits for several rounds.
const INTERVAL: Duration = Duration::from_millis(200);
const TIMEOUT: Duration = Duration::from_secs(5);
/// The actor recorded for the autopilot's changes.
const AUTOPILOT: &str = "autopilot";

/// One correction to Raft's membership.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    AddLearner(u64, Peer),
    Readdress(u64, Peer),
    /// Replaces all voters in one change, by joint consensus (M3).
    Seat(BTreeSet<u64>),
    RemoveLearner(u64),
    /// This leader is about to lose its vote, so another voter must make the change.
    HandOver,
}

/// The task that makes Raft's membership match the node table.
pub(crate) struct Reconciler {
    pub(crate) local: Arc<LocalNode>,
    pub(crate) leadership: Arc<Leadership>,
    pub(crate) proposer: Arc<Proposer>,
}

impl Reconciler {
    /// Runs until the replica stops.
    pub(crate) async fn run(self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if !self.local.is_leader() {
                continue;
            }
            if let Err(cause) = self.reconcile().await {
                tracing::debug!(cause, "cannot reconcile the membership yet");
            }
        }
    }

    /// Makes the next correction. If none is needed, proposes the autopilot's next change.
    async fn reconcile(&self) -> Result<(), String> {
        let Some(view) = self.leadership.leader_view() else { return Ok(()) };
        if self.plan(&view).is_some() {
            return self.align_raft(&view).await;
        }
        let proposed = {
            let table = self.local.state.membership.read();
            membership::autopilot_action(&table, &view, self.local.state.time())
                .map(|action| (action, table.revision()))
        };
        let Some((AutopilotAction { change, why }, expected)) = proposed else { return Ok(()) };
        let by = Requester { actor: AUTOPILOT.to_owned(), reason: Some(why) };
        tracing::info!(?change, %by, "the autopilot is changing the membership");
        let order = membership::Command::Change(ConditionalChange { expected, by, change });
        // The change is rejected if the table's revision has moved (M4). The next round then decides again.
        self.proposer
            .propose(Command::Membership(order), TIMEOUT)
            .await
            .map(drop)
            .map_err(|error| error.to_string())
    }

    /// Makes the first correction that is needed.
    async fn align_raft(&self, view: &LeaderView) -> Result<(), String> {
        // Raft's membership takes effect when it is written, but the table only when it is applied. Without
        // this barrier, a new leader could remove nodes whose admission it has not applied yet.
        self.local
            .raft
            .ensure_linearizable(ReadPolicy::ReadIndex)
            .await
            .map_err(|error| error.to_string())?;
        let Some(step) = self.plan(view) else { return Ok(()) };
        tracing::info!(?step, "aligning the Raft membership with the node table");
        self.apply_step(step).await
    }

    fn plan(&self, view: &LeaderView) -> Option<Step> {
        let members = self.local.state.membership.read();
        members.cluster()?;
        let table: BTreeMap<u64, Peer> = members
            .iter()
            .map(|(id, record)| (id.get(), Peer { address: record.address().to_owned() }))
            .collect();
        let voters: BTreeSet<u64> = members.voters().iter().map(|voter| voter.get()).collect();
        drop(members);
        let step = next_step(&table, &voters, &self.local.raft.metrics().borrow_watched());
        match step {
            // If no remaining voter can take over, this node makes the change itself and then steps down.
            Some(Step::Seat(_))
                if !voters.contains(&self.local.id.get())
                    && membership::next_leader(
                        &self.local.state.membership.read(),
                        view,
                        self.local.id,
                        Objection::Unseated,
                    )
                    .is_some() =>
            {
                Some(Step::HandOver)
            }
            step => step,
        }
    }

    async fn apply_step(&self, step: Step) -> Result<(), String> {
        let raft = &self.local.raft;
        let (change, retain) = match step {
            Step::AddLearner(id, peer) => {
                return raft.add_learner(id, peer, false).await.map(drop).map_err(|error| error.to_string());
            }
            Step::HandOver => {
                let transferred = self.leadership.step_down(Objection::Unseated).await;
                return transferred.map(drop).map_err(|error| error.to_string());
            }
            Step::Readdress(id, peer) => (ChangeMembers::SetNodes(BTreeMap::from([(id, peer)])), true),
            Step::Seat(voters) => (ChangeMembers::ReplaceAllVoters(voters), true),
            Step::RemoveLearner(id) => (ChangeMembers::RemoveNodes(BTreeSet::from([id])), true),
        };
        raft.change_membership(change, retain).await.map(drop).map_err(|error| error.to_string())
    }
}

fn next_step(
    table: &BTreeMap<u64, Peer>,
    voters: &BTreeSet<u64>,
    metrics: &RaftMetrics<Types>,
) -> Option<Step> {
    let membership = &metrics.membership_config;
    let members: BTreeMap<u64, &Peer> = membership.nodes().map(|(id, peer)| (*id, peer)).collect();
    let added = table.iter().find(|(id, _)| !members.contains_key(id));
    let moved = table.iter().find(|(id, peer)| members.get(id).is_some_and(|known| known != peer));
    if let Some((id, peer)) = added {
        return Some(Step::AddLearner(*id, peer.clone()));
    }
    if let Some((id, peer)) = moved {
        return Some(Step::Readdress(*id, peer.clone()));
    }
    if membership.get_joint_config().as_slice() != std::slice::from_ref(voters) {
        return Some(Step::Seat(voters.clone()));
    }
    let gone = members.keys().find(|id| !table.contains_key(id)).copied();
    gone.map(Step::RemoveLearner)
}
