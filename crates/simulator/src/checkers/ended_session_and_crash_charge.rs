//! Compares the ledger before and after each log entry: an ended session changes nothing (I4), and a crash is
//! charged no more than the node held (I6). A direct grant overtakes no queue (L3).

use crate::harness::seed_campaign::Violation;
use quorate_domain::{BudgetId, LogTime, NodeId, SessionId, WindowId};
use quorate_ledger::{Account, Command, DirectGrants, Ledger, Outcome, Rejection, SessionState};
use std::collections::BTreeMap;

/// The effects that a log entry may have, computed before it is applied.
pub(crate) enum AllowedEffects {
    /// Only the other invariants restrict the entry.
    Unrestricted,
    /// The entry comes from an ended session, so the ledger must afterwards equal this one.
    NoChange(Box<Ledger>),
    /// The entry ends a node's earlier sessions. Each window's total crash charge may rise to this amount.
    Charges(BTreeMap<(BudgetId, WindowId), u64>),
    /// The session may get direct grants beyond these, where no request is queued.
    Direct(SessionId, DirectGrants),
}

impl AllowedEffects {
    pub(crate) fn of(ledger: &Ledger, at: LogTime, command: &Command) -> Self {
        let no_change = || {
            let mut untouched = ledger.clone();
            untouched.apply(at, Command::Tick);
            Self::NoChange(Box::new(untouched))
        };
        match command {
            Command::Sync(sync) if has_ended(ledger, sync.session) => no_change(),
            Command::OpenJob(open) if has_ended(ledger, open.report.session) => no_change(),
            Command::SyncDirectly(sync) if has_ended(ledger, sync.report.session) => no_change(),
            Command::SyncDirectly(sync) => Self::Direct(sync.report.session, ledger.direct_grants().clone()),
            Command::OpenSession(open) => Self::Charges(crash_charge_limits(ledger, open.node)),
            Command::Sync(_)
            | Command::Tick
            | Command::PutBudget(_)
            | Command::RemoveBudget { .. }
            | Command::CloseSession { .. }
            | Command::ExpireSession { .. }
            | Command::Resolve(_)
            | Command::PutTimeZone(_)
            | Command::PutTemplate(_)
            | Command::MeetEndUser(_)
            | Command::MeetEndUserOf(..)
            | Command::OpenJob(_)
            | Command::AttachJob { .. }
            | Command::SettleJob(_)
            | Command::TellMarks(_)
            | Command::Increase(_)
            | Command::PutBudgets(_)
            | Command::GoOn { .. } => Self::Unrestricted,
        }
    }

    pub(crate) fn check(&self, ledger: &Ledger, outcome: &Outcome) -> Result<(), Violation> {
        let broken = |id: &'static str, what: String| Err(Violation { id: id.to_owned(), what });
        match self {
            Self::Unrestricted => {}
            Self::NoChange(untouched) => {
                if **untouched != *ledger {
                    return broken("I4", "an ended session changed the ledger".to_owned());
                }
            }
            Self::Direct(session, before) => {
                for ((budget, window), _) in accounts(ledger).filter(|(_, account)| account.queue_len() > 0) {
                    let [old, new] =
                        [before, ledger.direct_grants()].map(|it| it.watermark(*session, budget, window));
                    if new.is_some() && new != old {
                        return broken("L3", format!("a direct grant overtook the queue of budget {budget}"));
                    }
                }
            }
            Self::Charges(limits) => {
                let exceeds = |key: &(BudgetId, WindowId), charged| {
                    limits.get(key).is_some_and(|limit| charged > *limit)
                };
                let charged = |account: &Account| account.crash_charged().get();
                if let Some((key, _)) = accounts(ledger).find(|(key, it)| exceeds(key, charged(it))) {
                    return broken("I6", format!("more is charged for a crash at {key:?} than was held"));
                }
            }
        }
        if let Outcome::Rejected(rejection @ Rejection::Inconsistent { .. }) = outcome {
            return broken("I1", rejection.to_string());
        }
        Ok(())
    }
}

/// Returns whether a session has ended, so that its messages must have no effect.
fn has_ended(ledger: &Ledger, session: SessionId) -> bool {
    ledger.session(session).is_none_or(|record| {
        record.state != SessionState::Live || ledger.latest_session(record.node) != session
    })
}

/// Returns each window's crash charges so far, plus the outstanding grants of the node's sessions.
fn crash_charge_limits(ledger: &Ledger, node: NodeId) -> BTreeMap<(BudgetId, WindowId), u64> {
    let is_own = |session| ledger.session(session).is_some_and(|record| record.node == node);
    let limit = |account: &Account| {
        let own = account.holdings().filter(|(session, _)| is_own(*session));
        account.crash_charged().get() + own.map(|(_, held)| held.outstanding().get()).sum::<u64>()
    };
    accounts(ledger).map(|(key, account)| (key, limit(account))).collect()
}

fn accounts(ledger: &Ledger) -> impl Iterator<Item = ((BudgetId, WindowId), &Account)> {
    ledger
        .budgets()
        .flat_map(|(id, budget)| budget.accounts().map(move |account| ((id, account.window().id), account)))
}
