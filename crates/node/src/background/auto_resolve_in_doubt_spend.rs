//! Proposes the resolutions that budgets' auto-resolve rules call for.
//!
//! The ledger decides from log time which amounts in doubt are due, and the leader proposes their resolution.

use quorate_gateway::replica::{Replica, Unavailable};
use quorate_ledger::{Command, Outcome, Resolve};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The most resolutions in one tick. A dead node may have held grants of hundreds of budgets, and the rest
/// are still due at the next tick.
const BATCH_MAX: usize = 64;
/// The timeout of one proposal. A lost resolution is due again at the next tick.
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// Proposes the resolutions that are due, until `stop` is cancelled.
///
/// An applied resolution is no longer due, so it is harmless if another leader proposes it too.
pub(crate) async fn resolve_due(replica: &dyn Replica, stop: &CancellationToken) {
    let due: Vec<_> = replica.ledger().read().due_resolutions().take(BATCH_MAX).collect();
    propose_each(due, stop, |command| replica.propose_ledger(command, PROPOSAL_TIMEOUT)).await;
}

async fn propose_each<F>(due: Vec<Resolve>, stop: &CancellationToken, propose: impl Fn(Command) -> F)
where
    F: Future<Output = Result<Outcome, Unavailable>>,
{
    for resolve in due {
        let proposal = propose(Command::Resolve(resolve.clone()));
        // A stopping node does not wait for a proposal in flight. The ledger shows later whether it was
        // applied.
        let Some(outcome) = stop.run_until_cancelled(proposal).await else { return };
        match outcome {
            Ok(Outcome::Rejected(rejection)) => {
                tracing::debug!(%rejection, "the ledger rejected an auto-resolve as outdated");
            }
            Ok(
                Outcome::Done
                | Outcome::BudgetStored { .. }
                | Outcome::SessionOpened { .. }
                | Outcome::Synced { .. }
                | Outcome::SyncedDirectly { .. }
                | Outcome::Fenced,
            ) => log_resolution(&resolve),
            Err(unavailable) => {
                tracing::debug!(%unavailable, "cannot apply an auto-resolve rule");
                return;
            }
        }
    }
}

fn log_resolution(resolve: &Resolve) {
    tracing::info!(
        budget = resolve.budget.get(),
        session = resolve.session.get(),
        spent = resolve.spent.get(),
        actor = resolve.actor,
        reason = resolve.reason,
        "an auto-resolve rule settled an amount in doubt"
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::{Amount, BudgetId, LogTime, SessionId, WindowId};
    use std::cell::Cell;
    use std::future::{pending, ready};

    fn due(number: u64) -> Vec<Resolve> {
        let of = |session| Resolve {
            session: SessionId::new(session),
            budget: BudgetId::new(1),
            window: WindowId::beginning(LogTime::default()),
            spent: Amount::ZERO,
            actor: "rule".to_owned(),
            reason: "its time is over".to_owned(),
        };
        (1..=number).map(of).collect()
    }

    #[tokio::test]
    async fn a_node_that_stops_proposes_no_more_rules() {
        let (stop, n_proposed) = (CancellationToken::new(), Cell::new(0));
        propose_each(due(64), &stop, |_| {
            n_proposed.set(n_proposed.get() + 1);
            if n_proposed.get() == 3 {
                stop.cancel();
            }
            ready(Ok(Outcome::Done))
        })
        .await;
        assert_eq!(n_proposed.get(), 3);
    }

    #[tokio::test]
    async fn a_node_that_stops_waits_for_no_proposal() {
        let stop = CancellationToken::new();
        let cancel = async { stop.cancel() };
        let both = async { tokio::join!(propose_each(due(1), &stop, |_| pending()), cancel) };
        assert!(tokio::time::timeout(Duration::from_secs(20), both).await.is_ok(), "waits for ever");
    }

    #[tokio::test]
    async fn after_a_failed_proposal_the_others_wait_for_the_next_tick() {
        let (stop, n_proposed) = (CancellationToken::new(), Cell::new(0));
        propose_each(due(64), &stop, |_| {
            n_proposed.set(n_proposed.get() + 1);
            ready(Err(Unavailable::NoQuorum))
        })
        .await;
        assert_eq!(n_proposed.get(), 1);
    }
}
