//! Builds the two log entries that continue a cluster from one copy of its state: a new membership, and a
//! batch that changes the state. They are ordinary entries, so every replica applies them in the same way
//! (I9).

use super::unlogged_spend::UnloggedSpend;
use crate::codec::VoteV1;
use crate::command::{Batch, Command, Proposal};
use crate::raft_types::{self, Peer};
use crate::replicated_state::State;
use crate::store::StoredLog;
use openraft::EntryPayload;
use quorate_domain::{ClusterId, NodeId};
use quorate_ledger::{Command as LedgerCommand, SessionState};
use quorate_membership::{Command as MemberCommand, Founding, PlanId, Recovery};
use std::collections::{BTreeMap, BTreeSet};

/// The number of revisions, budget ids and session ids to skip. It exceeds the number that the lost entries
/// can have used, so that none is reused (I4).
const IDS_SKIPPED: u64 = 1_000_000;

/// The node that continues the cluster, and the end of its log.
#[derive(Clone, Debug)]
pub(super) struct Survivor {
    pub(super) node: NodeId,
    /// Its peer address.
    pub(super) address: String,
    /// The last entry of the copy.
    pub(super) last: raft_types::LogId,
    /// The highest term it knows of.
    pub(super) term: u64,
}

/// Returns the entries that continue the cluster without the lost nodes. The survivor's journal settles its
/// own sessions, as after a crash.
pub(super) fn recovery(state: &State, keeper: &Survivor, plan: PlanId, spend: &UnloggedSpend) -> StoredLog {
    let recover = MemberCommand::Recover(Recovery { keeper: keeper.node, plan });
    let overspend = spend.commands(state, keeper.node).into_iter().map(Command::Ledger);
    let first = std::iter::once(Command::Membership(recover)).chain(overspend);
    entries(state, keeper, first, None)
}

/// Returns the entries that turn a copy of the state into a new cluster with one new node.
pub(super) fn refounding(state: &State, keeper: &Survivor, founding: Founding) -> StoredLog {
    let cluster = founding.cluster;
    let refound = Command::Membership(MemberCommand::Refound(founding));
    entries(state, keeper, std::iter::once(refound), Some(cluster))
}

/// Returns the id that the new cluster's node will get. The node table assigns it, so that no id is reused
/// (M1).
pub(super) fn fresh_id(state: &State, founding: Founding) -> NodeId {
    let mut trial = state.membership.read().clone();
    trial.apply(state.time(), MemberCommand::Refound(founding));
    trial.iter().map(|(id, _)| id).next().expect("a founded cluster has a node")
}

fn entries(
    state: &State,
    keeper: &Survivor,
    first: impl Iterator<Item = Command>,
    cluster: Option<ClusterId>,
) -> StoredLog {
    let left_out = IDS_SKIPPED;
    let dead = dead_sessions(state, keeper.node).map(Command::Ledger);
    let skip_ids = [
        Command::Catalog(quorate_catalog::Command::GoOn { cluster, left_out }),
        Command::Ledger(LedgerCommand::GoOn { left_out }),
    ];
    let commands = first.chain(dead).chain(skip_ids);
    let proposals = commands.map(|command| Proposal { origin: None, command }).collect();
    let batch = Batch { at: state.time(), proposals };

    let leader = raft_types::LeaderId {
        term: keeper.term.max(keeper.last.leader_id.term) + 1,
        node_id: keeper.node.get(),
    };
    let at = |offset| raft_types::LogId::new(leader, keeper.last.index + offset);
    let peers = BTreeMap::from([(keeper.node.get(), Peer { address: keeper.address.clone() })]);
    let voters = vec![BTreeSet::from([keeper.node.get()])];
    let membership = raft_types::Membership::new(voters, peers).expect("its only voter has an address");
    let entries = vec![
        raft_types::Entry { log_id: at(1), payload: EntryPayload::Membership(membership) },
        raft_types::Entry { log_id: at(2), payload: EntryPayload::Normal(batch) },
    ];
    let vote = VoteV1 { term: leader.term, node: leader.node_id, committed: true };
    StoredLog { vote: Some(vote), committed: Some(at(2)), purged: None, entries }
}

/// Returns commands that expire the other nodes' live sessions, which will never report again. Their grants
/// stay in doubt (G1).
fn dead_sessions(state: &State, keeper: NodeId) -> impl Iterator<Item = LedgerCommand> + use<> {
    let ledger = state.ledger.read();
    let of_others = ledger
        .sessions()
        .filter(|(_, session)| session.node != keeper && session.state == SessionState::Live);
    let sessions: Vec<_> = of_others.map(|(session, _)| session).collect();
    sessions.into_iter().map(|session| LedgerCommand::ExpireSession { session })
}
