//! A deterministic simulation of the quota protocol. The ledger and the wallets are real. The network, disks
//! and clocks are simulated and unreliable. The same seed gives the same run, event for event.
//!
//! Run it with `make sim`. Start reading at [`Plan`], the input of a run, and then at [`run`]. Modules import
//! only from modules further down this list:
//!
//! | Module | Job |
//! |---|---|
//! | `protocol_cost` | The table and the figure in `docs/quotas.md` |
//! | `simulation` | The event loop, the log, and a node that imitates `quorate-gateway-funds` |
//! | `checkers` | Checks of log entries and queues |
//! | `model` | The state of nodes, disks and requests, and the event queue |
//! | `oracles` | True spending, and the checks that compare the ledger with it |
//! | `plans` | The input of a run, and its generation from a seed |
//! | `coverage_states` | The states that a campaign must reach |
//! | `harness` | The command line, campaigns, coverage and shrinking, shared with the cluster simulator |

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
pub use harness::command_line::{CommandResult, Simulator, print_verdict, run_command_line};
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
