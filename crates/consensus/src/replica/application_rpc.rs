//! Request-response calls between the owners of two replicas, over the authenticated peer connection. Raft's
//! traffic has priority.

use super::shared_raft_handles::LocalNode;
use crate::transport::{Chunk, Lane, Request, Response};
use futures_util::future::BoxFuture;
use quorate_catalog::stored::LEVEL_JSON;
use quorate_domain::NodeId;
use std::time::Duration;

/// Replies to a peer's message, or returns `None` if it no longer can.
pub(super) type CallHandler =
    Box<dyn Fn(NodeId, Vec<u8>) -> Option<BoxFuture<'static, Vec<u8>>> + Send + Sync>;

pub(super) async fn call(
    local: &LocalNode,
    node: NodeId,
    message: Vec<u8>,
    timeout: Duration,
) -> Result<Vec<u8>, String> {
    // An older release would close the connection, which Raft uses too.
    let is_older =
        local.state.membership.read().get(node).is_some_and(|it| it.profile.levels.max < LEVEL_JSON);
    if is_older {
        return Err("it runs an older release".to_owned());
    }
    let link = local.link(node).ok_or("it has not finished joining")?;
    let response = link.request(Lane::Snapshot, &Request::Call(Chunk(message.into())), timeout).await;
    let response = response.map_err(|error| error.to_string())?;
    if let Response::Called(reply) = response {
        return Ok(reply.0.into());
    }
    Err(if let Response::Failed(reason) = response {
        reason
    } else {
        "it sent an unexpected reply".to_owned()
    })
}

pub(super) async fn serve(handler: Option<&CallHandler>, peer: NodeId, message: Vec<u8>) -> Response {
    match handler.and_then(|handler| handler(peer, message)) {
        Some(reply) => Response::Called(Chunk(reply.await.into())),
        None => Response::Failed("it is starting, stopping, or has records turned off".to_owned()),
    }
}
