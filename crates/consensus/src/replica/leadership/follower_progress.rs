//! The leader's view of the members: when each last responded, and how long it has been caught up.
//!
//! The view starts empty in each term. That errs on the safe side, because a new leader counts no member as
//! caught up for long.

use super::stale_candidates::StaleCandidates;
use crate::raft_types::Types;
use crate::replica::health::cluster_status::PeerStatus;
use crate::replica::health::disk_and_clock_health_of_nodes::Health;
use crate::replica::shared_raft_handles::LocalNode;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{Instant as _, RaftMetrics};
use parking_lot::Mutex;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_membership::{
    self as membership, CAUGHT_UP_LAG, LeaderView, NodeView, Objection, UNREACHABLE_AFTER, Unfit,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The leader's record of the members' progress in one term.
#[derive(Debug, Default)]
pub(crate) struct FollowerProgress {
    term: u64,
    /// When this node first observed itself as leader in this term.
    since: MonoTime,
    /// When each caught-up member became so.
    caught_up: BTreeMap<u64, MonoTime>,
}

impl FollowerProgress {
    /// Updates the record. The reconciler causes this several times a second.
    fn update(&mut self, now: MonoTime, metrics: &RaftMetrics<Types>) {
        if self.term != metrics.current_term {
            *self = Self { term: metrics.current_term, since: now, caught_up: BTreeMap::new() };
        }
        // A silent member hardly lags while the log is idle, so silence counts too. When it returns, its
        // caught-up time starts again.
        let is_caught_up = |id: &u64| {
            lag(metrics, *id).is_some_and(|lag| lag < CAUGHT_UP_LAG)
                && self.silent(now, metrics, *id) < UNREACHABLE_AFTER
        };
        let current: BTreeSet<u64> =
            metrics.membership_config.nodes().map(|(id, _)| *id).filter(is_caught_up).collect();
        self.caught_up.retain(|id, _| current.contains(id));
        for id in current {
            self.caught_up.entry(id).or_insert(now);
        }
    }

    fn node_view(&self, now: MonoTime, metrics: &RaftMetrics<Types>, id: u64) -> NodeView {
        if id == metrics.id {
            let tenure = Span::of(now.since(self.since));
            return NodeView { lag: Some(0), silent: Span::default(), caught_up: Some(tenure) };
        }
        let caught_up = self.caught_up.get(&id).map(|since| Span::of(now.since(*since)));
        NodeView { lag: lag(metrics, id), silent: self.silent(now, metrics, id), caught_up }
    }

    /// Returns how long a member has been silent, at most since this node became leader.
    fn silent(&self, now: MonoTime, metrics: &RaftMetrics<Types>, id: u64) -> Span {
        let sample = metrics.heartbeat.as_ref().and_then(|sample| sample.get(&id).copied().flatten());
        sample.map_or_else(|| Span::of(now.since(self.since)), |at| Span::of(at.elapsed()))
    }
}

/// Returns the number of entries that a member lacks, as far as the leader knows.
fn lag(metrics: &RaftMetrics<Types>, id: u64) -> Option<u64> {
    let last = metrics.last_log_index.unwrap_or(0);
    let matching = metrics.replication.as_ref()?.get(&id)?.as_ref()?;
    Some(last.saturating_sub(matching.index))
}

/// The state behind decisions about which node should lead.
pub(crate) struct Leadership {
    pub(crate) local: Arc<LocalNode>,
    pub(super) health: Arc<Health>,
    progress: Mutex<FollowerProgress>,
    pub(crate) stale_candidates: Mutex<StaleCandidates>,
    /// Held during a leadership transfer, because two targets at once would split the vote.
    pub(super) transfer_lock: tokio::sync::Mutex<()>,
}

impl Leadership {
    pub(crate) fn new(local: Arc<LocalNode>, health: Arc<Health>) -> Self {
        Self {
            local,
            health,
            progress: Mutex::default(),
            stale_candidates: Mutex::default(),
            transfer_lock: tokio::sync::Mutex::default(),
        }
    }

    /// Returns the leader's view of the members, or `None` if this node is not the leader.
    pub(crate) fn leader_view(&self) -> Option<LeaderView> {
        if !self.local.is_leader() {
            return None;
        }
        let metrics = self.local.raft.metrics();
        let metrics = metrics.borrow_watched();
        let now = self.local.clock.mono();
        let mut progress = self.progress.lock();
        progress.update(now, &metrics);
        let members = metrics.membership_config.nodes().map(|(id, _)| *id);
        let nodes = members.map(|id| (NodeId::new(id), progress.node_view(now, &metrics, id))).collect();
        let voters = metrics.membership_config.voter_ids().map(NodeId::new).collect();
        Some(LeaderView { leader: self.local.id, voters, nodes, unfit: self.unfit() })
    }

    /// Returns the node that should lead instead of this one, given the `reason` against this one.
    pub(crate) fn successor(&self, reason: Objection) -> Option<NodeId> {
        let view = self.view();
        membership::next_leader(&self.local.state.membership.read(), &view, self.local.id, reason)
    }

    /// Returns the leader's view if this node leads, and otherwise a view built from the peers' polled
    /// status.
    pub(crate) fn view(&self) -> LeaderView {
        self.leader_view().unwrap_or_else(|| {
            let (peers, leader) = {
                let metrics = self.local.raft.metrics();
                let metrics = metrics.borrow_watched();
                (self.health.peers_in(&metrics), metrics.current_leader)
            };
            let silent = |peer: &PeerStatus| match peer.silent {
                Some(silent) => silent,
                None if peer.node == self.local.id => Span::default(),
                None => Span::from_millis(u64::MAX),
            };
            let node_view =
                |peer: &PeerStatus| NodeView { lag: peer.lag, silent: silent(peer), caught_up: None };
            LeaderView {
                leader: leader.map_or(self.local.id, NodeId::new),
                voters: peers.iter().filter(|peer| peer.votes).map(|peer| peer.node).collect(),
                nodes: peers.iter().map(|peer| (peer.node, node_view(peer))).collect(),
                unfit: self.unfit(),
            }
        })
    }

    /// Returns the nodes that report themselves unfit to lead, including this one.
    fn unfit(&self) -> BTreeMap<NodeId, Unfit> {
        let stats = self.health.stats.lock();
        let own =
            stats.unfit(self.local.clock.mono(), &self.health.limits).map(|reason| (self.local.id, reason));
        stats.unfit_peers().chain(own).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft_types::{LeaderId, LogId, Membership, StoredMembership};

    #[test]
    fn a_silent_member_is_not_caught_up_even_if_the_log_is_idle() {
        let mut metrics = RaftMetrics::new_initial(1);
        let members = Membership::new_with_defaults(vec![BTreeSet::from([1, 2])], []);
        metrics.membership_config = Arc::new(StoredMembership::new(None, members));
        let matching = LogId::new(LeaderId { term: 0, node_id: 1 }, 9);
        (metrics.last_log_index, metrics.replication) =
            (Some(9), Some(BTreeMap::from([(2, Some(matching))])));
        let mut progress = FollowerProgress::default();
        let mut caught_up = |millis: u64| {
            let now = MonoTime::from_micros(millis * 1_000);
            progress.update(now, &metrics);
            progress.node_view(now, &metrics, 2).caught_up.map(Span::millis)
        };
        assert_eq!([0, 4_999, 5_000].map(&mut caught_up), [Some(0), Some(4_999), None]);
    }
}
