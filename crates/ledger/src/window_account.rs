//! The account of one window of one budget: each session's grants, spending and returns.
//!
//! The account keeps two invariants, where L is the limit in force:
//! - I1: `Σ(granted − returned) + closed − refunded + overrun + overspend + free = L`. `free ≥ 0` unless the
//!   limit was lowered, a provider overran or a node overspent. Each holding keeps
//!   `used + returned ≤ granted`.
//! - I4: the granted, used and returned amounts of a holding never decrease, except by a write-off.

mod grant_and_recall;
mod job_holds_and_refunds;
pub(crate) mod per_session_grant_totals;
pub(crate) mod queue_at_recall_start;
pub(crate) mod recall_rounds;
pub(crate) mod request_queue;
mod write_offs;

use crate::vec_map::VecMap;
use crate::window_account::request_queue::RequestQueue;
use crate::{Holding, QueueEntry, RecallState, RoundEvidence, SpendingReport, Watermark};
use quorate_domain::{Amount, Round, SessionId, Window};
use serde::{Deserialize, Serialize};

/// The way in which a window's budget is granted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// Nodes get slices, which they spend locally.
    #[default]
    Grant,
    /// Unused grants are recalled, and the ledger grants request by request. Holders at once return any
    /// amount that is not designated for one of their queued requests.
    Central(RecallState),
}

/// The account of one window.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    window: Window,
    mode: Mode,
    /// The queued requests of all sessions. Empty in grant mode.
    line: RequestQueue,
    /// The number of the latest recall round. It keeps rising from one period of central mode to the next.
    last_round: Round,
    /// The number of changes, which lets a wallet tell a newer view from an older one.
    version: u64,
    holdings: VecMap<SessionId, Holding>,
    /// `Σ(granted − returned)` over the holdings, plus `closed_used`: the amount that has left the pool.
    committed: Amount,
    /// The spending of closed sessions, and the grants that were written off.
    closed_used: Amount,
    /// The part of `closed_used` that was charged for a crash, without proof that it was spent (I6).
    crash_charged: Amount,
    /// The amount billed above reservations, over all sessions.
    overrun: Amount,
    /// The amount that nodes spent without a grant, as far as they reported it while this window was open.
    overspend: Amount,
    /// The sum of the holds of open jobs. Not part of the stored layout, which is frozen.
    #[serde(skip)]
    held: Amount,
    /// The sum of the refunds of settled jobs. Not part of the stored layout either.
    #[serde(skip)]
    refunded: Amount,
}

/// The facts that an account needs from the ledger: the limit in force, the live sessions and the level.
#[derive(Clone, Copy)]
pub(crate) struct Terms<'a> {
    pub(crate) limit: Amount,
    pub(crate) is_live: &'a dyn Fn(SessionId) -> bool,
    pub(crate) has_level_5: bool,
}

/// Evidence of a dead session's spending in one window. The default says that it spent nothing.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Proof {
    /// The most that the session can have spent.
    pub(crate) spent_bound: Amount,
    /// The least that it spent.
    pub(crate) settled: Amount,
    /// The least that it was billed above its reservations.
    pub(crate) overrun: Amount,
}

impl From<&Watermark> for Proof {
    fn from(mark: &Watermark) -> Self {
        Self { spent_bound: mark.spent_bound, settled: mark.settled, overrun: mark.overrun }
    }
}

impl Account {
    pub(crate) fn new(window: Window) -> Self {
        Self {
            window,
            mode: Mode::Grant,
            line: RequestQueue::default(),
            last_round: Round::default(),
            version: 0,
            holdings: VecMap::new(),
            committed: Amount::ZERO,
            closed_used: Amount::ZERO,
            crash_charged: Amount::ZERO,
            overrun: Amount::ZERO,
            overspend: Amount::ZERO,
            held: Amount::ZERO,
            refunded: Amount::ZERO,
        }
    }

    /// Returns the period of log time that the account covers.
    #[must_use]
    pub const fn window(&self) -> Window {
        self.window
    }

    /// Returns the current mode.
    #[must_use]
    pub const fn mode(&self) -> &Mode {
        &self.mode
    }

    /// Returns the number of changes so far.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// Returns each session's holding.
    pub fn holdings(&self) -> impl Iterator<Item = (SessionId, &Holding)> {
        self.holdings.iter().map(|(session, holding)| (*session, holding))
    }

