//! Earlier public names, kept so that dependent code still compiles.

use crate::harness::failing_run_report::FailingRun;
use crate::harness::plan_shrinking::Shrinkable;
use crate::oracles::overspend_reported_to_ledger::OverspendOracle;
use crate::oracles::rate_limit_admissions::RateLimitOracle;
use crate::plans::plan_format::Plan;
use quorate_domain::{BudgetId, NodeId};
use quorate_ledger::Ledger;
use serde::Serialize;
use std::error::Error;
use std::path::Path;

#[doc(hidden)]
pub use crate::harness::failing_run_report::CAMPAIGN_SHRINK_LIMIT as SHRINKS_FOR;
#[doc(hidden)]
pub use crate::harness::plan_shrinking::Shrinkable as Listed;
#[doc(hidden)]
pub use crate::oracles::overspend_reported_to_ledger::OverspendOracle as Overspending;
#[doc(hidden)]
pub use crate::oracles::rate_limit_admissions::RateLimitOracle as Rates;
#[doc(hidden)]
pub use crate::oracles::rate_limit_admissions::ReservationStamp as Reserved;
#[doc(hidden)]
pub use crate::plans::plan_format::BudgetOrigin as Making;
#[doc(hidden)]
pub use crate::plans::plan_format::FaultKind as What;
#[doc(hidden)]
pub use crate::protocol_cost::measure_overhead_and_unused_budget::CostMeasurement as Measured;

impl<P: Shrinkable + Serialize> FailingRun<P> {
    /// Forwards to [`FailingRun::save`].
    ///
    /// # Errors
    /// The same as [`FailingRun::save`].
    #[deprecated(note = "renamed to `save`")]
    pub fn keep(&self, folder: &Path) -> Result<String, Box<dyn Error>> {
        self.save(folder)
    }
}

impl Plan {
    /// Forwards to [`Plan::is_fault_free`].
    #[deprecated(note = "renamed to `is_fault_free`")]
    #[must_use]
    pub fn is_calm(&self) -> bool {
        self.is_fault_free()
    }
}

impl RateLimitOracle {
    /// Forwards to [`RateLimitOracle::observe`].
    #[deprecated(note = "renamed to `observe`")]
    pub fn follow(&mut self, ledger: &Ledger) {
        self.observe(ledger);
    }

    /// Forwards to [`RateLimitOracle::is_rate_limit`].
    #[deprecated(note = "renamed to `is_rate_limit`")]
    #[must_use]
    pub fn has(&self, budget: BudgetId) -> bool {
        self.is_rate_limit(budget)
    }
}

impl OverspendOracle {
    /// Forwards to [`OverspendOracle::record_in_flight`].
    #[deprecated(note = "renamed to `record_in_flight`")]
    pub fn foreseen(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.record_in_flight(node, budget, amount);
    }

    /// Forwards to [`OverspendOracle::allow_session_excess`].
    #[deprecated(note = "renamed to `allow_session_excess`")]
    pub fn may_be_told(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.allow_session_excess(node, budget, amount);
    }

    /// Forwards to [`OverspendOracle::allow_unsent`].
    #[deprecated(note = "renamed to `allow_unsent`")]
    pub fn may_be_told_unsent(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.allow_unsent(node, budget, amount);
    }

    /// Forwards to [`OverspendOracle::require_reported`].
    #[deprecated(note = "renamed to `require_reported`")]
    pub fn heard_of(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.require_reported(node, budget, amount);
    }

    /// Forwards to [`OverspendOracle::unreported`].
    #[deprecated(note = "renamed to `unreported`")]
    #[must_use]
    pub fn untold(&self, budget: BudgetId, ledger: &Ledger) -> u64 {
        self.unreported(budget, ledger)
    }

    /// Forwards to [`OverspendOracle::unreported_by`].
    #[deprecated(note = "renamed to `unreported_by`")]
    #[must_use]
    pub fn untold_by(&self, node: NodeId, ledger: &Ledger) -> u64 {
        self.unreported_by(node, ledger)
    }
}
