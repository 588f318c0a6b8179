//! For how long what befell nodes can still show in budgets: whom it silenced, what it left unsettled, what it cost.

use super::client_request::Sent;
use super::fault_intervals::Struck;
use super::indexed_history::{Case, Limited};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::{Answer, Effect, Span, Unit};
use crate::history::operations::{Operation, Outcome};

/// A node knows the end of an attempt by then, and has told the ledger: it reports four times a second.
pub(super) const NOTICED: u64 = 1_000 * MILLISECOND;

impl Answer {
    /// Whether a denial is for what sessions held that were declared dead. Of others it names what was with nodes that did not answer in time.
    pub(super) fn names_the_dead(&self) -> bool {
        self.code.as_deref() == Some("budget_in_doubt")
    }
}

impl Case<'_> {
    /// When what a request held is spent or given back, whatever its client heard.
    pub(super) fn settled(&self, sent: &Sent) -> u64 {
        let (Outcome::Unclear, Some(heard)) = (&sent.call.outcome, sent.call.heard) else {
            return sent.call.ended();
        };
        let ends: Option<Vec<u64>> = sent.bills.iter().map(|bill| bill.to).collect();
        let noticed = ends.and_then(|ends| ends.into_iter().max()).map(|last| last + NOTICED);
        if let Some(noticed) = noticed.filter(|noticed| !self.is_troubled(sent, *noticed)) {
            return noticed;
        }
        // An answer in one piece is waited for as if there were a client still. Nothing begins that nobody waits for.
        let attempt = self.expectations.attempt_max_ms * MILLISECOND;
        let of_node = self.faults.iter().filter(|fault| fault.troubles(sent));
        let met = of_node.filter(|fault| fault.touches(sent.call.began, heard.saturating_add(attempt)));
        let (mut last, mut died) = (heard, u64::MAX);
        for fault in met {
            last = last.max(fault.over);
            // What a process had begun ends with it.
            if fault.surely_ends_processes() && fault.made.0 >= sent.call.began {
                died = died.min(fault.made.1);
            }
        }
        last.saturating_add(attempt).saturating_add(NOTICED).min(died)
    }

    /// From when on the process may have run that a crash struck. What an earlier one had marked was settled when this one began.
    pub(super) fn lived_since(&self, node: &str, crash: &Struck) -> u64 {
        let ended = |fault: &&Struck| {
            fault.surely_ends_processes() && fault.strikes(node) && fault.made.1 <= crash.made.0
        };
        self.faults.iter().filter(ended).map(|fault| fault.made.0).max().unwrap_or_default()
    }

    /// What a denial says that dead and silent nodes hold, as far as there can be any beyond what the books have.
    pub(super) fn in_doubt(&self, budget: &Limited, sent: &Sent, answer: &Answer) -> u64 {
        let is_of_the_dead = answer.names_the_dead();
        // Nobody here resolves a doubt: what was in it is in it still.
        if is_of_the_dead && budget.final_books().is_some() {
            return 0;
        }
        let may_be_silent = |fault: &Struck| {
            let is_declared = fault.leaves_doubt();
            // They come back when the process starts again, which one that was declared dead and lives does not do (docs/quotas.md, Permits).
            let until = if is_declared && budget.spec.unit == Unit::Permits {
                u64::MAX
            } else {
                self.shows_until(fault, budget)
            };
            let is_cause = if is_of_the_dead { is_declared } else { !fault.is_of_providers() };
            is_cause && fault.made.0 <= sent.call.ended() && sent.call.began <= until
        };
        if self.faults.iter().any(may_be_silent) { answer.in_doubt } else { 0 }
    }

    /// Whether faults may have cost a budget what no book tells that was read in the end. Those that nodes work through cost nothing.
    pub(super) fn may_have_cost(&self, budget: &Limited, sent: &Sent) -> bool {
        let costly = self.faults.iter().filter(|fault| fault.fault.effect != Effect::Hindered);
        // Permits are where requests run, whatever their provider does.
        let costly = costly.filter(|fault| budget.spec.unit != Unit::Permits || !fault.is_of_providers());
        let is_known = budget.final_books().is_some();
        let shows = |fault: &Struck| {
            fault.made.0 <= sent.call.ended() && sent.call.began <= self.shows_until(fault, budget)
        };
        !is_known && costly.into_iter().any(shows)
    }

    /// Whoever tries to `verb` something when all faults are over can do so; what is wrong if nobody could. What fails fits into every order, and hides whatever was lost.
    pub(super) fn stuck<'o, A: 'o, B: 'o>(
        &self,
        check: Check,
        verb: &str,
        operations: impl IntoIterator<Item = &'o Operation<A, B>, IntoIter: Clone>,
    ) -> Option<Finding> {
        let calm = self.faults.iter().map(|fault| fault.healed.1).max()?;
        let mut tried = operations.into_iter().filter(|operation| operation.began >= calm);
        if tried.clone().any(|operation| operation.done().is_some()) {
            return None;
        }
        let last = tried.clone().filter_map(|operation| operation.heard).max().unwrap_or_default();
        let Some(first) = tried.next() else {
            return Some(Finding::unknown(
                check,
                format!("nobody tried to {verb} anything after the last fault"),
            ));
        };
        let what = format!("nobody could {verb} anything any more after the last fault");
        let is_late = last.saturating_sub(calm) > self.expectations.recovery_max_ms * MILLISECOND;
        Some(if is_late {
            Finding::invalid(check, what, vec![first.place])
        } else {
            Finding::suspicion(check, what, first.place)
        })
    }

    /// Until when a budget can have less because of a fault.
    fn shows_until(&self, fault: &Struck, budget: &Limited) -> u64 {
        let over = fault.over.saturating_add(NOTICED);
        match (budget.spec.unit, budget.spec.span) {
            // Of a node that died they come back when it starts again.
            (Unit::Permits, _) => over,
            (Unit::Tokens | Unit::Requests, Span::Lifetime) if budget.final_books().is_some() => over,
            (Unit::Tokens | Unit::Requests, Span::Lifetime) => u64::MAX,
            // Nothing of a window counts in the next one.
            (Unit::Tokens | Unit::Requests, Span::WindowMs(length)) => self.window_ends(length, over),
            // What a dead session held is taken as spent one refill later, and leaks like the rest.
            (Unit::Tokens | Unit::Requests, Span::BucketMs(refill)) => {
                let error = self.expectations.clock_error_ms;
                over.saturating_add((2 * refill).saturating_add(error).saturating_mul(MILLISECOND))
            }
        }
    }

    /// When what was spent at an instant is settled. What is reserved does not leak before, and while nodes cannot reach the ledger they settle nothing.
    pub(super) fn reported(&self, sent: &Sent, spent: u64) -> u64 {
        let cut_off = self.cut_off(sent);
        let mut reported = spent;
        let later = |from: u64| {
            let met = cut_off
                .iter()
                .filter(|(begun, over)| *begun <= from.saturating_add(NOTICED) && *over >= from);
            met.map(|(_, over)| over.saturating_add(NOTICED)).max().filter(|over| *over > from)
        };
        while let Some(over) = later(reported) {
            reported = over;
        }
        reported
    }

    /// Between which instants the node of a request may not have reached the ledger.
    pub(super) fn cut_off(&self, sent: &Sent) -> Vec<(u64, u64)> {
        let node = sent.call.node.as_deref().unwrap_or_default();
        self.faults.iter().flat_map(|fault| fault.cuts_off(node)).collect()
    }

    /// The last instant at which a window may still be open that was at an instant.
    pub(super) fn window_ends(&self, length_ms: u64, instant: u64) -> u64 {
        if instant == u64::MAX {
            return instant;
        }
        let last = *self.windows(length_ms, instant, instant).end();
        let error = self.expectations.clock_error_ms * MILLISECOND;
        self.window_begins(length_ms, last + 1).saturating_add(error)
    }
}
