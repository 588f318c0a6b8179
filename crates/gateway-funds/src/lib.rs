//! Budget reservation and settlement on one node: the I/O around the pure [`quorate_wallet::Wallet`].
//!
//! [`Funds::try_reserve`] serves nearly every request with a few atomic operations. Any other request queues
//! while the two loops of the [`FundsWorker`] obtain headroom for it: the journal writer raises watermarks,
//! and the ledger sync requests grants. The loops are separate so that requests covered by a grant are still
//! served when there is no leader.

mod compat;
mod end_user;
mod error;
mod funds;
mod journal_writer;
mod ledger_sync;
mod reachability;
mod session_close;
mod session_open;
mod state;
mod timeouts;
mod waiters;
mod worker;

#[doc(hidden)]
pub use compat::{Treasurer, Unmet};
pub use end_user::NewEndUser;
pub use error::JournalFailure;
pub use funds::Funds;
pub use quorate_wallet::{Cause, Refusal};
pub use worker::FundsWorker;
