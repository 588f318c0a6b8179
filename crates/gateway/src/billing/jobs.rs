//! Opens and settles jobs: batches and background responses (`docs/batches.md`).
//!
//! [`Jobs::open`] moves a reservation into the ledger before the provider is called. [`JobPoller`] later reads
//! the provider's results, and proposes the settlement.

mod commit_settlement;
mod open_and_look_up;
mod poll_schedule;
mod read_from_provider;

pub(crate) use commit_settlement::settle_by_usage;
pub use open_and_look_up::hold_job;
pub(crate) use open_and_look_up::{Jobs, KnownJob, marker};
pub(crate) use poll_schedule::JobPoller;
pub(crate) use read_from_provider::PAGES_MAX;
