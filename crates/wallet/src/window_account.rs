//! A node's account of one window of one budget.
//!
//! In the protocol's notation, A is granted, U used (settled), I in flight (reserved), R returned and W the
//! watermark. The account keeps `W ≤ A − R`. Requests compete for a single number, the headroom
//! `W − (U + I)`, which is never negative. So `U + I ≤ W ≤ A − R` (I2) holds at every instant, in any order
//! of events.
//!
//! While the ledger is in central mode, the account is *recalled*. It has no headroom, and it returns unused
//! amounts and refunds at once. A request can then reserve only a grant that the ledger has *designated* for
//! it.

mod adaptive_grant_size;
mod charges_above_reservation;
mod direct_and_restored;
mod grant_targets;
pub(crate) mod journaled_spend_watermark;
pub(crate) mod usual_request_size;

use crate::demand_meter::DemandMeter;
use crate::grant_policy::GrantPolicy;
use crate::session_lifecycle_state::SessionState;
use crate::tally::Totals;
use crate::window_account::adaptive_grant_size::SliceSizer;
use crate::window_account::usual_request_size::UsualSize;
use crossbeam::utils::CachePadded;
use parking_lot::Mutex;
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, Span, Window, WindowId};
use quorate_ledger::{RecallAck, RecallView, View};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

/// A watermark step that lasts less than this was too small, and would cause too many journal writes.
const WATERMARK_SHORT: Duration = Duration::from_millis(50);
/// A step that lasts longer than this was too large, and would make a crash cost more than necessary (G4).
const WATERMARK_LONG: Duration = Duration::from_millis(500);
/// A grant that lasts less than this was too small, and would cause too many grant requests.
const GRANT_SHORT: Duration = Duration::from_secs(5);
/// A grant that lasts longer than this was too large, and keeps budget from other nodes.
const GRANT_LONG: Duration = Duration::from_secs(20);
/// The minimum number of requests that the wallet asks a grant to cover.
pub(crate) const GRANT_REQUESTS_MIN: u64 = 64;
/// The minimum number of requests that a watermark step covers, beyond those in flight.
const WATERMARK_REQUESTS_MIN: u64 = 4;

/// The idle time after which an account returns its unused grant.
const IDLE: Duration = Duration::from_secs(60);
/// The same for an account that has had only direct grants.
const IDLE_DIRECT: Duration = Duration::from_millis(20);

/// The flag in the headroom of a recalled account. It shares the atomic that requests compete for, so no
/// request can reserve while a recall begins.
const RECALLED: u64 = 1 << 63;

/// A node's account of one window of one budget.
#[derive(Debug)]
pub struct Account {
    budget: BudgetId,
    window: Window,
    pub(crate) shared: Arc<SessionState>,
    /// `W − (U + I)`, which requests may reserve, or `RECALLED`.
    headroom: CachePadded<AtomicU64>,
    in_flight: CachePadded<AtomicU64>,
    used: AtomicU64,
    overrun: AtomicU64,
    /// The number of requests queued for this account. New requests may not overtake them (L3).
    waiting: AtomicU32,
    /// The end of the grant on this node's clock, in microseconds. It is `MonoTime::NEVER` for a lifetime
    /// budget.
    valid_until: AtomicU64,
    /// The size of the latest reservation.
    request: AtomicU64,
    pub(crate) usual: UsualSize,
    touched: AtomicU64,
    /// The headroom at or below which the journal writer should raise the watermark.
    low_mark: AtomicU64,
    is_flush_claimed: AtomicBool,
    /// Whether the ledger sync is tracking the account.
    is_active: AtomicBool,
    is_direct: AtomicBool,
    has_reserve: AtomicBool,
    balances: Mutex<Balances>,
}

/// The part of an account that an ordinary reservation or settlement does not touch.
#[derive(Debug, Default)]
struct Balances {
    /// The version of the latest view applied.
    version: u64,
    granted: Amount,
    returned: Amount,
    watermark: Amount,
    /// The watermark in the journal. After a return it is above `watermark`, so a crash is charged more,
    /// never less.
    durable: Amount,
    /// The overrun in the journal.
    durable_overrun: Amount,
    /// The overrun in the journal once any pending write completes.
    marked_overrun: Amount,
    is_in_journal: bool,
    /// Whether the wallet has ever let the journal drop its watermark, even if the account was restored since.
    is_forgotten: bool,
    /// The state of the recall, in central mode.
    recall: Option<Recall>,
    reported: Statement,
    /// The latest recall acknowledgement that the ledger has received.
    acknowledged: Option<RecallAck>,
    watermark_sizer: SliceSizer,
    grant_sizer: SliceSizer,
    /// Sizes the grants in place of `grant_sizer`, if it is present.
    demand: Option<Box<(GrantPolicy, DemandMeter)>>,
}

