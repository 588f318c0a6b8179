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
const NEWS_MAX: usize = 256;
/// Later it is worth nothing.
const PATIENCE: Duration = Duration::from_secs(1);

/// Both ways that news go.
#[derive(Debug)]
pub(super) struct News {
    /// What this node tells.
    pub(super) told: broadcast::Sender<Vec<u8>>,
    /// What it is told.
    pub(super) heard: broadcast::Sender<Vec<u8>>,
}

impl Default for News {
    fn default() -> Self {
        Self { told: broadcast::Sender::new(NEWS_MAX), heard: broadcast::Sender::new(NEWS_MAX) }
    }
}

/// Tells all members what this node has to tell. Runs until the replica stops.
pub(super) async fn run(local: Arc<LocalNode>, gossip: Arc<News>) {
    let mut news = gossip.told.subscribe();
    // A member that does not answer keeps nobody else waiting.
    let mut under_way = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(()) = under_way.next() => {}
            news = news.recv(), if under_way.len() < NEWS_MAX => match news {
                Ok(news) => {
                    let (members, _) = local.here_and_gone();
                    let others = members.into_iter().filter(|member| *member != local.id);
                    let links = others.filter_map(|member| local.link(member));
                    under_way.extend(links.map(|link| tell(link, news.clone())));
                }
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return,
            },
        }
    }
}

async fn tell(link: Arc<Link>, news: Vec<u8>) {
    drop(link.ask(Lane::Control, &Request::Tell(news), PATIENCE).await);
}
