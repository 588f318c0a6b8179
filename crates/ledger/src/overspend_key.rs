//! Names what a node's overspend is charged to, until the node can report it.

use quorate_domain::{BudgetId, EndUserId, Subject};
use serde::{Deserialize, Serialize};

/// A budget that a node has overspent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OverspendKey {
    /// It exists.
    Budget(BudgetId),
    /// It could not be created without a quorum, or may be evicted meanwhile.
    Pending(PendingCopy),
}

/// An end user's copy of a template, whether or not it exists. The journal stores it in this form.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PendingCopy {
    /// The template.
    pub template: BudgetId,
    /// The end user.
    pub end_user: EndUserId,
    /// The team or user whose share of the template's slots the copy will take.
    pub tenant: Option<Subject>,
}
