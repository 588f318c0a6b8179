//! What can be asked of the ledger. Every command is an entry of the replicated log.
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::{BudgetSpec, Evidence, Increase, Sync, Watermark};
use quorate_domain::{
    Amount, BootId, BudgetId, EndUserId, Name, NodeId, Revision, SessionId, Subject, TimeZone, WindowId,
};
use serde::{Deserialize, Serialize};

/// A command to the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Nothing but the passing of log time.
    Tick,
    /// Creates a budget or changes one.
    PutBudget(PutBudget),
    /// Forgets a budget: what its subject spends is limited by it no more.
    RemoveBudget {
        /// The budget.
        budget: BudgetId,
        /// The revision the caller saw.
        expected: Expected,
    },
    /// Begins a node's new life as a holder of grants, and ends its earlier ones.
    OpenSession(OpenSession),
    /// A node's report of spending and its wish for grants. The one hot command.
    Sync(Sync),
    /// Ends a session that holds nothing any more.
    CloseSession {
        /// The session.
        session: SessionId,
    },
    /// Declares a session dead. What it holds stays counted as spent, in doubt, until it is resolved.
    ExpireSession {
        /// The session.
        session: SessionId,
    },
    /// Settles what a dead session may have spent.
    Resolve(Resolve),
    /// Tells the rules of a time zone, unless newer ones are known. Open windows keep their ends.
    PutTimeZone(TimeZone),
    /// The same as [`Command::PutBudget`] for all end users of an organisation, and for how many.
    PutTemplate(PutTemplate),
    /// An end user was seen: makes the budgets that he has not yet by the templates of his organisation.
    MeetEndUser(ProvisionEndUser),
    /// Part of what a node's journal proves, ahead of [`Command::OpenSession`], where all of it does not fit into one entry.
    TellMarks(UploadWatermarks),
    /// A copy of the ledger goes on without the original: its counters leave out so many that no revision, budget or session is given
    /// a number a second time.
    GoOn {
        /// So many are left out.
        left_out: u64,
    },
    /// Raises a budget's limit for a time, in place of its earlier increase. Needs cluster level 3.
    Increase(Increase),
    /// Creates or changes several budgets, all or none. Needs cluster level 3.
    ///
    /// Afterwards each open window has used at least the amount beside it, which another gateway may have spent.
    PutBudgets(Vec<(BudgetSpec, Amount)>),
    /// The same as [`Command::MeetEndUser`], within the share of a team or a user. Needs cluster level 4.
    MeetEndUserOf(ProvisionEndUser, Subject),
}

impl Command {
    /// Returns whether only a cluster at level 4 may write the command.
    #[must_use]
    pub fn needs_level_4(&self) -> bool {
        let is_new = |spec: &BudgetSpec| matches!(spec.subject, Subject::EndUserModel(..));
        matches!(self, Self::MeetEndUserOf(..))
            || matches!(self, Self::PutBudget(put) | Self::PutTemplate(PutTemplate { put, .. }) if is_new(&put.spec))
            || matches!(self, Self::PutBudgets(budgets) if budgets.iter().any(|(spec, _)| is_new(spec)))
    }

    /// Whether applying the command twice is the same as applying it once, so that a retry needs no operation id.
    #[must_use]
    pub const fn is_idempotent(&self) -> bool {
        match self {
            Self::Tick
            | Self::OpenSession(_)
            | Self::Sync(_)
            | Self::CloseSession { .. }
            | Self::ExpireSession { .. }
            | Self::Resolve(_)
            | Self::PutTimeZone(_)
            | Self::MeetEndUser(_)
            | Self::MeetEndUserOf(..)
            | Self::TellMarks(_) => true,
            Self::PutBudget(_)
            | Self::PutTemplate(_)
            | Self::RemoveBudget { .. }
            | Self::GoOn { .. }
            | Self::PutBudgets(_)
            | Self::Increase(_) => false,
        }
    }
}

/// What the caller believes is stored, so that two writers cannot overwrite each other unseen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Expected {
    /// Nothing is stored yet.
    Absent,
    /// Whatever is stored may be overwritten.
    Any,
    /// Exactly this revision is stored.
    Revision(Revision),
}

/// Creates a budget, or changes the limit of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutBudget {
    /// The subject, unit and kind name the budget; there is at most one of each. A zone it follows must be there already.
    pub spec: BudgetSpec,
    /// What the caller believes is stored under that name.
    pub expected: Expected,
}

/// Creates or changes a budget of all end users of an organisation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutTemplate {
    /// The budget.
    pub put: PutBudget,
    /// For how many end users budgets are made from it. Of another subject's budget it says nothing.
    pub end_users_max: u32,
}

/// An end user who was seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvisionEndUser {
    /// Whose end user.
    pub organisation: Name,
    /// What it calls him.
    pub end_user: EndUserId,
}

/// Begins a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenSession {
    /// The node that will hold the grants.
    pub node: NodeId,
    /// This start of its process: a retry of the command names the same.
    pub boot: BootId,
    /// The node's latest session, of which the evidence speaks. If there is a later one by now, the command comes from an
    /// earlier life of the node, and its evidence says nothing about that one.
    pub previous: SessionId,
    /// What the node's journal proves about its earlier sessions.
    pub evidence: Evidence,
}

/// Part of what a node's journal proves. It counts when this start of its process opens a session with the rest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadWatermarks {
    /// The node.
    pub node: NodeId,
    /// This start of its process.
    pub boot: BootId,
    /// As in [`Evidence::Intact`].
    pub marks: Vec<Watermark>,
}

/// An operator's or a rule's word on what a dead session spent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolve {
    /// The dead session.
    pub session: SessionId,
    /// The budget.
    pub budget: BudgetId,
    /// The window.
    pub window: WindowId,
    /// What it spent in all: from what it reported to what it was granted and did not return.
    pub spent: Amount,
    /// Who says so.
    pub actor: String,
    /// Why.
    pub reason: String,
}
