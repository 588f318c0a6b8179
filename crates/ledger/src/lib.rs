//! The replicated quota state machine: budgets, sessions and grants.
//!
//! The ledger hands slices of a budget, called *grants*, to the sessions of nodes, and counts the spending
//! that they report. A *session* is one run of a node. The node's side of the protocol is in `quorate-wallet`
//! (`crates/wallet/src/lib.rs`), and `docs/quotas.md` describes it for operators. Ids such as G1 refer to
//! `docs/INVARIANTS.md`.
//!
//! The crate is pure. It reads no clock, draws no random numbers and does no I/O, so every replica computes
//! the same balances (I9). [`Ledger::apply`] takes one [`Command`] from the log and returns an [`Outcome`].
//!
//! # The life of a grant
//!
//! ```text
//!            node (wallet)                        ledger
//!                 |                                  |
//! 1. made         |-- Sync: GrantRequest ----------->|  pool -> granted
//!                 |<- GrantResponse -----------------|
//! 2. spent        | journal a watermark,             |
//!                 | then reserve and settle below it |
//! 3. reported     |-- Sync: SpendingReport --------->|  granted -> used
//! 4. recalled     |<- a round begins (in the log) ---|  the pool is low
//!                 |-- Sync: returned, RecallAck ---->|  granted -> pool
//! 5. crash        X                                  |
//!                 |-- OpenSession: watermarks ------>|  up to the watermark -> used
//!                 |                                  |  the rest -> pool
//! ```
//!
//! 1. **Made.** A session sends a [`GrantRequest`] in a [`Sync`](struct@Sync) message, which `Ledger::sync`
//!    in `ledger/apply_sync_message.rs` applies. `Account::grant` in `window_account/grant_and_recall.rs`
//!    grants enough for the queued requests, plus at most a fair share of the pool. The amount is added to
//!    the session's [`Holding`] and leaves [`Account::free`] at once.
//! 2. **Spent.** The node spends the grant locally, and the ledger sees no single request. Before it spends,
//!    the node writes a [`Watermark`] to its journal: the most that it may spend of the grant.
//! 3. **Reported.** Later messages carry a [`SpendingReport`] with the totals used and returned.
//!    `Account::record_report` in `window_account.rs` keeps the larger of the stored and the reported total,
//!    so a repeated or late report changes nothing (I4).
//! 4. **Recalled.** When the pool runs low or the grants exceed the limit, `Account::begin_recall` in
//!    `window_account/grant_and_recall.rs` puts the window into [`Mode::Central`]. Each holder sees this in
//!    its replica, returns its unused grant and sends a [`RecallAck`]. `Account::serve_queue`, in the same
//!    file, then grants request by request. [`RecallState`] adds up the returns of each recall round, and
//!    [`Ledger::availability`] uses that total to prove a denial (G2).
//! 5. **Lost in a crash.** The restarted node sends its journal as [`Evidence`] in [`Command::OpenSession`].
//!    `Ledger::settle_earlier_sessions` in `ledger/crash_settlement.rs` charges each grant up to its
//!    watermark, and returns the rest to the pool (G4). Without a trustworthy journal the grant is in
//!    [`Doubt`] until its window ends or [`Command::Resolve`] settles it.
//!
//! # Direct grants
//!
//! A quiet end user's request would wait for a commit and then for the journal. A *direct grant* joins steps
//! 1 and 2: [`Command::SyncDirectly`] grants exactly the request's bound, and stores its watermark in the
//! ledger as a [`LoggedWatermark`]. The node writes nothing to its journal. Steps 3 to 5 are those of any
//! grant. `ledger/grant_directly.rs` has the rules.
//!
//! # The life of a job
//!
//! A provider bills a batch up to a day after it was created, and no grant lasts that long. So the node
//! spends the job's whole bound at once, and [`Command::OpenJob`] records that charge as a [`Hold`]. Only then
//! does the node call the provider (I16). Any node that later reads the results proposes
//! [`Command::SettleJob`], which refunds the unused part exactly once (I17). A hold needs no session, so no
//! crash or recall affects it. `ledger/hold_and_refund_jobs.rs` has the rules.
//!
//! # Why a crash cannot overspend
//!
//! A grant counts against the limit from the moment when it is made, not from the moment when it is reported
//! (I1). A node that crashes with unreported spending has therefore spent only an amount that no other node
//! can be granted. Silence never returns that amount to the pool, because a silent node may still be
//! spending. Only the node's own report or evidence does, or a resolution of the doubt. A silent
//! node's grant of a rate limit lapses, so `ledger/lapsed_grants.rs` counts it as spent, and it refills.
//!
//! A node spends only below a watermark that is already durable (I2): in its journal, or in the log for a
//! direct grant. The journal alone is therefore not safe evidence. A restarted node first waits for a read
//! barrier, after which its replica holds every direct grant that it can have spent. It then completes the
//! journal's watermarks with [`Ledger::add_logged_watermarks`]. Anything above both was never spent. The
//! ledger relies on the node for this step, which is `try_open` in `gateway-funds/src/session_open.rs`.
//!
//! A journal that is lost, copied or older than the generation that the ledger last saw releases no such
//! grant. The old session is also fenced, so its late messages have no effect (I4). A crash can therefore
//! waste budget, but cannot make providers bill more than the limit (G1, I3).
//!
//! This assumes that a disk keeps what it has synced. The ledger cannot detect a volume that was reverted to
//! a state at or after the node's last report (`docs/operations/old-backup.md`). It also assumes that the
//! node lowers its watermarks only by a current tally, as the wallet's documentation explains.
//!
//! There are also two deliberate exceptions. An operator can resolve a doubt with too low an amount, and a
//! budget can opt into [`AutoResolve::AsReportedMayOverspend`].

