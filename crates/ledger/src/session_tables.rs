//! What the ledger keeps about sessions from cluster level 5.
//!
//! The order of fields is a stored format.

use quorate_domain::{Amount, BudgetId, LogTime, SessionId, Span, WindowId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The refunds, silences and lapsed grants of sessions. Snapshots store them as a section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionTables {
    /// The refunds of each session's jobs. Those from before level 5 count for every holder of that time.
    pub(crate) refunds: BTreeMap<SessionId, BTreeMap<(BudgetId, WindowId), Amount>>,
    /// A lower bound on the log time since each live session's last message.
    pub(crate) silences: BTreeMap<SessionId, Span>,
    /// The grants of rate limits that were written off during each session's silence.
    pub(crate) lapsed: BTreeMap<SessionId, BTreeMap<BudgetId, Amount>>,
    /// The time up to which the silences are counted.
    pub(crate) counted_at: LogTime,
}

impl SessionTables {
    pub(crate) fn add_refund(&mut self, session: SessionId, account: (BudgetId, WindowId), amount: Amount) {
        let sum = self.refunds.entry(session).or_default().entry(account).or_default();
        *sum = sum.saturating_add(amount);
    }
}
