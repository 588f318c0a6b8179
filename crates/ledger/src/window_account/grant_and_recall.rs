//! Decides how much to grant, and when to recall unused grants.

use super::queue_at_recall_start::QueueSnapshot;
use super::recall_rounds::{Holder, RecallState, RoundStart};
use super::request_queue::{QueuedRequest, RequestQueue};
use super::{Account, Mode, Terms};
use crate::{GrantRequest, Holding, LoggedWatermark, QueueEntry, Urgency};
use quorate_domain::{Amount, SessionId};

/// Beyond its need, a grant takes at most half of the pool, divided among the holders. Grants therefore
/// shrink geometrically as the budget runs out (guided self-scheduling), and the first session to ask cannot
/// take it all.
const SHARE_OF_POOL: u64 = 2;

/// Central mode begins when the fair share covers fewer requests than this.
const CENTRAL_BELOW_REQUESTS: u64 = 2;

/// Grant mode resumes when the fair share covers this many requests. The gap keeps the mode from flapping.
const GRANT_FROM_REQUESTS: u64 = 4;

impl Account {
    /// Grants enough for the session's queued requests, plus the extra that it wants, up to its fair share.
    /// In central mode, queues the requests instead.
    pub(crate) fn request_grant(&mut self, session: SessionId, request: &GrantRequest, terms: &Terms<'_>) {
        self.clear_silent(session);
        self.forget_served(session, request);
        let new = self.unserved(session, request);
        self.choose_mode(session, &new, terms);
        if self.is_recall_needless(session, request, terms) {
            self.end_recall();
        }
        match &self.mode {
            Mode::Grant => self.grant(session, &new, request.want, terms),
            // Recompute the list, because a recall voids the grants to requests that were served in grant
            // mode.
            Mode::Central(_) => self.line.update(session, &self.unserved(session, request)),
        }
        self.advance(terms);
        self.request_round(request.urgency, terms);
        self.advance(terms);
    }

    /// A direct grant stays within the pool (G1), and overtakes no queue (L3).
    pub(crate) fn can_grant_directly(&self, session: SessionId, amount: Amount, limit: Amount) -> bool {
        let fits = !amount.is_zero() && amount <= self.free(limit);
        fits && !self.is_central() && self.outstanding_of(session).is_zero()
    }

    /// Grants exactly `amount` if that is possible, and returns the grant's watermark.
    pub(crate) fn grant_directly(
        &mut self,
        session: SessionId,
        amount: Amount,
        terms: &Terms<'_>,
    ) -> Option<LoggedWatermark> {
        self.can_grant_directly(session, amount, terms.limit).then(|| {
            let old = self.holdings.get(&session).cloned().unwrap_or_default();
            self.replace(
                session,
                &old,
                Holding { granted: old.granted.saturating_add(amount), ..old.clone() },
            );
            self.advance(terms);
            LoggedWatermark { settled: old.used, spent_bound: old.used.saturating_add(amount) }
        })
    }

    fn grant(&mut self, session: SessionId, new: &[QueueEntry], want: Amount, terms: &Terms<'_>) {
        let known = self.holdings.get(&session).cloned().unwrap_or_default();
        let need = sum_of(new);
        let fair = self.fair_share(session, terms);
        // `want` is a target for the total granted, so a repeated request is not granted twice. The cap at
        // `left` keeps the grant within the pool, and `choose_mode` has checked that the need fits (G1).
        let left = self.free(terms.limit).saturating_sub(need);
        let extra = want.saturating_sub(known.granted).saturating_sub(need).min(fair).min(left);
        let mut holding =
            Holding { granted: known.granted.saturating_add(need).saturating_add(extra), ..known.clone() };
        holding.served.extend(new.iter().map(|entry| (entry.id, entry.most)));
        self.replace(session, &known, holding);
    }

    /// Grants to queued requests in order, until the pool cannot cover the next one (L3).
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
                // The session had no grant to spend locally, and it learns of the recall with this one.
                holding.heard = holding.heard.max(since);
            }
            self.replace(served.session, &known, holding);
        }
    }

    /// Returns the next request to serve. Requests of silent sessions are skipped, because they may be gone.
    /// Denied requests are skipped so that they block no others (L3).
    fn next_in_queue(&self) -> Option<QueuedRequest> {
        self.line.all().find(|queued| !self.is_skipped(queued.session, &queued.place)).copied()
    }

    fn is_queue_silent(&self) -> bool {
        let is_silent = |session| self.central().is_some_and(|central| central.is_silent(session));
        self.line.all().all(|queued| is_silent(queued.session))
    }

    /// Returns whether later requests may overtake this one.
    fn is_skipped(&self, session: SessionId, entry: &QueueEntry) -> bool {
        self.central().is_some_and(|central| central.is_silent(session) || central.has_denied(session, entry))
    }

    fn unserved(&self, session: SessionId, request: &GrantRequest) -> Vec<QueueEntry> {
        let holding = self.holdings.get(&session);
        let is_served =
            |entry: &&QueueEntry| holding.is_some_and(|holding| holding.served.contains_key(&entry.id));
        request.places.iter().filter(|entry| !is_served(entry)).copied().collect()
    }

    /// Forgets served requests that the session no longer lists. It has either seen their grants or no longer
    /// needs them.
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
                self.end_recall();
            }
            Mode::Grant | Mode::Central(_) => {}
        }
    }

    /// Returns whether no request waits, and the session's fair share covers what it asks for in advance.
    /// Without this rule, a quiet budget would stay in central mode, and have no standing reserves.
    fn is_recall_needless(&self, session: SessionId, request: &GrantRequest, terms: &Terms<'_>) -> bool {
        if !terms.has_level_5 || !self.is_central() || !request.places.is_empty() || self.queue_len() > 0 {
            return false;
        }
        let extra =
            request.want.saturating_sub(self.holding(session).map(|it| it.granted).unwrap_or_default());
        !extra.is_zero() && extra <= self.fair_share(session, terms)
    }

    fn end_recall(&mut self) {
        self.mode = Mode::Grant;
        self.line = RequestQueue::default();
        self.forget_all_served();
    }

    /// Forgets which requests were served, when the mode changes. In grant mode their amounts are part of a
    /// slice that any request may have spent.
    fn forget_all_served(&mut self) {
        self.holdings.values_mut().for_each(|holding| holding.served.clear());
    }

    pub(super) fn begin_recall(&mut self, terms: &Terms<'_>) {
        self.forget_all_served();
        self.last_round = self.next_round();
        let (free, holders) = (self.free(terms.limit), self.holders(terms));
        // The queue is empty in grant mode, so the first snapshot is too.
        self.mode =
            Mode::Central(RecallState::begin(self.last_round, free, &holders, QueueSnapshot::default()));
    }

    fn request_round(&mut self, urgency: Urgency, terms: &Terms<'_>) {
        let Mode::Central(central) = &mut self.mode else { return };
        let call = match urgency {
            Urgency::CanWait => return,
            Urgency::Proof => central.request_round(None, terms.has_level_5),
            Urgency::Overdue(round) => central.request_round(Some(round), terms.has_level_5),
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

    /// Returns the live sessions with an outstanding grant. No other live session can have an unreserved
    /// amount.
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
