//! A node's side of the grants: reserve before a request, settle after.
//!
//! The hot path is a few atomic operations and one line in the tally. It waits for no disk and no other node.
//! That is safe because of two rules (docs/INVARIANTS.md, I2): a node spends only what the ledger granted to its
//! session, and only below a *watermark* that its journal holds already. The slow path (asking for grants, raising
//! watermarks, giving back, turning away) is decided here and carried out by the treasurer in `gateway`.
//!
//! Pure but for atomics and locks: no I/O, no clock, no tasks. Start with [`Wallet::reserve`].

mod account;
mod crash_tally;
mod deprecated_rust_aliases;
mod ledger_sync_state;
mod overspend;
mod receipt;
mod request_cost;
mod request_queue;
mod reservation;
mod reserve_errors;
mod session_state;
mod wallet;

pub use account::watermark::WatermarkWrite;
pub use account::{Account, Statement};
pub use crash_tally::{FinalTally, TallyStore};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Marked, Marks, Speech, Withheld};
pub use overspend::{Overdrafts, OverspendMark};
pub use receipt::{Receipt, ReceiptLine};
pub use request_cost::{Charge, Cost, Need};
pub use reservation::{Overrun, Reservation};
pub use reserve_errors::{Cause, Refusal, ReserveError};
pub use wallet::{JournalBatch, SyncMessage, Wallet};
