//! Decides how much to grant, and when to recall unused grants.

use super::queue_snapshot::QueueSnapshot;
use super::recall_rounds::{Holder, RecallState, RoundStart};
use super::request_queue::{QueuedRequest, RequestQueue};
use super::{Account, Mode, Terms};
use crate::{GrantRequest, Holding, QueueEntry, Urgency};
use quorate_domain::{Amount, SessionId};

/// Part of the pool that one grant may take beyond its need: half, shared among the holders. Grants so shrink
/// geometrically towards exhaustion (guided self-scheduling) instead of leaving everything with the first to ask.
const SHARE_OF_POOL: u64 = 2;

/// A pool whose fair share covers fewer requests than this is handed out request by request.
const CENTRAL_BELOW_REQUESTS: u64 = 2;

/// And goes back to grants when the fair share covers this many, so that the mode does not flap.
const GRANT_FROM_REQUESTS: u64 = 4;

impl Account {
    /// Grants what the session's requests need, or puts them in line; and what is welcome beyond it, as far as it is
    /// fair.
    pub(crate) fn request_grant(&mut self, session: SessionId, request: &GrantRequest, terms: &Terms<'_>) {
        self.clear_silent(session);
        self.forget_served(session, request);
        let new = self.unserved(session, request);
        self.choose_mode(session, &new, terms);
        match &self.mode {
            Mode::Grant => self.grant(session, &new, request.want, terms),
            // Who was served in grant mode, and waits still, waits like everybody.
            Mode::Central(_) => self.line.update(session, &self.unserved(session, request)),
        }
        self.advance(terms);
        self.request_round(request.urgency, terms);
        self.advance(terms);
    }

    fn grant(&mut self, session: SessionId, new: &[QueueEntry], want: Amount, terms: &Terms<'_>) {
        let known = self.holdings.get(&session).cloned().unwrap_or_default();
        let need = sum_of(new);
        let fair = self.fair_share(session, terms);
        // The want is a target for everything granted so far, so that a repeated ask grants nothing twice.
        let left = self.free(terms.limit).saturating_sub(need);
        let extra = want.saturating_sub(known.granted).saturating_sub(need).min(fair).min(left);
        let mut holding =
            Holding { granted: known.granted.saturating_add(need).saturating_add(extra), ..known.clone() };
        holding.served.extend(new.iter().map(|entry| (entry.id, entry.most)));
        self.replace(session, &known, holding);
    }

    /// Grants to the first in line what they need, as long as the pool has it.
    pub(super) fn serve_queue(&mut self, terms: &Terms<'_>) {
        let Some(since) = self.central().map(RecallState::since) else { return };
        while let Some(served) = self.next_in_queue()
            && let Some(amount) = served.place.grant_from(self.free(terms.limit))
        {
            self.line.remove(&served);
            let known = self.holdings.get(&served.session).cloned().unwrap_or_default();
            let mut holding = Holding { granted: known.granted.saturating_add(amount), ..known.clone() };
            holding.served.insert(served.place.id, amount);
            if known.outstanding().is_zero() {
                // It had nothing to spend by itself; with this grant it learns of central mode.
                holding.heard = holding.heard.max(since);
            }
            self.replace(served.session, &known, holding);
        }
    }

    /// Whose turn it is: nobody may be waiting any more for what would be granted to a silent session, and who cannot be met
    /// holds up nobody.
    fn next_in_queue(&self) -> Option<QueuedRequest> {
        self.line.all().find(|queued| !self.is_skipped(queued.session, &queued.place)).copied()
    }

    fn is_queue_silent(&self) -> bool {
        let is_silent = |session| self.central().is_some_and(|central| central.is_silent(session));
        self.line.all().all(|queued| is_silent(queued.session))
    }

    /// Whether those behind a request in line are served before it.
    fn is_skipped(&self, session: SessionId, entry: &QueueEntry) -> bool {
        self.central().is_some_and(|central| central.is_silent(session) || central.has_denied(session, entry))
    }

