//! What the node of a copy spent of grants that the copy does not hold: it had heard of them from a leader before they were in its own log.
//! Its journal knows; also what providers billed beyond such grants. It is counted as overspend, for nothing else holds it. Pure.

use crate::state_machine::State;
use crate::watermark_journal::JournalContents;
use quorate_domain::{Amount, BootId, BudgetId, NodeId, Unit};
use quorate_ledger::{Command, Evidence, Holding, Ledger, Mark, OpenSession, Outcome, Overspent, Sync};
use std::collections::BTreeMap;

/// By budget, at most so much.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct UnloggedSpend {
    pub(super) spent: BTreeMap<BudgetId, Amount>,
    /// What it has overspent besides, by its journal. Its node goes on counting from there.
    overspent: BTreeMap<BudgetId, Amount>,
    /// What its journal says of what the copy holds.
    known: Vec<Mark>,
}

impl UnloggedSpend {
    /// Compares a journal with the state at the end of its node's copy.
    pub(super) fn of(state: &State, node: NodeId, journal: &JournalContents) -> Self {
        let ledger = state.ledger.read();
        let latest = ledger.latest_session(node);
        let mut spent = BTreeMap::<BudgetId, Amount>::new();
        // A session that is over by the copy was granted nothing afterwards.
        let is_open =
            |mark: &&Mark| mark.session > latest || (mark.session == latest && ledger.is_live(latest));
        for mark in journal.marks.iter().filter(is_open) {
            let Some(granted) = net_granted(&ledger, mark) else { continue };
            // What the copy holds is settled by the journal when the node starts, and its overrun with it. The rest of the journal is dropped then.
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

    /// What tells the ledger of it, in the name of the node's latest session; of another one, if that is over by the copy.
    pub(super) fn commands(&self, state: &State, node: NodeId) -> Vec<Command> {
        if self.spent.is_empty() {
            return vec![];
        }
        let ledger = state.ledger.read();
        let latest = ledger.latest_session(node);
        let (opening, session) = if ledger.is_live(latest) {
            (None, latest)
        } else {
            // The journal ends no doubt here: that is for the node itself, when it starts.
            let evidence = Evidence::Old(self.known.clone());
            let opening = Command::OpenSession(OpenSession {
                node,
                boot: BootId::default(),
                previous: latest,
                evidence,
            });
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
        let generation = ledger.journal_of(node);
        let sync = Sync { session, sequence: 0, generation, reports: vec![], asks: vec![], overspent };
        opening.into_iter().chain([Command::Sync(sync)]).collect()
    }
}

/// How much of a window the session of a mark can have spent by the copy; `None` if the mark says nothing that could be missing in it.
fn net_granted(ledger: &Ledger, mark: &Mark) -> Option<Amount> {
    let budget = ledger.budget(mark.budget).filter(|budget| budget.spec().unit != Unit::Permits)?;
    let account = budget.accounts().chain(budget.next()).find(|account| account.window().id == mark.window);
    let Some(account) = account else {
        // One that was over, and settled, before the copy ends; or one that began afterwards.
        return (mark.window > budget.current().window().id).then_some(Amount::ZERO);
    };
    // What was returned may have been granted again, as where requests are granted one by one. The journal may hold a bound from just before a return: then
    // as much counts as spent that was not.
    let kept = |holding: &Holding| holding.granted.saturating_sub(holding.returned);
    Some(account.holding(mark.session).map(kept).unwrap_or_default())
}
