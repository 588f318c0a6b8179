//! Decides how much to grant, and when to recall unused grants.

use super::queue_snapshot::Turns;
use super::recall_rounds::{Call, Central, Holder};
use super::request_queue::{Line, Waiting};
use super::{Account, Mode, Terms};
use crate::{Ask, Holding, Place, Urgency};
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
    pub(crate) fn ask(&mut self, session: SessionId, ask: &Ask, terms: &Terms<'_>) {
        self.speaks(session);
        self.forget_served(session, ask);
        let new = self.unserved(session, ask);
        self.choose_mode(session, &new, terms);
        match &self.mode {
            Mode::Grant => self.grant(session, &new, ask.want, terms),
            // Who was served in grant mode, and waits still, waits like everybody.
            Mode::Central(_) => self.line.update(session, &self.unserved(session, ask)),
        }
        self.settle_down(terms);
        self.call_round(ask.urgency, terms);
        self.settle_down(terms);
    }

    fn grant(&mut self, session: SessionId, new: &[Place], want: Amount, terms: &Terms<'_>) {
        let known = self.holdings.get(&session).cloned().unwrap_or_default();
        let need = sum_of(new);
        let fair = self.fair_share(session, terms);
        // The want is a target for everything granted so far, so that a repeated ask grants nothing twice.
        let left = self.free(terms.limit).saturating_sub(need);
        let welcome = want.saturating_sub(known.granted).saturating_sub(need).min(fair).min(left);
        let mut holding =
            Holding { granted: known.granted.saturating_add(need).saturating_add(welcome), ..known.clone() };
        holding.served.extend(new.iter().map(|place| (place.id, place.most)));
        self.replace(session, &known, holding);
    }

    /// Grants to the first in line what they need, as long as the pool has it.
    pub(super) fn serve_line(&mut self, terms: &Terms<'_>) {
        let Some(since) = self.central().map(Central::since) else { return };
        while let Some(served) = self.first_in_line()
            && let Some(amount) = served.place.takes_of(self.free(terms.limit))
        {
            self.line.served(&served);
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
    fn first_in_line(&self) -> Option<Waiting> {
        self.line.all().find(|waiting| !self.is_passed_over(waiting.session, &waiting.place)).copied()
    }

    fn nobody_speaks_in_line(&self) -> bool {
        let is_silent = |session| self.central().is_some_and(|central| central.is_silent(session));
        self.line.all().all(|waiting| is_silent(waiting.session))
    }

    /// Whether those behind a request in line are served before it.
    fn is_passed_over(&self, session: SessionId, place: &Place) -> bool {
        self.central().is_some_and(|central| central.is_silent(session) || central.has_denied(session, place))
    }

    fn unserved(&self, session: SessionId, ask: &Ask) -> Vec<Place> {
        let holding = self.holdings.get(&session);
        let is_served =
            |place: &&Place| holding.is_some_and(|holding| holding.served.contains_key(&place.id));
        ask.places.iter().filter(|place| !is_served(place)).copied().collect()
    }

    /// What a session does not mention any more it knows of, or has no use for.
    fn forget_served(&mut self, session: SessionId, ask: &Ask) {
        if let Some(holding) = self.holdings.get_mut(&session) {
            holding.served.retain(|served, _| ask.places.iter().any(|place| place.id == *served));
        }
    }

    fn fair_share(&self, session: SessionId, terms: &Terms<'_>) -> Amount {
        let is_other = |other: &&SessionId| **other != session && (terms.is_live)(**other);
        let sharers = self.holdings.keys().filter(is_other).count() as u64 + 1;
        self.free(terms.limit).split(SHARE_OF_POOL * sharers)
    }

    fn choose_mode(&mut self, session: SessionId, new: &[Place], terms: &Terms<'_>) {
        let (fair, free) = (self.fair_share(session, terms), self.free(terms.limit));
        let largest = new.iter().map(|place| place.most).max().unwrap_or_default();
        match &self.mode {
            Mode::Grant if fair < largest.saturating_mul(CENTRAL_BELOW_REQUESTS) || sum_of(new) > free => {
                self.begin_central(terms);
            }
            Mode::Central(_)
                if self.nobody_speaks_in_line()
                    && sum_of(new) <= free
                    && !largest.is_zero()
                    && fair >= largest.saturating_mul(GRANT_FROM_REQUESTS) =>
            {
                self.mode = Mode::Grant;
                self.line = Line::default();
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

    pub(super) fn begin_central(&mut self, terms: &Terms<'_>) {
        self.forget_all_served();
        self.last_round = self.next_round();
        let (free, holders) = (self.free(terms.limit), self.holders(terms));
        // The line begins with central mode.
        self.mode = Mode::Central(Central::begin(self.last_round, free, &holders, Turns::default()));
    }

    fn call_round(&mut self, urgency: Urgency, terms: &Terms<'_>) {
        let Mode::Central(central) = &mut self.mode else { return };
        let call = match urgency {
            Urgency::CanWait => return,
            Urgency::Proof => central.call(None),
            Urgency::Overdue(round) => central.call(Some(round)),
        };
        if call == Call::BeginNow {
            self.begin_round(terms);
        }
    }

    pub(super) fn begin_round(&mut self, terms: &Terms<'_>) {
        self.last_round = self.next_round();
        let (round, free, holders) = (self.last_round, self.free(terms.limit), self.holders(terms));
        if let Mode::Central(central) = &mut self.mode {
            let turns = Turns::of(&self.line, |session| central.is_silent(session));
            central.begin_round(round, free, &holders, turns);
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

fn sum_of(places: &[Place]) -> Amount {
    places.iter().fold(Amount::ZERO, |sum, place| sum.saturating_add(place.most))
}
