//! Best-effort messages between members, outside the log. They are short-lived, need no agreement and are
//! never retried.

use super::shared_raft_handles::LocalNode;
use crate::transport::{Lane, Link, Request};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

/// The capacity of each queue. When it is full, the oldest message is dropped.
const MESSAGES_MAX: usize = 256;
/// A message is useless after this time.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The channels for both directions of gossip.
#[derive(Debug)]
pub(super) struct Gossip {
    /// Messages from this node to its peers.
    pub(super) outbound: broadcast::Sender<Vec<u8>>,
    /// Messages from peers to this node.
    pub(super) inbound: broadcast::Sender<Vec<u8>>,
}

impl Default for Gossip {
    fn default() -> Self {
        Self { outbound: broadcast::Sender::new(MESSAGES_MAX), inbound: broadcast::Sender::new(MESSAGES_MAX) }
    }
}

/// Sends each outbound message to all other members. Runs until the replica stops.
pub(super) async fn run(local: Arc<LocalNode>, gossip: Arc<Gossip>) {
    let mut messages = gossip.outbound.subscribe();
    // Sends run concurrently, so that an unresponsive member delays no other.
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
