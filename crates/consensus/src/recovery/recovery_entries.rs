//! The entries by which a cluster goes on from one copy of its state: who votes now, and one batch that changes the state itself. They
//! stand in the log like all others, so every replica that ever reads them does the same. Pure.

use super::unlogged_spend::UnloggedSpend;
use crate::codec::VoteV1;
use crate::command::{Batch, Command, Proposal};
use crate::raft::{self, Peer};
use crate::state_machine::State;
use crate::store::StoredLog;
use openraft::EntryPayload;
use quorate_domain::{ClusterId, NodeId};
use quorate_ledger::{Command as LedgerCommand, SessionState};
use quorate_membership::{Command as MembershipCommand, Founding, PlanId, Recovery};
use std::collections::{BTreeMap, BTreeSet};

/// So many revisions, budgets and sessions get no number: more than anybody made after the copy was.
const IDS_SKIPPED: u64 = 1_000_000;

/// Whoever goes on, and from which entry.
#[derive(Clone, Debug)]
pub(super) struct Survivor {
    pub(super) node: NodeId,
    /// Where its peers reach it.
    pub(super) address: String,
    /// The last entry of the copy.
    pub(super) last: raft::LogId,
    /// The highest term it knows of.
    pub(super) term: u64,
}

/// What makes a cluster go on without the nodes that are lost. The keeper's own sessions are settled by its journal, as after a crash.
pub(super) fn recovery(
    state: &State,
    survivor: &Survivor,
    plan: PlanId,
    unlogged: &UnloggedSpend,
) -> StoredLog {
    let recover = MembershipCommand::Recover(Recovery { keeper: survivor.node, plan });
    let overspend = unlogged.commands(state, survivor.node).into_iter().map(Command::Ledger);
    let first = std::iter::once(Command::Membership(recover)).chain(overspend);
    entries(state, survivor, first, None)
}

/// What makes another cluster of a copy, with one fresh node.
pub(super) fn refounding(state: &State, survivor: &Survivor, founding: Founding) -> StoredLog {
    let cluster = founding.cluster;
    let refound = Command::Membership(MembershipCommand::Refound(founding));
    entries(state, survivor, std::iter::once(refound), Some(cluster))
}

/// The id that the node of a new cluster has.
pub(super) fn fresh_id(state: &State, founding: Founding) -> NodeId {
    let mut trial = state.membership.read().clone();
    trial.apply(state.time(), MembershipCommand::Refound(founding));
    trial.iter().map(|(id, _)| id).next().expect("a founded cluster has a node")
}

fn entries(
    state: &State,
    survivor: &Survivor,
    first: impl Iterator<Item = Command>,
    cluster: Option<ClusterId>,
) -> StoredLog {
    let left_out = IDS_SKIPPED;
    let dead = dead_sessions(state, survivor.node).map(Command::Ledger);
    let skip_ids = [
        Command::Catalog(quorate_catalog::Command::GoOn { cluster, left_out }),
        Command::Ledger(LedgerCommand::GoOn { left_out }),
    ];
    let commands = first.chain(dead).chain(skip_ids);
    let proposals = commands.map(|command| Proposal { origin: None, command }).collect();
    let batch = Batch { at: state.time(), proposals };

    let leader = raft::LeaderId {
        term: survivor.term.max(survivor.last.leader_id.term) + 1,
        node_id: survivor.node.get(),
    };
    let at = |offset| raft::LogId::new(leader, survivor.last.index + offset);
    let peers = BTreeMap::from([(survivor.node.get(), Peer { address: survivor.address.clone() })]);
    let voters = vec![BTreeSet::from([survivor.node.get()])];
    let membership = raft::Membership::new(voters, peers).expect("its only voter has an address");
    let entries = vec![
        raft::Entry { log_id: at(1), payload: EntryPayload::Membership(membership) },
        raft::Entry { log_id: at(2), payload: EntryPayload::Normal(batch) },
    ];
    let vote = VoteV1 { term: leader.term, node: leader.node_id, committed: true };
    StoredLog { vote: Some(vote), committed: Some(at(2)), purged: None, entries }
}

/// Sessions of everybody else that live by this copy. Nobody will report for them any more.
fn dead_sessions(state: &State, keeper: NodeId) -> impl Iterator<Item = LedgerCommand> + use<> {
    let ledger = state.ledger.read();
    let of_others = ledger
        .sessions()
        .filter(|(_, session)| session.node != keeper && session.state == SessionState::Live);
    let sessions: Vec<_> = of_others.map(|(session, _)| session).collect();
    sessions.into_iter().map(|session| LedgerCommand::ExpireSession { session })
}
