//! Keeps Raft's membership as the table of nodes says: newcomers are added, who has a seat votes, removed ones leave. When it is so,
//! the autopilot may wish for another table.
//!
//! It compares and corrects instead of following steps, so that a new leader goes on where the old one stopped.

use crate::command::Command;
use crate::raft::{Peer, Types};
use crate::replica::leadership::leader_view;
use crate::replica::propose::proposer;
use crate::replica::runner;
use crate::replica::shared::Core;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{ChangeMembers, RaftMetrics, ReadPolicy};
use quorate_membership::{self as membership, By, Objection, Order, Sight, Wish};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How often the two are compared. A newcomer waits for it a few times.
const EVERY: Duration = Duration::from_millis(200);
const PATIENCE: Duration = Duration::from_secs(5);
/// Who changes the table when the autopilot wishes for it.
const AUTOPILOT: &str = "autopilot";

/// One correction.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    AddLearner(u64, Peer),
    Readdress(u64, Peer),
    /// One change, by joint consensus, whoever comes and goes.
    Seat(BTreeSet<u64>),
    RemoveLearner(u64),
    /// This node has lost its seat but leads: another voter must see to it.
    HandOver,
}

/// Runs until the replica stops.
pub(crate) async fn run(core: Arc<Core>) {
    loop {
        tokio::time::sleep(EVERY).await;
        if !core.leads() {
            continue;
        }
        if let Err(cause) = lead(&core).await {
            tracing::debug!(cause, "cannot reconcile the membership yet");
        }
    }
}

/// Corrects what is due; if nothing is, changes the table as the autopilot wishes.
async fn lead(core: &Core) -> Result<(), String> {
    let Some(sight) = leader_view::sight(core) else { return Ok(()) };
    if plan(core, &sight).is_some() {
        return correct(core, &sight).await;
    }
    let wished = {
        let table = core.state.membership.read();
        membership::wish(&table, &sight, core.state.time()).map(|wish| (wish, table.revision()))
    };
    let Some((Wish { change, why }, expected)) = wished else { return Ok(()) };
    let by = By { actor: AUTOPILOT.to_owned(), reason: Some(why) };
    tracing::info!(?change, %by, "the autopilot is changing the membership");
    let order = membership::Command::Change(Order { expected, by, change });
    // Refused if somebody was faster: then it looks again.
    proposer::propose(core, Command::Membership(order), PATIENCE)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

/// Takes the first correction that is due.
async fn correct(core: &Core, sight: &Sight) -> Result<(), String> {
    // The membership comes into force when it is written, the table when it is applied: without this, a new leader
    // could remove nodes whose admission it has not applied yet.
    core.raft.ensure_linearizable(ReadPolicy::ReadIndex).await.map_err(|error| error.to_string())?;
    let Some(step) = plan(core, sight) else { return Ok(()) };
    tracing::info!(?step, "aligning the Raft membership with the node table");
    take(core, step).await
}

fn plan(core: &Core, sight: &Sight) -> Option<Step> {
    let members = core.state.membership.read();
    members.cluster()?;
    let table: BTreeMap<u64, Peer> = members
        .iter()
        .map(|(id, record)| (id.get(), Peer { address: record.address().to_owned() }))
        .collect();
    let seats: BTreeSet<u64> = members.voters().iter().map(|voter| voter.get()).collect();
    drop(members);
    let step = next_step(&table, &seats, &core.raft.metrics().borrow_watched());
    match step {
        // If nobody is there who keeps a seat, this node makes the change and steps down.
        Some(Step::Seat(_))
            if !seats.contains(&core.node.get())
                && membership::heir(&core.state.membership.read(), sight, core.node, Objection::Unseated)
                    .is_some() =>
        {
            Some(Step::HandOver)
        }
        step => step,
    }
}

fn next_step(
    table: &BTreeMap<u64, Peer>,
    seats: &BTreeSet<u64>,
    metrics: &RaftMetrics<Types>,
) -> Option<Step> {
    let membership = &metrics.membership_config;
    let members: BTreeMap<u64, &Peer> = membership.nodes().map(|(id, peer)| (*id, peer)).collect();
    let newcomer = table.iter().find(|(id, _)| !members.contains_key(id));
    let moved = table.iter().find(|(id, peer)| members.get(id).is_some_and(|known| known != peer));
    if let Some((id, peer)) = newcomer {
        return Some(Step::AddLearner(*id, peer.clone()));
    }
    if let Some((id, peer)) = moved {
        return Some(Step::Readdress(*id, peer.clone()));
    }
    if membership.get_joint_config().as_slice() != std::slice::from_ref(seats) {
        return Some(Step::Seat(seats.clone()));
    }
    let gone = members.keys().find(|id| !table.contains_key(id)).copied();
    gone.map(Step::RemoveLearner)
}

async fn take(core: &Core, step: Step) -> Result<(), String> {
    let raft = &core.raft;
    let (change, retain) = match step {
        Step::AddLearner(id, peer) => {
            return raft.add_learner(id, peer, false).await.map(drop).map_err(|error| error.to_string());
        }
        Step::HandOver => {
            let handed = runner::hand_over(core, Objection::Unseated).await;
            return handed.map(drop).map_err(|error| error.to_string());
        }
        Step::Readdress(id, peer) => (ChangeMembers::SetNodes(BTreeMap::from([(id, peer)])), true),
        Step::Seat(voters) => (ChangeMembers::ReplaceAllVoters(voters), true),
        Step::RemoveLearner(id) => (ChangeMembers::RemoveNodes(BTreeSet::from([id])), true),
    };
    raft.change_membership(change, retain).await.map(drop).map_err(|error| error.to_string())
}
