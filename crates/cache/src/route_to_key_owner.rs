//! Finds the owner of a key by rendezvous hashing, and sends it requests.

use crate::entry::{Entry, Freshness, Key, mix};
use crate::local_entry_store::Shard;
use crate::protocol::{self, Reply, Request};
use futures_util::future::join_all;
use parking_lot::RwLock;
use quorate_catalog::CacheOrigin;
use quorate_domain::{Clock, Revision};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Calls share a peer's connection with Raft, and must not take all its slots.
const CALLS_MAX: usize = 128;

/// A future that a trait object's method can return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The cluster, as the cache needs it.
pub trait Peers: Send + Sync + 'static {
    /// Returns the nodes that serve requests.
    fn serving(&self) -> Vec<u64>;

    /// Passes a message to [`Cluster::serve`] on another node, and returns its reply.
    fn call(&self, node: u64, message: Vec<u8>, timeout: Duration) -> BoxFuture<'_, Result<Vec<u8>, String>>;

    /// Returns whether a purge that this node has applied invalidates the responses of an origin.
    fn is_purged(&self, origin: &CacheOrigin) -> bool;

    /// Returns the revision of the latest such purge.
    fn last_purge(&self) -> Revision;
}

/// A node's cache settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The memory for the entries and indexes that the node owns.
    pub bytes_max: u64,
    /// How long a request waits for an owner.
    pub peer_timeout: Duration,
}

/// The figures of one node's cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// The entries and indexes that it owns.
    pub entries: u64,
    /// Their memory.
    pub bytes: u64,
    /// The calls to owners that have failed since it started.
    pub failed_calls: u64,
}

/// This node's shard, and its way to those of the others.
pub struct Cluster {
    pub(crate) node: u64,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) shard: Shard,
    peer_timeout: Duration,
    /// Each serving node, and whether it replies. The keys of one that does not go to their next owners.
    owners: RwLock<BTreeMap<u64, bool>>,
    calls: Semaphore,
    failed_calls: AtomicU64,
    swept_purge: AtomicU64,
}

impl Default for Settings {
    fn default() -> Self {
        Self { bytes_max: 256 << 20, peer_timeout: Duration::from_millis(500) }
    }
}

impl Cluster {
    pub(crate) fn new(
        node: u64,
        settings: Settings,
        peers: Arc<dyn Peers>,
        clock: Arc<dyn Clock>,
    ) -> Arc<Self> {
        Arc::new(Self {
            node,
            clock,
            shard: Shard::new(settings.bytes_max),
            peer_timeout: settings.peer_timeout,
            owners: RwLock::new(peers.serving().into_iter().map(|node| (node, true)).collect()),
            calls: Semaphore::new(CALLS_MAX),
            failed_calls: AtomicU64::new(0),
            swept_purge: AtomicU64::new(peers.last_purge().get()),
            peers,
        })
    }

    /// Returns the reply to a peer's message.
    pub async fn serve(self: &Arc<Self>, from: u64, message: &[u8]) -> Vec<u8> {
        let Some(request) = protocol::decode(message, self.clock.mono()) else { return Vec::new() };
        let reply = self.execute(from, request).await;
        reply.map_or_else(Vec::new, |(reply, entries)| protocol::encode(&reply, &entries, self.clock.mono()))
    }

    /// Returns this node's figures.
    #[must_use]
    pub fn usage(&self) -> Usage {
        let (entries, bytes) = self.shard.size();
        Usage { entries, bytes, failed_calls: self.failed_calls.load(Ordering::Relaxed) }
    }

    /// Returns the serving node with the highest score for a key. A change of members moves only the keys of the
    /// node that came or went.
    pub(crate) fn owner(&self, key: Key) -> u64 {
        let owners = self.owners.read();
        let usable = owners.iter().filter(|(_, replies)| **replies);
        usable.map(|(node, _)| *node).max_by_key(|node| score(key, *node)).unwrap_or(self.node)
    }

