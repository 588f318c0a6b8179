//! The harness's HTTP client. It opens a connection for each request, so that a failure shows whether the
//! request may have been sent.

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Method, Request, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::Value;
use std::time::Duration;

/// The connect timeout. Hosts are only one switch apart.
const CONNECT: Duration = Duration::from_secs(1);

/// An HTTP client without connection reuse or retries.
#[derive(Clone, Debug)]
pub(crate) struct Http(Client<HttpConnector, Full<Bytes>>);

/// A complete response.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

/// The reason why a request got no complete response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SendError {
    /// The connection failed, so nothing was sent.
    Unsent,
    /// The request may have been received.
    Unknown,
}

impl Http {
    pub(crate) fn new() -> Self {
        let mut connector = HttpConnector::new();
        connector.set_connect_timeout(Some(CONNECT));
        connector.set_nodelay(true);
        let mut client = Client::builder(TokioExecutor::new());
        // A pooled connection may be closed just as it is reused, which would leave the request's fate
        // unknown.
        client.pool_max_idle_per_host(0).retry_canceled_requests(false);
        Self(client.build(connector))
    }

    /// Sends a request and waits up to `timeout` for the complete response.
    ///
    /// # Errors
    /// See [`SendError`].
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
    /// Returns the body as JSON, or `null` if it is not JSON.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// Returns the gateway's error code, also from a JSON-RPC error or a refused tool call.
    pub(crate) fn code(&self) -> Option<String> {
        let (body, paths) =
            (self.json(), ["/error/code", "/error/data/code", "/result/_meta/quorate~1error/code"]);
        paths.into_iter().find_map(|path| Some(body.pointer(path)?.as_str()?.to_owned()))
    }

    /// Returns the JSON body of a successful response.
    ///
    /// # Errors
    /// Fails with the status and body of any other response.
    pub(crate) fn ok_json(&self) -> Result<Value> {
        ensure!(self.status.is_success(), "{}: {}", self.status, String::from_utf8_lossy(&self.body));
        Ok(self.json())
    }
}

/// Builds a request with a bearer token and an optional JSON body.
///
/// # Errors
/// Fails if the URL or the token is malformed.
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

/// Retries `attempt` until it succeeds. `goal` describes it in the error.
///
/// # Errors
/// Returns the last error once `deadline` has passed.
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
