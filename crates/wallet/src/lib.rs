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
//!    asks the ledger for a grant, and [`Wallet::apply_response`] adds it to the budget's [`Account`].
//!    The wallet also asks ahead of need, when a grant runs low or a window is about to end.
//! 2. **Spent.** [`Wallet::marks`] proposes a *watermark*: the most that the node may spend of the grant.
//!    Once it is on disk, [`Wallet::journalled`] makes the amount below it available. [`Wallet::reserve`], or
//!    [`Wallet::serve`] for a queued request, takes the request's bound from each of its budgets.
//!    [`Reservation::settle`] charges the actual cost and releases the rest.
//! 3. **Reported.** [`Wallet::next_sync`] sends each changed account's [`Statement`]. The totals are
//!    cumulative, so the next message makes up for a lost one. A grant that is idle for a minute is returned
//!    in the same way, and one of a rate limit or concurrency limit within a second.
//!    [`Wallet::keep_reserves`] names the exceptions.
//! 4. **Recalled.** When a budget runs low, the ledger recalls its unused grants. [`Wallet::follow`] sees the
//!    recall in the local replica. `Account::follow` in `window_account.rs` then stops local reservations and
//!    returns the unused amount, and the next sync message acknowledges the round. From then on the ledger
//!    grants request by request, and [`Wallet::reject_queued`] denies a request only with proof (G2).
//! 5. **Lost in a crash.** The wallet is in memory and dies with its process. The next session sends the
//!    journal's watermarks to the ledger, which charges the grant up to them and frees the rest. If the
//!    *tally* survived, [`FinalTally::lower_watermarks`] first lowers them to the exact amounts reserved and
//!    settled (G4).
//!
//! # Direct grants
//!
//! For an end user whom the node has not served lately, [`Wallet::direct_message`] asks for exactly one
//! request's bound. The ledger stores that grant's watermark in the log, so step 2 needs no journal write.
//! [`Wallet::apply_direct_response`] makes the grant spendable only if the local replica has the watermark.
//!
//! The wallet evicts an idle account once the replica shows its final totals. The totals are cumulative, so
//! it restores them from the replica before it applies another grant. Otherwise it would spend the earlier
//! grants again.
//!
//! # Why a crash cannot overspend
//!
//! The wallet keeps two rules (I2). It spends only amounts that the ledger granted to its session, and only
//! below a watermark that is already in the journal or the log. So the two together always cover the true
//! spending, including requests in flight, however long ago the last report was. The next session waits for
//! a read barrier, and then joins them with [`quorate_ledger::Ledger::add_logged_watermarks`].
//!
//! The ledger counts the whole grant against the limit from the start, and after a crash it frees only the
//! part above the watermark. If the journal is lost, or older than the node's last report, the whole grant
//! stays in doubt and counts as spent. So while disks keep what they have synced, a crash can waste budget,
//! but the same amount is never granted twice (G1).
//!
//! The tally may lower a watermark, because each reservation is in the tally before its request is sent. That
//! does not hold for an old copy, such as one from a snapshot of the machine's memory.
//! [`FinalTally::is_outdated`] recognises a whole copy only by spending that the journal or the ledger knows of. An
//! unreported direct grant leaves no such trace, so no tally lowers its watermark.
//!
//! Two kinds of spending lie outside watermarks, and both are journalled too. An [`Overrun`] is on disk
//! before the client sees the end of its response. Overspend ([`Wallet::overdraw`]) is on disk before the
//! request is sent.

mod background_queue;
mod demand_meter;
mod deprecated_rust_aliases;
mod grant_policy;
mod ledger_sync_state;
mod limit_load;
mod overspend;
mod per_request_charge_receipt;
mod recent_budgets;
mod request_cost;
mod request_queue;
mod reservation;
mod reserve_errors;
mod session_lifecycle_state;
mod tally;
mod wallet;
mod window_account;

pub use background_queue::{BackgroundQueue, Demand, Turn};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Marked, Marks, Speech, Withheld};
pub use limit_load::LimitLoad;
pub use overspend::{Overdrafts, OverspendMark};
pub use per_request_charge_receipt::{Receipt, ReceiptLine};
pub use request_cost::{Charge, Cost, Need};
pub use reservation::{Overrun, Reservation};
pub use reserve_errors::{Cause, Refusal, ReserveError};
pub use tally::{FinalTally, TallyStore};
pub use wallet::{DirectMessage, JournalBatch, SyncMessage, Wallet};
pub use window_account::journaled_spend_watermark::WatermarkWrite;
pub use window_account::{Account, Statement};
