//! Settles a crashed node's sessions from the watermarks in its journal (G4).

use super::Ledger;
use crate::node_session::Uploaded;
use crate::window_account::Proof;
use crate::{Evidence, NodeRecord, OpenSession, Outcome, SessionState, UploadWatermarks, Watermark};
use quorate_domain::{Amount, BootId, BudgetId, NodeId, SessionId, Unit, WindowId};
use std::collections::BTreeMap;

/// A journal's watermarks, by session, budget and window.
type Watermarks<'a> = BTreeMap<(SessionId, BudgetId, WindowId), &'a Watermark>;

const fn key_of(mark: &Watermark) -> (SessionId, BudgetId, WindowId) {
    (mark.session, mark.budget, mark.window)
}

impl Ledger {
    /// Returns whether a watermark can tell the ledger anything new. It can if its session still holds that
    /// window, or if the holding was resolved without the journal.
    #[must_use]
    pub fn may_learn_from(&self, node: NodeId, mark: &Watermark) -> bool {
        let (session, budget, window) = key_of(mark);
        self.session(session).is_some_and(|info| info.holds.contains(&(budget, window)))
            || self
                .nodes
                .get(&node)
                .is_some_and(|record| record.unproven.contains_key(&(budget, window, session)))
    }

    /// Returns a node's dead sessions whose doubt was resolved without its journal, which may still arrive.
    pub fn unproven_sessions(&self, node: NodeId) -> impl Iterator<Item = SessionId> {
        let unproven = self.nodes.get(&node).into_iter().flat_map(|record| record.unproven.keys());
        unproven.map(|(_, _, session)| *session)
    }

    /// Remembers the known overrun of a holding that is about to be closed without the journal.
    pub(super) fn remember_unproven(&mut self, session: SessionId, budget: BudgetId, window: WindowId) {
        let Some(node) = self.session(session).map(|info| info.node) else { return };
        let account = self.budget(budget).and_then(|budget| budget.account(window));
        let known = account.and_then(|account| account.holding(session)).map(|held| held.overrun);
        if let (Some(record), Some(known)) = (self.nodes.get_mut(&node), known) {
            record.unproven.insert((budget, window, session), known);
        }
    }

    pub(super) fn forget_unproven(&mut self, budget: BudgetId, window: WindowId) {
        let of_it = (budget, window, SessionId::default())..=(budget, window, SessionId::new(u64::MAX));
        for record in self.nodes.values_mut() {
            record.unproven.extract_if(of_it.clone(), |_, _| true).for_each(drop);
        }
    }

    /// Stores a batch of watermarks until the node opens a session.
    pub(super) fn store_watermarks(&mut self, upload: UploadWatermarks) -> Outcome {
        let uploaded = self.nodes.entry(upload.node).or_default().told.entry(upload.boot).or_default();
        uploaded.extend(upload.marks.into_iter().map(|mark| (key_of(&mark), mark)));
        Outcome::Done
    }

    /// Ends the node's earlier sessions according to its journal, and returns the generation to store.
    ///
    /// A journal that is older than the last reported generation was rolled back with its disk. Like a copied
    /// or lost journal, it proves only overrun, and the grants stay in doubt (G1).
    pub(super) fn settle_earlier_sessions(
        &mut self,
        open: &OpenSession,
        uploaded: &Uploaded,
        record: &NodeRecord,
    ) -> u64 {
        let known = record.generation;
        let earlier: Vec<_> =
            self.sessions.iter().filter(|(_, s)| s.node == open.node).map(|(id, _)| *id).collect();
        let (seen, marks) = match &open.evidence {
            Evidence::Intact { generation, marks } => {
                (Some(*generation).filter(|seen| *seen >= known), marks)
            }
            Evidence::Old(marks) => (None, marks),
        };
        let marks = uploaded.values().chain(marks).map(|mark| (key_of(mark), mark)).collect();
        for session in earlier {
            self.release_unspent(session, open.boot);
            if seen.is_some() {
                self.settle_by_journal((session, open.boot), &marks);
            } else {
                self.charge_overrun(session, &marks);
                self.put_in_doubt(session);
            }
            self.forget_if_empty(session);
        }
        self.charge_unproven(record, &marks);
        seen.unwrap_or(known)
    }

