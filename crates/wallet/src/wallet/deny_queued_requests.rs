//! Decides which queued requests to reject.
//!
//! A denial needs proof that, at some instant while the request waited, less than its need was unreserved in
//! the whole cluster (G2). A request that is neither served nor denied in time is rejected as unavailable
//! (L2).

use crate::request_queue::QueuedRequest;
use crate::{Cause, Refusal, Wallet};
use quorate_domain::{Amount, MonoTime, PlaceId};
use quorate_ledger::{Availability, Budget, Ledger, QueuePosition};
use std::time::Duration;

/// The time after its last call for which a request waits for proof, before it is rejected as unavailable.
const PROOF_TIMEOUT: Duration = Duration::from_millis(500);
/// The time after a last call for which holders may delay a recall round, before their grants count as
/// doubtful.
const DOUBT_AFTER: Duration = Duration::from_millis(250);

/// The decision about a queued request.
enum Verdict {
    Wait,
    /// The request looks unservable, but this replica may be behind.
    NeedsBarrier,
    Reject(Refusal),
}

impl Wallet {
    /// Returns the queued requests to reject. The caller removes them with [`Wallet::leave`].
    ///
    /// If `as_of` is given, the replica contains everything that was committed before that instant.
    #[must_use]
    pub fn reject_queued(
        &self,
        ledger: &Ledger,
        as_of: Option<MonoTime>,
        now: MonoTime,
    ) -> Vec<(PlaceId, Refusal)> {
        let queue = self.queue.lock();
        let verdict = |queued: (&QueuedRequest, Amount)| match self.verdict(queued, ledger, as_of, now) {
            Verdict::Reject(refusal) => Some((queued.0.id, refusal)),
            Verdict::Wait | Verdict::NeedsBarrier => None,
        };
        queue.in_order(is_servable(ledger, now)).filter_map(verdict).collect()
    }

    /// Returns whether a denial is waiting for a read barrier to confirm that the replica is up to date.
    #[must_use]
    pub fn needs_barrier(&self, ledger: &Ledger, now: MonoTime) -> bool {
        let queue = self.queue.lock();
        let needs_check = |queued: (&QueuedRequest, Amount)| {
            matches!(self.verdict(queued, ledger, None, now), Verdict::NeedsBarrier)
        };
        queue.in_order(is_servable(ledger, now)).any(needs_check)
    }

    /// Returns the earliest deadline in the queue.
    #[must_use]
    pub fn next_deadline(&self) -> Option<MonoTime> {
        self.queue.lock().requests.iter().map(|request| request.deadline).min()
    }

    fn position(&self, request: &QueuedRequest) -> Option<QueuePosition> {
        let (window, proves_from) = request.proves_from?;
        Some(QueuePosition { window, proves_from, session: self.session(), id: request.id })
    }

    fn verdict(
        &self,
        (request, ahead): (&QueuedRequest, Amount),
        ledger: &Ledger,
        as_of: Option<MonoTime>,
        now: MonoTime,
    ) -> Verdict {
        let Some(charge) = request.waits_at() else { return Verdict::Wait };
        let (budget, need) = (charge.budget, request.least());
        if let Some(account) = self.account(budget).filter(|account| account.is_designated(request.id)) {
            // The grant may lapse before the request is served, and the ledger may be unreachable for a
            // renewal (L2).
            return if account.has_ended_at(now) { out_of_time(request, now) } else { Verdict::Wait };
        }
        let prospect =
            ledger.availability(budget, need, request.wait_limit(ahead, now), self.position(request));
        let Some((prospect, shortage)) = prospect else { return out_of_time(request, now) };
        let known_from = known_from(request, prospect, ledger.budget(budget));
        let is_known = as_of.is_some_and(|as_of| known_from.is_some_and(|from| from <= as_of));
        let denied =
            |cause, doubtful| Verdict::Reject(Refusal::Denied { budget, need, shortage, cause, doubtful });
        match prospect {
            Availability::TooBig if is_known => denied(Cause::TooBig, Amount::ZERO),
            Availability::Spent if is_known => denied(Cause::Spent, Amount::ZERO),
            Availability::InDoubt if is_known => denied(Cause::InDoubt, shortage.in_doubt),
            Availability::TooBig | Availability::Spent | Availability::InDoubt
                if known_from.is_some() && !is_out_of_time(request, now) =>
            {
                Verdict::NeedsBarrier
            }
            Availability::Held { doubtful, lost } if is_time_to_deny(request, doubtful, now) => {
                denied(Cause::Held, doubtful.saturating_add(lost))
            }
            Availability::TooBig
            | Availability::Spent
            | Availability::InDoubt
            | Availability::Held { .. }
            | Availability::Open => out_of_time(request, now),
        }
    }
}

/// Returns a test of whether the replica shows that a request can still get its minimum, after the amount
/// ahead of it.
pub(crate) fn is_servable(ledger: &Ledger, now: MonoTime) -> impl Fn(&QueuedRequest, Amount) -> bool {
    move |request, ahead| request.may_obtain(request.least(), ahead, ledger, now)
}

/// Returns the time from which an up-to-date replica shows an instant after the request's arrival, or `None`
/// if that is not known yet.
///
/// A rate limit refills by log time, which stands still while nothing commits. So it needs a log entry that
/// followed the arrival.
fn known_from(request: &QueuedRequest, prospect: Availability, budget: Option<&Budget>) -> Option<MonoTime> {
    let is_rate_limit = budget.is_some_and(|budget| budget.spec().kind.refill().is_some());
    let uses_log_time = is_rate_limit && prospect != Availability::TooBig;
    if uses_log_time { request.synced_at } else { Some(request.since) }
}

/// Returns whether a last call may be denied now. Doubtful holders first get a moment to acknowledge.
fn is_time_to_deny(request: &QueuedRequest, doubtful: Amount, now: MonoTime) -> bool {
    let called = request.last_call_start();
    now >= called && (doubtful.is_zero() || now.since(called) >= DOUBT_AFTER)
}

fn is_out_of_time(request: &QueuedRequest, now: MonoTime) -> bool {
    let called = request.last_call_start();
    now >= called && now.since(called) >= PROOF_TIMEOUT
}

fn out_of_time(request: &QueuedRequest, now: MonoTime) -> Verdict {
    if is_out_of_time(request, now) { Verdict::Reject(Refusal::Unavailable) } else { Verdict::Wait }
}
