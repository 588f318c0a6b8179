//! Raises an account's watermark: first in the journal, and only then in memory (I2).

use super::{Account, WATERMARK_REQUESTS_MIN};
use quorate_domain::{Amount, MonoTime, SessionId};
use quorate_ledger::Mark;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A line of the journal about one account: to be written, or written.
#[derive(Clone, Debug)]
pub struct WatermarkWrite {
    /// The account.
    pub account: Arc<Account>,
    /// No more than this will be spent before the next line.
    pub spent_bound: Amount,
    /// Settled by now.
    pub settled: Amount,
    /// Billed beyond what was reserved by now.
    pub overrun: Amount,
}

impl WatermarkWrite {
    pub(crate) fn written(&self, session: SessionId) -> Mark {
        let &Self { ref account, spent_bound, settled, overrun } = self;
        let (budget, window) = (account.budget(), account.window().id);
        Mark { session, budget, window, spent_bound, settled, overrun }
    }
}

impl Account {
    /// The watermark to write to the journal before more can be spent, if more is wanted: for `waiting` requests' sum
    /// and a slice beyond. `None` if there is headroom enough, or nothing left to raise it by.
    pub(crate) fn wanted_watermark(&self, waiting: Amount, now: MonoTime) -> Option<Amount> {
        let balances = self.balances.lock();
        if let Some(recall) = &balances.recall {
            let missing = recall.designated().saturating_sub(recall.room);
            return (!missing.is_zero())
                .then(|| balances.watermark.saturating_add(missing).min(balances.kept()));
        }
        let slice = balances.watermark_sizer.next(now, self.requests(WATERMARK_REQUESTS_MIN));
        let headroom = Amount::new(self.headroom.load(Ordering::Acquire));
        if waiting.is_zero() && headroom >= slice.split(2) {
            return None;
        }
        let wanted = waiting.saturating_add(slice).saturating_sub(headroom);
        let target = balances.watermark.saturating_add(wanted).min(balances.kept());
        (target > balances.watermark).then_some(target)
    }

    /// Whether a request waits for the journal alone.
    pub(crate) fn awaits_watermark(&self) -> bool {
        let balances = self.balances.lock();
        balances.recall.as_ref().is_some_and(|recall| recall.designated() > recall.room)
    }

    /// Whether the journal should be written although no more can be spent: it holds a bound that a return has made
    /// much too high, or less overrun than there is.
    pub(crate) fn wants_mark(&self) -> bool {
        let balances = self.balances.lock();
        balances.durable > balances.watermark || balances.durable_overrun < self.overrun()
    }

    /// The watermark as it is, to be written when there is none to raise it to.
    pub(crate) fn watermark(&self) -> Amount {
        self.balances.lock().watermark
    }

    /// A line for the journal. None once the session is over: what the journal holds of it then is told when the next one is opened,
    /// and what it does not hold is told in another way.
    pub(crate) fn mark(self: &Arc<Self>, spent_bound: Amount) -> Option<WatermarkWrite> {
        let mut balances = self.balances.lock();
        if self.shared.is_fenced() {
            return None;
        }
        let settled = Amount::new(self.used.load(Ordering::Acquire));
        let overrun = self.overrun();
        balances.marked_overrun = overrun;
        Some(WatermarkWrite { account: Arc::clone(self), spent_bound, settled, overrun })
    }

    /// The journal holds `written` now: the headroom grows up to it, as far as the grant still reaches.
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
            balances.watermark_sizer.took(now, raised);
            self.low_mark.store(raised.split(2).get(), Ordering::Relaxed);
            self.headroom.fetch_add(raised.get(), Ordering::AcqRel);
        }
    }
}
