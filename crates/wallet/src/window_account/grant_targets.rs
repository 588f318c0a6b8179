//! Decides how much unused grant an account asks for and keeps.

use super::{Account, Balances, GRANT_REQUESTS_MIN};
use crate::demand_meter::{DemandMeter, Sample};
use crate::grant_policy::GrantPolicy;
use quorate_domain::{Amount, MonoTime};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// An account without a policy prefetches when less than its latest grant divided by this is left.
const LOW_WATER_PARTS: u64 = 4;
/// Demand is remembered for one to two of these.
const INTERVAL: Duration = Duration::from_millis(500);
/// The same for a standing reserve, which must not shrink between two bursts.
const RESERVE_INTERVAL: Duration = Duration::from_secs(15);
/// The number of requests that a standing reserve covers beyond the observed spending.
const RESERVE_REQUESTS: u64 = 8;

/// The unused amount that an account should hold.
#[derive(Clone, Copy, Debug, Default)]
struct Spare {
    /// The amount below which it asks for more.
    low: Amount,
    /// The amount that it then asks for.
    target: Amount,
    /// The amount above which it returns all but the target.
    high: Amount,
}

impl Account {
    /// Returns the total to request: the part of the grants that is no longer free, the `waiting` amount, and
    /// a slice for later requests.
    pub(crate) fn grant_target(&self, waiting: Amount, now: MonoTime) -> Amount {
        let mut balances = self.balances.lock();
        let gone = balances.granted.saturating_sub(self.free_in(&balances));
        let extra = match self.spare(&mut balances, waiting, now) {
            Some(spare) => spare.target,
            None => balances.grant_sizer.next(now, self.requests(GRANT_REQUESTS_MIN)),
        };
        gone.saturating_add(waiting).saturating_add(extra)
    }

    /// Returns the amount to request for the next window: the standing reserve, or else the size of the latest
    /// grant, but at least the minimum.
    pub(crate) fn next_window_target(&self, now: MonoTime) -> Amount {
        let mut balances = self.balances.lock();
        match self.spare(&mut balances, Amount::ZERO, now) {
            Some(spare) => spare.target,
            None => balances.grant_sizer.size().max(self.requests(GRANT_REQUESTS_MIN)),
        }
    }

    /// Returns whether so little of the grant is left that more should be prefetched.
    pub(crate) fn is_low(&self, now: MonoTime) -> bool {
        let mut balances = self.balances.lock();
        let low = match self.spare(&mut balances, Amount::ZERO, now) {
            Some(spare) => spare.low,
            None => balances.grant_sizer.size().split(LOW_WATER_PARTS),
        };
        balances.recall.is_none() && self.free_in(&balances) < low
    }

    /// Sets the policy, and keeps the demand measured so far.
    pub(crate) fn set_policy(&self, policy: Option<GrantPolicy>) {
        let mut balances = self.balances.lock();
        let meter = balances.demand.as_ref().map_or_else(DemandMeter::default, |demand| demand.1);
        balances.demand = policy.map(|policy| Box::new((policy, meter)));
        self.has_reserve.store(policy.is_some_and(|it| it.reserve.is_some()), Ordering::Relaxed);
    }

    pub(crate) fn policy(&self) -> Option<GrantPolicy> {
        self.balances.lock().demand.as_ref().map(|demand| demand.0)
    }

    pub(crate) fn has_reserve(&self) -> bool {
        self.has_reserve.load(Ordering::Relaxed)
    }

    /// Returns whether a grant of a rate limit should be renewed before it lapses.
    pub(crate) fn needs_renewal(&self, now: MonoTime) -> bool {
        let Some(period) = self.policy().and_then(|policy| policy.period) else { return false };
        let is_in_use = now.since(self.touched()) < period / 2 && !self.free().is_zero();
        is_in_use && self.ends_within(period / 4, now)
    }

    /// Returns the part of the grant that demand no longer justifies to the ledger with the next report.
    pub(crate) fn give_back_surplus(&self, now: MonoTime) {
        let mut balances = self.balances.lock();
        let Some(spare) = self.spare(&mut balances, Amount::ZERO, now) else { return };
        let free = self.free_in(&balances);
        if balances.recall.is_some() || free <= spare.high {
            return;
        }
        let surplus = free.saturating_sub(spare.target);
        let unmarked = balances.kept().saturating_sub(balances.watermark).min(surplus);
        let rest = surplus.saturating_sub(unmarked).get();
        // Requests may have taken some of the headroom meanwhile.
        let lower = |headroom: u64| Some(headroom.saturating_sub(rest));
        let (Ok(before) | Err(before)) = self.headroom.try_update(Ordering::AcqRel, Ordering::Acquire, lower);
        let marked = Amount::new(before.min(rest));
        balances.watermark = balances.watermark.saturating_sub(marked);
        balances.returned = balances.returned.saturating_add(unmarked).saturating_add(marked);
    }

    /// Samples the demand, and returns what to hold beyond the running and the `waiting` requests. Returns
    /// `None` if the account has no policy.
    fn spare(&self, balances: &mut Balances, waiting: Amount, now: MonoTime) -> Option<Spare> {
        let (policy, meter) = balances.demand.as_deref_mut()?;
        let needed = self.in_flight().saturating_add(waiting);
        let used = Amount::new(self.used.load(Ordering::Acquire));
        let interval = if policy.reserve.is_some() { RESERVE_INTERVAL } else { INTERVAL };
        meter.observe(Sample { at: now, used, needed, touched: self.touched() }, interval);
        let for_bursts = meter.peak().saturating_add(meter.peak().split(2)).saturating_sub(needed);
        let for_rate = meter.spending_in(policy.horizon);
        if let Some(bounds) = policy.reserve {
            // The reserve must last for its span even just before it is topped up.
            let least = for_bursts.max(self.requests(RESERVE_REQUESTS)).saturating_add(for_rate);
            let target = least.saturating_add(least.split(4)).clamp(bounds.floor, bounds.cap);
            let high = target.saturating_mul(2).min(bounds.cap);
            return Some(Spare { low: target.saturating_sub(target.split(5)), target, high });
        }
        if meter.is_idle() {
            return Some(Spare::default());
        }
        let (one, slack) = (self.requests(1), self.requests(GRANT_REQUESTS_MIN).min(policy.slack));
        let target = for_bursts.max(slack).max(one).saturating_add(for_rate);
        Some(Spare { low: target.split(2).max(one), target, high: target.saturating_mul(2) })
    }
}
