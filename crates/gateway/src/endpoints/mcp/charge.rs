//! Reserves a tool call's price before it is sent, and settles it by whether the server may have run the tool.

use super::context::Context;
use crate::admission::SendGuard;
use crate::billing::{NotReserved, Queued, Settlement};
use crate::error::RequestError;
use crate::mcp_servers::{Connection, Delivery};
use crate::request::{Client, Exchange, Payer, RequestOptions, ToolCall};
use quorate_catalog::Attribution;
use quorate_domain::{NanoUsd, Span, Unit};
use quorate_gateway_funds::Funds;
use quorate_mcp::ServerMessageKind;
use quorate_wallet::{Cost, Reservation};
use std::sync::Arc;

/// The price, the request and the permits that one call holds.
pub(super) struct ReservedCall {
    pub(super) delivery: Delivery,
    /// The kind of the server's response, once it has arrived.
    pub(super) response: Option<ServerMessageKind>,
    reservation: Reservation,
    cost: Cost,
}

impl ReservedCall {
    /// Returns `None` if the client disconnects while the call queues.
    pub(super) async fn reserve(
        context: &Context,
        (connection, tool): (&Connection, Arc<str>),
        attribution: Attribution,
        client: &mut Client,
    ) -> Result<Option<Self>, RequestError> {
        let (services, caller) = (&context.services, &context.caller);
        let cost = Cost { money: connection.spec().price_of(&tool), ..Cost::NOTHING };
        let call =
            ToolCall { server: connection.spec().name.clone(), tool, is_free: cost.money == NanoUsd::ZERO };
        let budgets = services.admission.tool_budgets(&caller.key, &attribution, &call).await;
        let mut payer =
            Payer::sharing(Arc::clone(&caller.headers), Arc::clone(&caller.key), attribution, Vec::new());
        payer.tool_call = Some(Box::new(call));
        match budgets {
            Err(error) if error.may_be_outage() => tokio::select! {
                biased;
                () = client.gone() => return Ok(None),
                readmitted = Box::pin(services.admission.readmit(&mut payer, "")) => { readmitted?; }
            },
            budgets => payer.budgets = budgets?,
        }
        let reservation = match services.reserver.queue.try_reserve(&payer, &cost.into()) {
            Some(reservation) => reservation,
            None => match Box::pin(queue(context, &mut payer, cost, client)).await {
                Ok(reservation) => reservation,
                Err(NotReserved::Refused(refusal)) => return Err(services.reserver.queue.reject(&refusal)),
                Err(NotReserved::Rejected(error)) => return Err(error),
                Err(NotReserved::ClientGone) => return Ok(None),
            },
        };
        let delivery = Delivery::new(SendGuard::new(&services.admission.keys, &payer));
        Ok(Some(Self { delivery, response: None, reservation, cost }))
    }

    /// Charges or releases the call, and returns whether the tool may have run.
    pub(super) async fn settle(self, funds: &Funds, exchange: &mut Exchange) -> bool {
        let Self { delivery, response, mut reservation, cost } = self;
        if !delivery.may_have_run() {
            funds.cancel(reservation);
            return false;
        }
        funds.cancel(reservation.split(Unit::Permits));
        let needs_input = response == Some(ServerMessageKind::InputRequired);
        // Only the last round is paid for, but each counts against the server's rate limits.
        let price = if needs_input { Cost::NOTHING } else { cost };
        let settlement = response.map_or(Settlement::IN_FULL, |_| Settlement::Reported(price));
        exchange.receipt.iter().for_each(|receipt| reservation.attach(receipt));
        exchange.add_charge(settlement.apply(funds, reservation, cost).await);
        !needs_input
    }
}

async fn queue(
    context: &Context,
    payer: &mut Payer,
    cost: Cost,
    client: &mut Client,
) -> Result<Reservation, NotReserved> {
    let (node, queue, need) = (&context.services.node, &context.services.reserver.queue, cost.into());
    let (started, timeout) =
        (node.now(), RequestOptions::read(context.headers(), &context.services.limits)?.budget_wait);
    let queued = queue.wait((payer, ""), &need, started.plus(Span::of(timeout)), client.gone()).await;
    node.metrics.budget_wait(node.now().since(started));
    match queued? {
        Queued::Reserved(reservation) => Ok(reservation),
        Queued::MayOverspend => queue.overspend(payer, &need).await,
    }
}
