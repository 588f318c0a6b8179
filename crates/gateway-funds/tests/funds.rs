//! Tests three nodes' funds against one ledger with simulated latency: the budget is never exceeded, and no
//! request that fits is rejected.

#![expect(clippy::unwrap_used, clippy::panic, reason = "an unexpected value fails the test")]

use bytes::Bytes;
use parking_lot::RwLock;
use quorate_catalog::Catalog;
use quorate_domain::{
    Amount, BootId, BudgetId, Clock, LogTime, MonoTime, NanoUsd, NodeId, SessionId, Span, Subject, Tokens,
    Unit, WindowId,
};
use quorate_gateway_funds::{Cause, Funds, Refusal};
use quorate_gateway_replica::{
    BoxFuture, ClusterStatus, Journal, MembershipError, Replica, TransferError, Unavailable,
};
use quorate_idempotency::Records;
use quorate_lease::{Lease, RevocationBound, RevocationStatus};
use quorate_ledger::{
    BudgetSpec, Command, Evidence, Expected, Kind, Ledger, OpenSession, Outcome, Overspent, PutBudget, Sync,
    TimeMark, Watermark,
};
use quorate_membership::{ImportedRoot, JoinToken, LeaderView, Membership};
use quorate_wallet::Cost;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const WAIT_TIMEOUT: Duration = Duration::from_secs(2);
const BUDGET: BudgetId = BudgetId::new(1);

static UNLIMITED: Lease = Lease::unlimited();

/// A replicated ledger whose commands apply after a short delay, on all nodes at once.
struct Cluster {
    catalog: RwLock<Catalog>,
    ledger: RwLock<Ledger>,
    members: RwLock<Membership>,
    applied: watch::Sender<u64>,
    is_cut_off: AtomicBool,
    commands: AtomicU64,
    /// A delayed command, applied just before the next one.
    delayed: parking_lot::Mutex<Option<Command>>,
}

struct TestReplica {
    cluster: Arc<Cluster>,
    /// A follower's copy of the ledger, which catches up only at a read barrier.
    copy: Option<RwLock<Ledger>>,
    journal: Arc<MemoryJournal>,
    node: u64,
}

#[derive(Default)]
struct MemoryJournal {
    marks: parking_lot::Mutex<Vec<Watermark>>,
    overspent: parking_lot::Mutex<BTreeMap<BudgetId, Amount>>,
}

impl MemoryJournal {
    /// Returns the last watermark written for [`BUDGET`].
    fn watermark(&self) -> Amount {
        let marks = self.marks.lock();
        marks.iter().rfind(|mark| mark.budget == BUDGET).map(|mark| mark.spent_bound).unwrap_or_default()
    }
}

/// The paused clock of the test's runtime.
struct TestClock {
    start: tokio::time::Instant,
}

impl TestClock {
    #[expect(clippy::disallowed_methods, reason = "the clock of a paused runtime is the test's own")]
    fn since_start(&self) -> Duration {
        tokio::time::Instant::now() - self.start
    }

    #[expect(clippy::disallowed_methods, reason = "the clock of a paused runtime is the test's own")]
    fn start() -> Self {
        Self { start: tokio::time::Instant::now() }
    }
}

impl Clock for TestClock {
    fn mono(&self) -> MonoTime {
        MonoTime::from_micros(u64::try_from(self.since_start().as_micros()).unwrap() + 1)
    }

    fn wall(&self) -> LogTime {
        LogTime::from_millis(u64::try_from(self.since_start().as_millis()).unwrap())
    }
}

impl TestReplica {
    /// Checks I2: reported usage never exceeds the watermark, which never exceeds the grant.
    fn check_watermark(&self) {
        let report = self.cluster.ledger.read().report(BUDGET).unwrap();
        let watermark = self.journal.watermark();
        for held in report.holdings.iter().filter(|holding| holding.node == self.node()) {
            assert!(held.used <= watermark && watermark <= held.granted, "I2: {watermark:?} of {held:?}");
            assert!(held.used.saturating_add(held.returned) <= held.granted, "I2: {held:?}");
        }
    }
}

impl Replica for TestReplica {
    fn node(&self) -> NodeId {
        NodeId::new(self.node)
    }

