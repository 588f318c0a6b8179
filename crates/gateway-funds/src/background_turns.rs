//! Gives background requests their turns at providers' limits: the I/O around the pure [`BackgroundQueue`].

use crate::Funds;
use parking_lot::Mutex;
use quorate_domain::{BudgetId, MonoTime, SessionId};
use quorate_wallet::{BackgroundQueue, Cost, Demand, LimitLoad, Turn};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, oneshot};

/// How often the queue is served while requests wait. Refills and other nodes' releases send no signal.
const SERVE_INTERVAL: Duration = Duration::from_millis(20);
/// How often a node repeats at which limits it has background requests.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(250);

/// The turns of one node's background requests.
pub struct BackgroundTurns {
    funds: Funds,
    queue: Mutex<BackgroundQueue>,
    waiters: Mutex<BTreeMap<u64, oneshot::Sender<HeldTurn>>>,
    changed: Notify,
}

/// A turn that ends when it is dropped.
pub struct HeldTurn {
    turns: Arc<BackgroundTurns>,
    turn: Turn,
    taken_at: MonoTime,
    reserved_at: Option<MonoTime>,
}

/// A request's place in the queue, which it leaves when this is dropped.
struct Place<'a>(&'a BackgroundTurns, u64);

impl BackgroundTurns {
    /// Creates an empty queue. Waiting requests are served only while [`Self::run`] runs.
    #[must_use]
    pub fn new(funds: Funds) -> Arc<Self> {
        Arc::new(Self { funds, queue: Mutex::default(), waiters: Mutex::default(), changed: Notify::new() })
    }

    /// Returns a turn, if that needs no wait.
    #[must_use]
    pub fn try_take(self: &Arc<Self>, demand: &Demand) -> Option<HeldTurn> {
        let turn = self.with_loads(|queue, load| queue.try_take(demand, load, self.now()))?;
        self.changed.notify_one();
        Some(self.hold(turn))
    }

    /// Waits for a turn for one of the demands. Lower request numbers go first.
    ///
    /// Returns `None` if another request joins with the same number.
    pub async fn wait(&self, number: u64, demands: Vec<Demand>) -> Option<HeldTurn> {
        let (sender, receiver) = oneshot::channel();
        let _place = Place(self, number);
        self.waiters.lock().insert(number, sender);
        self.queue.lock().join(number, demands);
        self.changed.notify_one();
        receiver.await.ok()
    }

    /// Records what another node has announced.
    pub fn note_peer(&self, session: SessionId, budgets: &[BudgetId]) {
        self.queue.lock().note_peer(session, budgets, self.now());
    }

    /// Serves the queue, and announces the limits at which this node has background requests. Never returns.
    pub async fn run(self: &Arc<Self>, announce: impl Fn(SessionId, &[BudgetId])) {
        let (mut announced, mut announced_at) = (Vec::new(), self.now());
        loop {
            let now = self.now();
            let (served, active, has_waiting) = self.with_loads(|queue, load| {
                (queue.serve(load, now), queue.active_limits(now), queue.has_waiting())
            });
            for (number, turn) in served {
                let turn = self.hold(turn);
                let waiter = self.waiters.lock().remove(&number);
                // If the request has gone away, dropping its turn refunds it.
                drop(waiter.map(|waiter| waiter.send(turn)));
            }
            if active != announced || now.since(announced_at) >= ANNOUNCE_INTERVAL {
                if let Some(wallet) = self.funds.wallet().filter(|_| !active.is_empty()) {
                    announce(wallet.session(), &active);
                }
                (announced, announced_at) = (active, now);
            }
            let interval = if has_waiting { SERVE_INTERVAL } else { ANNOUNCE_INTERVAL };
            tokio::select! {
                () = self.changed.notified() => {}
                () = tokio::time::sleep(interval), if !announced.is_empty() => {}
            }
        }
    }

    fn hold(self: &Arc<Self>, turn: Turn) -> HeldTurn {
        HeldTurn { turns: Arc::clone(self), turn, taken_at: self.now(), reserved_at: None }
    }

    fn with_loads<T>(
        &self,
        decide: impl FnOnce(&mut BackgroundQueue, &dyn Fn(BudgetId) -> Option<LimitLoad>) -> T,
    ) -> T {
        let (wallet, ledger) = (self.funds.wallet(), self.funds.shared.replica.ledger().read());
        decide(&mut self.queue.lock(), &|budget| LimitLoad::of(budget, &ledger, wallet.as_ref()?))
    }

    fn now(&self) -> MonoTime {
        self.funds.shared.clock.mono()
    }
}

impl HeldTurn {
    /// Returns whether the turn is for exactly the budgets of this demand.
    #[must_use]
    pub fn is_for(&self, demand: &Demand) -> bool {
        self.turn.is_for(demand)
    }

    /// Records that the request has its reservation, so that the turn is no longer refunded.
    pub fn mark_reserved(&mut self) {
        self.reserved_at.get_or_insert_with(|| self.turns.now());
        self.turns.queue.lock().mark_reserved(&mut self.turn);
    }

    /// Ends the turn, and counts this cost against the share.
    pub fn settle(mut self, cost: &Cost) {
        self.turns.queue.lock().settle(&mut self.turn, cost);
    }
}

impl Drop for HeldTurn {
    fn drop(&mut self) {
        let (turn, now) = (std::mem::take(&mut self.turn), self.turns.now());
        let mut queue = self.turns.queue.lock();
        if let Some(reserved_at) = self.reserved_at {
            queue.note_times(&turn, reserved_at.since(self.taken_at), now.since(reserved_at));
        }
        queue.release(turn);
        drop(queue);
        self.turns.changed.notify_one();
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let Self(turns, number) = *self;
        turns.queue.lock().leave(number);
        turns.waiters.lock().remove(&number);
    }
}
