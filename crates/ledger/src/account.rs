//! The account of one window of one budget: who was granted how much, and what became of it.
//!
//! Invariants, for the limit L in force (docs/INVARIANTS.md):
//! - I1: `Σ(granted − returned) + closed + overrun + overspend + free = L`, and `free ≥ 0` unless the limit was cut, a
//!   provider overran or a node overspent; each holding keeps `used + returned ≤ granted`.
//! - I4: granted, used and returned of a holding never decrease.

mod grant_and_recall;
pub(crate) mod holding;
pub(crate) mod queue_snapshot;
pub(crate) mod recall_rounds;
pub(crate) mod request_queue;

use crate::account::request_queue::RequestQueue;
use crate::vec_map::VecMap;
use crate::{Holding, QueueEntry, RecallState, RoundEvidence, SpendingReport, Watermark};
use quorate_domain::{Amount, Round, SessionId, Window};
use serde::{Deserialize, Serialize};

/// How a window is handed out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// In slices that nodes spend by themselves.
    #[default]
    Grant,
    /// Request by request: holders return at once what was not granted to a request of theirs by name.
    Central(RecallState),
}

/// The account of one window.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    window: Window,
    mode: Mode,
    /// Requests that wait. Empty in grant mode.
    line: RequestQueue,
    /// The number of the latest round, of all spells of central mode.
    last_round: Round,
    /// How often it was changed: tells a newer view from an older one.
    version: u64,
    holdings: VecMap<SessionId, Holding>,
    /// `Σ(granted − returned)` over the holdings plus `closed_used`: all that is not in the pool for good or for now.
    committed: Amount,
    /// Spent by sessions that are closed.
    closed_used: Amount,
    /// Part of `closed_used` that was charged because a node died, without proof that it was spent.
    crash_charged: Amount,
    /// Billed beyond what was reserved, by all sessions.
    overrun: Amount,
    /// Spent without a grant, by nodes without a quorum for keys that may, as far as it was told while the window was open.
    overspend: Amount,
}

/// What an account cannot know of itself: the limit in force, and who may still spend.
#[derive(Clone, Copy)]
pub(crate) struct Terms<'a> {
    pub(crate) limit: Amount,
    pub(crate) is_live: &'a dyn Fn(SessionId) -> bool,
}

