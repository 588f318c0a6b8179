//! Who this node is, and what its replica knows of others: shows its own card, judges theirs.

use crate::raft::{LeaderId, Types};
use crate::state_machine::State;
use crate::store::{LogStore, StateStore};
use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver as _;
use parking_lot::Mutex;
use quorate_domain::{BootId, ClusterId, NodeId};
use quorate_membership::{Card, Levels, Mismatch, StorageId, judge};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// What is so from the start of a process to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LocalIdentity {
    pub(crate) cluster: ClusterId,
    /// The lineage that its data directory is of.
    pub(crate) lineage: u32,
    pub(crate) node: NodeId,
    pub(crate) storage: StorageId,
    pub(crate) starts: u64,
    pub(crate) boot: BootId,
    pub(crate) levels: Levels,
}

/// A start of a node, as it has shown itself on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerBoot {
    pub(crate) node: NodeId,
    starts: u64,
    pub(crate) boot: BootId,
    /// As which leader it has sent entries on the connection.
    pub(crate) leader_id: Option<LeaderId>,
}

impl From<&Card> for PeerBoot {
    fn from(card: &Card) -> Self {
        Self { node: card.node, starts: card.starts, boot: card.boot, leader_id: None }
    }
}

/// Where a node listens since one of its starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PeerAddress {
    pub(crate) node: NodeId,
    pub(crate) starts: u64,
    pub(crate) address: String,
}

/// Shows the card of this node and judges those of others. Knows where they are, also while nobody leads who could write it down.
pub(crate) struct PeerRegistry {
    pub(crate) identity: LocalIdentity,
    /// Where peers are told to dial this node.
    address: String,
    /// Where others listen, as they said themselves or as another member heard it.
    addresses: Mutex<BTreeMap<NodeId, PeerAddress>>,
    state: Arc<State>,
    log: LogStore,
    raft: OnceLock<Raft<Types, StateStore>>,
}

impl PeerRegistry {
    /// Raft itself is [attached](PeerRegistry::attach) when it runs; it needs the way to its peers first.
    pub(crate) fn new(identity: LocalIdentity, address: String, state: Arc<State>, log: LogStore) -> Self {
        Self { identity, address, addresses: Mutex::default(), state, log, raft: OnceLock::new() }
    }

    pub(crate) fn attach(&self, raft: Raft<Types, StateStore>) {
        // It is attached once.
        let _ = self.raft.set(raft);
    }

    #[cfg(test)]
    pub(crate) const fn log(&self) -> &LogStore {
        &self.log
    }

    /// This node's card as it is now.
    pub(crate) fn card(&self) -> Card {
        let LocalIdentity { cluster, lineage: _, node, storage, starts, boot, levels } = self.identity;
        let applied = self.state.log_digest().map_or(0, |at| at.applied);
        Card {
            cluster,
            lineage: self.lineage(),
            node,
            storage,
            starts,
            boot,
            // A snapshot may be further than the log that it replaces.
            last_log: self.log.last_index().max(applied),
            levels,
            release: env!("CARGO_PKG_VERSION").to_owned(),
            address: self.address.clone(),
        }
    }

    /// Notes where a peer says that it listens itself.
    pub(crate) fn record_address(&self, reported: PeerAddress) {
        self.addresses.lock().insert(reported.node, reported);
    }

    /// Notes where another member has heard of others, as far as they are members and that is news. What is known of others is forgotten.
    pub(crate) fn record_reported_addresses(&self, reported: Vec<PeerAddress>, members: &BTreeSet<NodeId>) {
        let mut addresses = self.addresses.lock();
        for peer in reported {
            if addresses.get(&peer.node).is_none_or(|known| known.starts < peer.starts) {
                addresses.insert(peer.node, peer);
            }
        }
        addresses.retain(|node, _| members.contains(node));
    }

    /// All that was heard.
    pub(crate) fn peer_addresses(&self) -> Vec<PeerAddress> {
        self.addresses.lock().values().cloned().collect()
    }

