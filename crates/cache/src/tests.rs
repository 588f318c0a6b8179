//! Three caches that call each other in memory, under paused time.

use crate::protocol::Request;
use crate::semantic::{Advice, Index, Lesson, Probe, Rule};
use crate::{BoxFuture, Cache, Entry, Freshness, Head, Key, Lookup, Peers, Settings, entry::mix};
use futures_util::future::join_all;
use parking_lot::Mutex;
use quorate_catalog::{CacheOrigin, Fraction};
use quorate_domain::{Clock, LogTime, MonoTime, Revision, Span};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const MINUTE: Span = Span::from_millis(60_000);

struct Network {
    start: Instant,
    caches: OnceLock<Vec<Arc<Cache>>>,
    dead: Mutex<BTreeSet<u64>>,
    upstream_calls: AtomicU32,
}

struct Link(u64, Arc<Network>);

impl Clock for Network {
    fn mono(&self) -> MonoTime {
        MonoTime::default().plus(Span::of(self.start.elapsed()))
    }

    fn wall(&self) -> LogTime {
        LogTime::default().plus(Span::of(self.start.elapsed()))
    }
}

impl Peers for Link {
    fn serving(&self) -> Vec<u64> {
        vec![0, 1, 2]
    }

    fn call(&self, node: u64, message: Vec<u8>, _: Duration) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(async move {
            assert!(message.len() < 1 << 20);
            sleep(Duration::from_millis(1)).await;
            if [node, self.0].iter().any(|end| self.1.dead.lock().contains(end)) {
                return std::future::pending().await;
            }
            Ok(self.1.cache(node).cluster().serve(self.0, &message).await)
        })
    }

    fn is_purged(&self, _: &CacheOrigin) -> bool {
        false
    }

    fn last_purge(&self) -> Revision {
        Revision::default()
    }
}

impl Network {
    #[expect(clippy::disallowed_methods, reason = "the test's runtime owns the tasks and the clock")]
    fn new(bytes_max: u64) -> Arc<Self> {
        let (caches, dead, upstream_calls) = Default::default();
        let network = Arc::new(Self { start: Instant::now(), caches, dead, upstream_calls });
        let settings = Settings { bytes_max, ..Settings::default() };
        let cache = |node| Cache::new(node, settings, Arc::new(Link(node, network.clone())), network.clone());
        for cache in network.caches.get_or_init(|| (0..3).map(cache).collect()) {
            tokio::spawn(Arc::clone(cache).run());
        }
        network
    }

    fn cache(&self, node: u64) -> &Arc<Cache> {
        &self.caches.get().unwrap()[node as usize]
    }

    fn entry(&self, body: &[u8]) -> Entry {
        let head = Head { origin: origin(), ttl: MINUTE, cost_nano_usd: 1, headers: Vec::new() };
        Entry::new(Arc::new(head), body, self.mono()).unwrap()
    }

    /// Serves a request whose provider takes ten seconds. Returns whether it was a hit.
    async fn request(&self, node: u64, is_cacheable: bool) -> bool {
        let Lookup::Miss(flight) = self.cache(node).look_up(key(0), Freshness::ANY).await else {
            return true;
        };
        self.upstream_calls.fetch_add(1, Ordering::Relaxed);
        sleep(Duration::from_secs(10)).await;
        if is_cacheable {
            flight.complete(self.entry(b"response")).await;
        }
        false
    }
}

fn key(number: u64) -> Key {
    Key::of([&number.to_le_bytes()[..]])
}

