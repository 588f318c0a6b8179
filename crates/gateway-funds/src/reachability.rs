//! Tracks failed ledger calls to decide when the ledger counts as unreachable.

use crate::timeouts::EXCHANGE_LIMIT;
use quorate_domain::MonoTime;
use quorate_lease::Lease;
use std::time::Duration;

/// For so long it is believed that the ledger is out of reach. While there is anything to be said it is tried all the time.
const OUT_OF_REACH_FOR: Duration = Duration::from_secs(10);

/// Whoever notices so much too late that a question has waited long enough has stood still.
pub(crate) const STANDSTILL: Duration = Duration::from_millis(250);

/// Whether the ledger answers.
#[derive(Debug, Default)]
pub(crate) struct Reach {
    /// When it did so last.
    pub(crate) answered: MonoTime,
    /// What was asked since, by a node without a lease.
    pub(crate) in_vain: Option<InVain>,
}

/// The ledger was asked again and again, and did not answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InVain {
    /// When the first question was put. The lease had ended.
    pub(crate) since: MonoTime,
    /// When the last one had waited long enough.
    pub(crate) until: MonoTime,
    pub(crate) questions: u32,
}

impl InVain {
    /// Whether it says anything still: no lease was had since, and it is not long ago.
    pub(crate) fn goes_on(&self, now: MonoTime, lease: &Lease) -> bool {
        !lease.is_fresh(self.since) && now.since(self.until) < OUT_OF_REACH_FOR
    }

    /// Whether it says that nobody can be asked. One question may have been lost by chance.
    pub(crate) fn suffices(&self) -> bool {
        self.questions > 1 && self.until.since(self.since) >= EXCHANGE_LIMIT
    }
}