    /// Returns one session's holding, or `None` if it has none.
    #[must_use]
    pub fn holding(&self, session: SessionId) -> Option<&Holding> {
        self.holdings.get(&session)
    }

    /// Returns the number of queued requests.
    #[must_use]
    pub fn queue_len(&self) -> usize {
        self.line.len()
    }

    /// Returns the queued requests in order, each with its session.
    pub fn queue(&self) -> impl Iterator<Item = (SessionId, QueueEntry)> {
        self.line.all().map(|queued| (queued.session, queued.place))
    }

    /// Returns the amount reported as spent or charged for dead sessions, without overrun and refunds.
    #[must_use]
    pub fn used(&self) -> Amount {
        self.charged().saturating_sub(self.refunded)
    }

    fn charged(&self) -> Amount {
        self.holdings.values().fold(self.closed_used, |sum, holding| sum.saturating_add(holding.used))
    }

    /// Returns the part of [`Account::used`] that was charged for crashes, without proof that it was spent.
    #[must_use]
    pub const fn crash_charged(&self) -> Amount {
        self.crash_charged
    }

    /// Returns the amount billed above reservations.
    #[must_use]
    pub const fn overrun(&self) -> Amount {
        self.overrun
    }

    /// Returns the amount that nodes without a quorum spent without a grant, for keys that allow it.
    #[must_use]
    pub const fn overspend(&self) -> Amount {
        self.overspend
    }

    /// Returns the amount spent but never granted: overrun plus overspend.
    #[must_use]
    pub const fn beyond_grants(&self) -> Amount {
        self.overrun.saturating_add(self.overspend)
    }

    /// Returns the amount granted and neither reported as spent nor returned, over all sessions.
    #[must_use]
    pub fn outstanding(&self) -> Amount {
        self.holdings.values().fold(Amount::ZERO, |sum, holding| sum.saturating_add(holding.outstanding()))
    }

    pub(crate) fn outstanding_of(&self, session: SessionId) -> Amount {
        self.holding(session).map(Holding::outstanding).unwrap_or_default()
    }

    /// Returns whether a session has no grant, no queued request, and no recall to acknowledge.
    #[must_use]
    pub fn is_finished_for(&self, session: SessionId) -> bool {
        self.outstanding_of(session).is_zero()
            && !self.awaits_ack(session)
            && self.queue().all(|(queued, _)| queued != session)
    }

    /// Returns the pool: the amount that can still be granted under `limit`.
    ///
    /// Outstanding grants count in full, whether their holders are live or dead (G1, I3).
    #[must_use]
    pub const fn free(&self, limit: Amount) -> Amount {
        limit.saturating_sub(self.out_of_pool()).saturating_sub(self.beyond_grants())
    }

    /// Returns the amount by which grants, overrun and overspend exceed `limit`. It is zero unless the limit
    /// was lowered, a provider overran or a node overspent.
    #[must_use]
    pub const fn excess(&self, limit: Amount) -> Amount {
        self.out_of_pool().saturating_add(self.beyond_grants()).saturating_sub(limit)
    }

    const fn out_of_pool(&self) -> Amount {
        self.committed.saturating_sub(self.refunded)
    }

    /// Returns whether no live session has an outstanding grant. Once the window has ended, no further report
    /// is then expected.
    pub(crate) fn is_settled(&self, is_live: &dyn Fn(SessionId) -> bool) -> bool {
        self.holdings.iter().all(|(session, holding)| holding.outstanding().is_zero() || !is_live(*session))
    }

    /// Returns the next recall round to begin. Its evidence applies to every request that is already queued.
    #[must_use]
    pub const fn next_round(&self) -> Round {
        Round::new(self.last_round.get() + 1)
    }

