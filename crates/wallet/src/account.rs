//! A node's account of one window of one budget.
//!
//! Words of the protocol: A granted, U used (settled), I in flight (reserved), R returned, W watermark. The account
//! keeps `W ≤ A − R` and one number that the hot path competes for, the headroom `W − (U + I)`. It is never
//! negative, so `U + I ≤ W ≤ A − R` (I2) holds at every instant, whatever the order of events.
//!
//! In central mode the account is *closed*: nothing is reserved from headroom, what is free goes back at once, and a
//! refund goes back in the step that settles. Only a request that the ledger granted its need by name may reserve.

mod adaptive_slice_size;
mod overrun;
pub(crate) mod watermark;

use crate::account::adaptive_slice_size::SliceSizer;
use crate::crash_tally::Totals;
use crate::session_state::SessionState;
use crossbeam::utils::CachePadded;
use parking_lot::Mutex;
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, Span, Window, WindowId};
use quorate_ledger::{Heard, Spell, View};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

/// A watermark that lasts less than this was raised by too little: the journal would be written too often.
const WATERMARK_SHORT: Duration = Duration::from_millis(50);
/// One that lasts longer than this puts more in doubt at a crash than it must.
const WATERMARK_LONG: Duration = Duration::from_millis(500);
/// A grant that lasts less than this was too small: the ledger would be asked too often.
const GRANT_SHORT: Duration = Duration::from_secs(5);
/// One that lasts longer than this keeps from others what it does not need.
const GRANT_LONG: Duration = Duration::from_secs(20);
/// A grant is worth at least this many requests, as far as the pool allows.
pub(crate) const GRANT_REQUESTS_MIN: u64 = 64;
/// A watermark covers at least this many requests beyond those in flight.
const WATERMARK_REQUESTS_MIN: u64 = 4;
/// More is asked for when less than this part of the latest grant is left.
const LOW_WATER_PARTS: u64 = 4;

/// What was not touched for this long is given back.
const IDLE: Duration = Duration::from_secs(60);

/// Set in the headroom of a closed account: part of the number that requests compete for, so that none can take from
/// an account that is closed in the same instant.
const RECALLED: u64 = 1 << 63;

/// A node's account of one window of one budget.
#[derive(Debug)]
pub struct Account {
    budget: BudgetId,
    window: Window,
    pub(crate) shared: Arc<SessionState>,
    /// W − (U + I): what the hot path may take; or [`RECALLED`]. The only number that requests compete for.
    headroom: CachePadded<AtomicU64>,
    in_flight: CachePadded<AtomicU64>,
    used: AtomicU64,
    overrun: AtomicU64,
    /// Requests that wait for this account. While there are any, nobody may overtake them.
    waiting: AtomicU32,
    /// When the grant ends on this node's own clock, in microseconds; `MonoTime::NEVER` for lifetime budgets.
    valid_until: AtomicU64,
    /// Size of the latest reservation: what "a request" means here.
    request: AtomicU64,
    touched: AtomicU64,
    /// Headroom below which the flusher should look at the account, and whether it was told already.
    low_mark: AtomicU64,
    is_flush_claimed: AtomicBool,
    /// Whether the syncer looks at the account.
    is_active: AtomicBool,
    balances: Mutex<Balances>,
}

/// What only the slow path touches.
#[derive(Debug, Default)]
struct Balances {
    /// Of the view that was taken in last.
    version: u64,
    granted: Amount,
    returned: Amount,
    watermark: Amount,
    /// What the journal holds. Above the watermark after a return: a crash is then charged more, never less.
    durable: Amount,
    /// The overrun that the journal holds.
    durable_overrun: Amount,
    /// The overrun that it holds, or will when what is being written is.
    marked_overrun: Amount,
    /// In central mode.
    recall: Option<Recall>,
    reported: Statement,
    /// The latest answer to a round that the ledger has.
    acknowledged: Option<Heard>,
    watermark_sizer: SliceSizer,
    grant_sizer: SliceSizer,
}

