//! Tests that several lanes give one tally.

use super::*;
use proptest::prelude::*;

const N_LANES: usize = 3;

/// One of several lanes in memory.
#[derive(Clone, Debug, Default)]
struct Memory(Arc<Mutex<[Option<Vec<u8>>; N_LANES]>>, usize);

impl TallyStore for Memory {
    fn load(&self) -> Option<Vec<u8>> {
        self.0.lock()[self.1].clone()
    }

    fn replace(&self, bytes: &[u8]) {
        self.0.lock()[self.1] = Some(bytes.to_vec());
    }

    fn append(&self, bytes: &[u8]) {
        self.0.lock()[self.1].iter_mut().for_each(|content| content.extend(bytes));
    }

    fn remove(&self) {
        self.0.lock()[self.1] = None;
    }

    fn spare_bytes(&self) -> usize {
        4 * LINE_BYTES
    }

    fn n_lanes(&self) -> usize {
        N_LANES
    }

    fn lane(&self, number: usize) -> Option<Arc<dyn TallyStore>> {
        Some(Arc::new(Self(Arc::clone(&self.0), number)))
    }
}

fn started(store: &Memory, session: u64) -> Tally {
    let tally = Tally::default();
    tally.start(store.lane(0).unwrap(), SessionId::new(session), BootId::new(1));
    tally
}

fn account(budget: u64, taken: u64) -> ((BudgetId, WindowId), Totals) {
    let totals = Totals { taken: Amount::new(taken), settled: Amount::ZERO };
    ((BudgetId::new(budget), WindowId::beginning(LogTime::from_millis(0))), totals)
}

fn taken(tally: &FinalTally, budget: u64) -> u64 {
    tally.lines.get(&account(budget, 0).0).map_or(0, |(totals, _)| totals.taken.get())
}

fn is_outdated(store: &Memory) -> bool {
    FinalTally::load(store).unwrap().is_outdated(&[], &Ledger::default())
}

#[test]
fn a_tally_counts_only_with_all_its_lanes() {
    let (store, other) = (Memory::default(), Memory::default());
    let (tally, _other) = (started(&store, 1), started(&other, 2));
    assert!(FinalTally::load(&store).is_some() && FinalTally::decode(&store.load().unwrap()).is_none());
    for content in [other.0.lock()[2].clone(), Some(Vec::new()), None] {
        store.0.lock()[2] = content;
        assert!(FinalTally::load(&store).is_none());
    }
    tally.discard();
    tally.update([account(1, 1); 9].into_iter());
    assert_eq!(*store.0.lock(), [None, None, None]);
}

#[test]
fn a_crash_during_concurrent_stamps_leaves_the_tally_current() {
    #[derive(Clone, Debug)]
    struct Checked(Memory);

    impl TallyStore for Checked {
        fn load(&self) -> Option<Vec<u8>> {
            self.0.load()
        }

        fn replace(&self, bytes: &[u8]) {
            self.0.replace(bytes);
        }

        fn append(&self, bytes: &[u8]) {
            self.0.append(bytes);
            let at_a_crash = Memory(Arc::new(Mutex::new(self.0.0.lock().clone())), 0);
            assert!(!is_outdated(&at_a_crash));
        }

        fn remove(&self) {}

        fn spare_bytes(&self) -> usize {
            self.0.spare_bytes()
        }

        fn n_lanes(&self) -> usize {
            N_LANES
        }

        fn lane(&self, number: usize) -> Option<Arc<dyn TallyStore>> {
            Some(Arc::new(Self(Memory(Arc::clone(&self.0.0), number))))
        }
    }

    let tally = Tally::default();
    tally.start(Arc::new(Checked(Memory::default())), SessionId::new(1), BootId::new(1));
    let stamp = || (0..200).for_each(|_| tally.stamp());
    std::thread::scope(|scope| (0..3).for_each(|_| _ = scope.spawn(stamp)));
}

#[test]
fn a_thread_leaves_a_lane_that_another_is_writing() {
    let store = Memory::default();
    let tally = started(&store, 1);
    let written_lane = || {
        let before = store.0.lock().clone();
        tally.update([account(1, 1)].into_iter());
        (0..N_LANES).find(|lane| store.0.lock()[*lane] != before[*lane]).unwrap()
    };
    let first = written_lane();
    let busy = tally.lanes.get().unwrap()[first].lock();
    let second = written_lane();
    drop(busy);
    assert_eq!((second, written_lane()), ((first + 1) % N_LANES, second));
}

#[test]
fn the_tally_of_release_0_3_0_is_read() {
    let numbers = [[MAGIC, 1, 5, 6], [1, 0, 9, 0], [1, 0, 7, 0]].concat();
    let bytes: Vec<_> = numbers.iter().flat_map(|it| it.to_le_bytes()).chain([1; 9]).collect();
    let tally = FinalTally::decode(&bytes).unwrap();
    assert_eq!((tally.session.get(), tally.boot.get(), taken(&tally, 1)), (5, 6, 7));
}

#[test]
fn a_reservation_is_in_the_tally_when_its_update_returns_whatever_other_threads_write() {
    let (store, reserved) = (Memory::default(), AtomicU64::new(0));
    let tally = started(&store, 1);
    let reserve = || {
        for _ in 0..2_000 {
            let own = reserved.fetch_add(1, Ordering::AcqRel) + 1;
            tally.update(std::iter::once_with(|| account(1, reserved.load(Ordering::Acquire))));
            let at_a_crash = Memory(Arc::new(Mutex::new(store.0.lock().clone())), 0);
            assert!(taken(&FinalTally::load(&at_a_crash).unwrap(), 1) >= own);
        }
    };
    std::thread::scope(|scope| (0..4).for_each(|_| _ = scope.spawn(reserve)));
}

proptest! {
    /// A step of `None` is a stamp, and any other is a write to that lane.
    #[test]
    fn an_old_copy_of_one_lane_is_noticed_if_a_stamp_has_followed(
        [before, after] in prop::array::uniform2(prop::collection::vec(prop::option::weighted(0.8, 0..N_LANES), 0..12)),
        copied in 0..N_LANES,
    ) {
        let store = Memory::default();
        let tally = started(&store, 1);
        let take = |step: &Option<usize>| match step {
            Some(lane) => tally.update_in(*lane, [account(1, 1)].into_iter()),
            None => tally.stamp(),
        };
        before.iter().for_each(take);
        let copy = store.0.lock()[copied].clone();
        after.iter().for_each(take);
        prop_assert!(!is_outdated(&store));
        store.0.lock()[copied] = copy;
        prop_assert_eq!(is_outdated(&store), after.contains(&None));
    }

    #[test]
    fn an_accounts_last_totals_count_in_whichever_lane_they_are(
        writes in prop::collection::vec((0..N_LANES, 0..3_u64, 0..4_u64), 1..60),
    ) {
        let (store, mut expected) = (Memory::default(), [0; 3]);
        let tally = started(&store, 1);
        for (lane, budget, amount) in writes {
            expected[budget as usize] = amount;
            tally.update_in(lane, [account(budget, amount)].into_iter());
            let loaded = FinalTally::load(&store).unwrap();
            prop_assert_eq!([0, 1, 2].map(|budget| taken(&loaded, budget)), expected);
        }
    }
}
