//! Checks that, in any interval, a rate limit admits at most its capacity plus its refill (I12).
//!
//! Usage beyond reservations may exceed that only as far as the ledger did not know of it when it last
//! granted.

use crate::harness::seed_campaign::Violation;
use quorate_domain::{Amount, BudgetId, LogTime, Refill, SessionId};
use quorate_ledger::{Budget, Ledger};
use std::collections::BTreeMap;

/// A record of the admissions of every rate limit.
#[derive(Debug, Default)]
pub struct RateLimitOracle {
    buckets: BTreeMap<BudgetId, Bucket>,
}

#[derive(Debug, Default)]
struct Bucket {
    /// The highest capacity that the bucket has ever had.
    capacity: u64,
    /// The billed amounts, by the log time of their reservation.
    admitted: BTreeMap<LogTime, Admitted>,
    /// The highest total granted to each session. Restoring a write-off is no new grant: the pool need not cover it.
    granted: BTreeMap<SessionId, Amount>,
    /// The overrun that the ledger knows of now. The next field is the same from before its latest grant.
    known_overrun: u64,
    known_at_last_grant: u64,
    /// Its refill period, once the ledger has removed it.
    removed: Option<Refill>,
}

/// The amounts billed for the reservations that were made at one log time.
#[derive(Debug)]
struct Admitted {
    within: u64,
    beyond: u64,
    /// The amount charged beyond reservations without being billed.
    assumed: u64,
    /// The least overrun that the ledger knew of when it granted these reservations.
    known_overrun: u64,
}

/// The log time of a reservation, and the overrun that the ledger knew of. See [`RateLimitOracle::reserved`].
#[derive(Clone, Copy, Debug, Default)]
pub struct ReservationStamp {
    at: LogTime,
    known_overrun: u64,
}

impl RateLimitOracle {
    /// Updates the record from the ledger. Calling it less often than after each entry weakens the check.
    pub fn observe(&mut self, ledger: &Ledger) {
        for (id, budget) in ledger.budgets().filter(|(_, budget)| is_bucket(budget)) {
            self.buckets.entry(id).or_default().observe(budget);
        }
    }

    /// Keeps checking a rate limit that the ledger is about to remove.
    pub(crate) fn removed(&mut self, id: BudgetId, budget: &Budget) {
        self.buckets.entry(id).and_modify(|bucket| bucket.removed = budget.spec().kind.refill());
    }

    /// Returns whether `budget` is a rate limit.
    #[must_use]
    pub fn is_rate_limit(&self, budget: BudgetId) -> bool {
        self.buckets.contains_key(&budget)
    }

    /// Returns the stamp for a reservation made at `at`. It matters only if `budget` is a rate limit.
    #[must_use]
    pub fn reserved(&self, budget: BudgetId, at: LogTime) -> ReservationStamp {
        let known_overrun = self.buckets.get(&budget).map_or(0, |bucket| bucket.known_at_last_grant);
        ReservationStamp { at, known_overrun }
    }

    /// Records the amounts billed within a reservation and beyond it.
    pub fn billed(&mut self, budget: BudgetId, reserved: ReservationStamp, (within, beyond): (u64, u64)) {
        let Some(bucket) = self.buckets.get_mut(&budget) else { return };
        let admitted = bucket.admitted(reserved);
        admitted.within += within;
        admitted.beyond += beyond;
    }

    /// Records an amount beyond a reservation that the ledger may be charged although no provider billed it.
    /// A node that does not learn a request's usage charges its whole bound.
    pub fn assumed(&mut self, budget: BudgetId, reserved: ReservationStamp, amount: u64) {
        if let Some(bucket) = self.buckets.get_mut(&budget) {
            bucket.admitted(reserved).assumed += amount;
        }
    }

    /// Checks I12 at the end of a run.
    ///
    /// # Errors
    /// The violation, if a rate limit admitted too much.
    pub fn check(&self, ledger: &Ledger) -> Result<(), Violation> {
        self.buckets.iter().try_for_each(|(id, bucket)| {
            let refill = ledger.budget(*id).and_then(|budget| budget.spec().kind.refill()).or(bucket.removed);
            refill.map_or(Ok(()), |refill| bucket.check(*id, refill.span().millis()))
        })
    }
}

