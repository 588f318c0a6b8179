//! The replicated state: catalogue, ledger and members, changed by nothing but committed entries.
//!
//! Start with [`Command`], then [`State::apply`]. Pure but for its locks: log time comes with the entry.

mod leader_history;
mod log_digest;
mod retry_dedup;
mod snapshot_sections;
mod state;
mod tenancy;

pub(crate) use log_digest::DIGEST_VERSION;
pub use log_digest::Fingerprint;
pub(crate) use state::SnapshotState;
pub use state::State;