mod budget;
mod budget_report;
mod command;
mod command_outcome;
mod deprecated_rust_aliases;
mod direct_grant;
#[doc(hidden)]
pub mod internal;
mod job_table;
mod ledger;
mod node_session;
mod overspend_key;
mod queued_request_wait_or_deny;
mod session_tables;
mod sync_message;
mod vec_map;
mod window_account;

pub use budget::definitions_version::DefinitionsVersion;
pub use budget::end_user_slots_per_tenant::EndUserShares;
pub use budget::end_user_template::{END_USERS_MAX_DEFAULT, Origin, Template};
pub use budget::packed_budgets::PackedBudgets;
pub use budget::spec::{BudgetSpec, Kind, Reserve};
pub use budget::temporary_increase_table::{Increase, Increases};
pub use budget::{Budget, NEXT_WINDOW_LEAD};
pub use budget_report::{BudgetReport, EndUsers, HolderState, HoldingReport};
pub use command::{
    Command, Expected, OpenJob, OpenSession, ProvisionEndUser, PutBudget, PutTemplate, Resolve, SettleJob,
    UploadWatermarks,
};
pub use command_outcome::{GrantResponse, Outcome, RecallView, Rejection, View};
#[doc(hidden)]
pub use deprecated_rust_aliases::{
    ASKED_AHEAD, Answer, Ask, Begun, Central, Heard, Mark, MeetEndUser, PLACES_MAX, Patience, Place,
    Prospect, Shown, Spell, Standing, Tally, TellMarks, Turns,
};
pub use direct_grant::{DirectGrants, DirectRequest, DirectResponse, DirectSync, LoggedWatermark, Release};
pub use job_table::{Hold, Job, JobId, Jobs, StoredJobs};
pub use ledger::{Ledger, Violation};
pub use node_session::dead_session_maybe_spent_grants::{AutoResolve, Doubt, Resolution};
pub use node_session::watermarks_sent_after_restart::{Evidence, TimeMark, Watermark};
pub use node_session::{NodeRecord, Session, SessionState};
pub use queued_request_wait_or_deny::{Availability, QueuePosition, Shortage, WaitLimit};
pub use sync_message::{
    GrantRequest, Overspent, QUEUE_ENTRIES_MAX, QueueEntry, RecallAck, SpendingReport, Sync, Urgency,
};
pub use window_account::per_session_grant_totals::Holding;
pub use window_account::queue_at_recall_start::QueueSnapshot;
pub use window_account::recall_rounds::{RecallState, RoundEvidence, RoundTotal};
pub use window_account::{Account, Mode};
