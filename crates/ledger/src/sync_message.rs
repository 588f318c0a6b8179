//! The sync message, in which a session reports spending, acknowledges recalls and requests grants.
//!
//! The order of variants and fields is a stored format: add at the end, and never reorder.

use quorate_domain::{Amount, BudgetId, PlaceId, Round, SessionId, WindowId};
use serde::{Deserialize, Serialize};

/// The maximum number of one session's requests in a window's queue. The session keeps any others in its
/// local queue.
pub const QUEUE_ENTRIES_MAX: usize = 64;

/// A session's sync message: its cumulative spending and its grant requests.
///
/// Duplicates and old copies are harmless. The larger of two reported totals counts, and a grant request is
/// applied only once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sync {
    /// The sender. A session that is not live gets [`crate::Outcome::Fenced`].
    pub session: SessionId,
    /// A number that rises with each message of the session. The grant requests and recall acknowledgements
    /// of a repeated or overtaken message are not applied.
    pub sequence: u64,
    /// The generation of the node's journal, as in [`crate::Evidence::Intact`]. It lets the ledger detect a
    /// rolled-back disk.
    pub generation: u64,
    /// The amounts spent and returned.
    pub reports: Vec<SpendingReport>,
    /// The grant requests. Each gets one response, in this order.
    pub asks: Vec<GrantRequest>,
    /// The amounts spent without a grant.
    pub overspent: Vec<Overspent>,
}

/// A node's overspend on one budget: spending without a grant, for keys that allow it, while the node had no
/// quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overspent {
    /// The budget.
    pub budget: BudgetId,
    /// The total over all sessions of the node. An increase counts in the window that is open when it is
    /// reported.
    pub total: Amount,
}

/// A session's cumulative spending in one window of one budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpendingReport {
    /// The budget.
    pub budget: BudgetId,
    /// The window in which the spending was reserved.
    pub window: WindowId,
    /// The amount settled since the session began.
    pub used: Amount,
    /// The amount returned since the session began.
    pub returned: Amount,
    /// The amount billed above reservations since the session began.
    pub overrun: Amount,
    /// The acknowledgement of a recall round, in central mode.
    pub heard: Option<RecallAck>,
}

/// A session's acknowledgement of a recall round.
///
/// It promises that the report's `returned` includes every unreserved amount, and that the session will spend
/// only grants designated for its queued requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecallAck {
    /// The round.
    pub round: Round,
    /// The total granted to the session, as far as it knew. If the ledger has granted more, the
    /// acknowledgement does not count.
    pub granted: Amount,
}

/// A session's request for a grant. A queued request is granted its need once, however often it is listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantRequest {
    /// The budget.
    pub budget: BudgetId,
    /// The window of the node's account. `None` means that the node has no account and takes the current
    /// window.
    pub window: Option<WindowId>,
    /// The session's requests that are queued for this budget, in order, up to [`QUEUE_ENTRIES_MAX`]. The
    /// list replaces the session's earlier one.
    pub places: Vec<QueueEntry>,
    /// A target for the total granted to the session, including extra for later requests. The ledger may
    /// grant less.
    pub want: Amount,
    /// Whether the session needs a recall round.
    pub urgency: Urgency,
}

/// A session's need for a recall round, which would prove that too little is unreserved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Urgency {
    /// No new round is needed.
    #[default]
    CanWait,
    /// A request's wait timeout has expired, so a round should begin.
    Proof,
    /// Like [`Urgency::Proof`], but this round has timed out. Another should begin, and the holders that did
    /// not acknowledge count as silent.
    Overdue(Round),
}

/// A queued request, as its session describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueEntry {
    /// The request's id within its session.
    pub id: PlaceId,
    /// The least that the request accepts for now.
    pub need: Amount,
    /// The amount that it takes if the pool has that much.
    pub most: Amount,
    /// Whether its wait timeout has expired. A last call goes ahead of all other requests, to be served or
    /// denied now.
    pub is_last_call: bool,
}

impl QueueEntry {
    /// Returns the amount to grant from `pool`, or `None` if the pool is below the request's need (I13).
    pub(crate) fn grant_from(&self, pool: Amount) -> Option<Amount> {
        (self.need <= pool).then(|| self.most.max(self.need).min(pool))
    }
}
