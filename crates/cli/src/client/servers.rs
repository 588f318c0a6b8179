//! The nodes that a command may ask: in which order, how long one is waited for alone, and how others are reached.

use crate::error::CliError;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use std::cell::Cell;
use std::time::Duration;

const TLS: &str = "https://";

/// The addresses that were given.
#[derive(Clone)]
pub(super) struct Servers {
    urls: Vec<String>,
    /// The place of the one that answered last: whoever is silent is waited for once, not at each question.
    best: Cell<usize>,
}

impl Servers {
    pub(super) fn new(urls: impl IntoIterator<Item = String>) -> Self {
        let urls = urls.into_iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
        Self { urls, best: Cell::new(0) }
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.urls
    }

    /// The first that was given.
    pub(super) fn first(&self) -> &str {
        self.urls.first().map_or("", String::as_str)
    }

    /// All of them, beginning with the one that answered last.
    pub(super) fn in_turn(&self) -> impl Iterator<Item = &str> {
        let (before, from) = self.urls.split_at(self.best.get());
        from.iter().chain(before).map(String::as_str)
    }

    /// Where a node is reached that says only its admin address: by TLS, if anybody of those that were given is. The key must not go over an
    /// open line.
    pub(super) fn url_of(&self, admin_address: &str) -> String {
        let is_secure =
            |url: &String| url.get(..TLS.len()).is_some_and(|scheme| scheme.eq_ignore_ascii_case(TLS));
        let scheme = if self.urls.iter().any(is_secure) { TLS } else { "http://" };
        format!("{scheme}{admin_address}")
    }

    /// Asks what changes nothing. Who fails is followed by the next at once, who is silent for so long is asked beside it: the first that
    /// knows decides.
    pub(super) async fn first_to_know<T>(
        &self,
        patience: Duration,
        ask: impl AsyncFn(&str) -> Result<T, CliError>,
    ) -> Result<T, CliError> {
        let (mut asked, mut failure) = (FuturesUnordered::new(), None);
        let mut rest = self.in_turn();
        loop {
            let next = rest.next();
            let is_last = next.is_none();
            if let Some(server) = next {
                let ask = &ask;
                asked.push(async move { (server, ask(server).await) });
            }
            let limit = if is_last { Duration::MAX } else { patience };
            match tokio::time::timeout(limit, asked.next()).await {
                Ok(Some((_, Err(error)))) if error.is_of_one_node() => {
                    // What a node says tells more than the silence of another one.
                    let told = failure.filter(|failure| matches!(failure, CliError::Refused { .. }));
                    failure = told.or(Some(error));
                }
                Ok(Some((server, decided))) => {
                    self.prefer(server);
                    return decided;
                }
                Ok(None) => return Err(failure.unwrap_or_else(|| self.no_node("no address was given"))),
                Err(_) => {}
            }
        }
    }

    /// Nobody could be asked.
    pub(super) fn no_node(&self, cause: impl Into<String>) -> CliError {
        CliError::NoNode { servers: self.urls.join(", "), cause: cause.into() }
    }

    fn prefer(&self, server: &str) {
        self.best.set(self.urls.iter().position(|url| url == server).unwrap_or_default());
    }
}