    /// Returns a key's owner, followed by the nodes that would take its place.
    pub(crate) fn ranked_owners(&self, key: Key) -> Vec<u64> {
        let mut usable: Vec<_> =
            self.owners.read().iter().filter(|(_, replies)| **replies).map(|(node, _)| *node).collect();
        usable.sort_by_key(|node| std::cmp::Reverse(score(key, *node)));
        if usable.is_empty() { vec![self.node] } else { usable }
    }

    pub(crate) fn is_valid(&self, entry: &Entry) -> bool {
        !self.peers.is_purged(&entry.head.origin)
    }

    pub(crate) fn get_local(&self, key: Key, freshness: Freshness) -> Option<Entry> {
        self.shard.get(key, freshness, self.clock.mono()).filter(|entry| self.is_valid(entry))
    }

    /// Sends a request to a node, which may be this one. Returns `None` if it does not reply in time.
    pub(crate) async fn call(
        self: &Arc<Self>,
        node: u64,
        request: Request,
        entries: Vec<Entry>,
    ) -> Option<(Reply, Vec<Entry>)> {
        if node == self.node {
            return self.execute(node, (request, entries)).await;
        }
        let call = async {
            let _permit = self.calls.acquire().await.map_err(|closed| closed.to_string())?;
            let message = protocol::encode(&request, &entries, self.clock.mono());
            let reply = self.peers.call(node, message, self.peer_timeout).await?;
            protocol::decode(&reply, self.clock.mono()).ok_or_else(|| "its reply is unreadable".to_owned())
        };
        let late = |_| Err("it did not reply within cache.peer_timeout_ms".to_owned());
        let reply = tokio::time::timeout(self.peer_timeout, call).await.unwrap_or_else(late);
        reply.inspect_err(|reason| self.skip(node, reason)).ok()
    }

    fn skip(&self, node: u64, reason: &str) {
        self.failed_calls.fetch_add(1, Ordering::Relaxed);
        if self.owners.write().get_mut(&node).is_some_and(std::mem::take) {
            tracing::warn!(
                peer = node,
                reason,
                "a node's cache entries count as misses until it replies again"
            );
        }
    }

    /// Calls the peers that are skipped, and gives their keys back to those that reply. No request waits for this.
    pub(crate) async fn probe_skipped(self: &Arc<Self>) {
        let skipped: Vec<_> =
            self.owners.read().iter().filter(|(_, replies)| !**replies).map(|(node, _)| *node).collect();
        let probe = async |node| {
            if self.call(node, Request::Renew(Vec::new()), Vec::new()).await.is_some() {
                self.owners.write().entry(node).and_modify(|replies| *replies = true);
            }
        };
        join_all(skipped.into_iter().map(probe)).await;
    }

    async fn execute(
        self: &Arc<Self>,
        from: u64,
        request: (Request, Vec<Entry>),
    ) -> Option<(Reply, Vec<Entry>)> {
        let is_slow = matches!(request.0, Request::Search(..) | Request::Learn(..));
        let this = Arc::clone(self);
        let work =
            move || this.shard.execute((from, this.clock.mono()), request, &|it| this.peers.is_purged(it));
        // A search compares thousands of vectors.
        if is_slow { tokio::task::spawn_blocking(work).await.ok() } else { Some(work()) }
    }

    /// Follows changes of the members, and frees what has expired or was purged.
    pub(crate) async fn maintain(self: &Arc<Self>) {
        let (now, serving) = (self.clock.mono(), self.peers.serving());
        {
            let mut owners = self.owners.write();
            *owners = serving.into_iter().map(|node| (node, owners.get(&node) != Some(&false))).collect();
        }
        let last_purge = self.peers.last_purge().get();
        if self.swept_purge.swap(last_purge, Ordering::Relaxed) != last_purge {
            let this = Arc::clone(self);
            drop(
                tokio::task::spawn_blocking(move || this.shard.drop_purged(&|it| this.peers.is_purged(it)))
                    .await,
            );
        }
        self.shard.sweep(now);
    }
}

const fn score(key: Key, node: u64) -> u64 {
    mix(key.short() ^ mix(node))
}
