//! The results of commands. A rejection is an ordinary outcome, which every replica computes alike.
//!
//! The order of variants and fields is a stored format, because retries get the stored outcome. Add at the
//! end, and never reorder.

use crate::{Account, DirectResponse, JobId};
use quorate_domain::{Amount, BudgetId, NodeId, PlaceId, Revision, Round, SessionId, Span, Window, ZoneName};
use serde::{Deserialize, Serialize};

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The command succeeded and has no result.
    Done,
    /// The budget is stored.
    BudgetStored {
        /// Its id.
        budget: BudgetId,
        /// Its revision now.
        revision: Revision,
    },
    /// The session is open.
    SessionOpened {
        /// Its id; higher than every earlier one.
        session: SessionId,
    },
    /// The sync message was applied.
    Synced {
        /// One response per grant request, in order.
        answers: Vec<GrantResponse>,
    },
    /// The session is not live. Its node must stop spending at once and open a new session (I4).
    Fenced,
    /// The command was rejected.
    Rejected(Rejection),
    /// The requests for direct grants were applied.
    SyncedDirectly {
        /// The value of [`crate::DirectGrants::n_applied`] afterwards.
        number: u64,
        /// One response per request, in order.
        responses: Vec<DirectResponse>,
    },
}

/// The response to one grant request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GrantResponse {
    /// The session's holding in the requested window, after the request.
    Holds {
        /// The budget.
        budget: BudgetId,
        /// The window, as the session sees it.
        view: View,
        /// The grant's validity, counted from when the request was sent. It is unlimited in a lifetime
        /// budget.
        valid_for: Span,
        /// The first recall round that can justify denying the listed requests (G2).
        proves_from: Round,
    },
    /// The requested window is not available. The session should request the current one.
    WindowOver {
        /// The budget.
        budget: BudgetId,
        /// The window that is open now.
        current: Window,
    },
    /// The budget was deleted, and no longer limits its subject.
    UnknownBudget {
        /// The budget.
        budget: BudgetId,
    },
}

/// One session's view of a window: its grants and the window's mode. A higher version replaces a lower one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// The window.
    pub window: Window,
    /// Rises with each change of the account.
    pub version: u64,
    /// The total granted to the session so far.
    pub granted: Amount,
    /// The served requests among those that the session last listed, with their amounts.
    pub served: Vec<(PlaceId, Amount)>,
    /// The state of the recall, in central mode.
    pub central: Option<RecallView>,
}

/// One session's view of a recall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecallView {
    /// The first round of this period of central mode. A different value means a different period.
    pub since: Round,
    /// The current or latest round.
    pub round: Round,
    /// Whether that round is waiting for the session's acknowledgement.
    pub is_asked: bool,
}

impl View {
    /// Returns a session's view of an account.
    #[must_use]
    pub fn of(account: &Account, session: SessionId) -> Self {
        let holding = account.holding(session);
        Self {
            window: account.window(),
            version: account.version(),
            granted: holding.map(|holding| holding.granted).unwrap_or_default(),
            served: holding.map(|holding| holding.served.clone().into_iter().collect()).unwrap_or_default(),
            central: account.central().map(|central| RecallView {
                since: central.since(),
                round: central.round(),
                is_asked: central.awaits_ack(session),
            }),
        }
    }
}

/// The reason why a command was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// No budget has this id.
    #[error("there is no budget {0}")]
    UnknownBudget(BudgetId),
    /// There already is a budget of this subject, unit and kind.
    #[error("budget {0} already limits this subject in this unit and kind; change that one")]
    BudgetExists(BudgetId),
    /// There is no budget of this subject, unit and kind to change.
    #[error("there is no budget of this subject, unit and kind to change")]
    BudgetAbsent,
    /// Another writer changed the budget first.
    #[error("budget {budget} is at revision {stored} now; read it again and repeat the change")]
    RevisionMismatch {
        /// The budget.
        budget: BudgetId,
        /// Its revision.
        stored: Revision,
    },
    /// The command was made before the node's latest session began.
    #[error("node {node} has since opened session {latest}")]
    LaterSession {
        /// The node.
        node: NodeId,
        /// Its latest session.
        latest: SessionId,
    },
    /// No session has this id.
    #[error("there is no session {0}")]
    UnknownSession(SessionId),
    /// The session still holds grants.
    #[error("session {0} still holds grants; report and return them first")]
    StillHolding(SessionId),
    /// The session is live, and only a dead session's grants can be resolved.
    #[error("session {0} is alive; only the grants of a dead session can be resolved")]
    SessionAlive(SessionId),
    /// The session has no grant in doubt in that window.
    #[error("session {0} holds no grant of that budget and window")]
    NothingHeld(SessionId),
    /// The session reported more spent and returned than it was granted.
    ///
    /// Unlike other rejections, this one takes effect: the session is frozen, and the earlier parts of its
    /// message stay applied.
    #[error("session {session} reports more of budget {budget} than it was granted; it is frozen")]
    Inconsistent {
        /// The session.
        session: SessionId,
        /// The budget.
        budget: BudgetId,
    },
    /// The amount is outside the range that the dead session can have spent.
    #[error("the amount that session {session} spent of that budget must be between {least} and {most}")]
    SpentOutOfRange {
        /// The session.
        session: SessionId,
        /// Its reported spending.
        least: Amount,
        /// Its unreturned grant.
        most: Amount,
    },
    /// The dead session may still spend its grant of a rate limit. Resolving the grant now would let it
    /// refill too early (I12).
    #[error(
        "session {session} may spend its share of that rate limit for another {left_ms} ms if its node is \
         still running; after that the share counts as spent automatically"
    )]
    MaySpendYet {
        /// The session.
        session: SessionId,
        /// The remaining wait, in milliseconds of log time.
        left_ms: u64,
    },
    /// The ledger has no rules for the budget's time zone.
    #[error("the rules of time zone {0} are not in the ledger yet")]
    UnknownTimeZone(ZoneName),
    /// A template, or a tenant's share of it, has no slot for another end user.
    #[error("budget {budget} has reached its limit of {most} end users (end_users_max)")]
    TooManyEndUsers {
        /// The template.
        budget: BudgetId,
        /// The template's maximum number of end users.
        most: u32,
    },
    /// The job is not open.
    #[error("there is no open job {0}; it may have been settled")]
    UnknownJob(JobId),
}
