//! Grants in doubt: a dead session held them and may have spent them.
//!
//! Doubt ends with its window, by an operator's decision, or by the budget's rule.

use crate::SessionState;
use quorate_domain::{Amount, BudgetId, LogTime, NodeId, SessionId, Span, WindowId};
use serde::{Deserialize, Serialize};

/// The number of resolutions kept per budget, for display and to recognise a retry.
pub(crate) const RESOLUTIONS_KEPT: usize = 16;

/// The rule that resolves doubt in a lifetime budget if no operator does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AutoResolve {
    /// The doubt stays until an operator resolves it.
    #[default]
    Never,
    /// The whole grant is charged as spent. This cannot overspend.
    AsSpent {
        /// The delay after the session died.
        after: Span,
    },
    /// Only the reported spending is charged. Any unreported spending is granted, and spent, a second time.
    AsReportedMayOverspend {
        /// The delay after the session died.
        after: Span,
    },
}

impl AutoResolve {
    /// Returns the amount that the rule charges for `doubt`, or `None` if the rule is not due at `now`.
    pub(crate) fn spent(self, doubt: &Doubt, now: LogTime) -> Option<Amount> {
        let is_due = |after| now >= doubt.since.plus(after);
        match self {
            Self::Never => None,
            Self::AsSpent { after } => is_due(after).then_some(doubt.most),
            Self::AsReportedMayOverspend { after } => is_due(after).then_some(doubt.least),
        }
    }

    /// Returns the reason that is recorded when the rule resolves a doubt.
    #[must_use]
    pub fn reason(self) -> String {
        match self {
            Self::Never => "auto_resolve never".to_owned(),
            Self::AsSpent { after } => format!("auto_resolve as_spent after {} ms", after.millis()),
            Self::AsReportedMayOverspend { after } => {
                format!("auto_resolve as_reported_may_overspend after {} ms", after.millis())
            }
        }
    }
}

/// One dead session's outstanding grant in one window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// The budget.
    pub budget: BudgetId,
    /// The window.
    pub window: WindowId,
    /// The session.
    pub session: SessionId,
    /// Its node.
    pub node: NodeId,
    /// The reason why the session may no longer spend.
    pub state: SessionState,
    /// The log time at which the session died.
    pub since: LogTime,
    /// The least that it spent: its reported spending. From level 5, without [`crate::Ledger::unbilled`].
    pub least: Amount,
    /// The most that it can have spent: its unreturned grant.
    pub most: Amount,
}

/// The record of a resolved doubt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolution {
    /// Log time.
    pub at: LogTime,
    /// The session that was dead.
    pub session: SessionId,
    /// Its node.
    pub node: NodeId,
    /// The window.
    pub window: WindowId,
    /// The total that was charged as the session's spending.
    pub spent: Amount,
    /// The amount that returned to the pool.
    pub released: Amount,
    /// The operator or rule that decided.
    pub actor: String,
    /// The reason for the decision.
    pub reason: String,
}