/// The state that replaces the headroom while an account is recalled.
#[derive(Debug)]
struct Recall {
    round_view: RecallView,
    /// W − (U + I).
    room: Amount,
    /// The grants designated for this node's queued requests.
    designated: BTreeMap<PlaceId, Amount>,
}

impl Recall {
    fn designated(&self) -> Amount {
        self.designated.values().fold(Amount::ZERO, |sum, need| sum.saturating_add(*need))
    }
}

/// An account's totals, as they are reported to the ledger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statement {
    /// The amount settled.
    pub used: Amount,
    /// The amount returned.
    pub returned: Amount,
    /// The amount billed above reservations.
    pub overrun: Amount,
    /// The acknowledgement of a recall round, if one is due.
    pub heard: Option<RecallAck>,
}

/// The effect of applying a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ViewChange {
    /// At most the amounts changed.
    SameMode,
    /// A recall began or ended, which voids the queue entries sent to the ledger.
    ModeChanged,
}

impl Account {
    pub(crate) fn new(budget: BudgetId, window: Window, shared: &Arc<SessionState>) -> Self {
        Self {
            budget,
            window,
            shared: Arc::clone(shared),
            headroom: CachePadded::default(),
            in_flight: CachePadded::default(),
            used: AtomicU64::default(),
            overrun: AtomicU64::default(),
            waiting: AtomicU32::default(),
            valid_until: AtomicU64::default(),
            request: AtomicU64::default(),
            usual: UsualSize::default(),
            touched: AtomicU64::default(),
            low_mark: AtomicU64::default(),
            is_flush_claimed: AtomicBool::default(),
            is_active: AtomicBool::default(),
            is_direct: AtomicBool::default(),
            has_reserve: AtomicBool::default(),
            balances: Mutex::new(Balances {
                watermark_sizer: SliceSizer::new(WATERMARK_SHORT, WATERMARK_LONG),
                grant_sizer: SliceSizer::new(GRANT_SHORT, GRANT_LONG),
                ..Balances::default()
            }),
        }
    }

    /// Creates the account for the window after `earlier`, inheriting its request and slice sizes.
    pub(crate) fn following(earlier: &Self, window: Window) -> Self {
        let account = Self::new(earlier.budget, window, &earlier.shared);
        account.inherit_activity(earlier);
        {
            let (mut balances, known) = (account.balances.lock(), earlier.balances.lock());
            (balances.watermark_sizer, balances.grant_sizer) = (known.watermark_sizer, known.grant_sizer);
            balances.demand.clone_from(&known.demand);
            account.has_reserve.store(earlier.has_reserve(), Ordering::Relaxed);
        }
        account
    }