    /// Returns the evidence from round `from` and later rounds. See [`RecallState::evidence_from`].
    pub fn evidence_from(&self, from: Round) -> impl Iterator<Item = RoundEvidence<'_>> {
        self.central().into_iter().flat_map(move |central| central.evidence_from(from))
    }

    /// Returns the state of the recall, or `None` in grant mode.
    #[must_use]
    pub const fn central(&self) -> Option<&RecallState> {
        match &self.mode {
            Mode::Grant => None,
            Mode::Central(central) => Some(central),
        }
    }

    /// Returns the current or latest recall round, or `None` in grant mode.
    #[must_use]
    pub const fn round(&self) -> Option<Round> {
        match &self.mode {
            Mode::Grant => None,
            Mode::Central(central) => Some(central.round()),
        }
    }

    /// Returns whether a recall round is waiting for acknowledgements.
    #[must_use]
    pub fn is_round_under_way(&self) -> bool {
        self.central().is_some_and(RecallState::is_under_way)
    }

    /// Returns whether another round will begin as soon as the current one completes.
    #[must_use]
    pub fn is_round_called(&self) -> bool {
        self.central().is_some_and(RecallState::is_called)
    }

    /// Returns whether the current recall round is waiting for this session's acknowledgement.
    #[must_use]
    pub fn awaits_ack(&self, session: SessionId) -> bool {
        self.central().is_some_and(|central| central.awaits_ack(session))
    }

    /// Returns whether the window is in central mode.
    #[must_use]
    pub const fn is_central(&self) -> bool {
        matches!(self.mode, Mode::Central(_))
    }

    // Changes. Each one that can free budget or complete a round ends with `advance`.

    /// Applies a change of the limit from `old`. If the grants exceed the new limit, recalls them at once.
    pub(crate) fn limit_changed(&mut self, old: Amount, terms: &Terms<'_>) {
        // The part of an increase that pays off debt is not available to requests.
        let grown = self.free(terms.limit).saturating_sub(self.free(old));
        if let Mode::Central(central) = &mut self.mode {
            central.add_unreserved(grown);
        } else if !self.excess(terms.limit).is_zero() {
            self.begin_recall(terms);
        }
        self.advance(terms);
    }

    /// Adds overspend. If the grants now exceed the remaining budget, recalls them at once.
    pub(crate) fn add_overspend(&mut self, by: Amount, terms: &Terms<'_>) {
        self.overspend = self.overspend.saturating_add(by);
        self.recall_excess(terms);
    }

    /// Raises the used amount to `spent`, as if a closed session had spent the difference.
    pub(crate) fn raise_used_to(&mut self, spent: Amount, terms: &Terms<'_>) {
        let more = spent.saturating_sub(self.used());
        self.closed_used = self.closed_used.saturating_add(more);
        self.committed = self.committed.saturating_add(more);
        self.recall_excess(terms);
    }

    fn recall_excess(&mut self, terms: &Terms<'_>) {
        if !self.is_central() && !self.excess(terms.limit).is_zero() {
            self.begin_recall(terms);
        }
        self.advance(terms);
    }

    /// Merges a session's report into its holding. Each total keeps its larger value, so an old copy changes
    /// nothing (I4).
    ///
    /// Returns `false`, and changes nothing, if the session would have used and returned more than it was
    /// granted (I1).
    pub(crate) fn record_report(
        &mut self,
        session: SessionId,
        report: &SpendingReport,
        terms: &Terms<'_>,
    ) -> bool {
        let known = self.holdings.get(&session).cloned().unwrap_or_default();
        let merged = Holding {
            used: known.used.max(report.used),
            returned: known.returned.max(report.returned),
            overrun: known.overrun.max(report.overrun),
            heard: known.heard.max(report.heard.map(|ack| ack.round).unwrap_or_default()),
            ..known.clone()
        };
        if !merged.is_consistent() {
            return false;
        }
        self.clear_silent(session);
        let granted = merged.granted;
        self.replace(session, &known, merged);
        // Count the return before the acknowledgement, so that it belongs to the round. Any later return was
        // still reserved when the session acknowledged.
        if let (Some(ack), Mode::Central(central)) = (report.heard, &mut self.mode) {
            central.acknowledge(session, ack.round, ack.granted == granted);
        }
        self.advance(terms);
        true
    }

    /// Ends the window and empties its queue, because it grants nothing more.
    pub(crate) fn end(&mut self) {
        self.line = RequestQueue::default();
        self.version += 1;
    }

    fn clear_silent(&mut self, session: SessionId) {
        if let Mode::Central(central) = &mut self.mode {
            central.clear_silent(session);
        }
    }

    /// Raises a dead session's overrun to the total that its journal shows.
    pub(crate) fn raise_overrun(&mut self, session: SessionId, overrun: Amount, terms: &Terms<'_>) {
        let Some(known) = self.holdings.get(&session).cloned() else { return };
        let overrun = known.overrun.max(overrun);
        self.replace(session, &known, Holding { overrun, ..known.clone() });
        self.advance(terms);
    }

    /// Adds overrun for a dead session whose doubt was already resolved, so that it has no holding.
    pub(crate) fn add_overrun(&mut self, more: Amount, terms: &Terms<'_>) {
        self.overrun = self.overrun.saturating_add(more);
        self.advance(terms);
    }

    /// Removes a dead session from the queue and the current round. Its grant stays outstanding.
    pub(crate) fn drop_session(&mut self, session: SessionId, terms: &Terms<'_>) {
        self.line.drop_session(session);
        if let Mode::Central(central) = &mut self.mode {
            central.drop_session(session);
        }
        self.advance(terms);
    }

    /// Settles a dead session's holding: charges it up to the proven bound and returns the rest (G4).
    ///
    /// The charge is clamped between the reported spending and the unreturned grant, so that no return counts
    /// twice (I4). The part that is not known to be settled counts as `crash_charged` (I6).
    pub(crate) fn close(&mut self, session: SessionId, proof: &Proof, terms: &Terms<'_>) {
        let known = self.holdings.get(&session).cloned().unwrap_or_default();
        let within = |spent: Amount| spent.min(known.kept()).max(known.used);
        let used = within(proof.spent_bound);
        let charged_without_proof = used.saturating_sub(within(proof.settled));
        self.crash_charged = self.crash_charged.saturating_add(charged_without_proof);
        let overrun = known.overrun.max(proof.overrun);
        let returned = known.granted.saturating_sub(used);
        let closed = Holding { used, returned, overrun, ..known.clone() };
        self.replace(session, &known, closed);
        if let Mode::Central(central) = &mut self.mode {
            central.settle_session(session, known.outstanding());
        }
        self.fold(session);
        self.drop_session(session, terms);
    }

    /// Returns the part of a session's grant above `bound` to the pool. The rest stays outstanding.
    pub(crate) fn return_above(&mut self, session: SessionId, bound: Amount, terms: &Terms<'_>) {
        let Some(known) = self.holdings.get(&session).cloned() else { return };
        let returned = known.returned.max(known.granted.saturating_sub(bound.max(known.used)));
        self.replace(session, &known, Holding { returned, ..known.clone() });
        if let Mode::Central(central) = &mut self.mode {
            central.settle_session(session, returned.saturating_sub(known.returned));
        }
        self.advance(terms);
    }

    /// Dequeues the session's requests that are not in `entries`. They get no grant, and later rounds ignore
    /// them.
    pub(crate) fn retain_queued(&mut self, session: SessionId, entries: &[QueueEntry]) {
        self.line.retain(session, entries);
    }

    /// Dequeues all of a session's requests, so that they get no grant.
    pub(crate) fn dequeue_session(&mut self, session: SessionId) {
        self.line.drop_session(session);
    }

    /// Adds a session's spending to `closed_used` and removes its holding, if nothing is outstanding.
    pub(crate) fn fold(&mut self, session: SessionId) {
        let is_over = self.holdings.get(&session).is_some_and(|holding| holding.outstanding().is_zero());
        if is_over && let Some(holding) = self.holdings.remove(&session) {
            self.closed_used = self.closed_used.saturating_add(holding.used);
        }
    }

    /// Checks I1: `committed` must equal a fresh sum of the holdings, each holding must be consistent, and
    /// holds and refunds must be part of what was charged.
    pub(crate) fn is_balanced(&self) -> bool {
        let kept =
            self.holdings.values().fold(self.closed_used, |sum, holding| sum.saturating_add(holding.kept()));
        kept == self.committed
            && self.holdings.values().all(Holding::is_consistent)
            && self.held.saturating_add(self.refunded) <= self.charged()
    }

    /// Completes a change: serves the queue, then concludes rounds until one has to wait or no further one is
    /// requested.
    fn advance(&mut self, terms: &Terms<'_>) {
        self.version += 1;
        self.serve_queue(terms);
        while let Mode::Central(central) = &mut self.mode
            && central.conclude()
        {
            self.begin_round(terms);
        }
    }

    fn replace(&mut self, session: SessionId, old: &Holding, new: Holding) {
        debug_assert!(old.kept() <= self.committed, "I1: a holding exceeds the account's total");
        debug_assert!(old.returned <= new.returned && old.overrun <= new.overrun, "I4: a total decreases");
        self.committed = self.committed.saturating_sub(old.kept()).saturating_add(new.kept());
        self.overrun = self.overrun.saturating_add(new.overrun.saturating_sub(old.overrun));
        if let Mode::Central(central) = &mut self.mode {
            central.count_return(session, new.returned.saturating_sub(old.returned));
        }
        if !new.is_empty() {
            self.holdings.insert(session, new);
        }
    }
}