    /// Charges overrun that the journal shows but that was unknown when the doubt was resolved. However the
    /// grant was resolved, a client may have seen that response (G1).
    fn charge_unproven(&mut self, record: &NodeRecord, marks: &Watermarks<'_>) {
        for ((budget, window, session), known) in &record.unproven {
            let Some(mark) = marks.get(&(*session, *budget, *window)) else { continue };
            let more = mark.overrun.saturating_sub(*known);
            if more > Amount::ZERO {
                self.apply_refill(*budget);
                self.with_account(*budget, *window, |account, terms| account.add_overrun(more, terms));
            }
        }
    }

    /// Releases the grants that need no evidence.
    ///
    /// Nothing was spent in a window that has not begun (I6, I15). Permits of an earlier process are free,
    /// because that process is dead. Permits of the same process are not, because its requests may still run
    /// (I11).
    fn release_unspent(&mut self, session: SessionId, boot: BootId) {
        let Some(info) = self.sessions.get(&session) else { return };
        let is_unspent = |(budget, window): &&(BudgetId, WindowId)| {
            window.start() > self.time || (info.boot != boot && self.is_of_permits(*budget))
        };
        let unspent: Vec<_> = info.holds.iter().filter(is_unspent).copied().collect();
        for (budget, window) in unspent {
            self.close_holding(session, budget, window, &Proof::default());
            self.release(session, budget, window);
        }
    }

    fn is_of_permits(&self, budget: BudgetId) -> bool {
        self.budgets.get(&budget).is_some_and(|budget| budget.spec().unit == Unit::Permits)
    }

    /// Charges the overrun in a session's watermarks. Overrun is certain even if the grant is in doubt.
    fn charge_overrun(&mut self, session: SessionId, marks: &Watermarks<'_>) {
        let holds = self.sessions.get(&session).map(|info| info.holds.clone()).unwrap_or_default();
        for (budget, window) in holds {
            let Some(mark) = marks.get(&(session, budget, window)) else { continue };
            self.apply_refill(budget);
            self.with_account(budget, window, |account, terms| {
                account.raise_overrun(session, mark.overrun, terms);
            });
        }
    }

    /// Charges a session up to its watermarks, and returns the rest of its grants to the pool. `boot` is the
    /// process that sent the journal.
    ///
    /// The session ends in doubt, which fences it (I4). That doubt covers only holdings that are still open.
    fn settle_by_journal(&mut self, (session, boot): (SessionId, BootId), marks: &Watermarks<'_>) {
        let Some(info) = self.sessions.get(&session) else { return };
        if info.state != SessionState::Live {
            // The session was already expired or frozen, for a reason that the journal does not know.
            self.charge_overrun(session, marks);
            return;
        }
        let is_same_process = info.boot == boot;
        for (budget, window) in info.holds.clone() {
            let proof =
                marks.get(&(session, budget, window)).map_or_else(Proof::default, |mark| (*mark).into());
            if is_same_process && self.is_of_permits(budget) {
                self.return_above(session, (budget, window), proof.spent_bound);
            } else {
                self.close_holding(session, budget, window, &proof);
                self.release(session, budget, window);
            }
        }
        self.put_in_doubt(session);
    }

    /// Returns the permits above `bound`. Those below may belong to running requests, so they stay in doubt
    /// until the process ends (I11).
    fn return_above(&mut self, session: SessionId, (budget, window): (BudgetId, WindowId), bound: Amount) {
        self.with_account(budget, window, |account, terms| {
            account.dequeue_session(session);
            account.return_above(session, bound, terms);
        });
    }
}
