//! A node holds only what it uses of a rate limit or concurrency limit, unless it keeps a standing reserve.

use super::wallet_fixture::*;
use quorate_domain::{BudgetId, Period, Refill, Span, Unit};
use quorate_ledger::{Command, Kind};
use quorate_wallet::{Charge, Reservation};

const PERMITS: Charge = Charge { budget: BudgetId::new(3), unit: Unit::Permits, ..TEAM };
const STEP_MS: u64 = 50;

/// A node whose workers run as time passes.
struct Node {
    cluster: Cluster,
    now_ms: u64,
    has_quorum: bool,
    /// The number of requests that waited for the ledger.
    waits: u64,
}

impl Node {
    fn new(charge: Charge, limit: u64, kind: Kind) -> Self {
        let mut cluster = Cluster::new(1, 1, kind);
        cluster.ledger.begin_level_5();
        cluster.limit(charge, limit);
        Self { cluster, now_ms: 0, has_quorum: true, waits: 0 }
    }

    fn with_reserve(limit: u64, kind: Kind) -> Self {
        let mut node = Self::new(TEAM, limit, kind);
        node.cluster.wallet.keep_reserves([(TEAM.budget, Span::from_millis(60_000))]);
        node.pass(1_000);
        node
    }

    fn pass(&mut self, millis: u64) {
        for _ in 0..millis / STEP_MS {
            self.now_ms += STEP_MS;
            self.cluster.pass(STEP_MS);
            if self.has_quorum && self.now_ms.is_multiple_of(250) {
                self.cluster.apply(Command::Tick);
                self.cluster.follow(at(self.now_ms));
                self.cluster.sync(at(self.now_ms));
                flush(&self.cluster.wallet, at(self.now_ms));
            }
        }
    }

    fn start(&mut self, charge: Charge) -> Reservation {
        let now = at(self.now_ms);
        self.cluster.queue(&[charge], 100, now);
        if let Some((_, reservation)) = serve(&self.cluster.wallet, now).pop() {
            return reservation;
        }
        assert!(self.has_quorum, "the reserve has run out at {} ms", self.now_ms);
        self.waits += 1;
        self.cluster.sync(now);
        serve(&self.cluster.wallet, now).remove(0).1
    }

    fn send(&mut self, charge: Charge, count: u64, every_ms: u64) {
        for _ in 0..count {
            drop(self.start(charge).settle(&cost(100)));
            self.pass(every_ms);
        }
    }

    fn held(&self, charge: Charge) -> u64 {
        self.cluster.ledger.report(charge.budget).unwrap().outstanding.get()
    }
}

#[test]
fn one_request_takes_little_of_a_limit_and_returns_it_within_a_second() {
    for (charge, limit, kind, held) in
        [(PERMITS, 10, Kind::Lifetime, 2), (TEAM, 6_000, Kind::Bucket(Refill::Minute), 200)]
    {
        let mut node = Node::new(charge, limit, kind);
        let running = node.start(charge);
        node.pass(3_000);
        assert_eq!(node.held(charge), held);
        drop(running.settle(&cost(100)));
        node.pass(1_000);
        assert_eq!(node.held(charge), 0);
    }
}

#[test]
fn the_permits_of_a_burst_go_back_while_one_request_still_runs() {
    let mut node = Node::new(PERMITS, 100, Kind::Lifetime);
    let mut running: Vec<_> = (0..30).map(|_| node.start(PERMITS)).collect();
    running.truncate(1);
    node.pass(1_000);
    assert_eq!(node.held(PERMITS), 2);
}

#[test]
fn steady_traffic_does_not_wait_for_the_ledger() {
    let (second, minute) = (Kind::Bucket(Refill::Second), Kind::Bucket(Refill::Minute));
    for (charge, limit, kind, every_ms) in [
        (PERMITS, 10, Kind::Lifetime, 50),
        (PERMITS, 10, Kind::Lifetime, 2_000),
        (TEAM, 200_000, minute.clone(), 50),
        (TEAM, 6_000, minute, 2_000),
        (TEAM, 6_000, second, 50),
    ] {
        let mut node = Node::new(charge, limit, kind);
        node.send(charge, 40, every_ms);
        node.waits = 0;
        node.send(charge, 70_000 / every_ms, every_ms);
        assert_eq!(node.waits, 0, "{limit} {:?}, every {every_ms} ms", charge.unit);
    }
}

#[test]
fn a_long_request_of_a_live_node_is_not_written_off() {
    let mut node = Node::new(TEAM, 6_000, Kind::Bucket(Refill::Second));
    let _running = node.start(TEAM);
    node.pass(20_000);
    assert_eq!((node.held(TEAM), node.cluster.ledger_account(TEAM).used().get()), (100, 0));
}

#[test]
fn a_quiet_reserve_outlasts_idleness_and_windows_until_it_is_withdrawn() {
    for kind in [Kind::Lifetime, Kind::Fixed(Period::Minute), Kind::Bucket(Refill::Minute)] {
        let mut node = Node::with_reserve(400_000, kind);
        node.pass(130_000);
        assert_eq!(node.held(TEAM), 10_000, "a twentieth, for two nodes");
        assert!(node.cluster.account(TEAM).spent_bound().is_zero(), "G4: a crash would waste none of it");
        node.has_quorum = false;
        node.send(TEAM, 24, 1_000);
        node.has_quorum = true;
        node.cluster.wallet.keep_reserves([]);
        node.pass(61_000);
        assert_eq!(node.held(TEAM), 0);
    }
}

#[test]
fn a_reserve_lasts_for_its_span_whenever_the_outage_begins() {
    for before in [20, 70, 130, 400] {
        let mut node = Node::with_reserve(400_000, Kind::Lifetime);
        node.send(TEAM, before, 250);
        node.has_quorum = false;
        node.send(TEAM, 240, 250);
        assert_eq!(node.waits, 0);
    }
}

#[test]
fn reserves_take_at_most_a_quarter_of_what_is_left() {
    let mut node = Node::with_reserve(100_000, Kind::Lifetime);
    node.send(TEAM, 200, 50);
    node.pass(1_000);
    assert!((8_000..=10_000).contains(&node.held(TEAM)), "{}", node.held(TEAM));
}

#[test]
fn a_recall_takes_a_reserve_which_returns_once_the_budget_is_quiet() {
    let mut node = Node::with_reserve(400_000, Kind::Lifetime);
    node.cluster.other_asks(TEAM, 400_000);
    node.pass(500);
    assert_eq!((node.held(TEAM), node.cluster.free(TEAM)), (400_000, 0), "G2: the other request has it all");
    node.cluster.other_reports(TEAM, 0, 400_000);
    node.pass(6_000);
    assert_eq!(node.cluster.free(TEAM), 10_000);
}
