//! Three stores that call each other in memory.

mod local_time;

use super::*;
use crate::query::{Field, Filter, SpendQuery, SpendReport};
use crate::record::{Bodies, Property, RequestRecord};
use crate::test_data::{open, record, record_query, settings, spend_query};
use crate::text::Text;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq)]
enum State {
    Serving,
    Drained,
    Down,
    /// Drained, and then down.
    Stopped,
    Removed,
}

#[derive(Default)]
struct Network(Mutex<BTreeMap<u64, (State, Arc<ClusterRecords>)>>);

struct Caller(u64, Arc<Network>);

impl Peers for Caller {
    fn members(&self) -> Vec<Member> {
        let nodes = self.1.0.lock();
        let members = nodes.iter().filter(|(_, (state, _))| *state != State::Removed);
        members
            .map(|(node, (state, _))| Member {
                node: *node,
                is_serving: matches!(state, State::Serving | State::Down),
            })
            .collect()
    }

    fn removed(&self) -> BTreeSet<u64> {
        self.1
            .0
            .lock()
            .iter()
            .filter(|(_, (state, _))| *state == State::Removed)
            .map(|(node, _)| *node)
            .collect()
    }

    fn call(&self, node: u64, message: Vec<u8>, _: Duration) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        let (state, peer) = self.1.0.lock()[&node].clone();
        Box::pin(async move {
            if matches!(state, State::Down | State::Stopped) {
                Err("down".to_owned())
            } else {
                Ok(peer.serve(self.0, message).await)
            }
        })
    }
}

impl Network {
    /// Starts nodes 1 to 3, each with one record that cost its id.
    fn start(dir: &tempfile::TempDir) -> Arc<Self> {
        let network = Arc::<Self>::default();
        for node in 1..=3 {
            network.join(dir, node).store().record(RequestRecord { bodies_id: Some(9), ..record(node) });
        }
        network
    }

    fn join(self: &Arc<Self>, dir: &tempfile::TempDir, node: u64) -> Arc<ClusterRecords> {
        let store = open(&dir.path().join(node.to_string()), node, settings(), &Arc::default());
        let records = ClusterRecords::new(store, Arc::new(Caller(node, Arc::clone(self))), None);
        self.0.lock().insert(node, (State::Serving, Arc::clone(&records)));
        records
    }

    fn node(&self, node: u64) -> Arc<ClusterRecords> {
        Arc::clone(&self.0.lock()[&node].1)
    }

    fn set(&self, node: u64, state: State) {
        self.0.lock().get_mut(&node).unwrap().0 = state;
    }

    /// Returns the cost that a node finds in the list, the totals and a report from records, and who is missing.
    async fn costs(&self, node: u64) -> ([u64; 3], Vec<u64>) {
        let node = self.node(node);
        let list = node.search(&record_query(9), TIMEOUT).await;
        let totals = node.report(&spend_query(&[]), TIMEOUT).await;
        let scanned = node.report(&spend_query(&[Field::Session]), TIMEOUT).await;
        assert_eq!((totals.missing.len(), &scanned.missing), (list.missing.len(), &list.missing));
        let listed = list.value.iter().map(|record| record.usage.cost_nano_usd).sum();
        let costs = [listed, totals.value.total.usage.cost_nano_usd, scanned.value.total.usage.cost_nano_usd];
        (costs, list.missing.iter().map(|it| it.node).collect())
    }
}

#[tokio::test]
async fn totals_outlive_their_node_and_reach_a_later_member() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::start(&dir);
    assert_eq!(network.costs(1).await, ([6, 6, 6], vec![]));
    network.node(3).store().maintain();
    network.node(3).copy_totals_once().await;

    network.set(3, State::Down);
    assert_eq!(network.costs(1).await, ([3, 6, 3], vec![3]));
    network.set(3, State::Removed);
    network.join(&dir, 4);
    network.node(2).copy_totals_once().await;
    assert_eq!(network.costs(4).await, ([3, 6, 3], vec![]));
}

#[tokio::test]
async fn records_pass_from_heir_to_heir_and_count_once() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::start(&dir);
    network.node(1).store().record_bodies(9, Bodies::new(b"question", b"answer"));
    for node in [1, 2] {
        network.set(node, State::Drained);
        network.node(node).hand_over().await;
        assert_eq!(network.costs(3).await, ([6, 6, 6], vec![]));
        network.set(node, State::Removed);
        assert_eq!(network.costs(3).await, ([6, 6, 6], vec![]));
    }
    let first = network.node(3).search(&record_query(9), TIMEOUT).await.value.pop().unwrap();
    assert_eq!(network.node(3).bodies(&first, TIMEOUT).await.value.unwrap().request.unwrap(), "question");
}

