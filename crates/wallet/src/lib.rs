//! A node's side of the quota protocol: reserve before a request, and settle after it.
//!
//! A [`Wallet`] holds the grants of one session, which is one run of a node. A *grant* is a slice of a budget
//! that the node spends locally. The cluster's side is in [`quorate_ledger`], and `docs/quotas.md` describes
//! the protocol for operators. Ids such as I2 refer to `docs/INVARIANTS.md`.
//!
//! A request that a grant covers costs a few atomic operations and one line in the tally. It waits for no
//! disk and no other node. The crate does no I/O, reads no clock and runs no tasks. It decides the slower
//! work, which two loops in `quorate-gateway-funds` carry out: the *journal writer* and the *ledger sync*.
//!
//! # The life of a grant
//!
//! ```text
//!              journal              wallet                    ledger
//!                 |                    |                         |
//! 1. made         |                    |-- grant request ------->|
//!                 |                    |<- grant ----------------|
//! 2. spent        |<- watermark -------|                         |
//!                 |-- on disk -------->| reserve, send, settle   |
//! 3. reported     |                    |-- used, returned ------>|
//! 4. recalled     |                    |<- a round begins -------|
//!                 |                    |-- unused grant, ack --->|
//! 5. crash        |                    X                         |
//!                 |-- watermarks, read by the next session ----->|
//! ```
//!
//! 1. **Made.** A request that finds too little headroom waits in [`Wallet::queue`]. [`Wallet::next_sync`]
//!    asks the ledger for a grant, and [`Wallet::apply_sync_response`] adds it to the budget's [`Account`].
//!    The wallet also asks ahead of need, when a grant runs low or a window is about to end.
//! 2. **Spent.** [`Wallet::marks`] proposes a *watermark*: the most that the node may spend of the grant.
//!    Once it is on disk, [`Wallet::journalled`] makes the amount below it available. [`Wallet::reserve`], or
//!    [`Wallet::serve`] for a queued request, takes the request's bound from each of its budgets.
//!    [`Reservation::settle`] charges the actual cost and releases the rest.
//! 3. **Reported.** [`Wallet::next_sync`] sends each changed account's [`Statement`]. The totals are
//!    cumulative, so the next message makes up for a lost one. A grant that is idle for a minute is returned
//!    in the same way.
//! 4. **Recalled.** When a budget runs low, the ledger recalls its unused grants. [`Wallet::follow`] sees the
//!    recall in the local replica. `Account::follow` in `window_account.rs` then stops local reservations and
//!    returns the unused amount, and the next sync message acknowledges the round. From then on the ledger
//!    grants request by request, and [`Wallet::reject_queued`] denies a request only with proof (G2).
//! 5. **Lost in a crash.** The wallet is in memory and dies with its process. The next session sends the
//!    journal's watermarks to the ledger, which charges the grant up to them and frees the rest. If the
//!    *tally* survived, [`FinalTally::tighten`] first lowers them to the exact amounts reserved and settled
//!    (G4).
//!
//! # Why a crash cannot overspend
//!
//! The wallet keeps two rules (I2). It spends only amounts that the ledger granted to its session, and only
//! below a watermark that is already on disk. So the journal always covers the true spending, including
//! requests in flight, however long ago the last report was.
//!
//! The ledger counts the whole grant against the limit from the start, and after a crash it frees only the
//! part above the watermark. If the journal is lost, or older than the node's last report, the whole grant
//! stays in doubt and counts as spent. So while disks keep what they have synced, a crash can waste budget,
//! but the same amount is never granted twice (G1).
//!
//! Two kinds of spending lie outside watermarks, and both are journalled too. An [`Overrun`] is on disk
//! before the client sees the end of its response. Overspend ([`Wallet::overdraw`]) is on disk before the
//! request is sent.

mod background_queue;
mod crash_surviving_spend_tally;
mod deprecated_rust_aliases;
mod ledger_sync_state;
mod limit_load;
mod per_request_charge_receipt;
mod recent_budgets;
mod request_cost;
mod request_queue;
mod reservation;
mod reserve_errors;
mod session_lifecycle_state;
mod spending_without_quorum;
mod wallet;
mod window_account;

pub use background_queue::{BackgroundQueue, Demand, Turn};
pub use crash_surviving_spend_tally::{FinalTally, TallyStore};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Marked, Marks, Speech, Withheld};
pub use limit_load::LimitLoad;
pub use per_request_charge_receipt::{Receipt, ReceiptLine};
pub use request_cost::{Charge, Cost, Need};
pub use reservation::{Overrun, Reservation};
pub use reserve_errors::{Cause, Refusal, ReserveError};
pub use spending_without_quorum::{Overdrafts, OverspendMark};
pub use wallet::{DirectMessage, JournalBatch, SyncMessage, Wallet};
pub use window_account::journaled_spend_watermark::WatermarkWrite;
pub use window_account::{Account, Statement};
