//! Finds spending that the surviving log does not cover (G1).
//!
//! A node can receive a grant from the leader before its own log stores it. Its journal shows the spending
//! from such grants, and any overrun beyond them. Recovery records both as overspend, because no grant in the
//! recovered ledger accounts for them.

use crate::replicated_state::State;
use crate::spend_watermark_journal::JournalContents;
use quorate_domain::{Amount, BootId, BudgetId, NodeId, Unit};
use quorate_ledger::{Command, Evidence, Holding, Ledger, OpenSession, Outcome, Overspent, Sync, Watermark};
use std::collections::BTreeMap;

/// Upper bounds, by budget, on the spending that the log does not cover.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct UnloggedSpend {
    pub(super) spent: BTreeMap<BudgetId, Amount>,
    /// The overspend that the journal already records. The node continues counting from these totals.
    overspent: BTreeMap<BudgetId, Amount>,
    /// The journal's watermarks for grants that the log does hold.
    known: Vec<Watermark>,
}

impl UnloggedSpend {
    /// Compares a node's journal with the state at the end of its log.
    pub(super) fn of(state: &State, node: NodeId, journal: &JournalContents) -> Self {
        let ledger = state.ledger.read();
        let latest = ledger.latest_session(node);
        let mut spent = BTreeMap::<BudgetId, Amount>::new();
        // A session that has ended in the surviving log received no later grant.
        let is_open =
            |mark: &&Watermark| mark.session > latest || (mark.session == latest && ledger.is_live(latest));
        for mark in journal.marks.iter().filter(is_open) {
            let Some(granted) = net_granted(&ledger, mark) else { continue };
            // When the node starts, its journal settles the holdings that the ledger knows, including their
            // overrun. The rest of the journal is dropped then, so its overrun must be counted here.
            let overrun = if ledger.may_learn_from(node, mark) { Amount::ZERO } else { mark.overrun };
            let excess = mark.spent_bound.saturating_sub(granted).saturating_add(overrun);
            if excess > Amount::ZERO {
                let sum = spent.entry(mark.budget).or_default();
                *sum = sum.saturating_add(excess);
            }
        }
        let known = journal.marks.iter().filter(|mark| ledger.may_learn_from(node, mark)).copied().collect();
        Self { spent, overspent: journal.overspent.clone(), known }
    }

    /// Returns the commands that report this spending as overspend. They use the node's latest session, or
    /// open a new one if that has ended.
    pub(super) fn commands(&self, state: &State, node: NodeId) -> Vec<Command> {
        if self.spent.is_empty() {
            return vec![];
        }
        let ledger = state.ledger.read();
        let latest = ledger.latest_session(node);
        let (opening, session) = if ledger.is_live(latest) {
            (None, latest)
        } else {
            // The journal resolves no doubt here. The node does that itself when it starts.
            let evidence = Evidence::Old(self.known.clone());
            let open = OpenSession { node, boot: BootId::default(), previous: latest, evidence };
            let opening = Command::OpenSession(open);
            let opened = ledger.clone().apply(state.time(), opening.clone());
            let Outcome::SessionOpened { session } = opened else { return vec![] };
            (Some(opening), session)
        };
        let known: BTreeMap<_, _> =
            ledger.overspent_by(node).map(|reported| (reported.budget, reported.total)).collect();
        let before = |budget: &BudgetId| {
            known.get(budget).max(self.overspent.get(budget)).copied().unwrap_or_default()
        };
        let total = |(budget, more): (&BudgetId, &Amount)| Overspent {
            budget: *budget,
            total: before(budget).saturating_add(*more),
        };
        let overspent: Vec<_> = self.spent.iter().map(total).collect();
        let generation = ledger.journal_generation(node);
        let sync = Sync { session, sequence: 0, generation, reports: vec![], asks: vec![], overspent };
        opening.into_iter().chain([Command::Sync(sync)]).collect()
    }
}

/// Returns how much the watermark's session can have spent in its window according to the ledger. Returns
/// `None` if the ledger cannot be missing any of that watermark's spending.
fn net_granted(ledger: &Ledger, mark: &Watermark) -> Option<Amount> {
    let budget = ledger.budget(mark.budget).filter(|budget| budget.spec().unit != Unit::Permits)?;
    let account = budget.accounts().chain(budget.next()).find(|account| account.window().id == mark.window);
    let Some(account) = account else {
        // The window either ended and was settled within the surviving log, or began after it.
        return (mark.window > budget.current().window().id).then_some(Amount::ZERO);
    };
    // A returned amount may have been granted again, as happens when requests are granted one by one. The
    // journal may instead hold a watermark from just before a return. The returned amount then counts as
    // spent although it was not.
    let kept = |holding: &Holding| holding.granted.saturating_sub(holding.returned);
    Some(account.holding(mark.session).map(kept).unwrap_or_default())
}
