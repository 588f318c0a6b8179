//! The ledger sessions of removed nodes that still hold part of a budget.

use crate::responses::RemovedSession;
use quorate_gateway_replica::Replica;
use quorate_ledger::SessionState;
use std::collections::BTreeSet;

/// Returns each such session with its budgets, and the command that is its operator's next step.
pub(super) fn find(replica: &dyn Replica) -> Vec<RemovedSession> {
    let members = replica.membership().read();
    let removed: BTreeSet<_> = members.issued_ids().filter(|node| members.is_gone(*node)).collect();
    drop(members);
    let ledger = replica.ledger().read();
    let sessions = ledger.sessions().filter(|(_, session)| removed.contains(&session.node));
    let describe = sessions.filter_map(|(id, session)| {
        let mut budgets =
            session.holds.iter().map(|(budget, _)| *budget).collect::<BTreeSet<_>>().into_iter();
        let (count, first) = (budgets.len(), budgets.next()?);
        let next = match session.state {
            SessionState::Live => format!("quorate cluster expire {id} -m REASON"),
            SessionState::Frozen | SessionState::InDoubt => {
                format!("quorate budget resolve {first} --session {id} --spent AMOUNT -m REASON")
            }
        };
        Some(RemovedSession {
            session: id.get(),
            node: session.node.get(),
            budgets: count as u64,
            first_budget: first.get(),
            next,
        })
    });
    describe.collect()
}