    fn unserved(&self, session: SessionId, request: &GrantRequest) -> Vec<QueueEntry> {
        let holding = self.holdings.get(&session);
        let is_served =
            |entry: &&QueueEntry| holding.is_some_and(|holding| holding.served.contains_key(&entry.id));
        request.places.iter().filter(|entry| !is_served(entry)).copied().collect()
    }

    /// What a session does not mention any more it knows of, or has no use for.
    fn forget_served(&mut self, session: SessionId, request: &GrantRequest) {
        if let Some(holding) = self.holdings.get_mut(&session) {
            holding.served.retain(|served, _| request.places.iter().any(|entry| entry.id == *served));
        }
    }

    fn fair_share(&self, session: SessionId, terms: &Terms<'_>) -> Amount {
        let is_other = |other: &&SessionId| **other != session && (terms.is_live)(**other);
        let sharers = self.holdings.keys().filter(is_other).count() as u64 + 1;
        self.free(terms.limit).split(SHARE_OF_POOL * sharers)
    }

    fn choose_mode(&mut self, session: SessionId, new: &[QueueEntry], terms: &Terms<'_>) {
        let (fair, free) = (self.fair_share(session, terms), self.free(terms.limit));
        let largest = new.iter().map(|entry| entry.most).max().unwrap_or_default();
        match &self.mode {
            Mode::Grant if fair < largest.saturating_mul(CENTRAL_BELOW_REQUESTS) || sum_of(new) > free => {
                self.begin_recall(terms);
            }
            Mode::Central(_)
                if self.is_queue_silent()
                    && sum_of(new) <= free
                    && !largest.is_zero()
                    && fair >= largest.saturating_mul(GRANT_FROM_REQUESTS) =>
            {
                self.mode = Mode::Grant;
                self.line = RequestQueue::default();
                self.forget_all_served();
            }
            Mode::Grant | Mode::Central(_) => {}
        }
    }

    /// The mode changes. What was granted to requests by name in one mode means nothing in the other: there it is part
    /// of a grant that anybody may have spent from.
    fn forget_all_served(&mut self) {
        self.holdings.values_mut().for_each(|holding| holding.served.clear());
    }

    pub(super) fn begin_recall(&mut self, terms: &Terms<'_>) {
        self.forget_all_served();
        self.last_round = self.next_round();
        let (free, holders) = (self.free(terms.limit), self.holders(terms));
        // The line begins with central mode.
        self.mode =
            Mode::Central(RecallState::begin(self.last_round, free, &holders, QueueSnapshot::default()));
    }

    fn request_round(&mut self, urgency: Urgency, terms: &Terms<'_>) {
        let Mode::Central(central) = &mut self.mode else { return };
        let call = match urgency {
            Urgency::CanWait => return,
            Urgency::Proof => central.request_round(None),
            Urgency::Overdue(round) => central.request_round(Some(round)),
        };
        if call == RoundStart::BeginNow {
            self.begin_round(terms);
        }
    }

    pub(super) fn begin_round(&mut self, terms: &Terms<'_>) {
        self.last_round = self.next_round();
        let (round, free, holders) = (self.last_round, self.free(terms.limit), self.holders(terms));
        if let Mode::Central(central) = &mut self.mode {
            let snapshot = QueueSnapshot::of(&self.line, |session| central.is_silent(session));
            central.begin_round(round, free, &holders, snapshot);
        }
    }

    /// Sessions that may have something unreserved: whoever has reported and returned everything has not.
    fn holders(&self, terms: &Terms<'_>) -> Vec<Holder> {
        let holding = |(session, holding): (&SessionId, &Holding)| Holder {
            session: *session,
            heard: holding.heard,
            outstanding: holding.outstanding(),
        };
        let may_have = |(session, holding): &(&SessionId, &Holding)| {
            (terms.is_live)(**session) && !holding.outstanding().is_zero()
        };
        self.holdings.iter().filter(may_have).map(holding).collect()
    }
}

fn sum_of(entries: &[QueueEntry]) -> Amount {
    entries.iter().fold(Amount::ZERO, |sum, entry| sum.saturating_add(entry.most))
}
