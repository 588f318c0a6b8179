//! The list of nodes that a command may call, with failover and hedging for reads.

use crate::error::CliError;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use std::cell::Cell;
use std::time::Duration;

const TLS: &str = "https://";

/// The URLs from `--server`.
#[derive(Clone)]
pub(super) struct Servers {
    urls: Vec<String>,
    /// The index of the server that responded last. Starting there, a command waits for an unresponsive node
    /// only once.
    preferred: Cell<usize>,
}

impl Servers {
    pub(super) fn new(urls: impl IntoIterator<Item = String>) -> Self {
        let urls = urls.into_iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
        Self { urls, preferred: Cell::new(0) }
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.urls
    }

    /// Returns the first URL that was given.
    pub(super) fn first(&self) -> &str {
        self.urls.first().map_or("", String::as_str)
    }

    /// Returns all URLs, starting with the one that responded last.
    pub(super) fn in_order(&self) -> impl Iterator<Item = &str> {
        let (before, from) = self.urls.split_at(self.preferred.get());
        from.iter().chain(before).map(String::as_str)
    }

    /// Returns the URL for a node's admin address. It uses TLS if any given server does, so that the key is
    /// not sent in plain text.
    pub(super) fn url_of(&self, admin_address: &str) -> String {
        let is_secure =
            |url: &String| url.get(..TLS.len()).is_some_and(|scheme| scheme.eq_ignore_ascii_case(TLS));
        let scheme = if self.urls.iter().any(is_secure) { TLS } else { "http://" };
        format!("{scheme}{admin_address}")
    }

    /// Sends a read to one server after another, and returns the first definite result.
    ///
    /// The next server is tried at once after a failure. It is tried in parallel after `hedge_delay` without
    /// a response.
    pub(super) async fn first_response<T>(
        &self,
        hedge_delay: Duration,
        send: impl AsyncFn(&str) -> Result<T, CliError>,
    ) -> Result<T, CliError> {
        let (mut pending, mut failure) = (FuturesUnordered::new(), None);
        let mut rest = self.in_order();
        loop {
            let next = rest.next();
            let is_last = next.is_none();
            if let Some(server) = next {
                let send = &send;
                pending.push(async move { (server, send(server).await) });
            }
            let timeout = if is_last { Duration::MAX } else { hedge_delay };
            match tokio::time::timeout(timeout, pending.next()).await {
                Ok(Some((_, Err(error)))) if error.is_node_local() => {
                    // A node's error response is more informative than a failure to reach another node.
                    let rejection = failure.filter(|failure| matches!(failure, CliError::Refused { .. }));
                    failure = rejection.or(Some(error));
                }
                Ok(Some((server, result))) => {
                    self.prefer(server);
                    return result;
                }
                Ok(None) => return Err(failure.unwrap_or_else(|| self.no_node("no address was given"))),
                Err(_) => {}
            }
        }
    }

    /// Returns the error for a command that reached no node.
    pub(super) fn no_node(&self, cause: impl Into<String>) -> CliError {
        CliError::NoNode { servers: self.urls.join(", "), cause: cause.into() }
    }

    fn prefer(&self, server: &str) {
        self.preferred.set(self.urls.iter().position(|url| url == server).unwrap_or_default());
    }
}
