//! Recall rounds, which collect unused grants and prove that a denial is justified (G2).
//!
//! Near exhaustion a budget is in central mode, and the ledger grants request by request. At any instant the
//! unreserved amount is spread over the pool, unused grants and refunds in transit. A *round* collects it:
//!
//! 1. The round begins with a log entry.
//! 2. Each holder that applies the entry returns everything that is not reserved or designated for a queued
//!    request, and acknowledges the round.
//! 3. Holders in central mode admit no request on their own. So everything that was unreserved at the first
//!    acknowledgement has reached the pool by the last one.
//!
//! That amount is at most the pool at the start of the round, plus the later returns of holders that had not
//! yet acknowledged. This sum is the [`RoundTotal`].
//!
//! A holder that did not know of the recall when the round began may have spent from its grant in the
//! meantime. The round proves nothing about that holder, but the next round does.

use crate::QueueEntry;
use crate::window_account::queue_at_recall_start::QueueSnapshot;
use quorate_domain::{Amount, PlaceId, Round, SessionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The state of a window in central mode: its current recall round and the result of the last complete one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecallState {
    /// The first round of this period of central mode.
    since: Round,
    /// The current or latest round.
    round: Round,
    /// The pool at the start of the round, plus later returns from holders that had not acknowledged or are
    /// unproven.
    arrived: Amount,
    /// The holders that have not acknowledged the round, with their outstanding grants at its start.
    unanswered: BTreeMap<SessionId, Amount>,
    /// The holders about which the round proves nothing, with their outstanding grants at its start. They did
    /// not know of the recall then, or have died since.
    unproven: BTreeMap<SessionId, Amount>,
    /// The last calls that were queued when the round began.
    turns: QueueSnapshot,
    /// Whether a session has requested another round after this one.
    is_called: bool,
    /// The result of the latest complete round.
    tally: Option<Box<RoundTotal>>,
    /// The queued requests for which the latest round left too little, with the most that it left for each.
    denied: BTreeMap<(SessionId, PlaceId), Amount>,
    /// The sessions that missed a round and have not synced since. Their requests get no grants, because they
    /// may be gone.
    silent: BTreeSet<SessionId>,
}

/// The result of a complete recall round: a bound on the amount that was unreserved in the whole cluster at
/// one instant after the round began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundTotal {
    /// The round.
    pub round: Round,
    /// The bound. It excludes the grants of the `doubtful` sessions.
    pub at_most: Amount,
    /// The sessions about which the round proves nothing, with their outstanding grants at its start.
    pub doubtful: BTreeMap<SessionId, Amount>,
    /// The last calls that were queued when the round began.
    pub turns: QueueSnapshot,
}

/// The evidence of a complete or partial recall round about one instant during that round.
#[derive(Clone, Copy, Debug)]
pub struct RoundEvidence<'a> {
    /// The most that was unreserved, excluding the grants of doubtful sessions.
    pub at_most: Amount,
    turns: &'a QueueSnapshot,
    doubtful: [&'a BTreeMap<SessionId, Amount>; 2],
}

impl RoundEvidence<'_> {
    /// Returns the most that was unreserved and not owed to requests ahead of this one.
    #[must_use]
    pub fn left_for(&self, session: SessionId, id: PlaceId) -> Amount {
        self.turns.left_for(session, id, self.at_most)
    }

    /// Returns the sessions that the evidence does not cover, with their outstanding grants.
    pub fn doubtful(&self) -> impl Iterator<Item = (SessionId, Amount)> {
        let [first, second] = self.doubtful;
        let more = second.iter().filter(|(session, _)| !first.contains_key(session));
        first.iter().chain(more).map(|(session, held)| (*session, *held))
    }

    /// Returns whether the evidence does not cover this session.
    #[must_use]
    pub fn is_doubtful(&self, session: SessionId) -> bool {
        self.doubtful.iter().any(|sessions| sessions.contains_key(&session))
    }
}

/// A session with an outstanding grant at the start of a round.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Holder {
    pub(crate) session: SessionId,
    /// The latest round that it has acknowledged.
    pub(crate) heard: Round,
    pub(crate) outstanding: Amount,
}

impl RecallState {
    /// Begins central mode and its first recall round.
    pub(crate) fn begin(round: Round, free: Amount, holders: &[Holder], snapshot: QueueSnapshot) -> Self {
        let mut central = Self {
            since: round,
            round,
            arrived: Amount::ZERO,
            unanswered: BTreeMap::new(),
            unproven: BTreeMap::new(),
            turns: QueueSnapshot::default(),
            is_called: false,
            tally: None,
            denied: BTreeMap::new(),
            silent: BTreeSet::new(),
        };
        central.begin_round(round, free, holders, snapshot);
        central
    }

    /// Returns the first round of this period of central mode.
    #[must_use]
    pub const fn since(&self) -> Round {
        self.since
    }

    /// Returns the current or latest round.
    #[must_use]
    pub const fn round(&self) -> Round {
        self.round
    }

    /// Returns the holders that have not acknowledged the round.
    pub fn unanswered(&self) -> impl Iterator<Item = SessionId> {
        self.unanswered.keys().copied()
    }

    /// Returns whether the round is waiting for this session's acknowledgement.
    #[must_use]
    pub fn awaits_ack(&self, session: SessionId) -> bool {
        self.unanswered.contains_key(&session)
    }

