//! Shadow traffic: copies of some requests for a model that an operator tries out. Nobody hears its answers.
//!
//! No budget of a client pays for them. What they may cost is for budgets on the model and its provider to limit.

use super::Proxy;
use super::admit::Admitted;
use super::reply::Caller;
use super::request::Ticket;
use axum::response::Response;
use http_body_util::BodyExt as _;
use quorate_catalog::{Route, RouteSpec};
use quorate_routing::Lots;
use std::sync::Arc;
use tokio::sync::oneshot;

impl Proxy {
    /// Sends a copy of a request that was answered to the shadow of its route, if it has one and the lot falls on it.
    pub(super) fn cast_shadow(self: &Arc<Self>, admitted: &Admitted, ticket: &Ticket) {
        let Some(shadow) = &admitted.route.spec.shadow else { return };
        // Other lots than those that choose the target, or always the same targets would have shadows.
        if !Lots::of_request(!ticket.number).fall_on(shadow.percent) {
            return;
        }
        let mut copy = admitted.copied();
        let spec = RouteSpec::to(copy.route.spec.name.clone(), shadow.model.clone());
        copy.route = Arc::new(Route { spec, ..(*copy.route).clone() });
        (copy.path, copy.is_shadow) = (Vec::new(), true);
        // Whom the request does not want it does not go to as a copy either.
        copy.preferences.iter_mut().for_each(|preferences| preferences.stay());
        let ticket = ticket.copied(self).of_shadow(self);
        let plan = self.plan(&copy, &ticket).once();
        let (sender, answer) = oneshot::channel();
        self.requests.spawn(Arc::clone(self).serve(Box::new(copy), ticket, plan, Caller::new(sender)));
        self.requests.spawn(read_unheard(answer));
    }
}

/// Reads an answer to its end, as a client would.
async fn read_unheard(answer: oneshot::Receiver<Response>) {
    let Ok(answer) = answer.await else { return };
    let mut body = answer.into_body();
    while let Some(Ok(_)) = body.frame().await {}
}
