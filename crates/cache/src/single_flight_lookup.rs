//! Gets and stores entries, so that identical requests in the whole cluster make one call to a provider.
//!
//! On each node, the requests for a key take turns at one lock. The holder asks the key's owner, which lets one node at
//! a time fill the entry. A thousand waiting requests therefore cost the owner one poll per node.

use crate::entry::{Entry, Freshness, Key};
use crate::protocol::{BATCH_BYTES, Reply, Request, ReviewedLesson};
use crate::route_to_key_owner::{Cluster, Peers, Settings};
use crate::semantic::{Advice, Lesson, Probe, Review, Rule};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use parking_lot::Mutex;
use quorate_domain::{Clock, MonoTime};
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, Notify, OwnedMutexGuard};

/// How often claims are renewed, and members and purges looked at. Well below the time a claim lasts.
const TICK: Duration = Duration::from_millis(500);
/// How often a peer that has failed is tried again.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const FIRST_POLL: Duration = Duration::from_millis(4);
const POLL_MAX: Duration = Duration::from_millis(64);
/// After this many flights without an entry, waiting requests stop taking turns: the response is not cacheable.
const FAILED_FLIGHTS_MAX: u32 = 2;

/// The cache, as the requests of one node use it.
pub struct Cache {
    cluster: Arc<Cluster>,
    queues: Mutex<HashMap<Key, Weak<Queue>>>,
    /// The owner of each key that this node has claimed.
    claims: Mutex<HashMap<Key, u64>>,
    /// The claims that are still to be released.
    abandoned: Mutex<Vec<(Key, u64)>>,
    has_abandoned: Notify,
}

/// The requests of this node for one key.
#[derive(Default)]
struct Queue {
    /// The entry that a request has got, and when.
    turn: Arc<AsyncMutex<Option<(Entry, MonoTime)>>>,
    failed_flights: AtomicU32,
}

/// The result of a lookup.
pub enum Lookup {
    /// The response is cached.
    Hit(Entry),
    /// The caller must get the response, and then complete the flight.
    Miss(Flight),
}

/// The head of a key's queue, with the entry that an earlier flight left for it, and when.
type Turn = OwnedMutexGuard<Option<(Entry, MonoTime)>>;

/// The duty to fill an entry. Dropping it lets the next request try.
pub struct Flight {
    cache: Arc<Cache>,
    key: Key,
    /// `None` if no request waits for this flight.
    turn: Option<(Turn, Arc<Queue>)>,
    is_complete: bool,
}

impl Cache {
    /// Creates the cache of a node, which must pass peers' messages to [`Cluster::serve`] and run [`Self::run`].
    #[must_use]
    pub fn new(node: u64, settings: Settings, peers: Arc<dyn Peers>, clock: Arc<dyn Clock>) -> Arc<Self> {
        let cluster = Cluster::new(node, settings, peers, clock);
        let (queues, claims, abandoned) = Default::default();
        Arc::new(Self { cluster, queues, claims, abandoned, has_abandoned: Notify::new() })
    }

    /// Returns the side that peers talk to.
    #[must_use]
    pub const fn cluster(&self) -> &Arc<Cluster> {
        &self.cluster
    }

    /// Returns the entry if this node owns and has it.
    #[must_use]
    pub fn get_local(&self, key: Key, freshness: Freshness) -> Option<Entry> {
        (self.cluster.owner(key) == self.cluster.node).then(|| self.cluster.get_local(key, freshness))?
    }

