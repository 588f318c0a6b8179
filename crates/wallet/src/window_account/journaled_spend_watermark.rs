//! Raises an account's watermark: first in the journal, and only then in memory (I2).

use super::{Account, WATERMARK_REQUESTS_MIN};
use quorate_domain::{Amount, MonoTime, SessionId};
use quorate_ledger::Watermark;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The most usual requests that count towards the size of a step, unless steps have grown beyond that.
const STEP_REQUESTS_MAX: u64 = 32;

/// One account's record in a journal write.
#[derive(Clone, Debug)]
pub struct WatermarkWrite {
    /// The account.
    pub account: Arc<Account>,
    /// The watermark: the most that will be spent before the next record.
    pub spent_bound: Amount,
    /// The amount settled so far.
    pub settled: Amount,
    /// The amount billed above reservations so far.
    pub overrun: Amount,
}

impl WatermarkWrite {
    pub(crate) fn written(&self, session: SessionId) -> Watermark {
        let &Self { ref account, spent_bound, settled, overrun } = self;
        let (budget, window) = (account.budget(), account.window().id);
        Watermark { session, budget, window, spent_bound, settled, overrun }
    }
}

impl Account {
    /// Returns a higher watermark to journal, which covers the `waiting` amount and one further step. Returns
    /// `None` if the headroom suffices or the grant allows no raise.
    pub(crate) fn wanted_watermark(&self, waiting: Amount, now: MonoTime) -> Option<Amount> {
        let balances = self.balances.lock();
        if let Some(recall) = &balances.recall {
            let missing = recall.designated().saturating_sub(recall.room);
            return (!missing.is_zero())
                .then(|| balances.watermark.saturating_add(missing).min(balances.kept()));
        }
        let slice = balances.watermark_sizer.next(now, self.requests(WATERMARK_REQUESTS_MIN));
        let headroom = Amount::new(self.headroom.load(Ordering::Acquire));
        // A slice is one unit until the first request, so an untouched reserve gets no watermark (G4).
        if waiting.is_zero() && headroom >= slice.split(2) {
            return None;
        }
        let wanted = waiting.saturating_add(slice).saturating_sub(headroom);
        let target = balances.watermark.saturating_add(wanted).min(balances.kept());
        (target > balances.watermark).then_some(target)
    }

    /// Returns whether a designated grant is waiting for a higher watermark.
    pub(crate) fn awaits_watermark(&self) -> bool {
        let balances = self.balances.lock();
        balances.recall.as_ref().is_some_and(|recall| recall.designated() > recall.room)
    }

    /// Returns whether the journal needs a write even without a raise. It does if a return has left its
    /// watermark too high, or if it lacks some overrun.
    pub(crate) fn wants_mark(&self) -> bool {
        let balances = self.balances.lock();
        balances.durable > balances.watermark || balances.durable_overrun < self.overrun()
    }

    /// Takes the refund of a large request off the watermark instead of adding it to the headroom, where a
    /// crash would waste it (G4). Returns `false` during a recall, which returns refunds anyway.
    #[cold]
    pub(super) fn lower_watermark(&self, refund: Amount) -> bool {
        let mut balances = self.balances.lock();
        let is_local = balances.recall.is_none();
        if is_local {
            balances.watermark = balances.watermark.saturating_sub(refund);
        }
        is_local
    }

    /// Returns the current watermark, for a write that does not raise it.
    pub(crate) fn watermark(&self) -> Amount {
        self.balances.lock().watermark
    }

    /// Returns a watermark to journal, or `None` once the session is fenced. The next session sends the
    /// ledger the journal's existing content, and any later overrun counts as overspend.
    pub(crate) fn mark(self: &Arc<Self>, spent_bound: Amount) -> Option<WatermarkWrite> {
        let mut balances = self.balances.lock();
        if self.shared.is_fenced() {
            return None;
        }
        let settled = Amount::new(self.used.load(Ordering::Acquire));
        let overrun = self.overrun();
        balances.marked_overrun = overrun;
        balances.is_in_journal = true;
        Some(WatermarkWrite { account: Arc::clone(self), spent_bound, settled, overrun })
    }

    /// Records that `written` is on disk. Only now does the headroom grow, up to the new watermark and within
    /// the unreturned grant (I2).
    pub(crate) fn journalled(&self, written: &WatermarkWrite, now: MonoTime) {
        let mut balances = self.balances.lock();
        balances.durable = written.spent_bound;
        balances.durable_overrun = written.overrun;
        let watermark = written.spent_bound.min(balances.kept());
        let raised = watermark.saturating_sub(balances.watermark);
        if raised.is_zero() {
            return;
        }
        balances.watermark = watermark;
        if let Some(recall) = &mut balances.recall {
            recall.room = recall.room.saturating_add(raised);
            balances.return_unused();
        } else {
            balances.watermark_sizer.took_usual(now, raised, self.usual.cap(raised, STEP_REQUESTS_MAX));
            self.low_mark.store(balances.watermark_sizer.size().split(2).get(), Ordering::Relaxed);
            self.headroom.fetch_add(raised.get(), Ordering::AcqRel);
        }
    }
}