    fn boot(&self) -> BootId {
        BootId::new(self.node)
    }

    fn catalog(&self) -> &RwLock<Catalog> {
        &self.cluster.catalog
    }

    fn ledger(&self) -> &RwLock<Ledger> {
        self.copy.as_ref().unwrap_or(&self.cluster.ledger)
    }

    fn propose_catalog(
        &self,
        _command: quorate_catalog::Command,
        _timeout: Duration,
    ) -> BoxFuture<'_, Result<quorate_catalog::Outcome, Unavailable>> {
        Box::pin(async { Err(Unavailable::NoQuorum) })
    }

    fn propose_ledger(
        &self,
        command: Command,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Outcome, Unavailable>> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(2)).await;
            if self.cluster.is_cut_off.load(Ordering::Acquire) {
                tokio::time::sleep(timeout).await;
                return Err(Unavailable::TimedOut);
            }
            let delayed = self.cluster.delayed.lock().take();
            let apply = |command| self.cluster.ledger.write().apply(LogTime::from_millis(1), command);
            let outcome = delayed.into_iter().chain([command]).map(apply).last().unwrap();
            self.cluster.ledger.read().validate().unwrap();
            self.check_watermark();
            self.cluster.commands.fetch_add(1, Ordering::Relaxed);
            self.cluster.applied.send_modify(|index| *index += 1);
            tokio::time::sleep(Duration::from_millis(1)).await;
            Ok(outcome)
        })
    }

    fn idempotency(&self) -> &RwLock<Records> {
        panic!("not used by these tests")
    }

    fn propose_idempotency(
        &self,
        _command: quorate_idempotency::Command,
        _timeout: Duration,
    ) -> BoxFuture<'_, Result<quorate_idempotency::Outcome, Unavailable>> {
        Box::pin(async { Err(Unavailable::NoQuorum) })
    }

    fn membership(&self) -> &RwLock<Membership> {
        &self.cluster.members
    }

    fn propose_membership(
        &self,
        command: quorate_membership::Command,
        _timeout: Duration,
    ) -> BoxFuture<'_, Result<quorate_membership::Outcome, Unavailable>> {
        let outcome = self.cluster.members.write().apply(LogTime::default(), command);
        Box::pin(async move { Ok(outcome) })
    }

    fn create_token(
        &self,
        _ttl: Span,
        _uses: u32,
        _actor: String,
    ) -> BoxFuture<'_, Result<JoinToken, MembershipError>> {
        Box::pin(async { Err(MembershipError::Failed("joining is not supported".to_owned())) })
    }

    fn rotate_root(&self, _supplied: Option<ImportedRoot>) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async { Err(MembershipError::Failed("certificates are not supported".to_owned())) })
    }

    fn read_barrier(&self, _timeout: Duration) -> BoxFuture<'_, Result<(), Unavailable>> {
        Box::pin(async {
            if let Some(copy) = &self.copy {
                *copy.write() = self.cluster.ledger.read().clone();
            }
            Ok(())
        })
    }

    fn applied(&self) -> watch::Receiver<u64> {
        self.cluster.applied.subscribe()
    }

    fn lease(&self) -> &Lease {
        &UNLIMITED
    }

    fn revocation_bound(&self) -> Span {
        RevocationBound::DEFAULT.span()
    }

    fn everywhere(&self, _since: MonoTime) -> BoxFuture<'_, RevocationStatus> {
        Box::pin(async { RevocationStatus::Acknowledged })
    }

    fn snapshot(&self) -> BoxFuture<'_, Result<Vec<Bytes>, Unavailable>> {
        Box::pin(async { Err(Unavailable::NoQuorum) })
    }

    fn status(&self) -> ClusterStatus {
        panic!("not used by these tests")
    }

    fn sight(&self, _timeout: Duration) -> BoxFuture<'_, Result<LeaderView, Unavailable>> {
        Box::pin(async { Err(Unavailable::NoQuorum) })
    }

    fn transfer_leadership(&self, _to: Option<NodeId>) -> BoxFuture<'_, Result<NodeId, TransferError>> {
        Box::pin(async { Err(TransferError::NoHeir) })
    }
}

