//! This node's Raft instance, state and peer connections: the base that every other component builds on.

use super::settings::Timings;
use crate::metrics::Metrics;
use crate::raft_types::Types;
use crate::replicated_state::State;
use crate::store::StateStore;
use crate::transport::{LeaderHint, Link, Links};
use crate::trust::PeerRegistry;
use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_domain::{BootId, Clock, ClusterId, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;

/// The facilities that all tasks of a replica need. State that belongs to one mechanism lives in its module.
pub(super) struct LocalNode {
    pub(super) id: NodeId,
    pub(super) cluster: ClusterId,
    pub(super) boot: BootId,
    pub(super) raft: Raft<Types, StateStore>,
    pub(super) state: Arc<State>,
    /// The index of the last applied entry.
    pub(super) applied: watch::Receiver<u64>,
    pub(super) leader: watch::Sender<Option<NodeId>>,
    pub(super) links: Arc<Links>,
    pub(super) registry: Arc<PeerRegistry>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) timings: Timings,
    pub(super) metrics: Metrics,
}

impl LocalNode {
    /// Returns the leader that this node knows of.
    pub(super) fn leader(&self) -> Option<NodeId> {
        *self.leader.borrow()
    }

    /// Returns whether this node believes that it is the leader.
    pub(super) fn is_leader(&self) -> bool {
        self.leader() == Some(self.id)
    }

    /// Returns the node's address in Raft's membership, or `None` if it is not a member.
    pub(super) fn raft_address(&self, node: NodeId) -> Option<String> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.get_node(&node.get()).map(|peer| peer.address.clone())
    }

    /// Returns each node in Raft's membership with its address.
    pub(super) fn raft_addresses(&self) -> BTreeMap<NodeId, String> {
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        membership.nodes().map(|(id, peer)| (NodeId::new(*id), peer.address.clone())).collect()
    }

    /// Splits all nodes that ever had an id into current and departed ones.
    ///
    /// A node stays current until its removal is committed. An id that is in neither set is assigned after
    /// the entries that this node has applied.
    pub(super) fn current_and_departed(&self) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        let (ever, table) = {
            let members = self.state.membership.read();
            (
                members.issued_ids().collect::<BTreeSet<_>>(),
                members.iter().map(|(id, _)| id).collect::<BTreeSet<_>>(),
            )
        };
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let memberships = [&metrics.membership_config, &metrics.committed_membership_config];
        let members = memberships.into_iter().flat_map(|membership| membership.nodes());
        let current: BTreeSet<NodeId> = members.map(|(id, _)| NodeId::new(*id)).chain(table).collect();
        let departed = ever.difference(&current).copied().collect();
        (current, departed)
    }

    /// Returns the link to a member.
    pub(super) fn link(&self, node: NodeId) -> Option<Arc<Link>> {
        Some(self.links.to(node, &self.raft_address(node)?))
    }

    /// Returns the leader's address, for a peer that mistook this node for the leader.
    pub(super) fn leader_hint(&self) -> Option<LeaderHint> {
        let node = self.leader().filter(|leader| *leader != self.id)?;
        Some(LeaderHint { node, address: self.registry.find(node, &self.raft_address(node)?, 0) })
    }
}
