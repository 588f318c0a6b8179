//! Earlier public names, kept so that dependent code still compiles.

use crate::{Account, Refusal, SyncMessage, Wallet};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, WindowId};
use quorate_ledger::{Answer, Ledger};

#[doc(hidden)]
pub use crate::JournalBatch as Marks;
#[doc(hidden)]
pub use crate::ReserveError as Withheld;
#[doc(hidden)]
pub use crate::SyncMessage as Speech;
#[doc(hidden)]
pub use crate::WatermarkWrite as Marked;

impl Account {
    /// Forwards to [`Account::is_recalled`].
    #[deprecated(note = "renamed to `is_recalled`")]
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.is_recalled()
    }
}

impl Wallet {
    /// Forwards to [`Wallet::next_sync`].
    #[deprecated(note = "renamed to `next_sync`")]
    #[must_use]
    pub fn speech(&self, ledger: &Ledger, is_due: bool, now: MonoTime) -> Option<SyncMessage> {
        self.next_sync(ledger, is_due, now)
    }

    /// Like [`Wallet::apply_response`], for a wallet that evicts no accounts and so needs no replica.
    ///
    /// # Panics
    /// Direct grants are enabled.
    #[deprecated(note = "use `apply_response`, which also works with direct grants")]
    pub fn apply_sync_response(
        &self,
        message: &SyncMessage,
        answers: &[Answer],
        sent: MonoTime,
        now: MonoTime,
    ) {
        assert!(!self.has_direct_grants(), "I2: an evicted account must be restored from the replica");
        self.apply_response(&Ledger::default(), message, answers, (sent, now));
    }

    /// Forwards to [`Wallet::apply_sync_response`].
    #[deprecated(note = "use `apply_response`, which also works with direct grants")]
    #[expect(deprecated, reason = "an older name of a deprecated method")]
    pub fn heard(&self, message: &SyncMessage, answers: &[Answer], sent: MonoTime, now: MonoTime) {
        self.apply_sync_response(message, answers, sent, now);
    }

    /// Forwards to [`Wallet::sync_failed`].
    #[deprecated(note = "renamed to `sync_failed`")]
    pub fn unheard(&self, message: &SyncMessage) {
        self.sync_failed(message);
    }

    /// Forwards to [`Wallet::reject_queued`].
    #[deprecated(note = "renamed to `reject_queued`")]
    #[must_use]
    pub fn turn_away(
        &self,
        ledger: &Ledger,
        as_of: Option<MonoTime>,
        now: MonoTime,
    ) -> Vec<(PlaceId, Refusal)> {
        self.reject_queued(ledger, as_of, now)
    }

    /// Forwards to [`Wallet::has_queued`].
    #[deprecated(note = "renamed to `has_queued`")]
    #[must_use]
    pub fn has_line(&self) -> bool {
        self.has_queued()
    }

    /// Forwards to [`Wallet::queue_len`].
    #[deprecated(note = "renamed to `queue_len`")]
    #[must_use]
    pub fn line_length(&self) -> usize {
        self.queue_len()
    }

    /// Forwards to [`Wallet::held_by_queue`].
    #[deprecated(note = "renamed to `held_by_queue`")]
    #[must_use]
    pub fn held_in_line(&self) -> Vec<(BudgetId, WindowId, Amount)> {
        self.held_by_queue()
    }

    /// Forwards to [`Wallet::awaited_budget`].
    #[deprecated(note = "renamed to `awaited_budget`")]
    #[must_use]
    pub fn lacks(&self, id: PlaceId) -> Option<BudgetId> {
        self.awaited_budget(id)
    }

    /// Forwards to [`Wallet::scan_at_once`].
    #[deprecated(note = "renamed to `scan_at_once`")]
    pub fn search_at_once(&self) {
        self.scan_at_once();
    }
}
