//! The deterministic simulation of whole nodes: openraft, our store, transport, replica and treasurer as they are, on simulated
//! disks, networks and clocks, in one paused runtime; and a judge that sees what no node sees.
//!
//! Start with [`Plan`] (what happens), then [`run`] (how), then `checker` (what must hold). Run it with `make sim-cluster`.
//! What of the real code is not in it, and why: docs/adr/0020-cluster-simulation.md.

mod cluster;
mod coverage_states;
mod inject_faults;
mod invariant_checker;
mod random_plan;
mod random_streams;
mod run_in_subprocess;
mod run_phases;
mod simulated_host;
mod simulated_time;
mod story_and_digest;
mod workloads;

pub use coverage_states::Reached;
pub use random_plan::Plan;
pub use run_in_subprocess::{outcome_of, report_of};
pub use run_phases::{IS_REPEATABLE, Report, run};
