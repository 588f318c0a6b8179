//! Chooses among a provider's credentials when they have budgets of their own.

use super::state::DispatchState;
use crate::billing::{AttemptReservation, BUSY, provider_budget_lookup};
use crate::request::{Exchange, FailedAttempt};
use crate::targets::{CredentialChoice, Target};
use quorate_routing::CoolDown;
use std::time::Duration;

/// Reserves for an attempt with the first credential that has capacity.
///
/// If none has, the request queues at most `capacity_wait` for the one that is free soonest.
pub(crate) async fn reserve_with_any_credential(
    state: &mut DispatchState<'_>,
    target: &mut Target,
    capacity_wait: Duration,
) -> Result<AttemptReservation, FailedAttempt> {
    let DispatchState { services, exchange, request, client, .. } = state;
    let reserver = &services.reserver;
    if target.credential.eligible <= 1
        || !provider_budget_lookup::credential_has_budget(&services.node, target)
    {
        return reserver.reserve(request, target, capacity_wait, client).await;
    }
    let mut skipped = exchange.credentials.clone();
    let mut soonest = (CoolDown { cause: BUSY, left: Duration::MAX }, target.credential);
    loop {
        match reserver.reserve(request, target, Duration::ZERO, client).await {
            Err(FailedAttempt::HeldBack(full)) if full.left < soonest.0.left => {
                soonest = (full, target.credential);
            }
            Err(FailedAttempt::HeldBack(_)) => {}
            reserved => return reserved,
        }
        let Some(other) = services.targets.health.other_credential(target, BUSY, &skipped, exchange) else {
            break;
        };
        switch(target, other, exchange);
        skipped.push(target.credential_id());
    }
    switch(target, soonest.1, exchange);
    let reserved = match capacity_wait {
        Duration::ZERO => Err(FailedAttempt::HeldBack(soonest.0)),
        _ => reserver.reserve(request, target, capacity_wait, client).await,
    };
    // Nothing was sent with this credential, so a retry may use it.
    reserved.inspect_err(|_| _ = exchange.credentials.pop())
}

/// Replaces the chosen credential, with which nothing was sent.
fn switch(target: &mut Target, credential: CredentialChoice, exchange: &mut Exchange) {
    target.credential = credential;
    exchange.credentials.pop();
    exchange.credentials.push(target.credential_id());
}