/// What a closed account has instead of headroom.
#[derive(Debug)]
struct Recall {
    round_view: Spell,
    /// W − (U + I).
    room: Amount,
    /// Granted to requests that wait here, by name.
    designated: BTreeMap<PlaceId, Amount>,
}

impl Recall {
    fn designated(&self) -> Amount {
        self.designated.values().fold(Amount::ZERO, |sum, need| sum.saturating_add(*need))
    }
}

/// Where an account stands: what is reported to the ledger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statement {
    /// Settled.
    pub used: Amount,
    /// Given back.
    pub returned: Amount,
    /// Billed beyond what was reserved.
    pub overrun: Amount,
    /// The answer to a round, if one waits for it.
    pub heard: Option<Heard>,
}

/// What following a view has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ViewChange {
    /// Perhaps amounts; not how the account is spent from.
    SameMode,
    /// The account was closed or opened: what the ledger was told of places means nothing any more.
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
            touched: AtomicU64::default(),
            low_mark: AtomicU64::default(),
            is_flush_claimed: AtomicBool::default(),
            is_active: AtomicBool::default(),
            balances: Mutex::new(Balances {
                watermark_sizer: SliceSizer::new(WATERMARK_SHORT, WATERMARK_LONG),
                grant_sizer: SliceSizer::new(GRANT_SHORT, GRANT_LONG),
                ..Balances::default()
            }),
        }
    }

    /// The account of the window after that of `earlier`, with what is known of how the budget is spent.
    pub(crate) fn following(earlier: &Self, window: Window) -> Self {
        let account = Self::new(earlier.budget, window, &earlier.shared);
        account.inherit_activity(earlier);
        {
            let (mut balances, known) = (account.balances.lock(), earlier.balances.lock());
            (balances.watermark_sizer, balances.grant_sizer) = (known.watermark_sizer, known.grant_sizer);
        }
        account
    }

    /// The budget was in use as long as `earlier` was.
    pub(crate) fn inherit_activity(&self, earlier: &Self) {
        self.request.store(earlier.request.load(Ordering::Relaxed), Ordering::Relaxed);
        self.touched.fetch_max(earlier.touched.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    /// The budget.
    #[must_use]
    pub const fn budget(&self) -> BudgetId {
        self.budget
    }

    /// The window of the budget.
    #[must_use]
    pub const fn window(&self) -> Window {
        self.window
    }

    /// Granted, and neither spent, reserved, given back, nor meant for a request that waits.
    #[must_use]
    pub fn free(&self) -> Amount {
        self.free_in(&self.balances.lock())
    }

    /// Everything granted so far.
    #[must_use]
    pub fn granted(&self) -> Amount {
        self.balances.lock().granted
    }

    /// Reserved by requests that are under way.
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

    /// Whether the budget is handed out request by request, so that what is free goes back at once.
    #[must_use]
    pub fn is_recalled(&self) -> bool {
        self.headroom.load(Ordering::Acquire) & RECALLED != 0
    }

    /// Where it stands now.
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

    /// The larger of: what the journal holds as a bound of its spending, and what memory would allow to be spent.
    #[must_use]
    pub fn spent_bound(&self) -> Amount {
        let balances = self.balances.lock();
        balances.durable.max(balances.watermark)
    }

    // The hot path.

    /// Takes `amount` from the headroom; `false` if there is too little, if the grant has ended, if others wait, or
    /// if the account is closed.
    pub(crate) fn try_reserve(&self, amount: Amount, now: MonoTime) -> bool {
        self.touch(amount, now);
        self.waiting.load(Ordering::Acquire) == 0 && self.take(amount, now)
    }

    /// Ends a reservation: `spent` of it stays spent, the rest is headroom again. What goes beyond it is overrun: if there is
    /// any, says how much the account has of it by now.
    pub(crate) fn settle(&self, reserved: Amount, spent: Amount) -> Option<Amount> {
        let (within, beyond) = (spent.min(reserved), spent.saturating_sub(reserved));
        let overrun = (!beyond.is_zero()).then(|| self.add_overrun(beyond));
        self.used.fetch_add(within.get(), Ordering::AcqRel);
        self.in_flight.fetch_sub(reserved.get(), Ordering::AcqRel);
        self.refund(reserved.saturating_sub(within));
        overrun
    }

    /// A reservation under way turns out to need so much less.
    pub(crate) fn shrink(&self, by: Amount) {
        self.in_flight.fetch_sub(by.get(), Ordering::AcqRel);
        self.refund(by);
    }

    fn refund(&self, refund: Amount) {
        let open = |headroom: u64| (headroom & RECALLED == 0).then(|| headroom.saturating_add(refund.get()));
        if refund.is_zero() || self.headroom.fetch_update(Ordering::AcqRel, Ordering::Acquire, open).is_ok() {
            return;
        }
        let mut balances = self.balances.lock();
        if balances.recall.is_some() {
            balances.returned = balances.returned.saturating_add(refund);
            balances.watermark = balances.watermark.saturating_sub(refund);
        } else {
            // It was opened in between, and cannot be closed while the book is held.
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
            && self.headroom.fetch_update(Ordering::AcqRel, Ordering::Acquire, taken).is_ok();
        if is_taken {
            self.in_flight.fetch_add(amount.get(), Ordering::AcqRel);
        }
        is_taken
    }

    /// Whether the flusher should be called: the headroom is low, and nobody has called it yet.
    pub(crate) fn claim_flush(&self) -> bool {
        let is_low = self.headroom.load(Ordering::Relaxed) <= self.low_mark.load(Ordering::Relaxed);
        is_low
            && !self.is_flush_claimed.load(Ordering::Relaxed)
            && !self.is_flush_claimed.swap(true, Ordering::AcqRel)
    }

    /// The flusher has come: the next low headroom calls it anew.
    pub(crate) fn clear_flush_claim(&self) {
        self.is_flush_claimed.store(false, Ordering::Release);
    }

    /// Whether the syncer should be called: the account was quiet until now.
    pub(crate) fn activate(&self) -> bool {
        !self.is_active.load(Ordering::Relaxed) && !self.is_active.swap(true, Ordering::AcqRel)
    }

    /// The syncer looks away. A reservation from now on wakes the account again.
    pub(crate) fn deactivate(&self) {
        self.is_active.store(false, Ordering::Release);
    }

    pub(crate) fn set_waiting(&self, count: u32) {
        self.waiting.store(count, Ordering::Release);
    }

    // The slow path: one caller at a time, the treasurer.

    /// Takes note of what the ledger shows, unless something newer was seen. `waits` tells whether a request
    /// waits here.
    pub(crate) fn follow(&self, view: &View, waits: &dyn Fn(PlaceId) -> bool, now: MonoTime) -> ViewChange {
        let mut balances = self.balances.lock();
        if view.version < balances.version {
            return ViewChange::SameMode;
        }
        balances.version = view.version;
        let gained = view.granted.saturating_sub(balances.granted);
        if !gained.is_zero() {
            balances.granted = view.granted;
            balances.grant_sizer.took(now, gained);
        }
        let before = balances.recall.as_ref().map(|recall| recall.round_view.since);
        match view.central {
            None => self.end_recall(&mut balances),
            Some(round_view) => {
                let mut recall = balances.recall.take().unwrap_or_else(|| self.begin_recall(round_view));
                if recall.round_view.since != round_view.since {
                    // What was granted by name in another spell became part of a grant in between.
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

    /// From now on nothing is reserved from headroom. What there was of it is free.
    fn begin_recall(&self, round_view: Spell) -> Recall {
        let room = self.headroom.swap(RECALLED, Ordering::AcqRel);
        Recall { round_view, room: Amount::new(room), designated: BTreeMap::new() }
    }

    fn end_recall(&self, balances: &mut Balances) {
        if let Some(recall) = balances.recall.take() {
            self.headroom.store(recall.room.get(), Ordering::Release);
        }
    }

    /// Until when the grant is good on this node's own clock.
    pub(crate) fn set_valid_until(&self, until: MonoTime) {
        self.valid_until.store(until.micros(), Ordering::Release);
    }

    pub(crate) fn has_ended_at(&self, now: MonoTime) -> bool {
        now.micros() >= self.valid_until.load(Ordering::Acquire)
    }

    /// Whether the grant ends so soon. One that is good for ever does not.
    pub(crate) fn ends_within(&self, span: Duration, now: MonoTime) -> bool {
        let until = MonoTime::from_micros(self.valid_until.load(Ordering::Acquire));
        until.since(now) <= span
    }

    /// Whether nobody has come for long, so that what is free is given back and no more is asked for.
    pub(crate) fn is_idle_at(&self, now: MonoTime) -> bool {
        let touched = MonoTime::from_micros(self.touched.load(Ordering::Relaxed));
        self.in_flight().is_zero() && now.since(touched) >= IDLE
    }

    /// Reserves for a request whose turn it is: the most it takes from the headroom, or what was granted to it by name.
    /// Says how much.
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

    /// The window is over: nobody waits here any more, and what is free goes back.
    pub(crate) fn end(&self) {
        if let Some(recall) = &mut self.balances.lock().recall {
            recall.designated.clear();
        }
        self.give_back();
    }

    /// A request waits no longer. What was granted to it goes back.
    pub(crate) fn release_designated(&self, id: PlaceId) {
        let mut balances = self.balances.lock();
        if balances.recall.as_mut().and_then(|recall| recall.designated.remove(&id)).is_some() {
            balances.return_unused();
        }
    }

    /// Whether the ledger has granted a request here what it needs, so that it waits for the journal alone while the grant lasts.
    pub(crate) fn is_designated(&self, id: PlaceId) -> bool {
        self.designated(id).is_some()
    }

    /// What the ledger has granted a request here by name.
    pub(crate) fn designated(&self, id: PlaceId) -> Option<Amount> {
        self.balances.lock().recall.as_ref()?.designated.get(&id).copied()
    }

    /// Gives back everything that is free, and says how much. It can be spent here no more.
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

    /// What would be welcome beyond a need, for the time that is to come, as a target for everything granted so far.
    pub(crate) fn grant_target(&self, waiting: Amount, now: MonoTime) -> Amount {
        let balances = self.balances.lock();
        let gone = balances.granted.saturating_sub(self.free_in(&balances));
        let extra = balances.grant_sizer.next(now, self.requests(GRANT_REQUESTS_MIN));
        gone.saturating_add(waiting).saturating_add(extra)
    }

    /// What would be welcome of the next window: as much as the latest grant of this one.
    pub(crate) fn next_window_target(&self) -> Amount {
        self.balances.lock().grant_sizer.size().max(self.requests(GRANT_REQUESTS_MIN))
    }

    /// Whether so little is left of the grant that more should be asked for ahead of need.
    pub(crate) fn is_low(&self) -> bool {
        let balances = self.balances.lock();
        balances.recall.is_none()
            && self.free_in(&balances) < balances.grant_sizer.size().split(LOW_WATER_PARTS)
    }

    /// Whether all that was granted is spent or given back, so that nothing can change any more. A reservation that
    /// was taken from the headroom and does not show in flight yet keeps it from being so.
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
        balances.reported = statement;
        balances.acknowledged = statement.heard.or(balances.acknowledged);
    }

    /// Until when a grant of this span is good, if the request for it was sent at `sent`.
    pub(crate) fn end_of(valid_for: Span, sent: MonoTime) -> MonoTime {
        if valid_for == Span::FOREVER { MonoTime::NEVER } else { sent.plus(valid_for) }
    }

    fn requests(&self, count: u64) -> Amount {
        Amount::new(self.request.load(Ordering::Relaxed)).saturating_mul(count).max(Amount::new(1))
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
    /// Granted and not given back.
    fn kept(&self) -> Amount {
        self.granted.saturating_sub(self.returned)
    }

    /// The answer to the round that waits for one. True at every instant: in a closed account nothing is ever free.
    fn recall_ack(&self) -> Option<Heard> {
        let round_view =
            self.recall.as_ref().map(|recall| recall.round_view).filter(|round_view| round_view.is_asked)?;
        Some(Heard { round: round_view.round, granted: self.granted })
    }

    /// In a closed account: gives back what is not meant for a request, and says how much. What lies below the watermark
    /// already is kept first.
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
