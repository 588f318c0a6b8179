//! Funds: reserve before a request, settle after. The shell around the pure wallet.
//!
//! A request is nearly always served by [`Funds::try_reserve`]: a few atomic operations. Otherwise it stands in line
//! while the two halves of the [`Treasurer`] work for it: the flusher raises watermarks in the journal, the syncer
//! asks the ledger for grants. They are apart so that requests covered by a grant go on when there is no leader.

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

pub use end_user::Unmet;
pub use error::JournalFailure;
pub use funds::Funds;
pub use quorate_wallet::{Cause, Refusal};
pub use worker::Treasurer;
