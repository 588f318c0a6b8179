//! Many threads spend while the slow path grants, journals, and begins and ends recalls. I2 must hold in any
//! interleaving, and no unit may be lost.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "a test that finds something else has failed"
)]

use crate::rules::wallet_fixture::new_wallet;
use quorate_domain::{
    Amount, BootId, BudgetId, LogTime, MonoTime, NanoUsd, NodeId, PlaceId, Round, SessionId, Subject, Tokens,
    Unit,
};
use quorate_ledger::*;
use quorate_wallet::{Charge, Cost, Reservation, Wallet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

const CHARGE: Charge = Charge { budget: BudgetId::new(1), unit: Unit::Tokens, reserve: Reserve::Bound };
const SPENDERS: u64 = 4;
const ROUNDS: u64 = 20_000;
const OPENINGS: u64 = 4_000;
const NOW: MonoTime = MonoTime::from_micros(1);
/// The limit while the budget is not being recalled.
const LIMIT: u64 = 10_000_000;

/// The counters that the spenders share with the slow path.
#[derive(Default)]
struct Counters {
    spent: AtomicU64,
    admitted: AtomicU64,
    finished: AtomicU64,
}

fn tokens(tokens: u64) -> Cost {
    Cost { tokens: Tokens::new(tokens), money: NanoUsd::ZERO }
}

/// Reserves and settles for half. It holds several reservations at a time, so that some settle during a
/// recall.
fn spend(wallet: &Wallet, counters: &Counters, spender: u64, rounds: u64) {
    let mut under_way = Vec::new();
    for round in 0..rounds {
        let bound = 1 + (round + spender) % 7;
        match wallet.reserve(&[CHARGE], tokens(bound), NOW) {
            Ok(reservation) => under_way.push((reservation, bound / 2)),
            Err(_) => thread::yield_now(),
        }
        if under_way.len() > (round % 5) as usize {
            let (reservation, real) = under_way.swap_remove(0);
            counters.spent.fetch_add(real, Ordering::Relaxed);
            counters.admitted.fetch_add(1, Ordering::Relaxed);
            let _within = reservation.settle(&tokens(real));
        }
    }
    for (reservation, real) in under_way {
        counters.spent.fetch_add(real, Ordering::Relaxed);
        let _within = reservation.settle(&tokens(real));
    }
}

/// A ledger with one budget, and the wallet's session.
struct Fixture {
    ledger: Ledger,
    session: SessionId,
}

impl Fixture {
    fn new() -> Self {
        let mut fixture = Self { ledger: Ledger::default(), session: SessionId::new(1) };
        fixture.limit(LIMIT);
        let evidence = Evidence::Intact { generation: 1, marks: vec![] };
        let (node, boot, previous) = (NodeId::new(1), BootId::new(1), SessionId::default());
        let open = OpenSession { node, boot, previous, evidence };
        let opened = fixture.apply(Command::OpenSession(open));
        assert_eq!(opened, Outcome::SessionOpened { session: fixture.session });
        fixture
    }

    fn apply(&mut self, command: Command) -> Outcome {
        let outcome = self.ledger.apply(LogTime::from_millis(1), command);
        self.ledger.validate().unwrap();
        outcome
    }

    /// Sets the limit. A limit below the grants begins a recall. With a high limit, the next grant request
    /// ends it.
    fn limit(&mut self, limit: u64) {
        let subject = Subject::Team("search".parse().unwrap());
        let (unit, kind, limit) = (Unit::Tokens, Kind::Lifetime, Amount::new(limit));
        let (auto_resolve, reserve) = (AutoResolve::Never, Reserve::Bound);
        let spec = BudgetSpec { subject, unit, kind, limit, auto_resolve, reserve };
        self.apply(Command::PutBudget(PutBudget { spec, expected: Expected::Any }));
    }

    fn sync(&mut self, wallet: &Wallet) {
        let Some(message) = wallet.next_sync(&self.ledger, true, NOW) else { return };
        match self.apply(Command::Sync(message.sync.clone())) {
            Outcome::Synced { answers } => {
                wallet.apply_response(&self.ledger, &message, &answers, (NOW, NOW));
            }
            other => panic!("honest nodes are never fenced: {other:?}"),
        }
    }

    /// Returns the session's holding in the ledger.
    fn holding(&self) -> Holding {
        self.account().holding(self.session).cloned().unwrap_or_default()
    }

    fn account(&self) -> &Account {
        self.ledger.budget(CHARGE.budget).unwrap().current()
    }

    fn round(&self) -> Option<Round> {
        self.account().round()
    }
}

/// Queues one request and syncs. This creates the account, and later ends a recall.
fn ask(fixture: &mut Fixture, wallet: &Wallet) {
    let id = wallet.queue([CHARGE].into(), tokens(1), NOW, MonoTime::NEVER);
    fixture.sync(wallet);
    flush(wallet);
    let served = wallet.serve(NOW);
    let is_served = !served.is_empty();
    served.into_iter().for_each(|(_, reservation)| reservation.cancel());
    assert!(is_served || wallet.leave(id));
}

fn flush(wallet: &Wallet) {
    let marks = wallet.marks(NOW);
    wallet.journalled(&marks, NOW);
}

/// Checks I2, as far as it is observable while other threads spend: `U ≤ W` and `U + R ≤ A`.
fn check(wallet: &Wallet) {
    let account = wallet.account(CHARGE.budget).unwrap();
    let statement = account.statement();
    assert!(statement.used <= account.spent_bound(), "I2");
    assert!(statement.used.saturating_add(statement.returned) <= account.granted(), "I2");
}

/// Grants, journals, and begins or ends a recall every few turns, until all spenders finish. Returns the
/// number of recalls.
fn slow_path(fixture: &mut Fixture, wallet: &Wallet, counters: &Counters) -> u64 {
    let mut closings = 0;
    let mut turn = 0_u64;
    while counters.finished.load(Ordering::Acquire) < SPENDERS {
        turn += 1;
        match turn % 6 {
            0 => fixture.limit(1),
            3 => {
                fixture.limit(LIMIT);
                ask(fixture, wallet);
            }
            _ => fixture.sync(wallet),
        }
        let was_closed = wallet.account(CHARGE.budget).unwrap().is_recalled();
        wallet.follow(&fixture.ledger, NOW);
        let is_recalled = wallet.account(CHARGE.budget).unwrap().is_recalled();
        assert_eq!(is_recalled, fixture.round().is_some());
        closings += u64::from(is_recalled && !was_closed);
        flush(wallet);
        check(wallet);
        thread::yield_now();
    }
    closings
}

#[test]
fn threads_stay_below_the_watermark_and_lose_nothing_while_recalls_begin_and_end() {
    let (mut fixture, wallet, counters) =
        (Fixture::new(), new_wallet(SessionId::new(1)), Counters::default());
    ask(&mut fixture, &wallet);
    let closings = thread::scope(|scope| {
        for spender in 0..SPENDERS {
            let (wallet, counters) = (&wallet, &counters);
            scope.spawn(move || {
                spend(wallet, counters, spender, ROUNDS);
                counters.finished.fetch_add(1, Ordering::Release);
            });
        }
        slow_path(&mut fixture, &wallet, &counters)
    });
    check_that_no_unit_is_lost(&wallet, &counters);
    assert!(closings > 1, "the account was never closed twice, so nothing was tested");
    assert!(counters.admitted.load(Ordering::Relaxed) > ROUNDS / 100, "too few requests were admitted");
    give_back_everything(&mut fixture, &wallet);
}

/// Checks I5: after the last report, the ledger charges exactly the amount spent.
fn give_back_everything(fixture: &mut Fixture, wallet: &Wallet) {
    wallet.give_back_all();
    fixture.limit(1);
    wallet.follow(&fixture.ledger, NOW);
    fixture.sync(wallet);
    let holding = fixture.holding();
    assert_eq!(holding.outstanding(), Amount::ZERO);
    assert_eq!(holding.used, wallet.account(CHARGE.budget).unwrap().statement().used);
}

fn check_that_no_unit_is_lost(wallet: &Wallet, counters: &Counters) {
    let account = wallet.account(CHARGE.budget).unwrap();
    let statement = account.statement();
    assert_eq!(statement.used.get(), counters.spent.load(Ordering::Relaxed));
    assert_eq!(account.in_flight(), Amount::ZERO);
    let sum = statement.used.saturating_add(statement.returned).saturating_add(account.free());
    assert_eq!(sum, account.granted(), "a unit was lost or found");
}

/// Returns successive replica states that alternate between central mode and grant mode, each pair with a
/// larger grant.
fn openings_and_closings(fixture: &mut Fixture) -> Vec<Ledger> {
    let mut snapshots = Vec::new();
    for sequence in 1_000..1_000 + OPENINGS {
        fixture.limit(1);
        snapshots.push(fixture.ledger.clone());
        fixture.limit(LIMIT);
        let want = fixture.holding().granted.saturating_add(Amount::new(200));
        let one = Amount::new(1);
        let place = Place { id: PlaceId::new(u64::MAX), need: one, most: one, is_last_call: false };
        let (budget, window, places, urgency) = (CHARGE.budget, None, vec![place], Urgency::CanWait);
        let asks = vec![Ask { budget, window, places, want, urgency }];
        let session = fixture.session;
        let sync = Sync { session, sequence, generation: 0, reports: vec![], asks, overspent: vec![] };
        fixture.apply(Command::Sync(sync));
        assert!(fixture.round().is_none());
        snapshots.push(fixture.ledger.clone());
    }
    snapshots
}

/// Recalls alternate as fast as possible, so that a settlement can see a recall that has ended a moment
/// later.
#[test]
fn a_refund_that_races_with_a_recall_is_not_lost() {
    let (mut fixture, wallet, counters) =
        (Fixture::new(), new_wallet(SessionId::new(1)), Counters::default());
    ask(&mut fixture, &wallet);
    let snapshots = openings_and_closings(&mut fixture);
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        for spender in 0..SPENDERS {
            let (wallet, counters, is_over) = (&wallet, &counters, &is_over);
            scope.spawn(move || {
                while !is_over.load(Ordering::Acquire) {
                    spend(wallet, counters, spender, 10);
                }
            });
        }
        for ledger in &snapshots {
            // A queued request causes the watermark to be raised, and then leaves.
            let id = wallet.queue([CHARGE].into(), tokens(1), NOW, MonoTime::NEVER);
            wallet.follow(ledger, NOW);
            flush(&wallet);
            wallet.leave(id);
            check(&wallet);
            thread::yield_now();
        }
        is_over.store(true, Ordering::Release);
    });
    check_that_no_unit_is_lost(&wallet, &counters);
    assert!(counters.admitted.load(Ordering::Relaxed) > OPENINGS, "too few requests were admitted");
}

