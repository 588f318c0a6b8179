//! Plans in which rate limits reserve estimates. The estimates are random, so many requests exceed theirs.

use crate::plans::plan_format::{BudgetPlan, KindPlan, Plan, RequestPlan, in_unit};
use quorate_domain::Unit;
use quorate_ledger::Reserve;
use rand::{Rng, RngExt};

impl Plan {
    /// Makes all token rate limits reserve estimates, and draws an estimate for each request.
    #[must_use]
    pub(crate) fn with_estimates(mut self, rng: &mut impl Rng) -> Self {
        let pays_debts = |budget: &&mut BudgetPlan| {
            budget.unit == Unit::Tokens && matches!(budget.kind, KindPlan::Bucket(_))
        };
        let buckets = self.budgets.iter_mut().filter(pays_debts);
        buckets.for_each(|bucket| bucket.reserve = Reserve::Estimate);
        // Estimates range either up to the bound, or only up to a quarter of it, which is too low for most
        // requests.
        let is_low = rng.random_bool(0.5);
        for request in &mut self.requests {
            let most = if is_low { request.bound.div_ceil(4) } else { request.bound };
            request.expected = rng.random_range(1..=most);
        }
        self
    }
}

impl BudgetPlan {
    /// Returns the amount that `request` reserves if the budget has enough.
    pub(crate) fn max_reservation(&self, request: &RequestPlan) -> u64 {
        match self.reserve {
            Reserve::Bound => in_unit(self.unit, request.bound),
            Reserve::Estimate => in_unit(self.unit, request.expected.min(request.bound)),
        }
    }

    /// Returns the smallest reservation with which `request` may run.
    pub(crate) fn min_reservation(&self, request: &RequestPlan) -> u64 {
        match self.reserve {
            Reserve::Bound => in_unit(self.unit, request.cut_to.unwrap_or(request.bound)),
            Reserve::Estimate => self.max_reservation(request),
        }
    }
}