    /// Copies the request size and the time of last use from `earlier`.
    pub(crate) fn inherit_activity(&self, earlier: &Self) {
        self.request.store(earlier.request.load(Ordering::Relaxed), Ordering::Relaxed);
        self.usual.set(earlier.usual.get());
        self.touched.fetch_max(earlier.touched.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    /// Returns the budget.
    #[must_use]
    pub const fn budget(&self) -> BudgetId {
        self.budget
    }

    /// Returns the window.
    #[must_use]
    pub const fn window(&self) -> Window {
        self.window
    }

    /// Returns the amount granted and not spent, reserved, returned or designated for a queued request.
    #[must_use]
    pub fn free(&self) -> Amount {
        self.free_in(&self.balances.lock())
    }

    /// Returns the total granted so far.
    #[must_use]
    pub fn granted(&self) -> Amount {
        self.balances.lock().granted
    }

    /// Returns the amount reserved by requests in flight.
    #[must_use]
    pub fn in_flight(&self) -> Amount {
        Amount::new(self.in_flight.load(Ordering::Acquire))
    }

    /// Returns the account's current line for the tally. Overrun is not part of it.
    pub(crate) fn tally_line(&self) -> ((BudgetId, WindowId), Totals) {
        // A settlement adds to `used` before it subtracts from `in_flight`, so this order never undercounts.
        let (in_flight, settled) = (self.in_flight(), Amount::new(self.used.load(Ordering::Acquire)));
        ((self.budget, self.window.id), Totals { taken: settled.saturating_add(in_flight), settled })
    }

    /// Returns whether the grant is recalled, so that unused amounts are returned at once.
    #[must_use]
    pub fn is_recalled(&self) -> bool {
        self.headroom.load(Ordering::Acquire) & RECALLED != 0
    }

    /// Returns the current totals.
    #[must_use]
    pub fn statement(&self) -> Statement {
        let balances = self.balances.lock();
        Statement {
            used: Amount::new(self.used.load(Ordering::Acquire)),
            returned: balances.returned,
            overrun: self.overrun(),
            heard: balances.recall_ack().filter(|ack| balances.acknowledged != Some(*ack)),
        }
    }

    /// Returns the larger of the journalled watermark and the watermark in memory.
    #[must_use]
    pub fn spent_bound(&self) -> Amount {
        let balances = self.balances.lock();
        balances.durable.max(balances.watermark)
    }

    // The request path.

    /// Takes `amount` from the headroom (I2). Returns `false` if there is too little, the grant has ended,
    /// other requests are queued or the account is recalled.
    pub(crate) fn try_reserve(&self, amount: Amount, now: MonoTime) -> bool {
        self.touch(amount, now);
        self.waiting.load(Ordering::Acquire) == 0 && self.take(amount, now)
    }

    /// Ends a reservation: charges `spent` and refunds the rest. Spending above the reservation is overrun.
    /// If there is any, returns the account's new overrun total.
    pub(crate) fn settle(&self, reserved: Amount, spent: Amount) -> Option<Amount> {
        let (within, beyond) = (spent.min(reserved), spent.saturating_sub(reserved));
        let overrun = (!beyond.is_zero()).then(|| self.add_overrun(beyond));
        self.used.fetch_add(within.get(), Ordering::AcqRel);
        self.in_flight.fetch_sub(reserved.get(), Ordering::AcqRel);
        let refund = reserved.saturating_sub(within);
        if !self.usual.is_outlier(refund) || !self.lower_watermark(refund) {
            self.refund(refund);
        }
        overrun
    }

    /// Refunds part of a reservation in flight.
    pub(crate) fn shrink(&self, by: Amount) {
        self.in_flight.fetch_sub(by.get(), Ordering::AcqRel);
        self.refund(by);
    }

    fn refund(&self, refund: Amount) {
        let open = |headroom: u64| (headroom & RECALLED == 0).then(|| headroom.saturating_add(refund.get()));
        if refund.is_zero() || self.headroom.try_update(Ordering::AcqRel, Ordering::Acquire, open).is_ok() {
            return;
        }
        let mut balances = self.balances.lock();
        if balances.recall.is_some() {
            balances.returned = balances.returned.saturating_add(refund);
            balances.watermark = balances.watermark.saturating_sub(refund);
        } else {
            // The recall ended in between, and no new one can begin while `balances` is locked.
            self.headroom.fetch_add(refund.get(), Ordering::AcqRel);
        }
    }

    fn touch(&self, amount: Amount, now: MonoTime) {
        self.request.store(amount.get(), Ordering::Relaxed);
        self.touched.store(now.micros(), Ordering::Relaxed);
    }

    fn take(&self, amount: Amount, now: MonoTime) -> bool {
        let taken =
            |headroom: u64| if headroom & RECALLED == 0 { headroom.checked_sub(amount.get()) } else { None };
        let is_taken = !self.has_ended_at(now)
            && self.headroom.try_update(Ordering::AcqRel, Ordering::Acquire, taken).is_ok();
        if is_taken {
            self.in_flight.fetch_add(amount.get(), Ordering::AcqRel);
        }
        is_taken
    }

    /// Returns whether the caller should notify the journal writer: the headroom is low, and no other caller
    /// has done so.
    pub(crate) fn claim_flush(&self) -> bool {
        let is_low = self.headroom.load(Ordering::Relaxed) <= self.low_mark.load(Ordering::Relaxed);
        is_low
            && !self.is_flush_claimed.load(Ordering::Relaxed)
            && !self.is_flush_claimed.swap(true, Ordering::AcqRel)
    }

    /// Lets the next request that finds low headroom notify the journal writer again.
    pub(crate) fn clear_flush_claim(&self) {
        self.is_flush_claimed.store(false, Ordering::Release);
    }

    /// Marks the account as active. Returns whether it was inactive, in which case the caller must pass it to
    /// the ledger sync.
    pub(crate) fn activate(&self) -> bool {
        !self.is_active.load(Ordering::Relaxed) && !self.is_active.swap(true, Ordering::AcqRel)
    }

    /// Marks the account as inactive. The next reservation activates it again.
    pub(crate) fn deactivate(&self) {
        self.is_active.store(false, Ordering::Release);
    }

    pub(crate) fn set_waiting(&self, count: u32) {
        self.waiting.store(count, Ordering::Release);
    }

    // The slow path, which the journal writer and the ledger sync drive.

    /// Applies the ledger's view, unless a newer one was applied. This is where a grant arrives and where a
    /// recall begins or ends. `waits` says whether a request is still queued here.
    ///
    /// During a recall, everything that is not reserved or designated is returned.
    pub(crate) fn follow(&self, view: &View, waits: &dyn Fn(PlaceId) -> bool, now: MonoTime) -> ViewChange {
        let mut balances = self.balances.lock();
        if view.version < balances.version {
            return ViewChange::SameMode;
        }
        balances.version = view.version;
        let gained = view.granted.saturating_sub(balances.granted);
        if !gained.is_zero() {
            balances.granted = view.granted;
            if balances.demand.is_none() {
                let usual = self.usual.cap(gained, 2 * GRANT_REQUESTS_MIN);
                balances.grant_sizer.took_usual(now, gained, usual);
            }
        }
        let before = balances.recall.as_ref().map(|recall| recall.round_view.since);
        match view.central {
            None => self.end_recall(&mut balances),
            Some(round_view) => {
                let mut recall = balances.recall.take().unwrap_or_else(|| self.begin_recall(round_view));
                if recall.round_view.since != round_view.since {
                    // Grants designated in an earlier recall have since become part of an ordinary grant.
                    recall.designated.clear();
                }
                recall.round_view = round_view;
                recall.designated.extend(view.served.iter().copied().filter(|(id, _)| waits(*id)));
                balances.recall = Some(recall);
                balances.return_unused();
            }
        }
        let after = view.central.map(|round_view| round_view.since);
        if before == after { ViewChange::SameMode } else { ViewChange::ModeChanged }
    }

    /// Stops reservations from the headroom, and moves the headroom into the recall's state.
    fn begin_recall(&self, round_view: RecallView) -> Recall {
        let room = self.headroom.swap(RECALLED, Ordering::AcqRel);
        Recall { round_view, room: Amount::new(room), designated: BTreeMap::new() }
    }

    fn end_recall(&self, balances: &mut Balances) {
        if let Some(recall) = balances.recall.take() {
            self.headroom.store(recall.room.get(), Ordering::Release);
        }
    }

    /// Sets the end of the grant on this node's clock. A rate limit relies on this lapse (I12).
    pub(crate) fn set_valid_until(&self, until: MonoTime) {
        self.valid_until.store(until.micros(), Ordering::Release);
    }

    pub(crate) fn has_ended_at(&self, now: MonoTime) -> bool {
        now.micros() >= self.valid_until.load(Ordering::Acquire)
    }

    /// Returns whether the grant ends within `span`.
    pub(crate) fn ends_within(&self, span: Duration, now: MonoTime) -> bool {
        let until = MonoTime::from_micros(self.valid_until.load(Ordering::Acquire));
        until.since(now) <= span
    }

    /// Returns whether the account has long been unused. An idle account returns its grant and requests no
    /// more.
    pub(crate) fn is_idle_at(&self, now: MonoTime) -> bool {
        let idle_after = if self.is_direct() { IDLE_DIRECT } else { IDLE };
        self.in_flight().is_zero() && now.since(self.touched()) >= idle_after && !self.has_reserve()
    }

    fn touched(&self) -> MonoTime {
        MonoTime::from_micros(self.touched.load(Ordering::Relaxed))
    }

    /// Reserves for a queued request, and returns the amount. That is `most` from the headroom, or during a
    /// recall the request's designated grant.
    pub(crate) fn reserve_queued(&self, id: PlaceId, most: Amount, now: MonoTime) -> Option<Amount> {
        self.touch(most, now);
        let mut balances = self.balances.lock();
        let Some(recall) = &mut balances.recall else { return self.take(most, now).then_some(most) };
        if self.has_ended_at(now) {
            return None;
        }
        let amount = *recall.designated.get(&id)?;
        recall.room = recall.room.checked_sub(amount)?;
        recall.designated.remove(&id);
        self.in_flight.fetch_add(amount.get(), Ordering::AcqRel);
        Some(amount)
    }

    /// Ends the window: drops all designations and returns the unused grant.
    pub(crate) fn end(&self) {
        if let Some(recall) = &mut self.balances.lock().recall {
            recall.designated.clear();
        }
        self.give_back();
    }

    /// Returns the grant designated for a request that has left the queue.
    pub(crate) fn release_designated(&self, id: PlaceId) {
        let mut balances = self.balances.lock();
        if balances.recall.as_mut().and_then(|recall| recall.designated.remove(&id)).is_some() {
            balances.return_unused();
        }
    }

    /// Returns whether a request has a designated grant. While that is valid, the request waits only for the
    /// journal.
    pub(crate) fn is_designated(&self, id: PlaceId) -> bool {
        self.designated(id).is_some()
    }

    /// Returns the grant designated for a request.
    pub(crate) fn designated(&self, id: PlaceId) -> Option<Amount> {
        self.balances.lock().recall.as_ref()?.designated.get(&id).copied()
    }

    /// Returns the unused grant to the ledger with the next report, and yields the amount. It can no longer
    /// be spent here.
    pub(crate) fn give_back(&self) -> Amount {
        let mut balances = self.balances.lock();
        if balances.recall.is_some() {
            return balances.return_unused();
        }
        let above = balances.kept().saturating_sub(balances.watermark);
        let below = Amount::new(self.headroom.swap(0, Ordering::AcqRel));
        balances.watermark = balances.watermark.saturating_sub(below);
        balances.returned = balances.returned.saturating_add(above).saturating_add(below);
        above.saturating_add(below)
    }

    /// Returns whether the whole grant is spent or returned, so that the account can no longer change. The
    /// sum also catches a reservation that has left the headroom but is not yet counted in flight.
    pub(crate) fn is_settled(&self) -> bool {
        let Statement { used, returned, .. } = self.statement();
        self.in_flight().is_zero() && used.saturating_add(returned) == self.granted()
    }

    pub(crate) fn is_reported(&self) -> bool {
        let now = self.statement();
        let reported = self.balances.lock().reported;
        now.heard.is_none() && Statement { heard: None, ..reported } == now
    }

    pub(crate) fn reported(&self, statement: Statement) {
        let mut balances = self.balances.lock();
        // Responses may overtake each other.
        let Statement { used, returned, overrun, .. } = balances.reported;
        if statement.used >= used && statement.returned >= returned && statement.overrun >= overrun {
            balances.reported = statement;
        }
        balances.acknowledged = statement.heard.or(balances.acknowledged);
    }

    /// Returns the end of a grant. It counts from when the request was `sent`, so that a slow response cannot
    /// extend it.
    pub(crate) fn end_of(valid_for: Span, sent: MonoTime) -> MonoTime {
        if valid_for == Span::FOREVER { MonoTime::NEVER } else { sent.plus(valid_for) }
    }

    fn requests(&self, count: u64) -> Amount {
        let latest = Amount::new(self.request.load(Ordering::Relaxed));
        self.usual.cap(latest, 1).saturating_mul(count).max(Amount::new(1))
    }

    fn free_in(&self, balances: &Balances) -> Amount {
        let above = balances.kept().saturating_sub(balances.watermark);
        match &balances.recall {
            Some(recall) => above.saturating_add(recall.room).saturating_sub(recall.designated()),
            None => above.saturating_add(Amount::new(self.headroom.load(Ordering::Acquire))),
        }
    }
}

impl Balances {
    /// Returns the amount granted and not returned.
    fn kept(&self) -> Amount {
        self.granted.saturating_sub(self.returned)
    }

    /// Returns the acknowledgement for a round that awaits one. It is true at any instant, because a recalled
    /// account keeps nothing free.
    fn recall_ack(&self) -> Option<RecallAck> {
        let round_view =
            self.recall.as_ref().map(|recall| recall.round_view).filter(|round_view| round_view.is_asked)?;
        Some(RecallAck { round: round_view.round, granted: self.granted })
    }

    /// During a recall, returns everything that is not reserved or designated, and yields the amount (G2).
    /// Designated grants keep room below the watermark first, which saves a journal write.
    fn return_unused(&mut self) -> Amount {
        let above = self.kept().saturating_sub(self.watermark);
        let Some(recall) = &mut self.recall else { return Amount::ZERO };
        let designated_sum = recall.designated();
        let free = above.saturating_add(recall.room).saturating_sub(designated_sum);
        let below = recall.room.saturating_sub(designated_sum).min(free);
        recall.room = recall.room.saturating_sub(below);
        self.watermark = self.watermark.saturating_sub(below);
        self.returned = self.returned.saturating_add(free);
        free
    }
}