    /// Looks an entry up, and waits for it while another request fills it. The caller limits the wait by dropping the
    /// future, and then goes on with [`Self::solo_flight`].
    pub async fn look_up(self: &Arc<Self>, key: Key, freshness: Freshness) -> Lookup {
        let (cluster, queue) = (&self.cluster, self.queue(key));
        let (arrived, failed_before) = (cluster.clock.mono(), queue.failed_flights.load(Ordering::Relaxed));
        let mut turn = Arc::clone(&queue.turn).lock_owned().await;
        // An entry from before this request arrived may have been replaced at its owner since.
        if let Some((entry, _)) =
            turn.as_ref().filter(|(entry, at)| arrived <= *at && cluster.is_valid(entry))
            && entry.is_fresh(freshness, cluster.clock.mono())
        {
            return Lookup::Hit(entry.clone());
        }
        if queue.failed_flights.load(Ordering::Relaxed).wrapping_sub(failed_before) >= FAILED_FLIGHTS_MAX {
            return Lookup::Miss(self.solo_flight(key));
        }
        let mut pause = FIRST_POLL;
        loop {
            let owner = cluster.owner(key);
            match cluster.call(owner, Request::GetOrClaim(key, freshness), Vec::new()).await {
                Some((Reply::Busy, _)) => tokio::time::sleep(pause).await,
                Some((Reply::Claimed, _)) => {
                    self.claims.lock().insert(key, owner);
                    break;
                }
                // The owner may not have applied a purge yet.
                reply => match reply
                    .and_then(|(_, mut entries)| entries.pop())
                    .filter(|it| cluster.is_valid(it))
                {
                    Some(entry) => return Lookup::Hit(turn.insert((entry, cluster.clock.mono())).0.clone()),
                    None => break,
                },
            }
            pause = POLL_MAX.min(pause * 2);
        }
        Lookup::Miss(Flight { cache: Arc::clone(self), key, turn: Some((turn, queue)), is_complete: false })
    }

    /// Starts a flight that no other request waits for.
    #[must_use]
    pub fn solo_flight(self: &Arc<Self>, key: Key) -> Flight {
        Flight { cache: Arc::clone(self), key, turn: None, is_complete: false }
    }