/// Settles reservations with an overrun of 2 each, while the session ends. Overrun that is not durable by
/// then is recorded again, as a request that waits for the journal would do.
fn overrun(wallet: &Wallet, under_way: Vec<Reservation>) {
    let mut overruns = Vec::new();
    for reservation in under_way {
        let mut overrun = reservation.settle(&tokens(3));
        let _owed = wallet.record_or_owe(&mut overrun);
        overruns.push(overrun);
    }
    while !wallet.is_fenced() {
        thread::yield_now();
    }
    for mut overrun in overruns {
        if !overrun.is_durable() {
            let _owed = wallet.record_or_owe(&mut overrun);
        }
    }
}

/// Writes the journal until the session is fenced, and once more. Returns the final journalled overrun.
fn keep_journal(wallet: &Wallet, mut sent: Amount) -> Amount {
    loop {
        let was_fenced = wallet.is_fenced();
        let marks = wallet.marks(NOW);
        sent = marks.lines.last().map_or(sent, |line| line.overrun);
        wallet.journalled(&marks, NOW);
        if was_fenced {
            return sent;
        }
        thread::yield_now();
    }
}

#[test]
fn overrun_that_races_with_the_session_end_is_counted_exactly_once() {
    for round in 0..200_u32 {
        let (mut fixture, wallet) = (Fixture::new(), new_wallet(SessionId::new(1)));
        ask(&mut fixture, &wallet);
        let reserve = || {
            flush(&wallet);
            wallet.reserve(&[CHARGE], tokens(1), NOW).unwrap()
        };
        let [one, other] = [0, 1].map(|_| std::iter::repeat_with(reserve).take(20).collect::<Vec<_>>());
        // One overrun is journalled before the fence and one comes after it, so every round has both in any
        // schedule.
        let (first, last) = (reserve(), reserve());
        let _owed = wallet.record_or_owe(&mut first.settle(&tokens(3)));
        flush(&wallet);
        let count = 42;
        let sent = thread::scope(|scope| {
            let journal = scope.spawn(|| keep_journal(&wallet, Amount::new(2)));
            scope.spawn(|| overrun(&wallet, one));
            scope.spawn(|| overrun(&wallet, other));
            (0..round % 40).for_each(|_| thread::yield_now());
            wallet.fence();
            journal.join().unwrap()
        });
        overrun(&wallet, vec![last]);
        let owed = wallet.overdrafts().settled(CHARGE.budget);
        assert_eq!(sent.get() + owed.get(), 2 * count, "G1: {sent} in the journal, {owed} owed");
        assert!(!sent.is_zero() && !owed.is_zero());
    }
}
