//! What members tell each other beside the log: worth nothing in a minute, and nothing that has to be agreed on. Who does not hear it is not told again.

use super::local_node::LocalNode;
use crate::transport::{Lane, Link, Request};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

/// So much may wait to be told, and to be read by a listener. What is older is dropped.
const MESSAGES_MAX: usize = 256;
/// Later it is worth nothing.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Both ways that news go.
#[derive(Debug)]
pub(super) struct Gossip {
    /// What this node tells.
    pub(super) outbound: broadcast::Sender<Vec<u8>>,
    /// What it is told.
    pub(super) inbound: broadcast::Sender<Vec<u8>>,
}

impl Default for Gossip {
    fn default() -> Self {
        Self { outbound: broadcast::Sender::new(MESSAGES_MAX), inbound: broadcast::Sender::new(MESSAGES_MAX) }
    }
}

/// Tells all members what this node has to tell. Runs until the replica stops.
pub(super) async fn run(local: Arc<LocalNode>, gossip: Arc<Gossip>) {
    let mut messages = gossip.outbound.subscribe();
    // A member that does not answer keeps nobody else waiting.
    let mut in_flight = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(()) = in_flight.next() => {}
            received = messages.recv(), if in_flight.len() < MESSAGES_MAX => match received {
                Ok(message) => {
                    let (members, _) = local.current_and_departed();
                    let others = members.into_iter().filter(|member| *member != local.id);
                    let links = others.filter_map(|member| local.link(member));
                    in_flight.extend(links.map(|link| send(link, message.clone())));
                }
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return,
            },
        }
    }
}

async fn send(link: Arc<Link>, message: Vec<u8>) {
    drop(link.request(Lane::Control, &Request::Tell(message), TIMEOUT).await);
}
