//! The first stage of every request: assigns its id, counts it as in flight, and checks for a drain.

use super::finish::ExchangeGuard;
use super::respond::Responder;
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::{Exchange, Kind};
use axum::extract::Request;
use quorate_dialect::ClientApi;
use std::sync::Arc;

/// A request that has arrived.
pub(crate) struct Accepted {
    pub(crate) exchange: ExchangeGuard,
    pub(crate) responder: Responder,
    /// The request, or the error of a node that is closed.
    pub(crate) request: Result<Request, RequestError>,
}

/// Starts the exchange of a request from a client of this API.
pub(crate) fn accept(node: &Arc<NodeContext>, kind: Kind, api: ClientApi, request: Request) -> Accepted {
    // The guard counts the request before the check below. Otherwise a drain could close the node and count
    // zero requests while this one is being admitted.
    let exchange = ExchangeGuard::new(node, Exchange::start(node, kind, api, request.headers()));
    let is_closed = kind != Kind::Local && node.drain.is_closed();
    let responder = Responder::new(node, &exchange, request.version());
    Accepted {
        exchange,
        responder,
        request: if is_closed { Err(RequestError::NotReady) } else { Ok(request) },
    }
}
