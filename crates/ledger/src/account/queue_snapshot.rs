//! Whose turn it was when a round began: what those who stood before a request in line would have left for it.
//!
//! A request is not turned away wrongly because something was unreserved that others had come for before it.

use crate::account::request_queue::RequestQueue;
use quorate_domain::{Amount, PlaceId, SessionId};
use serde::{Deserialize, Serialize};

/// The last calls in line at one instant, in their order. Those who may still wait stand behind all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueSnapshot(Vec<LastCall>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LastCall {
    session: SessionId,
    id: PlaceId,
    need: Amount,
}

impl LastCall {
    /// What it leaves of no more than `left`.
    fn remainder_of(&self, left: Amount) -> Amount {
        match left.checked_sub(self.need) {
            Some(rest) => rest.max(self.need.saturating_sub(Amount::new(1))),
            None => left,
        }
    }
}

impl QueueSnapshot {
    /// As the line stands now, those of silent sessions apart.
    pub(crate) fn of(queue: &RequestQueue, is_silent: impl Fn(SessionId) -> bool) -> Self {
        let calls = queue.all().take_while(|queued| queued.place.is_last_call);
        let snapshot = calls.filter(|queued| !is_silent(queued.session)).map(|queued| LastCall {
            session: queued.session,
            id: queued.place.id,
            need: queued.place.need,
        });
        Self(snapshot.collect())
    }

    /// The most that those who stood before a request can have left of what was there, if that was `at_most`.
    ///
    /// How much was there is not known, but for that bound. Where it was less than the next one needs, that one took
    /// nothing, and all of it was left: so one that is too large takes nobody down with it.
    #[must_use]
    pub fn left_for(&self, session: SessionId, id: PlaceId, at_most: Amount) -> Amount {
        self.before(session, id).iter().fold(at_most, |left, call| call.remainder_of(left))
    }

    /// Those who stood here for whom too little was left, each with how much that was at most.
    pub(crate) fn denied(&self, at_most: Amount) -> impl Iterator<Item = ((SessionId, PlaceId), Amount)> {
        let left = self.0.iter().scan(at_most, |left, call| {
            let before = *left;
            *left = call.remainder_of(before);
            Some((call, before))
        });
        let denied = left.filter(|(call, left)| call.need > *left);
        denied.map(|(call, left)| ((call.session, call.id), left))
    }

    /// One that the session had not mentioned, or that had patience still, stood behind those that it had.
    fn before(&self, session: SessionId, id: PlaceId) -> &[LastCall] {
        let itself = self.0.iter().position(|call| (call.session, call.id) == (session, id));
        let own = |call: &LastCall| call.session == session && call.id < id;
        let behind = || Some(self.0.iter().rposition(own)? + 1);
        &self.0[..itself.or_else(behind).unwrap_or(0)]
    }
}
