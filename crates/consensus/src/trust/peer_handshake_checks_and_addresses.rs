//! Builds this node's card for handshakes, checks its peers' cards (M2) and tracks their addresses.

use crate::raft_types::{LeaderId, Types};
use crate::replicated_state::State;
use crate::store::{LogStore, StateStore};
use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver as _;
use parking_lot::Mutex;
use quorate_domain::{BootId, ClusterId, NodeId};
use quorate_membership::{IdentityMismatch, Levels, PeerIdentity, StorageId, verify_peer};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// The identity of this process, which never changes while it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LocalIdentity {
    pub(crate) cluster: ClusterId,
    /// The lineage recorded in the data directory.
    pub(crate) lineage: u32,
    pub(crate) node: NodeId,
    pub(crate) storage: StorageId,
    pub(crate) starts: u64,
    pub(crate) boot: BootId,
    pub(crate) levels: Levels,
}

/// The start of a peer, as presented on one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerBoot {
    pub(crate) node: NodeId,
    starts: u64,
    pub(crate) boot: BootId,
    /// The highest format level that its binary supports.
    pub(crate) level: u32,
    /// The leader id under which the peer has sent appends on this connection.
    pub(crate) leader_id: Option<LeaderId>,
}

impl From<&PeerIdentity> for PeerBoot {
    fn from(card: &PeerIdentity) -> Self {
        Self {
            node: card.node,
            starts: card.starts,
            boot: card.boot,
            level: card.levels.max,
            leader_id: None,
        }
    }
}

/// The address at which a node has listened since one of its starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PeerAddress {
    pub(crate) node: NodeId,
    pub(crate) starts: u64,
    pub(crate) address: String,
}

/// This node's identity, and its knowledge of its peers. It tracks their addresses even while there is no
/// leader to record them.
pub(crate) struct PeerRegistry {
    pub(crate) identity: LocalIdentity,
    /// The address that peers dial to reach this node.
    address: String,
    /// The peers' addresses, from their own handshakes or from other members' reports.
    addresses: Mutex<BTreeMap<NodeId, PeerAddress>>,
    state: Arc<State>,
    log: LogStore,
    raft: OnceLock<Raft<Types, StateStore>>,
}

impl PeerRegistry {
    /// Creates the registry. Raft is [attached](PeerRegistry::attach) later, because starting Raft needs the
    /// links, which need the registry.
    pub(crate) fn new(identity: LocalIdentity, address: String, state: Arc<State>, log: LogStore) -> Self {
        Self { identity, address, addresses: Mutex::default(), state, log, raft: OnceLock::new() }
    }

    pub(crate) fn attach(&self, raft: Raft<Types, StateStore>) {
        // This is called only once.
        let _ = self.raft.set(raft);
    }

    pub(crate) const fn log(&self) -> &LogStore {
        &self.log
    }

    /// Returns this node's current card.
    pub(crate) fn card(&self) -> PeerIdentity {
        let LocalIdentity { cluster, lineage: _, node, storage, starts, boot, levels } = self.identity;
        let applied = self.state.log_digest().map_or(0, |at| at.applied);
        PeerIdentity {
            cluster,
            lineage: self.lineage(),
            node,
            storage,
            starts,
            boot,
            // An installed snapshot may be ahead of the log that it replaces.
            last_log: self.log.last_index().max(applied),
            levels,
            release: env!("CARGO_PKG_VERSION").to_owned(),
            address: self.address.clone(),
        }
    }

    /// Records the address that a peer gave in its own handshake.
    pub(crate) fn record_address(&self, reported: PeerAddress) {
        self.addresses.lock().insert(reported.node, reported);
    }

    /// Records the addresses that another member reports, if they belong to later starts. Drops the addresses
    /// of nodes that are not in `members`.
    pub(crate) fn record_reported_addresses(&self, reported: Vec<PeerAddress>, members: &BTreeSet<NodeId>) {
        let mut addresses = self.addresses.lock();
        for peer in reported {
            if addresses.get(&peer.node).is_none_or(|known| known.starts < peer.starts) {
                addresses.insert(peer.node, peer);
            }
        }
        addresses.retain(|node, _| members.contains(node));
    }

    /// Returns all known peer addresses.
    pub(crate) fn peer_addresses(&self) -> Vec<PeerAddress> {
        self.addresses.lock().values().cloned().collect()
    }

    /// Returns each member's start count: the node table's, or a higher one that a peer has presented.
    pub(crate) fn starts(&self) -> BTreeMap<NodeId, u64> {
        let mut starts: BTreeMap<_, _> =
            self.state.membership.read().iter().map(|(node, known)| (node, known.starts)).collect();
        for peer in self.addresses.lock().values() {
            starts.entry(peer.node).and_modify(|starts| *starts = peer.starts.max(*starts));
        }
        starts
    }

