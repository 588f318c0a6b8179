//! A model of a correct node: its view of its grants, spending, returns and journal.

use quorate_domain::{Amount, BudgetId, PlaceId, Round, SessionId, WindowId};
use quorate_ledger::*;
use std::collections::BTreeMap;

pub(crate) const BUDGET: BudgetId = BudgetId::new(1);

/// A bug that can be planted in a node, to show that the checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// The journal holds the settled amount instead of the watermark.
    JournalsTooLate,
    /// The node keeps spending its previous session's grants after the ledger has settled them.
    KeepsItsGrants,
    /// The node reports the spending since its last report instead of the total.
    ReportsDifferences,
    /// The node acknowledges a recall but keeps its unused grant.
    KeepsWhatIsRecalled,
}

/// A node's account of one window.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LocalAccount {
    version: u64,
    pub(crate) granted: u64,
    pub(crate) used: u64,
    pub(crate) returned: u64,
    pub(crate) watermark: u64,
    pub(crate) overrun: u64,
    /// The amount kept because of [`Bug::KeepsItsGrants`].
    kept: u64,
    /// The spending as of the last report.
    reported: u64,
    /// The reservations in flight.
    reservations: Vec<u64>,
    recall: Option<Recall>,
    /// Whether the window has ended, so that late responses designate nothing.
    is_over: bool,
}

/// A node's state during a recall.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Recall {
    round_view: RecallView,
    designated: BTreeMap<PlaceId, u64>,
}

impl LocalAccount {
    pub(crate) fn in_flight(&self) -> u64 {
        self.reservations.iter().sum()
    }

    pub(crate) fn gone(&self) -> u64 {
        self.used + self.in_flight()
    }

    fn designated(&self) -> u64 {
        self.recall.iter().flat_map(|recall| recall.designated.values()).sum()
    }

    fn free(&self) -> u64 {
        self.granted - self.returned - self.gone() - self.designated()
    }

    pub(crate) fn give_back(&mut self) {
        self.returned += self.free();
        self.watermark = self.watermark.min(self.gone() + self.designated());
    }

    /// Applies the ledger's view.
    fn follow(&mut self, view: &View, queue: &[Request], bug: Option<Bug>) {
        if view.version < self.version {
            return;
        }
        self.version = view.version;
        self.granted = self.granted.max(self.kept + view.granted.get());
        let Some(round_view) = view.central else {
            self.recall = None;
            return;
        };
        // Grants designated in an earlier recall have since become part of an ordinary grant.
        let same_recall = self.recall.take().filter(|recall| recall.round_view.since == round_view.since);
        let mut designated = same_recall.map(|recall| recall.designated).unwrap_or_default();
        let is_served =
            |request: &&Request| !self.is_over && view.served.iter().any(|(id, _)| *id == request.id);
        let served_requests = queue.iter().filter(is_served);
        designated.extend(served_requests.map(|request| (request.id, request.need)));
        self.recall = Some(Recall { round_view, designated });
        if bug != Some(Bug::KeepsWhatIsRecalled) {
            self.give_back();
        }
    }

    /// Reserves `amount`, and raises the watermark to cover it plus `headroom`.
    fn reserve(&mut self, amount: u64, headroom: u64) {
        self.reservations.push(amount);
        let bound = (self.gone() + headroom).min(self.granted - self.returned);
        self.watermark = self.watermark.max(bound);
    }

    fn settle(&mut self, spent: u64) -> u64 {
        let Some(reserved) = self.reservations.pop() else { return 0 };
        let spent = spent.min(reserved);
        self.used += spent;
        if self.recall.is_some() {
            self.give_back();
        }
        spent
    }