fn origin() -> CacheOrigin {
    serde_json::from_str(r#"{"revision":1,"route":"r","key":1}"#).unwrap()
}

fn noise(seed: u64, length: usize) -> Vec<u8> {
    (0..length as u64).map(|at| mix(mix(seed) ^ at) as u8).collect()
}

#[tokio::test(start_paused = true)]
async fn freeing_purged_entries_keeps_one_that_replaces_them_meanwhile() {
    let network = Network::new(1 << 20);
    let (shard, now) = (&network.cache(0).cluster().shard, network.mono());
    let put = |number, origin| {
        let head = Head { origin, ttl: MINUTE, cost_nano_usd: 1, headers: Vec::new() };
        let entry = Entry::new(Arc::new(head), b"response", now).unwrap();
        shard.execute((0, now), (Request::Put(vec![key(number)]), vec![entry]), &|_| false);
    };
    let later: CacheOrigin = serde_json::from_str(r#"{"revision":3,"route":"r","key":1}"#).unwrap();
    let replacement = std::cell::Cell::new(Some(later));
    put(0, origin());
    shard.drop_purged(&|it| {
        replacement.take().into_iter().for_each(|later| put(0, later));
        *it == origin()
    });
    assert!(shard.contains(key(0)));

    put(1, origin());
    shard.drop_purged(&|it| *it == origin());
    assert_eq!([0, 1].map(|number| shard.contains(key(number))), [true, false]);
}

#[tokio::test(start_paused = true)]
async fn redundant_entries_outlive_one_node_after_another_if_they_are_read_between() {
    let network = Network::new(1 << 20);
    let keys: Vec<_> = (0..30).map(key).collect();
    let entries: Vec<_> = keys.iter().map(|key| (*key, network.entry(b"item"))).collect();
    network.cache(0).put_redundant(&entries).await;
    for dead in [0, 1] {
        network.dead.lock().insert(dead);
        assert!(network.cache(2).get_redundant(&keys).await.iter().all(Option::is_some));
    }
    assert!(network.cache(2).get_redundant(&[key(30)]).await[0].is_none());
}

#[tokio::test(start_paused = true)]
async fn redundant_entries_of_a_node_that_was_cut_off_are_found_afterwards() {
    let network = Network::new(1 << 20);
    let keys: Vec<_> = (0..30).map(key).collect();
    let entries: Vec<_> = keys.iter().map(|key| (*key, network.entry(b"item"))).collect();
    network.dead.lock().insert(0);
    network.cache(0).put_redundant(&entries).await;
    network.dead.lock().clear();
    assert!(network.cache(1).get_redundant(&keys).await.iter().all(Option::is_some));
}

#[tokio::test(start_paused = true)]
async fn identical_requests_on_all_nodes_make_one_call_until_the_entry_expires() {
    let network = Network::new(1 << 20);
    let hits = join_all((0..300).map(|number| network.request(number % 3, true))).await;
    assert_eq!(hits.iter().filter(|is_hit| **is_hit).count(), 299);
    sleep(Duration::from_secs(30)).await;
    assert!(network.request(1, true).await);
    let younger = Freshness { age_max: Span::from_millis(20_000) };
    assert!(network.cache(1).get_many(&[key(0)], younger).await[0].is_none());
    sleep(Duration::from_secs(31)).await;
    assert!(!network.request(2, true).await);
}

#[tokio::test(start_paused = true)]
async fn a_dead_owner_is_a_miss_after_one_timeout_and_its_keys_move_until_it_returns() {
    let network = Network::new(1 << 20);
    let owner = network.cache(0).cluster().owner(key(0));
    network.dead.lock().insert(owner);
    join_all((0..100).map(|number| network.request((owner + 1 + number % 2) % 3, true))).await;
    assert_eq!(network.upstream_calls.load(Ordering::Relaxed), 2, "one for each living node");
    assert!(network.request((owner + 1) % 3, true).await);
    assert!(network.start.elapsed() < Duration::from_millis(10_100) + Settings::default().peer_timeout);
    network.dead.lock().clear();
    sleep(Duration::from_secs(3)).await;
    assert_eq!(network.cache((owner + 1) % 3).cluster().owner(key(0)), owner);
}

#[tokio::test(start_paused = true)]
async fn the_claim_of_a_dead_node_lapses() {
    let network = Network::new(1 << 20);
    let owner = network.cache(0).cluster().owner(key(0));
    let _never_completed = network.cache((owner + 1) % 3).look_up(key(0), Freshness::ANY).await;
    network.dead.lock().insert((owner + 1) % 3);
    assert!(matches!(network.cache(owner).look_up(key(0), Freshness::ANY).await, Lookup::Miss(_)));
    assert!((3..4).contains(&network.start.elapsed().as_secs()));
}

#[tokio::test(start_paused = true)]
async fn requests_stop_taking_turns_when_the_response_is_not_cacheable() {
    let network = Network::new(1 << 20);
    join_all((0..50).map(|_| network.request(0, false))).await;
    assert_eq!(network.upstream_calls.load(Ordering::Relaxed), 50);
    assert_eq!(network.start.elapsed().as_secs(), 30, "two flights, and then all at once");
}

#[tokio::test(start_paused = true)]
async fn large_batches_travel_in_small_messages_and_a_full_cache_keeps_the_newest() {
    let (network, bytes_max) = (Network::new(2 << 20), 2 << 20);
    for round in 0..20 {
        let numbers = round * 100..(round + 1) * 100;
        let entries: Vec<_> =
            numbers.clone().map(|it| (key(it), network.entry(&noise(it, 30_000)))).collect();
        let keys: Vec<_> = entries.iter().map(|(key, _)| *key).collect();
        network.cache(0).put_many(entries).await;
        let bodies =
            network.cache(1).get_many(&keys, Freshness::ANY).await.into_iter().map(|it| it.unwrap().body());
        assert!(bodies.zip(numbers).all(|(body, number)| body.unwrap() == noise(number, 30_000)));
        assert!((0..3).all(|node| network.cache(node).cluster().usage().bytes <= bytes_max));
    }
    assert!(network.cache(1).get_many(&[key(0)], Freshness::ANY).await[0].is_none());
}

/// Asks 4,000 questions on 20 topics. Returns the shares of hits and of wrong responses.
fn simulate(rule: Rule, answer_of: impl Fn(u64, u64) -> u64) -> (f64, f64) {
    let (mut index, now, mut answers) =
        (Index::new(1, usize::MAX), MonoTime::default(), std::collections::HashMap::new());
    let (mut hits, mut wrong) = (0, 0);
    for number in 0..4_000 {
        let (topic, value) = (mix(number) % 20, |byte: u8| f32::from(byte) - 127.5);
        let vector =
            noise(topic, 16).into_iter().zip(noise(100 + number, 16)).map(|(a, b)| value(a) + 0.3 * value(b));
        let (probe, answer) =
            (Probe::new("question", &vector.collect::<Vec<_>>()).unwrap(), answer_of(topic, number));
        let checked = match index.search(&probe, rule, now) {
            Advice::Serve(candidate) => {
                (hits, wrong) = (hits + 1, wrong + u32::from(answers[&candidate.key] != answer));
                continue;
            }
            Advice::Check(candidate) | Advice::Sample(candidate) => {
                Some((candidate, answers[&candidate.key] != answer))
            }
            Advice::Miss => None,
        };
        answers.insert(key(number), answer);
        index.learn(
            Lesson { probe, key: key(number), origin: origin(), ttl: MINUTE, answer, checked, evicted: None },
            now,
        );
    }
    (f64::from(hits) / 4_000.0, f64::from(wrong) / 4_000.0)
}

#[test]
fn a_learned_rule_serves_where_similarity_means_the_same_answer_and_keeps_its_error_rate_where_not() {
    let learned =
        Rule::Learned { error_rate_max: Fraction::percent(1), similarity_min: Fraction::percent(75) };
    let half_of_the_topics_are_erratic =
        |topic: u64, number: u64| if topic.is_multiple_of(2) { topic } else { 100 + mix(!number) % 3 };
    let (hits, wrong) = simulate(learned, half_of_the_topics_are_erratic);
    assert!(hits > 0.2 && wrong <= 0.01, "{hits} {wrong}");
    let (_, wrong) = simulate(Rule::Fixed(Fraction::percent(90)), half_of_the_topics_are_erratic);
    assert!(wrong > 0.2, "{wrong}");
}

/// Returns a message with a checked lesson, as a release without reviews sends it.
fn earlier_lesson(number: u64) -> Vec<u8> {
    let lesson = serde_json::json!({
        "probe": Probe::new("question", &[1.0, number as f32]),
        "key": key(number),
        "origin": origin(),
        "ttl": MINUTE,
        "answer": u64::MAX,
        "checked": [{ "key": key(0), "features": [1.0, 0.5, 0.0, 0.0, 0.0] }, false],
        "evicted": null,
    });
    crate::protocol::encode(&serde_json::json!({ "Learn": [key(0), lesson] }), &[], MonoTime::default())
}

#[tokio::test(start_paused = true)]
async fn a_calibration_is_saved_once_and_restored_unless_it_is_damaged_or_expired() {
    let network = Network::new(1 << 20);
    let [owner, restarted, late] = [0, 1, 2].map(|node| network.cache(node).cluster());
    for number in 0..32 {
        assert_eq!(owner.take_unsaved_calibrations().count(), 0);
        assert!(!owner.serve(1, &earlier_lesson(number)).await.is_empty());
    }
    let (partition, file) = owner.take_unsaved_calibrations().next().unwrap();
    assert_eq!(owner.take_unsaved_calibrations().count(), 0);
    for at in 0..file.len() {
        let mut damaged = file.clone();
        damaged[at] ^= 1;
        assert_eq!([&damaged, &file[..at]].map(|it| restarted.restore_calibration(it)), [None; 2]);
    }
    assert!(restarted.restore_calibration(&file) == Some(partition) && restarted.has_index(partition));
    tokio::time::advance(Duration::from_secs(8 * 86_400)).await;
    assert!(late.restore_calibration(&file) == Some(partition) && !late.has_index(partition));
}
