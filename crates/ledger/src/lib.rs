//! The replicated quota state machine: budgets, sessions, grants. Commands in, outcomes out.
//!
//! Pure: it reads no clock, draws no random number and does no I/O, so every replica computes the same balances.
//! It never learns what a request is; it only hands slices of budgets (grants) to sessions of nodes and counts
//! what they report. Start with [`Command`], then [`Ledger::apply`], then [`Account`]; how a denial is proven is in
//! [`Central`].

mod account;
mod budget;
mod budget_report;
mod command;
mod ledger;
mod outcome;
mod request_availability;
mod session;
mod sync_message;
mod vec_map;

pub use account::holding::Holding;
pub use account::queue_snapshot::Turns;
pub use account::recall_rounds::{Central, Shown, Tally};
pub use account::{Account, Mode};
pub use budget::end_user_shares::EndUserShares;
pub use budget::end_user_template::{END_USERS_MAX_DEFAULT, Origin, Template};
pub use budget::spec::{BudgetSpec, Kind, Reserve};
pub use budget::temporary_increase::{Increase, Increases};
pub use budget::{ASKED_AHEAD, Budget};
pub use budget_report::{BudgetReport, EndUsers, HolderState, HoldingReport};
pub use command::{Command, Expected, MeetEndUser, OpenSession, PutBudget, PutTemplate, Resolve, TellMarks};
pub use ledger::{Ledger, Violation};
pub use outcome::{Answer, Outcome, Rejection, Spell, View};
pub use request_availability::{Patience, Prospect, Shortage, Standing};
pub use session::grants_in_doubt::{AutoResolve, Doubt, Resolution};
pub use session::journal_evidence::{Begun, Evidence, Mark};
pub use session::{NodeRecord, Session, SessionState};
pub use sync_message::{Ask, Heard, Overspent, PLACES_MAX, Place, SpendingReport, Sync, Urgency};
