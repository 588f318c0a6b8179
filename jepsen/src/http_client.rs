//! HTTP as everybody in a run speaks it: a connection for each request, so that it is certain whether one was sent.

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Method, Request, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::Value;
use std::time::Duration;

/// Machines are a switch apart.
const CONNECT: Duration = Duration::from_secs(1);

/// Asks.
#[derive(Clone, Debug)]
pub(crate) struct Http(Client<HttpConnector, Full<Bytes>>);

/// An answer to its last byte.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

/// Why there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SendError {
    /// There was no connection, so nothing was sent.
    Unsent,
    /// Nobody can tell what became of it.
    Unknown,
}

impl Http {
    pub(crate) fn new() -> Self {
        let mut connector = HttpConnector::new();
        connector.set_connect_timeout(Some(CONNECT));
        connector.set_nodelay(true);
        let mut client = Client::builder(TokioExecutor::new());
        // A connection that was kept may be closed by the time it is used, and then nobody knows whether the request was read.
        client.pool_max_idle_per_host(0).retry_canceled_requests(false);
        Self(client.build(connector))
    }

    /// Sends a request, and waits so long for all of the answer.
    ///
    /// # Errors
    /// See [`Silence`].
    pub(crate) async fn send(
        &self,
        request: Request<Full<Bytes>>,
        timeout: Duration,
    ) -> Result<Reply, SendError> {
        tokio::time::timeout(timeout, self.exchange(request)).await.unwrap_or(Err(SendError::Unknown))
    }

    async fn exchange(&self, request: Request<Full<Bytes>>) -> Result<Reply, SendError> {
        let sent = self.0.request(request).await;
        let response =
            sent.map_err(|error| if error.is_connect() { SendError::Unsent } else { SendError::Unknown })?;
        let (head, body) = response.into_parts();
        let body = body.collect().await.map_err(|_| SendError::Unknown)?.to_bytes();
        Ok(Reply { status: head.status, headers: head.headers, body })
    }
}

impl Reply {
    /// Its body, if that is JSON; else null.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// `error.code`.
    pub(crate) fn code(&self) -> Option<String> {
        Some(self.json().pointer("/error/code")?.as_str()?.to_owned())
    }

    /// The body of a good answer.
    ///
    /// # Errors
    /// Says what the bad one says.
    pub(crate) fn ok_json(&self) -> Result<Value> {
        ensure!(self.status.is_success(), "{}: {}", self.status, String::from_utf8_lossy(&self.body));
        Ok(self.json())
    }
}

/// A request with JSON.
///
/// # Errors
/// The address is none.
pub(crate) fn request(
    method: Method,
    url: &str,
    bearer: &str,
    body: Option<&Value>,
) -> Result<Request<Full<Bytes>>> {
    let body = body.map(ToString::to_string).unwrap_or_default();
    let request = Request::builder().method(method).uri(url).header("content-type", "application/json");
    let request = request.header("authorization", format!("Bearer {bearer}"));
    request.body(Full::from(body)).with_context(|| format!("no request to {url}"))
}

/// Tries again until it is done, or so long.
///
/// # Errors
/// What the last try said.
pub(crate) async fn eventually<T, F: Future<Output = Result<T>>>(
    deadline: Duration,
    goal: &str,
    mut attempt: impl FnMut() -> F,
) -> Result<T> {
    const PAUSE: Duration = Duration::from_millis(100);
    let last = parking_lot::Mutex::new(None);
    let until_done = async {
        loop {
            match attempt().await {
                Ok(done) => return done,
                Err(error) => *last.lock() = Some(error),
            }
            tokio::time::sleep(PAUSE).await;
        }
    };
    if let Ok(done) = tokio::time::timeout(deadline, until_done).await {
        return Ok(done);
    }
    match last.into_inner() {
        Some(error) => Err(error.context(format!("{goal}: not within {deadline:?}"))),
        None => bail!("{goal}: no answer within {deadline:?}"),
    }
}