/// What is known of a dead session's spending in one window. Nothing is: it never spent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Proof {
    /// No more than this was spent.
    pub(crate) spent_bound: Amount,
    /// At least this was.
    pub(crate) settled: Amount,
    /// At least this was billed beyond what was reserved.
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
        }
    }

    /// The stretch of log time it is for.
    #[must_use]
    pub const fn window(&self) -> Window {
        self.window
    }

    /// How it is handed out now.
    #[must_use]
    pub const fn mode(&self) -> &Mode {
        &self.mode
    }

    /// How often it was changed.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// What each session holds.
    pub fn holdings(&self) -> impl Iterator<Item = (SessionId, &Holding)> {
        self.holdings.iter().map(|(session, holding)| (*session, holding))
    }

    /// What one session holds; `None` if it never asked.
    #[must_use]
    pub fn holding(&self, session: SessionId) -> Option<&Holding> {
        self.holdings.get(&session)
    }

    /// How many requests wait in line.
    #[must_use]
    pub fn queue_len(&self) -> usize {
        self.line.len()
    }

    /// Who stands in line: the session, and its request.
    pub fn queue(&self) -> impl Iterator<Item = (SessionId, QueueEntry)> {
        self.line.all().map(|queued| (queued.session, queued.place))
    }

    /// All that was reported as spent or charged for the dead, overrun apart.
    #[must_use]
    pub fn used(&self) -> Amount {
        self.holdings.values().fold(self.closed_used, |sum, holding| sum.saturating_add(holding.used))
    }

    /// Part of [`Account::used`] that was charged for nodes that died, without proof that it was spent.
    #[must_use]
    pub const fn crash_charged(&self) -> Amount {
        self.crash_charged
    }

    /// Billed beyond what was reserved.
    #[must_use]
    pub const fn overrun(&self) -> Amount {
        self.overrun
    }

    /// Spent without a grant by nodes that reached no majority, for keys that may.
    #[must_use]
    pub const fn overspend(&self) -> Amount {
        self.overspend
    }

    /// All that was spent and never granted.
    #[must_use]
    pub const fn beyond_grants(&self) -> Amount {
        self.overrun.saturating_add(self.overspend)
    }

    /// Granted and neither reported as spent nor given back, by all sessions.
    #[must_use]
    pub fn outstanding(&self) -> Amount {
        self.holdings.values().fold(Amount::ZERO, |sum, holding| sum.saturating_add(holding.outstanding()))
    }

    /// What may still be granted under this limit.
    #[must_use]
    pub const fn free(&self, limit: Amount) -> Amount {
        limit.saturating_sub(self.committed).saturating_sub(self.beyond_grants())
    }

    /// By how much grants and what was spent beyond them exceed this limit: more than zero only after a cut, an overrun or an
    /// overspend.
    #[must_use]
    pub const fn excess(&self, limit: Amount) -> Amount {
        self.committed.saturating_add(self.beyond_grants()).saturating_sub(limit)
    }

    /// Whether no session that lives has anything outstanding, so that nobody will say anything about it any more once its
    /// window is over.
    pub(crate) fn is_settled(&self, is_live: &dyn Fn(SessionId) -> bool) -> bool {
        self.holdings.iter().all(|(session, holding)| holding.outstanding().is_zero() || !is_live(*session))
    }

    /// The first round that begins after now: what it shows holds for every request that waits already.
    #[must_use]
    pub const fn next_round(&self) -> Round {
        Round::new(self.last_round.get() + 1)
    }

    /// What is known of instants after the beginning of round `from`.
    pub fn evidence_from(&self, from: Round) -> impl Iterator<Item = RoundEvidence<'_>> {
        self.central().into_iter().flat_map(move |central| central.evidence_from(from))
    }

    /// Central mode, if it is in it.
    #[must_use]
    pub const fn central(&self) -> Option<&RecallState> {
        match &self.mode {
            Mode::Grant => None,
            Mode::Central(central) => Some(central),
        }
    }

    /// The round under way or the latest, in central mode.
    #[must_use]
    pub const fn round(&self) -> Option<Round> {
        match &self.mode {
            Mode::Grant => None,
            Mode::Central(central) => Some(central.round()),
        }
    }

    /// Whether a round waits for answers.
    #[must_use]
    pub fn is_round_under_way(&self) -> bool {
        self.central().is_some_and(RecallState::is_under_way)
    }

    /// Whether another round begins as soon as the one under way is complete.
    #[must_use]
    pub fn is_round_called(&self) -> bool {
        self.central().is_some_and(RecallState::is_called)
    }

    /// Whether the round under way waits for this session's answer.
    #[must_use]
    pub fn awaits_ack(&self, session: SessionId) -> bool {
        self.central().is_some_and(|central| central.awaits_ack(session))
    }

    /// Whether it is handed out request by request.
    #[must_use]
    pub const fn is_central(&self) -> bool {
        matches!(self.mode, Mode::Central(_))
    }

    // What happens to it. Each ends with `advance`.

    /// The limit was changed from `old`. More granted than it allows is called back at once.
    pub(crate) fn limit_changed(&mut self, old: Amount, terms: &Terms<'_>) {
        // What goes into a debt is not there for anybody.
        let grown = self.free(terms.limit).saturating_sub(self.free(old));
        if let Mode::Central(central) = &mut self.mode {
            central.add_unreserved(grown);
        } else if !self.excess(terms.limit).is_zero() {
            self.begin_recall(terms);
        }
        self.advance(terms);
    }

    /// So much more was spent without a grant. If less is left than is granted, it is called back at once.
    pub(crate) fn add_overspend(&mut self, by: Amount, terms: &Terms<'_>) {
        self.overspend = self.overspend.saturating_add(by);
        self.recall_excess(terms);
    }

    /// Raises what is used to this amount, as if a closed session had spent the difference.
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

    /// Takes a report: the larger of what was known and what is said, so that old copies change nothing.
    /// `false` if it contradicts the grants; nothing is changed then.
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
        // What it returns with its answer belongs to the round; what it returns later was reserved when it answered.
        if let (Some(ack), Mode::Central(central)) = (report.heard, &mut self.mode) {
            central.acknowledge(session, ack.round, ack.granted == granted);
        }
        self.advance(terms);
        true
    }

    /// The window is over: nothing more is granted in it, so nobody waits for it either.
    pub(crate) fn end(&mut self) {
        self.line = RequestQueue::default();
        self.version += 1;
    }

    fn clear_silent(&mut self, session: SessionId) {
        if let Mode::Central(central) = &mut self.mode {
            central.clear_silent(session);
        }
    }

    /// A session that died has overrun so much, as is known now.
    pub(crate) fn raise_overrun(&mut self, session: SessionId, overrun: Amount, terms: &Terms<'_>) {
        let Some(known) = self.holdings.get(&session).cloned() else { return };
        let overrun = known.overrun.max(overrun);
        self.replace(session, &known, Holding { overrun, ..known.clone() });
        self.advance(terms);
    }

    /// The same of one that holds nothing any more: its doubt has ended.
    pub(crate) fn add_overrun(&mut self, more: Amount, terms: &Terms<'_>) {
        self.overrun = self.overrun.saturating_add(more);
        self.advance(terms);
    }

    /// A session is dead. What it holds is in doubt, and its requests are gone.
    pub(crate) fn drop_session(&mut self, session: SessionId, terms: &Terms<'_>) {
        self.line.drop_session(session);
        if let Mode::Central(central) = &mut self.mode {
            central.drop_session(session);
        }
        self.advance(terms);
    }

    /// Ends a session's holding with the proof its journal gives: above the bound nothing was spent.
    /// Held between what was reported and what was granted, so that nothing returned is counted twice (I4).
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

    /// Takes back what a session holds above a bound, and leaves it the rest.
    pub(crate) fn return_above(&mut self, session: SessionId, bound: Amount, terms: &Terms<'_>) {
        let Some(known) = self.holdings.get(&session).cloned() else { return };
        let returned = known.returned.max(known.granted.saturating_sub(bound.max(known.used)));
        self.replace(session, &known, Holding { returned, ..known.clone() });
        if let Mode::Central(central) = &mut self.mode {
            central.settle_session(session, returned.saturating_sub(known.returned));
        }
        self.advance(terms);
    }

    /// Of a session's requests only these are there still: nothing more is granted to the others, and no round counts them.
    pub(crate) fn retain_queued(&mut self, session: SessionId, entries: &[QueueEntry]) {
        self.line.retain(session, entries);
    }

    /// A session's requests are gone: nothing more is granted to them.
    pub(crate) fn dequeue_session(&mut self, session: SessionId) {
        self.line.drop_session(session);
    }

    /// Adds a session's spending to the closed sum and forgets the session. Only when it has nothing outstanding.
    pub(crate) fn fold(&mut self, session: SessionId) {
        let is_over = self.holdings.get(&session).is_some_and(|holding| holding.outstanding().is_zero());
        if is_over && let Some(holding) = self.holdings.remove(&session) {
            self.closed_used = self.closed_used.saturating_add(holding.used);
        }
    }

    /// The sum of what is kept, counted anew, and whether every holding is in order (I1).
    pub(crate) fn is_balanced(&self) -> bool {
        let kept =
            self.holdings.values().fold(self.closed_used, |sum, holding| sum.saturating_add(holding.kept()));
        kept == self.committed && self.holdings.values().all(Holding::is_consistent)
    }

    /// Whatever happened: serves the line, and concludes rounds until one waits for answers.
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
