//! Queues requests for grants, and keeps them waiting through a short outage.

use crate::Funds;
use crate::wake_queued_requests::QueuedRequest;
use quorate_domain::{Amount, BudgetId, MonoTime, Span, Tokens, Unit};
use quorate_ledger::Reserve;
use quorate_wallet::{Cause, Charge, Cost, Need, Refusal, Reservation, ReserveError};
use std::time::Duration;

/// The time for a journal write that even a request without any wait allows.
const JOURNAL_TIMEOUT: Duration = Duration::from_secs(3);

impl Funds {
    /// Reserves `need`, queueing for grants if necessary.
    ///
    /// Waits for up to `wait_timeout`, plus the short time needed to serve the request or to reject it with
    /// proof (G2). Takes the maximum of `need`. If that cannot be obtained, takes what is available, but no
    /// less than the minimum.
    ///
    /// # Errors
    /// [`Refusal`] says whether a budget is spent, held by other requests or too small for this one, or
    /// whether the ledger is unavailable.
    pub async fn reserve(
        &self,
        budgets: &[Charge],
        need: &Need,
        wait_timeout: Duration,
    ) -> Result<Reservation, Refusal> {
        self.reserve_once(budgets, need, wait_timeout, MonoTime::default()).await
    }

    /// Reserves exactly `amount` of one budget, in that budget's unit, for a batch of requests.
    ///
    /// The caller must charge the reservation in full, cancel it or open a job with it. It must not settle it
    /// with a [`Cost`].
    ///
    /// # Errors
    /// The same as [`Funds::reserve`].
    pub async fn reserve_amount(
        &self,
        budget: BudgetId,
        amount: Amount,
        wait_timeout: Duration,
    ) -> Result<Reservation, Refusal> {
        // Accounts hold unitless amounts. A charge's unit only selects which field of the cost is read.
        let charge = Charge { budget, unit: Unit::Tokens, reserve: Reserve::Bound };
        let cost = Cost { tokens: Tokens::new(amount.get()), ..Cost::NOTHING };
        self.reserve(&[charge], &cost.into(), wait_timeout).await
    }

    /// Works like [`Funds::reserve`], but waits until `outage_deadline` for the ledger, the journal and a new
    /// session. `wait_timeout` starts again after a stall, during which no other node could return anything.
    ///
    /// # Errors
    /// The same as [`Funds::reserve`].
    pub async fn reserve_through_outage(
        &self,
        budgets: &[Charge],
        need: &Need,
        wait_timeout: Duration,
        outage_deadline: MonoTime,
    ) -> Result<Reservation, Refusal> {
        let shared = &self.shared;
        // The wallet applies the timeout at each budget, and has none for the journal.
        let at_each = wait_timeout.saturating_mul(u32::try_from(budgets.len()).unwrap_or(u32::MAX));
        loop {
            let started = shared.clock.mono();
            let limit = outage_deadline.since(started).max(at_each.saturating_add(JOURNAL_TIMEOUT));
            let reserving = self.reserve_once(budgets, need, wait_timeout, outage_deadline);
            let result = tokio::time::timeout(limit, reserving).await.unwrap_or(Err(Refusal::Unavailable));
            let now = shared.clock.mono();
            match result {
                Err(Refusal::Denied { cause: Cause::Held, .. })
                    if now < outage_deadline && shared.outage.has_stalled(started, now) => {}
                Err(Refusal::Unavailable)
                    if now < outage_deadline && self.wallet().is_some_and(|wallet| wallet.is_fenced()) =>
                {
                    shared.outage.next_check().await;
                }
                result => return result,
            }
        }
    }

    /// Returns how long this node has been running without a lease or a working log.
    #[must_use]
    pub fn outage(&self) -> Duration {
        self.shared.outage.length(self.shared.replica.lease().working_log_end(), self.shared.clock.mono())
    }

    /// Resolves when a request that waits for the end of an outage should check again.
    pub async fn next_outage_check(&self) {
        self.shared.outage.next_check().await;
    }

    async fn reserve_once(
        &self,
        budgets: &[Charge],
        need: &Need,
        wait_timeout: Duration,
        outage_deadline: MonoTime,
    ) -> Result<Reservation, Refusal> {
        match self.try_reserve(budgets, need) {
            Ok(reservation) => return Ok(reservation),
            Err(ReserveError::Fenced) => return Err(Refusal::Unavailable),
            Err(ReserveError::Short(_)) => {}
        }
        let shared = &self.shared;
        let wallet = shared.wallet.load_full().ok_or(Refusal::Unavailable)?;
        let now = shared.clock.mono();
        let request =
            QueuedRequest { budgets, need, now, deadline: now.plus(Span::of(wait_timeout)), outage_deadline };
        let waiter = shared
            .waiters
            .queue(&wallet, &request, &shared.wake_journal_writer)
            .ok_or(Refusal::Unavailable)?;
        shared.request_queued.notify_waiters();
        shared.wake_journal_writer.notify_one();
        shared.wake_ledger_sync.notify_one();
        waiter.wait().await
    }
}