    /// Returns whether the round is waiting for any acknowledgement.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        !self.is_complete()
    }

    /// Returns whether another round will begin as soon as this one completes.
    #[must_use]
    pub const fn is_called(&self) -> bool {
        self.is_called
    }

    /// Returns the evidence of the latest complete round and of the round in progress, omitting rounds before
    /// `from`.
    pub fn evidence_from(&self, from: Round) -> impl Iterator<Item = RoundEvidence<'_>> {
        let complete = self.tally.as_ref().filter(|total| total.round >= from).map(|total| RoundEvidence {
            at_most: total.at_most,
            turns: &total.turns,
            doubtful: [&total.doubtful, const { &BTreeMap::new() }],
        });
        let so_far = (self.is_under_way() && self.round >= from).then_some(RoundEvidence {
            at_most: self.arrived,
            turns: &self.turns,
            doubtful: [&self.unproven, &self.unanswered],
        });
        complete.into_iter().chain(so_far)
    }

    /// Returns whether the last round to end showed that a request cannot be served, apart from the grants of
    /// silent sessions. Its node will deny it, and later requests need not wait for that (L3).
    pub(crate) fn has_denied(&self, session: SessionId, entry: &QueueEntry) -> bool {
        self.denied.get(&(session, entry.id)).is_some_and(|left| entry.need > *left)
    }

    /// Records the requests that the ending round denies.
    ///
    /// The round is conclusive if only the missing acknowledgements are unknown. Otherwise it denies no
    /// request. It also clears earlier denials, because its total replaces the evidence from which their
    /// nodes would learn of them.
    fn record_denials(&mut self, is_conclusive: bool) {
        self.denied = if is_conclusive { self.turns.denied(self.arrived).collect() } else { BTreeMap::new() };
    }

    /// Returns whether a session missed a round and has not synced since.
    #[must_use]
    pub fn is_silent(&self, session: SessionId) -> bool {
        self.silent.contains(&session)
    }

    /// Records that a session has synced. If it was silent, its grant may now serve requests that were denied
    /// without it.
    pub(crate) fn clear_silent(&mut self, session: SessionId) {
        if self.silent.remove(&session) {
            self.denied.clear();
        }
    }

    pub(crate) fn add_unreserved(&mut self, amount: Amount) {
        self.arrived = self.arrived.saturating_add(amount);
    }

    /// Records that `amount` of a dead session's grant is no longer in doubt.
    ///
    /// Rounds that counted it as lost no longer prove anything. It may have been unreserved all along, even
    /// if it is now charged as spent, and a denial could no longer report it as doubtful.
    pub(crate) fn settle_session(&mut self, session: SessionId, amount: Amount) {
        if amount.is_zero() {
            return;
        }
        self.denied.clear();
        let is_counted = self.unanswered.contains_key(&session) || self.unproven.contains_key(&session);
        if !is_counted {
            self.tally = None;
            self.add_unreserved(amount);
        }
    }

    /// Counts a session's return towards the round, unless the session has validly acknowledged. Such a
    /// session had nothing unreserved, so its later returns were reserved or in the pool at the first
    /// acknowledgement.
    pub(crate) fn count_return(&mut self, session: SessionId, amount: Amount) {
        if self.unanswered.contains_key(&session) || self.unproven.contains_key(&session) {
            self.add_unreserved(amount);
        }
    }

    /// Records a session's acknowledgement of the current round. It counts only if `is_complete`, which means
    /// that the session knew of all its grants.
    pub(crate) fn acknowledge(&mut self, session: SessionId, round: Round, is_complete: bool) {
        if is_complete && round == self.round {
            self.unanswered.remove(&session);
        }
    }

    /// Stops waiting for a dead session. The round proves nothing about its grant, which may have been
    /// unreserved at the start. The next round begins without the session.
    pub(crate) fn drop_session(&mut self, session: SessionId) {
        self.silent.remove(&session);
        if let Some(held) = self.unanswered.remove(&session) {
            self.unproven.insert(session, held);
        }
    }

    /// Requests a round that begins after now. If `overdue` is the current round, gives up on it and marks
    /// the holders that it awaits as silent (L2).
    pub(crate) fn request_round(&mut self, overdue: Option<Round>, has_level_5: bool) -> RoundStart {
        if self.is_complete() {
            return RoundStart::BeginNow;
        }
        if overdue == Some(self.round) {
            self.silent.extend(self.unanswered.keys());
            // Below level 5, a silent holder that never knew of the recall keeps every round inconclusive.
            let is_excused = |session| has_level_5 && self.unanswered.contains_key(session);
            self.record_denials(self.unproven.keys().all(is_excused));
            return RoundStart::BeginNow;
        }
        self.is_called = true;
        RoundStart::AfterThis
    }

    /// Records the total of a complete round. Returns whether another round should begin now.
    pub(crate) fn conclude(&mut self) -> bool {
        if !self.is_complete() {
            return false;
        }
        if self.tally.as_ref().is_none_or(|total| total.round < self.round) {
            let doubtful = self.unproven.clone();
            let (snapshot, at_most) = (self.turns.clone(), self.arrived);
            self.record_denials(self.unproven.is_empty());
            self.tally = Some(Box::new(RoundTotal { round: self.round, at_most, doubtful, turns: snapshot }));
        }
        std::mem::take(&mut self.is_called)
    }

    pub(crate) fn begin_round(
        &mut self,
        round: Round,
        free: Amount,
        holders: &[Holder],
        snapshot: QueueSnapshot,
    ) {
        self.round = round;
        self.turns = snapshot;
        self.arrived = free;
        let held = |holder: &Holder| (holder.session, holder.outstanding);
        self.unanswered = holders.iter().map(held).collect();
        let is_unaware = |holder: &&Holder| holder.heard < self.since;
        self.unproven = holders.iter().filter(is_unaware).map(held).collect();
    }

    fn is_complete(&self) -> bool {
        self.unanswered.is_empty()
    }
}

/// The time at which a requested round begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoundStart {
    BeginNow,
    AfterThis,
}