    fn report(&mut self, window: WindowId, bug: Option<Bug>) -> SpendingReport {
        let reported = if bug == Some(Bug::ReportsDifferences) { self.reported } else { 0 };
        self.reported = self.used;
        let answer = |recall: &Recall| RecallAck {
            round: recall.round_view.round,
            granted: Amount::new(self.granted),
        };
        SpendingReport {
            budget: BUDGET,
            window,
            used: Amount::new(self.used - reported),
            returned: Amount::new(self.returned),
            overrun: Amount::new(self.overrun),
            heard: self.recall.as_ref().filter(|recall| recall.round_view.is_asked).map(answer),
        }
    }
}

/// A queued request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) id: PlaceId,
    pub(crate) need: u64,
    pub(crate) is_last_call: bool,
    /// The first round that can justify denying it.
    pub(crate) proves_from: Option<(WindowId, Round)>,
    /// The true minimum that was available to it since it arrived.
    pub(crate) least: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) session: SessionId,
    pub(crate) boot: u64,
    sequence: u64,
    last_id: u64,
    pub(crate) window: Option<WindowId>,
    pub(crate) accounts: BTreeMap<WindowId, LocalAccount>,
    pub(crate) queue: Vec<Request>,
    /// The journalled overspend, over all sessions.
    pub(crate) overspent: u64,
    /// Whether the node reports the current round as overdue instead of waiting for silent holders.
    pub(crate) flags_overdue: bool,
    pub(crate) bug: Option<Bug>,
}

impl Node {
    /// Returns the node after a restart, without the accounts of its previous session.
    pub(crate) fn restarted(&self, session: SessionId) -> Self {
        let &Self { boot, overspent, flags_overdue, bug, .. } = self;
        let restarted = Self { session, boot, overspent, flags_overdue, bug, ..Self::default() };
        if bug != Some(Bug::KeepsItsGrants) {
            return restarted;
        }
        let left = |local: &LocalAccount| {
            let kept = local.granted - local.returned - local.used;
            LocalAccount { granted: kept, kept, ..LocalAccount::default() }
        };
        let accounts = self.accounts.iter().map(|(window, local)| (*window, left(local))).collect();
        Self { window: self.window, accounts, ..restarted }
    }

    pub(crate) fn local(&mut self) -> Option<&mut LocalAccount> {
        self.accounts.get_mut(&self.window?)
    }

    pub(crate) fn arrive(&mut self, need: u64, unreserved: u64) {
        self.last_id += 1;
        let (id, is_last_call) = (PlaceId::new(self.last_id), false);
        self.queue.push(Request { id, need, is_last_call, proves_from: None, least: unreserved });
    }

    pub(crate) fn leave(&mut self) {
        if self.queue.is_empty() {
            return;
        }
        let id = self.queue.remove(0).id;
        if let Some(local) = self.local()
            && let Some(recall) = &mut local.recall
            && recall.designated.remove(&id).is_some()
        {
            local.give_back();
        }
    }

    pub(crate) fn is_designated(&self, id: PlaceId) -> bool {
        let recall = self.window.and_then(|window| self.accounts.get(&window)?.recall.as_ref());
        recall.is_some_and(|recall| recall.designated.contains_key(&id))
    }

    /// Reserves for the first queued request, or in central mode for the first one with a designated grant.
    pub(crate) fn serve(&mut self) {
        let Some(window) = self.window else { return };
        let Some(local) = self.accounts.get_mut(&window) else { return };
        let free = local.free();
        let turn = match &local.recall {
            None => self.queue.first().is_some_and(|request| request.need <= free).then_some(0),
            Some(recall) => self.queue.iter().position(|request| recall.designated.contains_key(&request.id)),
        };
        let Some(turn) = turn else { return };
        let request = self.queue.remove(turn);
        if let Some(recall) = &mut local.recall {
            recall.designated.remove(&request.id);
        }
        local.reserve(request.need, 0);
    }

    /// Reserves from the grant without queueing.
    pub(crate) fn reserve(&mut self, size: u64, headroom: u64) {
        if let Some(local) = self.local().filter(|local| local.recall.is_none()) {
            let size = size.min(local.free());
            if size > 0 {
                local.reserve(size, headroom);
            }
        }
    }