impl Journal for MemoryJournal {
    fn load_overspent(&self) -> Result<Vec<(BudgetId, Amount)>, String> {
        Ok(self.overspent.lock().iter().map(|(budget, bound)| (*budget, *bound)).collect())
    }

    fn write_overspent(&self, bounds: Vec<(BudgetId, Amount)>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_micros(500)).await;
            self.overspent.lock().extend(bounds);
            Ok(())
        })
    }

    fn forget_overspent(&self, budgets: Vec<BudgetId>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            self.overspent.lock().retain(|budget, _| !budgets.contains(budget));
            Ok(())
        })
    }

    fn generation(&self) -> u64 {
        1
    }

    fn load(&self) -> Result<Vec<Watermark>, String> {
        Ok(self.marks.lock().clone())
    }

    fn is_copied(&self) -> Result<bool, String> {
        Ok(false)
    }

    fn write(&self, _begun: TimeMark, marks: Vec<Watermark>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_micros(500)).await;
            self.marks.lock().extend(marks);
            Ok(())
        })
    }

    fn forget(
        &self,
        _session: SessionId,
        _windows: Vec<(BudgetId, WindowId)>,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    fn forget_before(
        &self,
        _session: SessionId,
        _ledger_generation: u64,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }
}

struct Fixture {
    cluster: Arc<Cluster>,
    nodes: Vec<Funds>,
    stop: CancellationToken,
    tasks: tokio::task::JoinSet<()>,
}

impl Fixture {
    async fn with_budget(limit: u64) -> Self {
        let cluster = Arc::new(Cluster {
            members: RwLock::default(),
            catalog: RwLock::default(),
            ledger: RwLock::default(),
            applied: watch::Sender::new(0),
            is_cut_off: AtomicBool::new(false),
            commands: AtomicU64::new(0),
            delayed: parking_lot::Mutex::default(),
        });
        let subject = Subject::Team("search".parse().unwrap());
        let spec = BudgetSpec {
            subject,
            unit: Unit::Tokens,
            kind: Kind::Lifetime,
            limit: Amount::new(limit),
            auto_resolve: quorate_ledger::AutoResolve::Never,
            reserve: quorate_ledger::Reserve::Bound,
        };
        cluster.ledger.write().apply(
            LogTime::from_millis(1),
            Command::PutBudget(PutBudget { spec, expected: Expected::Absent }),
        );
        let clock = Arc::new(TestClock::start());
        let mut fixture = Self {
            cluster,
            nodes: vec![],
            stop: CancellationToken::new(),
            tasks: tokio::task::JoinSet::new(),
        };
        for node in 1..=3 {
            let journal = Arc::<MemoryJournal>::default();
            let replica = TestReplica {
                cluster: Arc::clone(&fixture.cluster),
                copy: None,
                journal: Arc::clone(&journal),
                node,
            };
            let (funds, worker) = Funds::new(Arc::new(replica), journal, clock.clone());
            let stop = fixture.stop.clone();
            fixture.tasks.spawn(async move { worker.run(stop, WAIT_TIMEOUT).await.unwrap() });
            while !funds.is_open() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            fixture.nodes.push(funds);
        }
        fixture
    }

    /// Runs one request that reserves `bound`, takes 20 ms and costs `actual`. Returns the cost or the
    /// rejection.
    async fn request(funds: Funds, bound: u64, actual: u64) -> Result<u64, Refusal> {
        let budgets = funds.budgets_of(&[Subject::Team("search".parse().unwrap())]).unwrap();
        let cost = |tokens| Cost { tokens: Tokens::new(tokens), money: NanoUsd::ZERO };
        let reservation = funds.reserve(&budgets, &cost(bound).into(), WAIT_TIMEOUT).await?;
        tokio::time::sleep(Duration::from_millis(20)).await;
        funds.settle(reservation, &cost(actual)).await;
        Ok(actual)
    }

    /// Runs `count` concurrent requests, round-robin over the nodes.
    async fn requests(&self, count: usize, bound: u64, actual: u64) -> Vec<Result<u64, Refusal>> {
        let mut running = tokio::task::JoinSet::new();
        for number in 0..count {
            running.spawn(Self::request(self.nodes[number % 3].clone(), bound, actual));
        }
        running.join_all().await
    }