    fn queue(&self, key: Key) -> Arc<Queue> {
        let mut queues = self.queues.lock();
        queues.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            let queue = Arc::default();
            queues.insert(key, Arc::downgrade(&queue));
            queue
        })
    }

    /// Gets entries without waiting for any flight.
    pub async fn get_many(&self, keys: &[Key], freshness: Freshness) -> Vec<Option<Entry>> {
        let from_owner = |(owner, positions)| self.get_at(owner, keys, positions, freshness);
        let mut entries = vec![None; keys.len()];
        let owners = self.by_owner(keys.iter().copied().zip(0..));
        for (at, entry) in join_all(owners.into_iter().map(from_owner)).await.into_iter().flatten() {
            entries[at] = self.cluster.is_valid(&entry).then_some(entry);
        }
        entries
    }

    /// Asks one node for the keys at these positions. Returns the entries that it has, with their positions.
    pub(crate) async fn get_at(
        &self,
        node: u64,
        keys: &[Key],
        positions: Vec<usize>,
        freshness: Freshness,
    ) -> Vec<(usize, Entry)> {
        let (mut rest, mut got) = (&positions[..], Vec::new());
        while !rest.is_empty() {
            let request = Request::Get(rest.iter().map(|at| keys[*at]).collect(), freshness);
            let reply = self.cluster.call(node, request, Vec::new()).await;
            let Some((Reply::Found(found), entries)) = reply else { break };
            let Some(answered) = rest.split_off(..found.len().max(1)) else { break };
            let found = answered.iter().zip(found).filter_map(|(at, is_found)| is_found.then_some(*at));
            got.extend(found.zip(entries));
        }
        got
    }

    /// Stores entries at their owners.
    pub async fn put_many(&self, entries: Vec<(Key, Entry)>) {
        let owners = self.by_owner(entries.into_iter().map(|(key, entry)| (key, (key, entry))));
        join_all(owners.into_iter().map(|(owner, entries)| self.put_at(owner, entries))).await;
    }

    /// Stores entries at one node. Returns whether it took them all.
    pub(crate) async fn put_at(&self, node: u64, mut rest: Vec<(Key, Entry)>) -> bool {
        while !rest.is_empty() {
            let mut bytes = 0;
            let has_room = |(_, entry): &&(Key, Entry)| {
                let before = bytes;
                bytes += entry.bytes();
                before < BATCH_BYTES
            };
            let count = rest.iter().take_while(has_room).count();
            let (keys, batch) = rest.drain(..count).unzip();
            if self.cluster.call(node, Request::Put(keys), batch).await.is_none() {
                return false;
            }
        }
        true
    }

    fn by_owner<T>(&self, items: impl Iterator<Item = (Key, T)>) -> BTreeMap<u64, Vec<T>> {
        let mut owners = BTreeMap::<_, Vec<_>>::new();
        items.for_each(|(key, item)| owners.entry(self.cluster.owner(key)).or_default().push(item));
        owners
    }

    /// Asks the owner of a partition's index what to do with a question.
    pub async fn search(&self, partition: Key, probe: Probe, rule: Rule) -> Advice {
        let (owner, request) = (self.cluster.owner(partition), Request::Search(partition, probe, rule));
        let reply = self.cluster.call(owner, request, Vec::new()).await;
        if let Some((Reply::Advice(advice), _)) = reply { advice } else { Advice::Miss }
    }

    /// Adds a question that a provider has answered to a partition's index.
    pub async fn learn(&self, partition: Key, lesson: Lesson) {
        self.learn_reviewed(partition, lesson, None).await;
    }

    /// Adds a question to a partition's index, with the review of its candidate.
    pub async fn learn_reviewed(&self, partition: Key, lesson: Lesson, review: Option<Review>) {
        let request = Request::Learn(partition, Box::new(ReviewedLesson { lesson, review }));
        self.cluster.call(self.cluster.owner(partition), request, Vec::new()).await;
    }

    /// Renews and releases claims, maintains the shard and probes failed peers, until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        let call = async |(owner, request)| drop(self.cluster.call(owner, request, Vec::new()).await);
        let renew = async {
            loop {
                tokio::time::sleep(TICK).await;
                self.queues.lock().retain(|_, queue| queue.strong_count() > 0);
                let mut owners = BTreeMap::<_, Vec<_>>::new();
                self.claims
                    .lock()
                    .iter()
                    .for_each(|(key, owner)| owners.entry(*owner).or_default().push(*key));
                let renewals = owners.into_iter().map(|(owner, keys)| call((owner, Request::Renew(keys))));
                tokio::join!(join_all(renewals), self.cluster.maintain());
            }
        };
        let release = async {
            loop {
                self.has_abandoned.notified().await;
                let abandoned = std::mem::take(&mut *self.abandoned.lock());
                // The next request of this node may have claimed the key again.
                let free = abandoned.into_iter().filter(|(key, _)| !self.claims.lock().contains_key(key));
                let releases = futures_util::stream::iter(free.collect::<Vec<_>>());
                releases.for_each_concurrent(32, |(key, owner)| call((owner, Request::Release(key)))).await;
            }
        };
        let probe = async {
            loop {
                tokio::time::sleep(PROBE_INTERVAL).await;
                self.cluster.probe_skipped().await;
            }
        };
        tokio::join!(renew, release, probe);
    }
}

impl Flight {
    /// Returns the key of the entry.
    #[must_use]
    pub const fn key(&self) -> Key {
        self.key
    }

    /// Stores the entry, and passes it to the requests that wait for it.
    pub async fn complete(mut self, entry: Entry) {
        let cluster = &self.cache.cluster;
        let owner = cluster.owner(self.key);
        let is_stored =
            cluster.call(owner, Request::Put(vec![self.key]), vec![entry.clone()]).await.is_some();
        if let Some((turn, _)) = &mut self.turn {
            **turn = Some((entry, cluster.clock.mono()));
            let mut claims = self.cache.claims.lock();
            if is_stored && claims.get(&self.key) == Some(&owner) {
                claims.remove(&self.key);
            }
        }
        self.is_complete = true;
    }
}

impl Drop for Flight {
    fn drop(&mut self) {
        let Some((_, queue)) = &self.turn else { return };
        queue.failed_flights.fetch_add((!self.is_complete).into(), Ordering::Relaxed);
        if let Some(owner) = self.cache.claims.lock().remove(&self.key) {
            self.cache.abandoned.lock().push((self.key, owner));
            self.cache.has_abandoned.notify_one();
        }
    }
}
