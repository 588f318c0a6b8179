//! How far log time had come for a session, as its node's journal has it: of windows that begin later nothing was spent.

use quorate_domain::{Amount, BudgetId, LogTime, SessionId, WindowId};
use serde::{Deserialize, Serialize};

/// What a node knows of its earlier sessions' spending.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    /// The watermark journal was read in full: what lies above a mark was never spent.
    Intact {
        /// Raised with every write. One that is below what the ledger has heard of means that the disk was rolled back.
        generation: u64,
        /// Upper bounds of spending. What is neither mentioned here nor was told before was never spent from.
        marks: Vec<Watermark>,
    },
    /// The journal may end before those sessions did, as that of a copy, or is lost: everything outstanding stays in doubt. What is said here
    /// to have gone beyond grants did so all the same.
    Old(Vec<Watermark>),
}

/// One line of the watermark journal: session, budget and window have spent no more than `spent_bound` and `overrun`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watermark {
    /// The session that spent.
    pub session: SessionId,
    /// The budget.
    pub budget: BudgetId,
    /// The window of the budget.
    pub window: WindowId,
    /// No more than this was spent or reserved, ever.
    pub spent_bound: Amount,
    /// At least this was settled.
    pub settled: Amount,
    /// Billed beyond what was reserved, as far as the session knew.
    pub overrun: Amount,
}

/// A line of the watermark journal beside the marks: what one session knew of log time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeMark {
    /// The session.
    pub session: SessionId,
    /// It spends nothing of windows that begin after this.
    pub upto: LogTime,
}

impl TimeMark {
    /// Whether anything may have been spent below a mark. Of other sessions it says nothing.
    #[must_use]
    pub fn allows(&self, mark: &Watermark) -> bool {
        mark.session != self.session || mark.window.start() <= self.upto
    }
}
