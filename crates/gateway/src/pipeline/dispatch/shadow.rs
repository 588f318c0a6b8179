//! Shadow traffic: sends copies of some requests to a model that an operator is evaluating, and discards the
//! responses.
//!
//! The client's budgets do not pay for shadows. Budgets on the shadow model and its provider limit their
//! cost.

use super::failover::try_targets;
use super::routing_inputs::plan;
use super::state::DispatchState;
use crate::drain::detach;
use crate::pipeline::finish::{ExchangeGuard, finish};
use crate::pipeline::relay::relay;
use crate::pipeline::services::Services;
use crate::request::{Admitted, Client, Exchange};
use axum::response::Response;
use http_body_util::BodyExt as _;
use quorate_catalog::{Route, RouteSpec};
use quorate_domain::Name;
use quorate_routing::SeededRng;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Sends a copy of a successful request to its route's shadow model, if the request is in the sample.
pub(super) fn send_if_sampled(services: &Arc<Services>, original: &Exchange, request: &Admitted) {
    let Some(shadow) = &request.route.spec.shadow else { return };
    // The seed differs from the one that chose the target. Otherwise only some targets would ever be
    // shadowed.
    if request.has_thread() || !SeededRng::of_request(!original.number).sample_percent(shadow.percent) {
        return;
    }
    let mut copy = Box::new(copy_for_model(request.child(), &shadow.model));
    (copy.payer.budgets, copy.payer.is_shadow) = (Vec::new(), true);
    let mut exchange = ExchangeGuard::new(&services.node, original.child(&services.node));
    exchange.is_shadow = true;
    // No client waits for it, so only the operator's timeout applies.
    exchange.restart(services.limits.request_time);
    let plan = plan(services, &copy, &exchange).once();
    let services = Arc::clone(services);
    detach(async move {
        let (mut client, response) = Client::new();
        let serve = async {
            let response =
                try_targets(&mut DispatchState::new(&services, &mut exchange, &mut copy, &mut client), plan)
                    .await;
            drop(copy);
            let outcome = relay(&services.relay(), &mut exchange, response, None, &mut client).await;
            client.respond(finish(exchange, outcome));
        };
        tokio::join!(serve, discard(response));
    });
}

/// Directs a request to one model. It keeps its provider preferences, so it never reaches a provider that it
/// excludes.
pub(in crate::pipeline) fn copy_for_model(request: Admitted, model: &Name) -> Admitted {
    let mut spec = RouteSpec::to(request.route.spec.name.clone(), model.clone());
    spec.parameters.clone_from(&request.route.spec.parameters);
    Admitted { route: Arc::new(Route { spec, ..(*request.route).clone() }), ..request }
}

/// Reads a response to its end, as a client would.
async fn discard(response: oneshot::Receiver<Response>) {
    let Ok(response) = response.await else { return };
    let mut body = response.into_body();
    while let Some(Ok(_)) = body.frame().await {}
}