#[tokio::test]
async fn an_heir_answers_for_a_drained_node_that_is_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::start(&dir);
    network.node(1).store().record_bodies(9, Bodies::new(b"question", b"answer"));
    network.set(1, State::Drained);
    network.node(1).hand_over().await;
    network.set(1, State::Stopped);
    // The handover may have run out of time, so the node still counts as missing.
    assert_eq!(network.costs(3).await, ([6, 6, 6], vec![1]));
    let first = network.node(3).search(&record_query(9), TIMEOUT).await.value.pop().unwrap();
    assert_eq!(network.node(3).bodies(&first, TIMEOUT).await.value.unwrap().request.unwrap(), "question");
}

#[tokio::test]
async fn records_outlive_several_drains_before_any_removal_and_a_dead_heir() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::start(&dir);
    network.join(&dir, 4);
    network.set(1, State::Drained);
    network.node(1).hand_over().await;
    network.node(2).store().flush();
    network.node(2).copy_totals_once().await;
    network.set(3, State::Down);
    network.set(2, State::Drained);
    network.node(2).hand_over().await;
    network.set(1, State::Removed);
    network.set(2, State::Removed);
    network.set(3, State::Serving);
    assert_eq!(network.costs(4).await, ([6, 6, 6], vec![]));
}

#[tokio::test]
async fn a_node_gets_its_damaged_or_deleted_totals_back_from_a_peer() {
    for content in [Some(b"PAR1"), None] {
        let dir = tempfile::tempdir().unwrap();
        let network = Network::start(&dir);
        network.node(1).store().flush();
        network.node(1).copy_totals_once().await;
        for file in std::fs::read_dir(dir.path().join("1/spend")).unwrap().map(|entry| entry.unwrap().path())
        {
            content
                .map_or_else(|| std::fs::remove_file(&file), |bytes| std::fs::write(&file, bytes))
                .unwrap();
        }
        network.node(1).store().record(record(10));
        network.node(1).store().flush();
        assert_eq!(network.node(3).report(&spend_query(&[]), TIMEOUT).await.missing.len(), 1);

        network.node(1).copy_totals_once().await;
        network.node(2).copy_totals_once().await;
        assert_eq!(network.costs(3).await, ([16, 16, 16], vec![]));
        let charges = network.node(3).charges(3, quorate_domain::LogTime::default(), TIMEOUT).await;
        assert_eq!(charges.value.iter().map(|row| row.reported).collect::<Vec<_>>(), [16]);
    }
}

#[tokio::test]
async fn a_node_that_is_restored_from_a_backup_keeps_its_later_totals() {
    let dir = tempfile::tempdir().unwrap();
    let (network, spend) = (Network::start(&dir), dir.path().join("1/spend"));
    let files = || std::fs::read_dir(&spend).unwrap().map(|entry| entry.unwrap().path());
    network.node(1).store().flush();
    let backup: Vec<_> = files().map(|path| (std::fs::read(&path).unwrap(), path)).collect();
    network.node(1).store().record(record(10));
    network.node(1).store().flush();
    network.node(1).copy_totals_once().await;

    files().for_each(|path| std::fs::remove_file(path).unwrap());
    backup.iter().for_each(|(bytes, path)| std::fs::write(path, bytes).unwrap());
    network.join(&dir, 1).store().record(record(100));
    network.node(1).store().flush();
    network.node(1).copy_totals_once().await;
    network.node(2).copy_totals_once().await;
    assert_eq!(network.costs(3).await, ([116, 116, 116], vec![]));
}

#[tokio::test]
async fn an_heir_deletes_its_copies_when_the_node_serves_again() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::start(&dir);
    let n_copies = || std::fs::read_dir(dir.path().join("1/inherited/3/requests")).unwrap().count();
    network.set(3, State::Drained);
    network.node(3).hand_over().await;
    network.node(1).copy_totals_once().await;
    assert_eq!(n_copies(), 1);
    network.set(3, State::Serving);
    network.node(1).copy_totals_once().await;
    assert_eq!(n_copies(), 0);
}