    /// Settles the latest reservation of the first window that has one. Returns the window and the amount
    /// billed.
    pub(crate) fn settle(&mut self, spent: u64) -> Option<(WindowId, u64)> {
        let (window, local) = self.accounts.iter_mut().find(|(_, local)| !local.reservations.is_empty())?;
        Some((*window, local.settle(spent)))
    }

    pub(crate) fn follow(&mut self, view: &View) {
        // A late response may be for an earlier window.
        self.window = self.window.max(Some(view.window.id));
        self.accounts.entry(view.window.id).or_default().follow(view, &self.queue, self.bug);
    }

    /// Applies the replica's view of the node's current window, if it has one.
    pub(crate) fn read_replica(&mut self, ledger: &Ledger) {
        let account = self.window.and_then(|window| ledger.budget(BUDGET)?.account(window));
        if let Some(account) = account {
            self.follow(&View::of(account, self.session));
        }
    }

    pub(crate) fn sync(&mut self, asks: Vec<GrantRequest>) -> Sync {
        self.sequence += 1;
        let report = |(window, local): (&WindowId, &mut LocalAccount)| local.report(*window, self.bug);
        let reports = self.accounts.iter_mut().map(report).collect();
        let overspent = || Overspent { budget: BUDGET, total: Amount::new(self.overspent) };
        Sync {
            session: self.session,
            sequence: self.sequence,
            generation: 0,
            reports,
            asks,
            overspent: (self.overspent > 0).then(overspent).into_iter().collect(),
        }
    }

    pub(crate) fn ask(&self, extra: u64) -> GrantRequest {
        let local = self.window.and_then(|window| self.accounts.get(&window)).cloned().unwrap_or_default();
        let waiting = self.queue.iter().filter(|request| !self.is_designated(request.id));
        let entry = |request: &Request| QueueEntry {
            id: request.id,
            need: Amount::new(request.need),
            most: Amount::new(request.need),
            is_last_call: request.is_last_call,
        };
        let round = local.recall.as_ref().map(|recall| recall.round_view.round);
        let is_urgent = self.queue.iter().any(|request| request.is_last_call);
        let urgency = match round {
            Some(round) if is_urgent && self.flags_overdue => Urgency::Overdue(round),
            Some(_) | None if is_urgent => Urgency::Proof,
            Some(_) | None => Urgency::CanWait,
        };
        let want = Amount::new(local.granted + extra);
        GrantRequest {
            budget: BUDGET,
            window: self.window,
            places: waiting.map(entry).collect(),
            want,
            urgency,
        }
    }

    pub(crate) fn apply_response(&mut self, ask: &GrantRequest, answer: &GrantResponse) {
        match answer {
            GrantResponse::Holds { view, proves_from, .. } => {
                self.follow(view);
                let from = (view.window.id, *proves_from);
                for request in &mut self.queue {
                    let was_sent = ask.places.iter().any(|entry| entry.id == request.id);
                    let is_known = request.proves_from.is_some_and(|(window, _)| window == from.0);
                    if was_sent && !is_known {
                        request.proves_from = Some(from);
                    }
                }
            }
            GrantResponse::WindowOver { .. } => self.end_window(),
            GrantResponse::UnknownBudget { .. } => panic!("it exists"),
        }
    }

    fn end_window(&mut self) {
        if let Some(local) = self.local() {
            if let Some(recall) = &mut local.recall {
                recall.designated.clear();
            }
            local.is_over = true;
            local.give_back();
        }
        self.window = None;
    }

    pub(crate) fn marks(&self) -> Vec<Watermark> {
        let (session, is_late) = (self.session, self.bug == Some(Bug::JournalsTooLate));
        let mark = |(window, local): (&WindowId, &LocalAccount)| Watermark {
            session,
            budget: BUDGET,
            window: *window,
            spent_bound: Amount::new(if is_late { local.used } else { local.watermark }),
            settled: Amount::new(local.used),
            overrun: Amount::new(local.overrun),
        };
        self.accounts.iter().map(mark).collect()
    }
}
