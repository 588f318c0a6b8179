//! The deterministic simulation of the quota protocol: real ledgers and wallets, an unreliable everything else, and an
//! oracle that knows the truth. The same seed gives the same run, event for event.
//!
//! Start with [`Plan`] (what happens), then [`run`] (how), then `oracle` (what must hold). Run it with `make sim`.
//! [`Campaign`], [`Coverage`], [`Shrunk`] and [`FailingRun`] know nothing of the protocol: the simulation of whole clusters has them, too.

mod checkers;
mod coverage_states;
mod deprecated_rust_aliases;
mod harness;
mod model;
mod oracles;
mod plans;
mod protocol_cost;
mod simulation;

pub use coverage_states::Reached;
#[doc(hidden)]
pub use deprecated_rust_aliases::{
    Listed, Making, Measured, Overspending, Rates, Reserved, SHRINKS_FOR, What,
};
pub use harness::failing_run_report::{CAMPAIGN_SHRINK_LIMIT, FailingRun, shrink_within};
pub use harness::plan_shrinking::{Shrinkable, Shrunk};
pub use harness::seed_campaign::{Campaign, Counts, Findings, Outcome, Verdict, Violation};
pub use harness::state_coverage::{Coverage, Reachable};
pub use model::tally_memory::MachineMemory;
pub use oracles::rate_limit_admissions::{RateLimitOracle, ReservationStamp};
pub use oracles::true_overspend::OverspendOracle;
pub use plans::plan_format::{
    BudgetOrigin, BudgetPlan, Direction, Fault, FaultKind, Plan, RequestPlan, Timing,
};
pub use protocol_cost::measured_table::CostMeasurement;
pub use simulation::event_loop::{Report, run};
