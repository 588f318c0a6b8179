//! Creates the budgets of end users who first came during an outage, and charges their overspend to them.

use crate::ledger_timeouts::SESSION_CALL_TIMEOUT;
use crate::shared_state::Shared;
use futures_util::future::join_all;
use quorate_domain::{BudgetId, Subject};
use quorate_gateway_replica::Unavailable;
use quorate_ledger::internal::PendingCopy;
use quorate_ledger::{Command, Ledger, ProvisionEndUser};
use std::convert::Infallible;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(250);
/// The proposals in flight. The proposer packs them into a few entries.
const BATCH: usize = 256;

/// Runs until the future is dropped.
pub(crate) async fn run(shared: &Shared) -> Infallible {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if let Err(unavailable) = create_all(shared).await {
            tracing::debug!(%unavailable, "cannot create the budgets of new end users yet");
        }
    }
}

/// Creates pending budgets for as long as there are any and the log works.
pub(crate) async fn create_all(shared: &Shared) -> Result<(), Unavailable> {
    let Some(overdrafts) = shared.loaded_overdrafts() else { return Ok(()) };
    while shared.replica.lease().has_working_log(shared.clock.mono()) {
        let copies = overdrafts.pending_copies(BATCH);
        if copies.is_empty() {
            break;
        }
        join_all(copies.iter().map(|copy| create(shared, copy)))
            .await
            .into_iter()
            .collect::<Result<(), _>>()?;
        shared.replica.read_barrier(SESSION_CALL_TIMEOUT).await?;
        let mut dropped = 0;
        for copy in &copies {
            let budget = budget_of(&shared.replica.ledger().read(), copy);
            dropped += usize::from(budget.is_none());
            overdrafts.transfer(copy, budget);
        }
        if dropped > 0 {
            tracing::warn!(
                dropped,
                "a template is full or deleted: some overspend is charged to no end user"
            );
        }
        shared.wake_journal_writer.notify_one();
    }
    Ok(())
}

async fn create(shared: &Shared, copy: &PendingCopy) -> Result<(), Unavailable> {
    let subject = shared.replica.ledger().read().budget(copy.template).map(|it| it.spec().subject.clone());
    let Some(Subject::EndUserDefault(organisation)) = subject else { return Ok(()) };
    let user = ProvisionEndUser { organisation, end_user: copy.end_user.clone() };
    let command = match copy.tenant.clone() {
        Some(tenant) => Command::MeetEndUserOf(user, tenant),
        None => Command::MeetEndUser(user),
    };
    shared.replica.propose_ledger(command, SESSION_CALL_TIMEOUT).await.map(drop)
}

/// Returns the end user's copy of the template, or the budget that an operator has put in its place.
fn budget_of(ledger: &Ledger, copy: &PendingCopy) -> Option<BudgetId> {
    let template = ledger.budget(copy.template)?.spec();
    let Subject::EndUserDefault(organisation) = &template.subject else { return None };
    let own = ledger.budgets_of(&Subject::EndUser(organisation.clone(), copy.end_user.clone()));
    own.iter().copied().find(|id| {
        ledger
            .budget(*id)
            .is_some_and(|it| it.spec().unit == template.unit && it.spec().kind == template.kind)
    })
}
