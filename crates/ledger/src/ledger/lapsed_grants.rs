//! Lets a silent session's share of a rate limit refill, from cluster level 5
//! (docs/adr/0064-grants-by-demand.md).
//!
//! Only a response to the session's own message makes a grant valid, and for half a period. So after a silent
//! period the session has stopped spending, and its grant may count as spent (I12). The session stays live.

use super::{Ledger, is_live};
use quorate_domain::{Amount, BudgetId, Refill, SessionId, Span, WindowId};

/// The interval at which silences are counted.
const STEP_MIN: Span = Span::from_millis(500);
/// The most that one step adds. A longer gap in the log is an outage or a jump of the clock, in which no
/// session could speak.
const STEP_MAX: Span = Span::from_millis(1_500);
/// The shortest silence that counts. A wallet that holds part of a rate limit speaks more often.
const SILENCE_MIN: Span = Span::from_millis(5_000);

impl Ledger {
    /// Returns the grants that are written off, because their sessions are silent.
    pub fn lapsed_grants(&self) -> impl Iterator<Item = (SessionId, BudgetId, Amount)> {
        let sessions = self.session_tables.iter().flat_map(|tables| &tables.lapsed);
        sessions
            .flat_map(|(session, grants)| grants.iter().map(|(budget, amount)| (*session, *budget, *amount)))
    }

    /// Adds the time since the last count to each live session's silence, and writes off what has lapsed.
    pub(super) fn count_silences(&mut self) {
        let (Some(tables), sessions) = (&mut self.session_tables, &self.sessions) else { return };
        let step = self.time.since(tables.counted_at).min(STEP_MAX);
        if step < STEP_MIN {
            return;
        }
        tables.counted_at = self.time;
        tables.refunds.retain(|session, _| sessions.contains_key(session));
        let (earlier, mut due) = (std::mem::take(&mut tables.silences), Vec::new());
        for session in sessions.keys().copied().filter(|session| is_live(sessions, *session)) {
            let before = earlier.get(&session).copied();
            let after = Span::from_millis(before.map_or(0, |it| it.millis().saturating_add(step.millis())));
            tables.silences.insert(session, after);
            for refill in [Refill::Second, Refill::Minute, Refill::Hour, Refill::Day] {
                let needed = refill.span().max(SILENCE_MIN);
                due.extend((before < Some(needed) && needed <= after).then_some((session, refill)));
            }
        }
        due.into_iter().for_each(|(session, refill)| self.write_off_grants(session, refill));
    }

    fn write_off_grants(&mut self, session: SessionId, refill: Refill) {
        let is_due = |id: &BudgetId| {
            self.budgets.is_unpacked(id)
                && self.budget(*id).is_some_and(|budget| {
                    budget.spec().kind.refill() == Some(refill) && !budget.current().is_finished_for(session)
                })
        };
        let holds = self.sessions.get(&session).into_iter().flat_map(|info| &info.holds);
        let budgets: Vec<_> = holds.map(|(budget, _)| *budget).filter(is_due).collect();
        for budget in budgets {
            self.apply_refill(budget);
            let lapsed =
                self.with_account(budget, WindowId::LIFETIME, |it, terms| it.write_off(session, terms));
            if let (Some(tables), Some(lapsed)) =
                (&mut self.session_tables, lapsed.filter(|it| !it.is_zero()))
            {
                tables.lapsed.entry(session).or_default().insert(budget, lapsed);
            }
        }
    }

    /// Ends a session's silence, and grants again what was written off. Returns those budgets.
    pub(super) fn end_silence(&mut self, session: SessionId) -> Vec<BudgetId> {
        let Some(tables) = &mut self.session_tables else { return Vec::new() };
        tables.silences.remove(&session);
        let lapsed = tables.lapsed.remove(&session).unwrap_or_default();
        for (budget, amount) in &lapsed {
            self.apply_refill(*budget);
            self.with_account(*budget, WindowId::LIFETIME, |account, _| {
                account.grant_again(session, *amount);
            });
        }
        lapsed.into_keys().collect()
    }

    /// Makes the write-offs of an ending session final. Its journal may still show overrun (G1).
    pub(super) fn close_lapsed_grants(&mut self, session: SessionId) {
        let lapsed = self.session_tables.as_mut().and_then(|tables| tables.lapsed.remove(&session));
        for budget in lapsed.unwrap_or_default().into_keys() {
            self.remember_unproven(session, budget, WindowId::LIFETIME);
            self.direct_grants.watermarks.remove(&(session, budget, WindowId::LIFETIME));
        }
    }
}
