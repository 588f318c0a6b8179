//! Budget reservation and settlement on one node: the I/O around the pure [`quorate_wallet::Wallet`].
//!
//! [`Funds::try_reserve`] serves nearly every request with a few atomic operations. Any other request queues
//! while the two loops of the [`FundsWorker`] obtain headroom for it: the journal writer raises watermarks,
//! and the ledger sync requests grants. The loops are separate so that requests covered by a grant are still
//! served when there is no leader.

mod background_turns;
mod budget_lists;
mod cold_budgets;
mod deprecated_rust_aliases;
mod detect_new_end_user;
mod direct_grant_queue;
mod direct_grants;
mod job_command_queue;
mod journal_and_sync_task;
mod journal_error_type;
mod journal_writer;
mod ledger_reachability;
mod ledger_sync;
mod ledger_timeouts;
mod open_job;
mod outage;
mod overspend;
mod pending_copies;
mod probe;
mod queue;
mod reserve_and_settle;
mod session_close;
mod session_open;
mod shared_state;
mod unsent;
mod wake_queued_requests;

pub use background_turns::{BackgroundTurns, HeldTurn};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Treasurer, Unmet};
pub use detect_new_end_user::NewEndUser;
pub use journal_and_sync_task::FundsWorker;
pub use journal_error_type::JournalFailure;
pub use open_job::HeldJob;
pub use quorate_wallet::{Cause, Refusal};
pub use reserve_and_settle::Funds;
pub use unsent::Unsent;