    async fn close(mut self) -> Arc<Cluster> {
        self.stop.cancel();
        while let Some(result) = self.tasks.join_next().await {
            result.unwrap();
        }
        self.cluster
    }
}

fn admitted(results: &[Result<u64, Refusal>]) -> usize {
    results.iter().filter(|result| result.is_ok()).count()
}

#[tokio::test(start_paused = true)]
async fn two_hundred_requests_on_a_budget_for_fifty_admit_fifty() {
    let fixture = Fixture::with_budget(5_000).await;
    let results = fixture.requests(200, 100, 100).await;
    assert_eq!(admitted(&results), 50);
    let denials = results.iter().filter_map(|result| result.as_ref().err());
    for denial in denials {
        assert!(matches!(denial, Refusal::Denied { cause: Cause::Spent | Cause::Held, .. }), "{denial:?}");
    }
    let cluster = fixture.close().await;
    let report = cluster.ledger.read().report(BUDGET).unwrap();
    assert_eq!((report.used.get(), report.outstanding.get(), report.free.get()), (5_000, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn unused_reservations_serve_other_requests_until_the_budget_is_spent() {
    let fixture = Fixture::with_budget(10_000).await;
    let mut spent = 0;
    loop {
        let results = fixture.requests(30, 300, 70).await;
        let cost: u64 = results.iter().filter_map(|result| result.as_ref().ok()).sum();
        spent += cost;
        if cost == 0 {
            break;
        }
    }
    assert!(10_000 - spent < 300, "{spent} spent: a request of 300 would still have fitted");
    let cluster = fixture.close().await;
    assert_eq!(cluster.ledger.read().report(BUDGET).unwrap().used.get(), spent);
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_requests_on_a_spent_budget_adds_few_log_entries() {
    let fixture = Fixture::with_budget(1_000).await;
    while admitted(&fixture.requests(3, 100, 100).await) > 0 {}
    tokio::time::sleep(Duration::from_secs(1)).await;
    let before = fixture.cluster.commands.load(Ordering::Relaxed);
    assert_eq!(admitted(&fixture.requests(3_000, 100, 100).await), 0);
    let commands = fixture.cluster.commands.load(Ordering::Relaxed) - before;
    assert!(commands < 30, "{commands} entries for 3000 denials");
}

#[tokio::test(start_paused = true)]
async fn without_the_ledger_only_requests_covered_by_a_grant_are_served() {
    let fixture = Fixture::with_budget(1_000_000).await;
    assert_eq!(admitted(&fixture.requests(3, 100, 100).await), 3);
    fixture.cluster.is_cut_off.store(true, Ordering::Release);
    assert_eq!(admitted(&fixture.requests(90, 100, 100).await), 90);
    let too_much = Fixture::request(fixture.nodes[0].clone(), 900_000, 1).await;
    assert_eq!(too_much, Err(Refusal::Unavailable));
    fixture.cluster.is_cut_off.store(false, Ordering::Release);
    fixture.close().await;
}

/// The clock is paused, and a journal write takes one of its ticks.
#[tokio::test(start_paused = true)]
async fn a_request_that_queues_just_after_a_journal_write_waits_only_for_its_own() {
    let fixture = Fixture::with_budget(1_000_000).await;
    let funds = &fixture.nodes[0];
    let budgets = funds.budgets_of(&[Subject::Team("search".parse().unwrap())]).unwrap();
    let need = |tokens| Cost { tokens: Tokens::new(tokens), money: NanoUsd::ZERO }.into();
    let first = funds.reserve(&budgets, &need(100), WAIT_TIMEOUT).await.unwrap();
    let clock = TestClock::start();
    // Within the grant, but above the watermark.
    let second = funds.reserve(&budgets, &need(2_000), WAIT_TIMEOUT).await.unwrap();
    assert_eq!(clock.since_start(), Duration::from_millis(1));
    [first, second].into_iter().for_each(|reservation| funds.cancel(reservation));
    fixture.close().await;
}

/// No other request wakes the journal writer, and the ledger sync is stuck in a report. A write takes 1 ms.
#[tokio::test(start_paused = true)]
async fn a_large_request_on_a_quiet_node_waits_for_one_journal_write_per_budget() {
    let fixture = Fixture::with_budget(1_000_000).await;
    let subjects = ["search", "ads", "mail", "maps", "news"].map(|name| Subject::Team(name.parse().unwrap()));
    for subject in &subjects[1..] {
        let mut ledger = fixture.cluster.ledger.write();
        let spec = BudgetSpec { subject: subject.clone(), ..ledger.budget(BUDGET).unwrap().spec().clone() };
        ledger.apply(
            LogTime::from_millis(1),
            Command::PutBudget(PutBudget { spec, expected: Expected::Absent }),
        );
    }
    let funds = &fixture.nodes[0];
    let budgets = funds.budgets_of(&subjects).unwrap();
    let need = |tokens| Cost { tokens: Tokens::new(tokens), money: NanoUsd::ZERO }.into();
    let first = funds.reserve(&budgets, &need(100), WAIT_TIMEOUT).await.unwrap();
    fixture.cluster.is_cut_off.store(true, Ordering::Release);
    funds.charge_in_full(first).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let clock = TestClock::start();
    // Within each grant, but above each watermark.
    funds.cancel(funds.reserve(&budgets, &need(1_000), WAIT_TIMEOUT).await.unwrap());
    assert_eq!(clock.since_start(), Duration::from_millis(5));
    fixture.cluster.is_cut_off.store(false, Ordering::Release);
    fixture.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_covered_request_is_served_as_soon_as_the_one_ahead_of_it_leaves_the_queue() {
    let fixture = Fixture::with_budget(1_000_000).await;
    let funds = &fixture.nodes[0];
    let budgets = funds.budgets_of(&[Subject::Team("search".parse().unwrap())]).unwrap();
    let [small, large] =
        [100, 100_000].map(|tokens| Cost { tokens: Tokens::new(tokens), money: NanoUsd::ZERO }.into());
    funds.cancel(funds.reserve(&budgets, &small, WAIT_TIMEOUT).await.unwrap());
    fixture.cluster.is_cut_off.store(true, Ordering::Release);
    let (clock, client_timeout) = (TestClock::start(), Duration::from_millis(100));
    let (abandoned, (served, waited)) = tokio::join!(
        tokio::time::timeout(client_timeout, funds.reserve(&budgets, &large, WAIT_TIMEOUT)),
        async { (funds.reserve(&budgets, &small, WAIT_TIMEOUT).await, clock.since_start()) }
    );
    assert!(abandoned.is_err());
    assert_eq!(waited, client_timeout);
    funds.cancel(served.unwrap());
    fixture.cluster.is_cut_off.store(false, Ordering::Release);
    fixture.close().await;
}

/// The node has lost its disk, and its previous session's last sync is in flight while the new session opens.
#[tokio::test(start_paused = true)]
async fn a_new_session_restores_all_overspend_reported_before_it_opened() {
    let mut fixture = Fixture::with_budget(1_000_000).await;
    let apply = |command| fixture.cluster.ledger.write().apply(LogTime::from_millis(1), command);
    let (node, boot, previous) = (NodeId::new(4), BootId::new(40), SessionId::default());
    let evidence = Evidence::Intact { generation: 1, marks: vec![] };
    let opened = apply(Command::OpenSession(OpenSession { node, boot, previous, evidence }));
    let Outcome::SessionOpened { session } = opened else { panic!("{opened:?}") };
    let report_overspend = |sequence, total| {
        let overspent = vec![Overspent { budget: BUDGET, total: Amount::new(total) }];
        Command::Sync(Sync { session, sequence, generation: 1, reports: vec![], asks: vec![], overspent })
    };
    apply(report_overspend(1, 40));
    *fixture.cluster.delayed.lock() = Some(report_overspend(2, 100));
    let journal = Arc::<MemoryJournal>::default();
    let copy = Some(RwLock::default());
    let replica =
        TestReplica { cluster: Arc::clone(&fixture.cluster), copy, journal: Arc::clone(&journal), node: 4 };
    let (funds, worker) = Funds::new(Arc::new(replica), journal, Arc::new(TestClock::start()));
    let stop = fixture.stop.clone();
    fixture.tasks.spawn(async move { worker.run(stop, WAIT_TIMEOUT).await.unwrap() });
    while !funds.is_open() {
        tokio::time::sleep(Duration::from_micros(100)).await;
    }
    assert_eq!(funds.wallet().unwrap().overdrafts().settled(BUDGET), Amount::new(100));
    fixture.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_session_was_declared_dead_reserves_and_overspends_nothing_until_it_has_another() {
    let fixture = Fixture::with_budget(1_000_000).await;
    assert_eq!(admitted(&fixture.requests(3, 100, 100).await), 3);
    let funds = &fixture.nodes[0];
    let session = funds.wallet().unwrap().session();
    let dead = Command::ExpireSession { session };
    fixture.cluster.ledger.write().apply(LogTime::from_millis(1), dead);
    // The node learns of the expiry from its next report, and is then cut off.
    assert_eq!(Fixture::request(funds.clone(), 100, 100).await, Ok(100));
    while funds.is_open() {
        tokio::time::sleep(Duration::from_micros(100)).await;
    }
    fixture.cluster.is_cut_off.store(true, Ordering::Release);
    let budgets = funds.budgets_of(&[Subject::Team("search".parse().unwrap())]).unwrap();
    let need = Cost { tokens: Tokens::new(100), money: NanoUsd::ZERO }.into();
    for _ in 0..30 {
        assert!(!funds.is_open());
        assert_eq!(funds.reserve(&budgets, &need, WAIT_TIMEOUT).await.err(), Some(Refusal::Unavailable));
        assert_eq!(funds.overspend(&budgets, &need).await.err(), Some(Refusal::Unavailable));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    fixture.cluster.is_cut_off.store(false, Ordering::Release);
    while !funds.is_open() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(funds.wallet().unwrap().session() > session);
    assert_eq!(Fixture::request(funds.clone(), 100, 100).await, Ok(100));
    fixture.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_drained_node_holds_no_grants_and_serves_again_with_a_new_worker() {
    let mut fixture = Fixture::with_budget(1_000_000).await;
    assert_eq!(admitted(&fixture.requests(3, 100, 100).await), 3);
    let funds = fixture.nodes.clone();
    fixture.stop.cancel();
    while let Some(result) = fixture.tasks.join_next().await {
        result.unwrap();
    }
    let report = fixture.cluster.ledger.read().report(BUDGET).unwrap();
    assert_eq!((report.used.get(), report.outstanding.get()), (300, 0));
    assert_eq!(Fixture::request(funds[0].clone(), 100, 100).await, Err(Refusal::Unavailable));
    fixture.stop = CancellationToken::new();
    for funds in &funds {
        let (worker, stop) = (funds.worker(), fixture.stop.clone());
        fixture.tasks.spawn(async move { worker.run(stop, WAIT_TIMEOUT).await.unwrap() });
    }
    while !funds.iter().all(Funds::is_open) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(admitted(&fixture.requests(3, 100, 100).await), 3);
    let report = fixture.close().await.ledger.read().report(BUDGET).unwrap();
    assert_eq!((report.used.get(), report.outstanding.get()), (600, 0));
}

#[tokio::test(start_paused = true)]
async fn a_request_larger_than_the_whole_budget_is_rejected_as_too_big() {
    let fixture = Fixture::with_budget(1_000).await;
    let refusal = Fixture::request(fixture.nodes[0].clone(), 1_001, 1).await.unwrap_err();
    assert!(matches!(refusal, Refusal::Denied { cause: Cause::TooBig, .. }), "{refusal:?}");
}

#[tokio::test(start_paused = true)]
async fn a_request_dropped_while_queued_leaks_no_budget() {
    let fixture = Fixture::with_budget(1_000).await;
    let budgets = fixture.nodes[0].budgets_of(&[Subject::Team("search".parse().unwrap())]).unwrap();
    let cost = Cost { tokens: Tokens::new(100), money: NanoUsd::ZERO };
    for micros in (0..8_000).step_by(100) {
        let need = cost.into();
        let reserve = fixture.nodes[0].reserve(&budgets, &need, WAIT_TIMEOUT);
        if let Ok(Ok(reservation)) = tokio::time::timeout(Duration::from_micros(micros), reserve).await {
            reservation.cancel();
        }
    }
    let cluster = fixture.close().await;
    let report = cluster.ledger.read().report(BUDGET).unwrap();
    assert_eq!((report.used.get(), report.outstanding.get()), (0, 0));
}