#[tokio::test]
async fn replies_and_files_larger_than_a_piece_arrive_whole() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::start(&dir);
    let noise =
        (0..100_000_u32).map(|it| format!("{:08x}", crc32fast::hash(&it.wrapping_mul(it).to_le_bytes())));
    let properties = vec![Property { name: "noise".into(), value: Text::copy(&noise.collect::<String>()) }];
    network.node(2).store().record(RequestRecord { properties: properties.clone(), ..record(9) });
    network.set(2, State::Drained);
    network.node(2).hand_over().await;
    network.set(2, State::Removed);
    assert_eq!(network.node(1).search(&record_query(1), TIMEOUT).await.value[0].properties, properties);
}

#[tokio::test]
async fn a_search_that_pauses_at_every_segment_finds_each_record_once() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::start(&dir);
    for number in 0..60 {
        let (node, record) = (network.node(1 + number % 3), record(number));
        let ended_at = quorate_domain::LogTime::from_millis(record.ended_at.millis() - number * 7 % 20);
        node.store().record(RequestRecord { ended_at, ..record });
        if number % 4 == 0 {
            node.store().flush();
        }
    }
    let (mut query, mut found, mut n_pages) = (record_query(99), Vec::new(), 0);
    let expected = network.node(1).search(&query, TIMEOUT).await.value;
    while n_pages == 0 || query.before.is_some() {
        let page = network.node(1).scan(&query, Some(0), TIMEOUT).await.value;
        found.extend(page.records);
        (query.before, n_pages) = (page.paused_at, n_pages + 1);
    }
    assert!(n_pages > 3, "{n_pages}");
    assert_eq!((found.len(), found), (63, expected));
}

#[tokio::test]
async fn reports_from_indexes_equal_the_sums_of_the_records() {
    let (dir, network) = (tempfile::tempdir().unwrap(), Arc::<Network>::default());
    // Keys change their team, costs tie, and some requests have no key.
    let of = |number: u64| RequestRecord {
        key: (number % 401).checked_sub(1),
        user: (!number.is_multiple_of(7) && number < 900).then(|| Text::copy(&format!("u{}", number % 7))),
        tags: ["a", "b"].into_iter().zip(0..number % 3).map(|(tag, _)| tag.into()).collect(),
        ..record(number * number % 13)
    };
    for (node, numbers) in [(1, 0..900), (2, 900..1_500), (3, 1_500..1_510)] {
        let records = network.join(&dir, node);
        numbers.for_each(|number| records.store().record(of(number)));
        records.store().flush();
    }
    network.node(1).store().record(of(1_510));

    let (team, tag) = ((Field::Team, vec!["odd".into()]), (Field::Tag, vec!["b".into()]));
    let keys = (Field::Key, ["0", "127", "128", "399", "400"].map(Text::from).into());
    for conditions in [
        vec![],
        vec![team.clone()],
        vec![keys.clone()],
        vec![team.clone(), keys],
        vec![team, tag],
        vec![(Field::Model, vec!["gpt".into()])],
        vec![(Field::User, vec!["u1".into(), "u5".into()])],
    ] {
        for (field, count) in
            [(Field::Key, 1), (Field::Key, 60), (Field::Key, 999), (Field::Tag, 9), (Field::User, 9)]
        {
            let query = SpendQuery { filter: Filter(conditions.clone()), ..spend_query(&[field]) };
            let mut expected = SpendReport::default();
            (0..=1_510).for_each(|number| expected.add_record(&query, &of(number)));
            let found = network.node(3).first_rows(&query, count, TIMEOUT).await;
            let page =
                |it: SpendReport| (it.total, it.into_rows().into_iter().take(count).collect::<Vec<_>>());
            assert_eq!((page(found.value), found.missing), (page(expected), vec![]), "{query:?}");
        }
    }

    // A ranking reads only the index, and reports damage to that.
    for (is_in_index, missing) in [(false, 0), (true, 1)] {
        for file in std::fs::read_dir(dir.path().join("2/spend")).unwrap().map(|entry| entry.unwrap().path())
        {
            let mut bytes = std::fs::read(&file).unwrap();
            let at = if is_in_index { 20 } else { bytes.len() - 1 };
            bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1);
            std::fs::write(file, bytes).unwrap();
        }
        assert_eq!(
            network.node(3).first_rows(&spend_query(&[Field::Key]), 1, TIMEOUT).await.missing.len(),
            missing
        );
    }
    let store = Arc::clone(network.node(2).store());
    (0..store.spend_files().len()).for_each(|turn| store.verify_totals(turn));
    assert_eq!(store.spend_files(), [], "the files that no report has read are damaged too");
}
