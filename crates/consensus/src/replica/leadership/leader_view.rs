//! What the leader sees of the members: who was heard of when, and who has been caught up for how long.
//!
//! Begins anew with each leader, which is on the safe side: a new one knows nobody for long.

use crate::raft::Types;
use crate::replica::health::cluster_status::{self, PeerStatus};
use crate::replica::shared::Core;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{Instant as _, RaftMetrics};
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_membership::{self as membership, CAUGHT_UP, Objection, SILENT, Seen, Sight, Unfit};
use std::collections::{BTreeMap, BTreeSet};

/// What a leader remembers of the members.
#[derive(Debug, Default)]
pub(crate) struct Outlook {
    term: u64,
    /// Since when this node leads.
    since: MonoTime,
    /// Since when members have been caught up.
    caught_up: BTreeMap<u64, MonoTime>,
}

impl Outlook {
    /// Looks again. Called by the steward, a few times a second.
    fn look(&mut self, now: MonoTime, metrics: &RaftMetrics<Types>) {
        if self.term != metrics.current_term {
            *self = Self { term: metrics.current_term, since: now, caught_up: BTreeMap::new() };
        }
        // Who is gone lacks little while nothing is written, and has to be there for a while again when it comes back.
        let is_there = |id: &u64| {
            lag(metrics, *id).is_some_and(|lag| lag < CAUGHT_UP) && self.silent(now, metrics, *id) < SILENT
        };
        let there: BTreeSet<u64> =
            metrics.membership_config.nodes().map(|(id, _)| *id).filter(is_there).collect();
        self.caught_up.retain(|id, _| there.contains(id));
        for id in there {
            self.caught_up.entry(id).or_insert(now);
        }
    }

    fn seen(&self, now: MonoTime, metrics: &RaftMetrics<Types>, id: u64) -> Seen {
        if id == metrics.id {
            let leads = Span::of(now.since(self.since));
            return Seen { lag: Some(0), silent: Span::default(), caught_up: Some(leads) };
        }
        let caught_up = self.caught_up.get(&id).map(|since| Span::of(now.since(*since)));
        Seen { lag: lag(metrics, id), silent: self.silent(now, metrics, id), caught_up }
    }

    /// For how long nothing was heard of another member; since this node leads at most.
    fn silent(&self, now: MonoTime, metrics: &RaftMetrics<Types>, id: u64) -> Span {
        let heard = metrics.heartbeat.as_ref().and_then(|heard| heard.get(&id).copied().flatten());
        heard.map_or_else(|| Span::of(now.since(self.since)), |at| Span::of(at.elapsed()))
    }
}

/// Entries that a member lacks, as the leader knows.
fn lag(metrics: &RaftMetrics<Types>, id: u64) -> Option<u64> {
    let last = metrics.last_log_index.unwrap_or(0);
    let matching = metrics.replication.as_ref()?.get(&id)?.as_ref()?;
    Some(last.saturating_sub(matching.index))
}

/// What this node sees, if it leads.
pub(crate) fn sight(core: &Core) -> Option<Sight> {
    if !core.leads() {
        return None;
    }
    let metrics = core.raft.metrics();
    let metrics = metrics.borrow_watched();
    let now = core.clock.mono();
    let mut outlook = core.outlook.lock();
    outlook.look(now, &metrics);
    let members = metrics.membership_config.nodes().map(|(id, _)| *id);
    let nodes = members.map(|id| (NodeId::new(id), outlook.seen(now, &metrics, id))).collect();
    let voters = metrics.membership_config.voter_ids().map(NodeId::new).collect();
    Some(Sight { leader: core.node, voters, nodes, unfit: unfit(core) })
}

/// Who should lead instead of this node, against which this speaks.
pub(crate) fn heir(core: &Core, reason: Objection) -> Option<NodeId> {
    let view = view(core);
    membership::heir(&core.state.membership.read(), &view, core.node, reason)
}

/// What this node sees: as the leader does if it leads, and else by the pulses of the others.
pub(crate) fn view(core: &Core) -> Sight {
    sight(core).unwrap_or_else(|| {
        let status = cluster_status::status(core);
        let silent = |peer: &PeerStatus| match peer.silent {
            Some(silent) => silent,
            None if peer.node == core.node => Span::default(),
            None => Span::from_millis(u64::MAX),
        };
        let seen = |peer: &PeerStatus| Seen { lag: peer.lag, silent: silent(peer), caught_up: None };
        Sight {
            leader: status.leader.unwrap_or(core.node),
            voters: status.peers.iter().filter(|peer| peer.votes).map(|peer| peer.node).collect(),
            nodes: status.peers.iter().map(|peer| (peer.node, seen(peer))).collect(),
            unfit: unfit(core),
        }
    })
}

/// Who says that it should not lead, this node included.
fn unfit(core: &Core) -> BTreeMap<NodeId, Unfit> {
    let vitals = core.vitals.lock();
    let own = vitals.unfit(core.clock.mono(), &core.limits).map(|reason| (core.node, reason));
    vitals.unfit_peers().chain(own).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{LeaderId, LogId, Membership, StoredMembership};
    use std::sync::Arc;

    #[test]
    fn who_is_gone_is_not_caught_up_though_nothing_was_written_since() {
        let mut metrics = RaftMetrics::new_initial(1);
        let members = Membership::new_with_defaults(vec![BTreeSet::from([1, 2])], []);
        metrics.membership_config = Arc::new(StoredMembership::new(None, members));
        let matching = LogId::new(LeaderId { term: 0, node_id: 1 }, 9);
        (metrics.last_log_index, metrics.replication) =
            (Some(9), Some(BTreeMap::from([(2, Some(matching))])));
        let mut outlook = Outlook::default();
        let mut caught_up = |millis: u64| {
            let now = MonoTime::from_micros(millis * 1_000);
            outlook.look(now, &metrics);
            outlook.seen(now, &metrics, 2).caught_up.map(Span::millis)
        };
        assert_eq!([0, 4_999, 5_000].map(&mut caught_up), [Some(0), Some(4_999), None]);
    }
}
