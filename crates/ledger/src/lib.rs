//! The replicated quota state machine: budgets, sessions, grants. Commands in, outcomes out.
//!
//! Pure: it reads no clock, draws no random number and does no I/O, so every replica computes the same balances.
//! It never learns what a request is; it only hands slices of budgets (grants) to sessions of nodes and counts
//! what they report. Start with [`Command`], then [`Ledger::apply`], then [`Account`]; how a denial is proven is in
//! [`RecallState`].

mod account;
mod budget;
mod budget_report;
mod command;
mod deprecated_rust_aliases;
mod ledger;
mod outcome;
mod request_availability;
mod session;
mod sync_message;
mod vec_map;

pub use account::holding::Holding;
pub use account::queue_snapshot::QueueSnapshot;
pub use account::recall_rounds::{RecallState, RoundEvidence, RoundTotal};
pub use account::{Account, Mode};
pub use budget::end_user_shares::EndUserShares;
pub use budget::end_user_template::{END_USERS_MAX_DEFAULT, Origin, Template};
pub use budget::spec::{BudgetSpec, Kind, Reserve};
pub use budget::temporary_increase::{Increase, Increases};
pub use budget::{Budget, NEXT_WINDOW_LEAD};
pub use budget_report::{BudgetReport, EndUsers, HolderState, HoldingReport};
pub use command::{
    Command, Expected, OpenSession, ProvisionEndUser, PutBudget, PutTemplate, Resolve, UploadWatermarks,
};
#[doc(hidden)]
pub use deprecated_rust_aliases::{
    ASKED_AHEAD, Answer, Ask, Begun, Central, Heard, Mark, MeetEndUser, PLACES_MAX, Patience, Place,
    Prospect, Shown, Spell, Standing, Tally, TellMarks, Turns,
};
pub use ledger::{Ledger, Violation};
pub use outcome::{GrantResponse, Outcome, RecallView, Rejection, View};
pub use request_availability::{Availability, QueuePosition, Shortage, WaitLimit};
pub use session::grants_in_doubt::{AutoResolve, Doubt, Resolution};
pub use session::journal_evidence::{Evidence, TimeMark, Watermark};
pub use session::{NodeRecord, Session, SessionState};
pub use sync_message::{
    GrantRequest, Overspent, QUEUE_ENTRIES_MAX, QueueEntry, RecallAck, SpendingReport, Sync, Urgency,
};
