//! The sync message, in which a session reports spending, acknowledges recalls and requests grants.
//!
//! The order of variants and fields is a stored format: add at the end, and never reorder.

use quorate_domain::{Amount, BudgetId, PlaceId, Round, SessionId, WindowId};
use serde::{Deserialize, Serialize};

/// So many requests of one session stand in the line of one window; the session keeps the others in its own.
pub const QUEUE_ENTRIES_MAX: usize = 64;

/// Spending of one session, cumulative since the session began, and its wishes. Duplicates and old copies are harmless:
/// of reports the larger number counts, and wishes count once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sync {
    /// The session that speaks. One that was fenced is answered [`crate::Outcome::Fenced`].
    pub session: SessionId,
    /// Rises with each message of the session. Wishes of one that comes after a higher number are not heard.
    pub sequence: u64,
    /// How far the journal of the node has come, in [`Evidence::Intact`]'s numbers: an older disk is known by it.
    pub generation: u64,
    /// What was spent and given back.
    pub reports: Vec<SpendingReport>,
    /// What is wanted. Answered one by one, in this order.
    pub asks: Vec<GrantRequest>,
    /// What was spent without grants.
    pub overspent: Vec<Overspent>,
}

/// What a node spent of a budget without a grant, for keys that may, while it reached no majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overspent {
    /// The budget.
    pub budget: BudgetId,
    /// Since the node was founded, in all its sessions. It counts in the window that is open when the ledger hears of it.
    pub total: Amount,
}

/// What a session spent in one window of one budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpendingReport {
    /// The budget.
    pub budget: BudgetId,
    /// The window in which the spending was reserved.
    pub window: WindowId,
    /// Settled since the session began.
    pub used: Amount,
    /// Given back since the session began.
    pub returned: Amount,
    /// Billed beyond what was reserved since the session began: a provider broke its own limit.
    pub overrun: Amount,
    /// In central mode: the round that is answered with this report.
    pub heard: Option<RecallAck>,
}

/// The answer to a round: nothing is unreserved here that is not in `returned`, and nothing will be spent that was not
/// granted to a request by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecallAck {
    /// The round.
    pub round: Round,
    /// Everything granted to the session, as far as it knew. If there is more, the answer does not count.
    pub granted: Amount,
}

/// A wish for grants. A request is granted what it needs once, however often it is mentioned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantRequest {
    /// The budget.
    pub budget: BudgetId,
    /// The window the node has an account for; `None` if it has none and takes the current one.
    pub window: Option<WindowId>,
    /// All requests of the session that wait for this budget, first come first, up to [`crate::QUEUE_ENTRIES_MAX`]. In line
    /// are these and no others.
    pub places: Vec<QueueEntry>,
    /// Welcome beyond their needs, as a target for everything granted so far; as far as the ledger sees fit.
    pub want: Amount,
    /// Whether proof is needed that nothing is left.
    pub urgency: Urgency,
}

/// How much a session needs proof that nothing unreserved is left.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Urgency {
    /// Its requests have patience.
    #[default]
    CanWait,
    /// The patience of a request is over: a round should begin.
    Proof,
    /// The same, and this round was waited for in vain: another one should begin without those who do not answer.
    Overdue(Round),
}

/// A request in line, as its session names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueEntry {
    /// Its name.
    pub id: PlaceId,
    /// What it needs: less is of no use to it now.
    pub need: Amount,
    /// What it takes if there is so much.
    pub most: Amount,
    /// Its patience is over: it goes ahead of all who may still wait, to be served or refused now.
    pub is_last_call: bool,
}

impl QueueEntry {
    /// What it takes of so much: nothing, if that is less than it needs.
    pub(crate) fn grant_from(&self, pool: Amount) -> Option<Amount> {
        (self.need <= pool).then(|| self.most.max(self.need).min(pool))
    }
}
