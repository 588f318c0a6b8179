//! Counts a request against its request limits outside `dispatch`: for a hit, and before an embedding is paid for.

use crate::billing::{NotReserved, Queued};
use crate::error::RequestError;
use crate::pipeline::services::Services;
use crate::request::{Admitted, Exchange, Payer};
use quorate_domain::Span;
use quorate_wallet::{Cost, Need, Reservation};

/// Counts the request, unless that is done. Its attempts then do not count again.
///
/// # Errors
/// A limit is exhausted, or the key is no longer valid.
pub(super) async fn count(
    services: &Services,
    exchange: &Exchange,
    request: &mut Admitted,
) -> Result<(), RequestError> {
    let Some(mut payer) = request.payer.for_request_limits() else { return Ok(()) };
    let need = Cost::NOTHING.into();
    let mut reservation = match services.reserver.queue.try_reserve(&payer, &need) {
        Some(reservation) => reservation,
        None => Box::pin(queue(services, request, &mut payer, &need)).await?,
    };
    exchange.receipt.iter().for_each(|receipt| reservation.attach(receipt));
    // It holds one request of each budget. Settling at no cost would give them back.
    services.node.funds.charge_in_full(reservation).await;
    // Admission is repeated after a wait, and may have found other budgets.
    (request.payer.key, request.payer.budgets) = (payer.key, payer.budgets);
    request.payer.mark_counted();
    Ok(())
}

/// A client that disconnects cancels the handler, and with it this wait.
async fn queue(
    services: &Services,
    request: &Admitted,
    payer: &mut Payer,
    need: &Need,
) -> Result<Reservation, RequestError> {
    let queue = &services.reserver.queue;
    let deadline = services.node.now().plus(Span::of(request.options.budget_wait));
    let reserved =
        match queue.wait((&mut *payer, request.model()), need, deadline, std::future::pending()).await {
            Ok(Queued::Reserved(reservation)) => Ok(reservation),
            Ok(Queued::MayOverspend) => queue.overspend(payer, need).await,
            Err(reason) => Err(reason),
        };
    reserved.map_err(|reason| match reason {
        NotReserved::Refused(refusal) => queue.reject(&refusal),
        NotReserved::Rejected(error) => error,
        NotReserved::ClientGone => RequestError::NotReady,
    })
}