    /// How often each member was started, as the table has it or as it has shown itself since.
    pub(crate) fn starts(&self) -> BTreeMap<NodeId, u64> {
        let mut starts: BTreeMap<_, _> =
            self.state.membership.read().iter().map(|(node, known)| (node, known.starts)).collect();
        for peer in self.addresses.lock().values() {
            starts.entry(peer.node).and_modify(|starts| *starts = peer.starts.max(*starts));
        }
        starts
    }

    /// Where to look for a node after so many calls in vain: first where it was heard of, unless the table of nodes knows of a later
    /// start; then where the table has it; then where the caller was told. None is given up: each may be out of date, or mistyped.
    pub(crate) fn find(&self, node: NodeId, given: &str, failures: usize) -> String {
        let recorded =
            self.state.membership.read().get(node).map(|own| (own.starts, own.address().to_owned()));
        let reported = self.addresses.lock().get(&node).map(|peer| (peer.starts, peer.address.clone()));
        // Of equals the last one is the first.
        let mut known: Vec<_> = recorded.into_iter().chain(reported).collect();
        known.sort_by_key(|(starts, _)| *starts);
        let mut known: Vec<_> = known.into_iter().rev().map(|(_, address)| address).collect();
        known.push(given.to_owned());
        known.dedup();
        known.swap_remove(failures % known.len())
    }

    /// Whether to believe a card that was made after this was noted.
    pub(crate) fn check_peer(&self, card: &Card, stored: &StoredIndexes) -> Result<(), Mismatch> {
        if card.cluster == self.identity.cluster && card.lineage < self.lineage() {
            return Err(Mismatch::Lineage { expected: card.lineage, actual: self.lineage() });
        }
        let (is_gone, lineage) = (self.is_gone(card.node), self.lineage());
        let members = self.state.membership.read();
        let LocalIdentity { cluster, node, boot, .. } = self.identity;
        // Of two with one directory the one that the cluster knows is the original, whichever started last. One that was recovered meanwhile goes on in a
        // lineage of its own, which this node does not belong to.
        let is_known = members.get(node).is_some_and(|own| own.boot == boot);
        let is_ours = (card.cluster, card.lineage, card.node) == (cluster, lineage, node);
        if is_ours && card.boot != boot && is_known {
            return Err(Mismatch::Cloned(node));
        }
        judge(card, self.identity.cluster, &members, (is_gone, stored.0.get(&card.node).copied()))
    }

    /// The newest lineage that this node knows of: a replica comes to it only at the end of an old log.
    fn lineage(&self) -> u32 {
        self.identity.lineage.max(self.state.membership.read().lineage())
    }

    /// Whether the table of nodes or the log knows of another start of the node, which is as late or later: this one stood still while its directory was copied, or
    /// its machine was taken for dead. It may not go on to vote and to ask on connections that it had.
    pub(crate) fn is_superseded(&self, peer: PeerBoot) -> bool {
        let supersedes = |starts, boot| starts >= peer.starts && boot != peer.boot;
        let members = self.state.membership.read();
        let known = members.get(peer.node);
        let recorded = self.log.latest_start(peer.node, known.map(|known| (known.storage, known.starts)));
        // Who was elected since found a majority without the entry, and has to be heard to take it back.
        let recorded = recorded.filter(|recorded| peer.leader_id.is_none_or(|leader| leader <= recorded.by));
        known.is_some_and(|known| supersedes(known.starts, known.boot))
            || recorded.is_some_and(|recorded| supersedes(recorded.starts, recorded.boot))
    }

    /// Whether the node has left: it is neither in the table nor in Raft's membership.
    pub(crate) fn is_gone(&self, node: NodeId) -> bool {
        // Never with both locks at once: others take them the other way round.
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

    /// What this node, if it leads, knows to be on the disks of others, and never to be taken back: what is not committed may
    /// have been replaced by another leader. To be noted before a peer can make its card: meanwhile its log grows.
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

/// The last entry on the disk of each node, as a leader knew it at some time.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredIndexes(BTreeMap<NodeId, u64>);

impl fmt::Debug for PeerRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Register").field("myself", &self.identity).finish_non_exhaustive()
    }
}
