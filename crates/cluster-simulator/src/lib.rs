//! A deterministic simulation of whole nodes. Openraft, the store, the transport, the replica and the funds
//! worker are real. They run on simulated disks, networks and clocks, in one paused Tokio runtime.
//!
//! Run it with `make sim-cluster`. Start reading at [`Plan`], the input of a run, and then at [`run`].
//! `docs/adr/0020-cluster-simulation.md` lists the parts that are left out, and why. Modules import only from
//! modules further down this list:
//!
//! | Module | Job |
//! |---|---|
//! | `run_in_subprocess` | Gives each run its own process |
//! | `run_phases` | Bootstrap, faults under load, healing and the final checks |
//! | `inject_faults`, `workloads` | The faults, and the clients, providers and operators |
//! | `cluster` | The machines, and the nodes that run on them |
//! | `invariant_checker` | True spending, and the checks against it |
//! | `random_plan` | The input of a run, and its generation from a seed |
//! | `simulated_host` | Disks, network, clocks and processes |
//! | `coverage_states`, `story_and_digest`, `random_streams`, `simulated_time` | Used by every layer |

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