    /// Returns the address to dial after `failures` failed attempts.
    ///
    /// The first candidate is the address learned from peers, unless the node table has a later start. Next
    /// is the other of those two, and then `given`. The candidates repeat in a cycle, because each may be
    /// outdated or mistyped.
    pub(crate) fn find(&self, node: NodeId, given: &str, failures: usize) -> String {
        let recorded =
            self.state.membership.read().get(node).map(|own| (own.starts, own.address().to_owned()));
        let reported = self.addresses.lock().get(&node).map(|peer| (peer.starts, peer.address.clone()));
        // The sort is stable and is then reversed, so the reported address wins a tie.
        let mut known: Vec<_> = recorded.into_iter().chain(reported).collect();
        known.sort_by_key(|(starts, _)| *starts);
        let mut known: Vec<_> = known.into_iter().rev().map(|(_, address)| address).collect();
        known.push(given.to_owned());
        known.dedup();
        known.swap_remove(failures % known.len())
    }

    /// Checks a peer's card against this replica's state. `stored` must have been read before the card was
    /// built.
    pub(crate) fn check_peer(
        &self,
        card: &PeerIdentity,
        stored: &StoredIndexes,
    ) -> Result<(), IdentityMismatch> {
        if card.cluster == self.identity.cluster && card.lineage < self.lineage() {
            return Err(IdentityMismatch::Lineage { expected: card.lineage, actual: self.lineage() });
        }
        let (is_gone, lineage) = (self.is_gone(card.node), self.lineage());
        let members = self.state.membership.read();
        let LocalIdentity { cluster, node, boot, .. } = self.identity;
        // Of two processes with the same directory, the one that the cluster has recorded is the original,
        // whichever started last. A copy that was recovered has a lineage of its own, to which this node does
        // not belong.
        let is_known = members.get(node).is_some_and(|own| own.boot == boot);
        let is_ours = (card.cluster, card.lineage, card.node) == (cluster, lineage, node);
        if is_ours && card.boot != boot && is_known {
            return Err(IdentityMismatch::Cloned(node));
        }
        verify_peer(card, self.identity.cluster, &members, (is_gone, stored.0.get(&card.node).copied()))
    }

    /// Returns the newest lineage known. The replicated state reaches the directory's lineage only at the end
    /// of an old log.
    fn lineage(&self) -> u32 {
        self.identity.lineage.max(self.state.membership.read().lineage())
    }

    /// Returns whether the node table or the log has a different start of the peer that is at least as recent
    /// (M2).
    ///
    /// If so, the peer was paused while its directory was copied, or its machine was presumed dead. It must
    /// not keep voting or sending requests on its existing connections.
    pub(crate) fn is_superseded(&self, peer: PeerBoot) -> bool {
        let supersedes = |starts, boot| starts >= peer.starts && boot != peer.boot;
        let members = self.state.membership.read();
        let known = members.get(peer.node);
        let recorded = self.log.latest_start(peer.node, known.map(|known| (known.storage, known.starts)));
        // A leader that was elected after the entry won a majority without it. Its appends must be accepted,
        // so that it can remove the entry.
        let recorded = recorded.filter(|recorded| peer.leader_id.is_none_or(|leader| leader <= recorded.by));
        known.is_some_and(|known| supersedes(known.starts, known.boot))
            || recorded.is_some_and(|recorded| supersedes(recorded.starts, recorded.boot))
    }

    /// Returns whether the node has left both the node table and Raft's membership.
    pub(crate) fn is_gone(&self, node: NodeId) -> bool {
        // Never hold both locks at once, because other code takes them in the opposite order.
        let has_left_the_table = self.state.membership.read().is_gone(node);
        has_left_the_table && !self.is_in_raft(node)
    }

    fn is_in_raft(&self, node: NodeId) -> bool {
        let Some(raft) = self.raft.get() else { return true };
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        let memberships = [&metrics.membership_config, &metrics.committed_membership_config];
        memberships.into_iter().any(|membership| membership.get_node(&node.get()).is_some())
    }

    /// Returns the committed index that each follower has stored, if this node is the leader. Uncommitted
    /// entries do not count, because another leader may have replaced them.
    ///
    /// Read this before the peer builds its card, because the peer's log keeps growing.
    pub(crate) fn stored_indexes(&self) -> StoredIndexes {
        let Some(raft) = self.raft.get() else { return StoredIndexes::default() };
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        let committed = metrics.local_committed.as_ref().map_or(0, |id| id.index);
        let matching = metrics.replication.iter().flatten();
        let known = matching.filter_map(|(node, matching)| {
            Some((NodeId::new(*node), matching.as_ref()?.index.min(committed)))
        });
        StoredIndexes(known.collect())
    }
}

/// The last committed index that each node had stored, as a leader knew it at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredIndexes(BTreeMap<NodeId, u64>);

impl fmt::Debug for PeerRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Register").field("myself", &self.identity).finish_non_exhaustive()
    }
}
