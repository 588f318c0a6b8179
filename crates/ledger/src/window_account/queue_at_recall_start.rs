//! The queue at the start of a recall round, which bounds the amount left for each request (G2).
//!
//! A denial is justified even if something was unreserved, as long as requests ahead in the queue would have
//! taken it.

use crate::window_account::request_queue::RequestQueue;
use quorate_domain::{Amount, PlaceId, SessionId};
use serde::{Deserialize, Serialize};

/// The last calls in the queue at one instant, in order. All other requests are behind them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueSnapshot(Vec<LastCall>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LastCall {
    session: SessionId,
    id: PlaceId,
    need: Amount,
}

impl LastCall {
    /// Returns the most that this request can leave, if at most `left` is available.
    fn remainder_of(&self, left: Amount) -> Amount {
        match left.checked_sub(self.need) {
            Some(rest) => rest.max(self.need.saturating_sub(Amount::new(1))),
            None => left,
        }
    }
}

impl QueueSnapshot {
    /// Takes a snapshot of the queue, without the requests of silent sessions.
    pub(crate) fn of(queue: &RequestQueue, is_silent: impl Fn(SessionId) -> bool) -> Self {
        let calls = queue.all().take_while(|queued| queued.place.is_last_call);
        let snapshot = calls.filter(|queued| !is_silent(queued.session)).map(|queued| LastCall {
            session: queued.session,
            id: queued.place.id,
            need: queued.place.need,
        });
        Self(snapshot.collect())
    }

    /// Returns the most that the requests ahead of this one can have left, if at most `at_most` was
    /// unreserved.
    ///
    /// Only the bound is known, not the true amount. If the true amount was below a request's need, that
    /// request took nothing. So a request that is too large causes no denial of those behind it.
    #[must_use]
    pub fn left_for(&self, session: SessionId, id: PlaceId, at_most: Amount) -> Amount {
        self.before(session, id).iter().fold(at_most, |left, call| call.remainder_of(left))
    }

    /// Returns the requests for which too little was left, each with the most that was left for it.
    pub(crate) fn denied(&self, at_most: Amount) -> impl Iterator<Item = ((SessionId, PlaceId), Amount)> {
        let left = self.0.iter().scan(at_most, |left, call| {
            let before = *left;
            *left = call.remainder_of(before);
            Some((call, before))
        });
        let denied = left.filter(|(call, left)| call.need > *left);
        denied.map(|(call, left)| ((call.session, call.id), left))
    }

    /// Returns the last calls ahead of a request. A request that is not in the snapshot, because it was
    /// unlisted or not yet a last call, is behind the earlier last calls of its own session.
    fn before(&self, session: SessionId, id: PlaceId) -> &[LastCall] {
        let itself = self.0.iter().position(|call| (call.session, call.id) == (session, id));
        let own = |call: &LastCall| call.session == session && call.id < id;
        let behind = || Some(self.0.iter().rposition(own)? + 1);
        &self.0[..itself.or_else(behind).unwrap_or(0)]
    }
}
