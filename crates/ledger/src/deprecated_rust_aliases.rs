//! Earlier public names, kept so that dependent code still compiles.

use crate::{
    Account, Availability, Budget, Ledger, QueueEntry, QueuePosition, RecallState, RoundEvidence, Shortage,
    Template, WaitLimit,
};
use quorate_domain::{Amount, BudgetId, EndUserId, LogTime, Name, NodeId, Round, SessionId, Span};
use std::collections::BTreeSet;

#[doc(hidden)]
pub use crate::Availability as Prospect;
#[doc(hidden)]
pub use crate::GrantRequest as Ask;
#[doc(hidden)]
pub use crate::GrantResponse as Answer;
#[doc(hidden)]
pub use crate::NEXT_WINDOW_LEAD as ASKED_AHEAD;
#[doc(hidden)]
pub use crate::ProvisionEndUser as MeetEndUser;
#[doc(hidden)]
pub use crate::QUEUE_ENTRIES_MAX as PLACES_MAX;
#[doc(hidden)]
pub use crate::QueueEntry as Place;
#[doc(hidden)]
pub use crate::QueuePosition as Standing;
#[doc(hidden)]
pub use crate::QueueSnapshot as Turns;
#[doc(hidden)]
pub use crate::RecallAck as Heard;
#[doc(hidden)]
pub use crate::RecallState as Central;
#[doc(hidden)]
pub use crate::RecallView as Spell;
#[doc(hidden)]
pub use crate::RoundEvidence as Shown;
#[doc(hidden)]
pub use crate::RoundTotal as Tally;
#[doc(hidden)]
pub use crate::TimeMark as Begun;
#[doc(hidden)]
pub use crate::UploadWatermarks as TellMarks;
#[doc(hidden)]
pub use crate::WaitLimit as Patience;
#[doc(hidden)]
pub use crate::Watermark as Mark;

impl Account {
    /// Forwards to [`Account::queue`].
    #[deprecated(note = "renamed to `queue`")]
    pub fn line(&self) -> impl Iterator<Item = (SessionId, QueueEntry)> {
        self.queue()
    }

    /// Forwards to [`Account::queue_len`].
    #[deprecated(note = "renamed to `queue_len`")]
    #[must_use]
    pub fn line_length(&self) -> usize {
        self.queue_len()
    }

    /// Forwards to [`Account::awaits_ack`].
    #[deprecated(note = "renamed to `awaits_ack`")]
    #[must_use]
    pub fn asks(&self, session: SessionId) -> bool {
        self.awaits_ack(session)
    }

    /// Forwards to [`Account::evidence_from`].
    #[deprecated(note = "renamed to `evidence_from`")]
    pub fn shown_from(&self, from: Round) -> impl Iterator<Item = RoundEvidence<'_>> {
        self.evidence_from(from)
    }
}

impl Budget {
    /// Forwards to [`Budget::refills_in`].
    #[deprecated(note = "renamed to `refills_in`")]
    #[must_use]
    pub fn leaks_in(&self, more: Amount, at: LogTime) -> Option<Span> {
        self.refills_in(more, at)
    }
}

impl Ledger {
    /// Forwards to [`Ledger::journal_generation`].
    #[deprecated(note = "renamed to `journal_generation`")]
    #[must_use]
    pub fn journal_of(&self, node: NodeId) -> u64 {
        self.journal_generation(node)
    }

    /// Forwards to [`Ledger::availability`].
    #[deprecated(note = "renamed to `availability`")]
    #[must_use]
    pub fn prospect(
        &self,
        budget: BudgetId,
        need: Amount,
        wait: WaitLimit,
        position: Option<QueuePosition>,
    ) -> Option<(Availability, Shortage)> {
        self.availability(budget, need, wait, position)
    }

    /// Forwards to [`Ledger::missing_templates`].
    #[deprecated(note = "renamed to `missing_templates`")]
    pub fn unmet<'a>(
        &'a self,
        organisation: &Name,
        end_user: &EndUserId,
    ) -> impl Iterator<Item = BudgetId> + 'a {
        self.missing_templates(organisation, end_user)
    }
}

impl RecallState {
    /// Forwards to [`RecallState::awaits_ack`].
    #[deprecated(note = "renamed to `awaits_ack`")]
    #[must_use]
    pub fn asks(&self, session: SessionId) -> bool {
        self.awaits_ack(session)
    }

    /// Forwards to [`RecallState::evidence_from`].
    #[deprecated(note = "renamed to `evidence_from`")]
    pub fn shown_from(&self, from: Round) -> impl Iterator<Item = RoundEvidence<'_>> {
        self.evidence_from(from)
    }
}

impl Template {
    /// Forwards to [`Template::copies`].
    #[deprecated(note = "renamed to `copies`")]
    #[must_use]
    pub const fn made(&self) -> &BTreeSet<BudgetId> {
        self.copies()
    }
}