impl Bucket {
    /// Returns the record for the reservation's log time.
    fn admitted(&mut self, reserved: ReservationStamp) -> &mut Admitted {
        let empty = Admitted { within: 0, beyond: 0, assumed: 0, known_overrun: reserved.known_overrun };
        let admitted = self.admitted.entry(reserved.at).or_insert(empty);
        admitted.known_overrun = admitted.known_overrun.min(reserved.known_overrun);
        admitted
    }

    fn observe(&mut self, budget: &Budget) {
        self.capacity = self.capacity.max(budget.spec().limit.get());
        let mut is_granted = false;
        for (session, holding) in budget.current().holdings() {
            let highest = self.granted.entry(session).or_default();
            is_granted |= holding.granted > *highest;
            *highest = holding.granted.max(*highest);
        }
        if is_granted {
            // The overrun that this entry reports may have been applied after its grant.
            self.known_at_last_grant = self.known_overrun;
        }
        self.known_overrun = budget.current().overrun().get();
    }

    /// Checks all intervals in one pass. The level of a leaky bucket that drains at the refill rate equals
    /// the largest excess over all intervals that end at that time.
    fn check(&self, id: BudgetId, refill_ms: u64) -> Result<(), Violation> {
        let scaled = |amount: u64| u128::from(amount) * u128::from(refill_ms);
        let (mut reserved, mut used, mut beyond) = (0_u128, 0_u128, 0_u64);
        let mut before = LogTime::default();
        for (at, admitted) in &self.admitted {
            let leaked = u128::from(at.since(before).millis()) * u128::from(self.capacity);
            before = *at;
            beyond += admitted.beyond + admitted.assumed;
            reserved = reserved.saturating_sub(leaked) + scaled(admitted.within);
            used = used.saturating_sub(leaked) + scaled(admitted.within + admitted.beyond);
            let unknown_overrun = beyond.saturating_sub(admitted.known_overrun);
            let most = [(reserved, self.capacity), (used, self.capacity + unknown_overrun)];
            if let Some((level, most)) = most.into_iter().find(|(level, most)| *level > scaled(*most)) {
                let excess = level / u128::from(refill_ms);
                let what =
                    format!("bucket {id}, at {at}: {excess} admitted above the refill, of at most {most}");
                return Err(Violation { id: "I12".to_owned(), what });
            }
        }
        Ok(())
    }
}

fn is_bucket(budget: &Budget) -> bool {
    budget.spec().kind.refill().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a bucket of 10 per second. Each tuple holds the time, the amounts billed within and beyond
    /// reservations, and the overrun that the ledger knew of.
    fn passes(admitted: &[(u64, u64, u64, u64)]) -> bool {
        let mut bucket = Bucket { capacity: 10, ..Bucket::default() };
        for (at_ms, within, beyond, known_overrun) in admitted.iter().copied() {
            let admitted =
                bucket.admitted(ReservationStamp { at: LogTime::from_millis(at_ms), known_overrun });
            admitted.within += within;
            admitted.beyond += beyond;
        }
        bucket.check(BudgetId::new(1), 1_000).is_ok()
    }

    #[test]
    fn only_overrun_unknown_at_grant_time_may_exceed_the_rate() {
        assert!(passes(&[(5_000, 10, 3, 0)]));
        assert!(passes(&[(5_000, 5, 3, 0), (5_100, 5, 0, 0)]));
        assert!(
            !passes(&[(5_000, 5, 3, 0), (5_100, 5, 0, 3)]),
            "the ledger knew of the overrun, but granted as much as before"
        );
    }

    #[test]
    fn an_assumed_charge_counts_as_overrun_although_it_was_never_billed() {
        let mut bucket = Bucket { capacity: 10, ..Bucket::default() };
        let reserved = |known_overrun| ReservationStamp {
            at: LogTime::from_millis(5_000 + known_overrun),
            known_overrun,
        };
        bucket.admitted(reserved(0)).assumed += 4;
        bucket.admitted(reserved(4)).within += 10;
        bucket.admitted(reserved(4)).beyond += 2;
        assert!(bucket.check(BudgetId::new(1), 1_000).is_ok());
    }
}
