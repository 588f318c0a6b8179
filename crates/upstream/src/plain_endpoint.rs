//! Requests to one URL that is not a model's API, with the providers' address rules, proxy and connection pool.

use crate::connection_pool::{GATEWAY_AGENT, Pool, ResponseBody, SendError};
use crate::error_chain::{BoxError, causes};
use crate::http_client_cache::HttpClientCache;
use crate::pre_send_check::{GuardedBody, was_withheld};
use crate::{HttpVersion, PoolSettings, PreSendCheck, TlsFiles};
use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, Response, Uri};
use quorate_domain::Clock;
use reqwest::Url;
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

/// A URL with connections of its own. It follows no redirect, and has a timeout only for connecting.
pub struct Endpoint {
    uri: Uri,
    pool: Arc<Pool>,
    clock: Arc<dyn Clock>,
}

/// A response body. Dropping it early closes the connection or resets the stream.
pub struct EndpointBody(ResponseBody);

/// A failure to reach an endpoint, or to read its response.
#[derive(Debug, thiserror::Error)]
#[error("{}", causes(&**.cause).map(ToString::to_string).collect::<Vec<_>>().join(": "))]
pub struct EndpointError {
    /// Whether the endpoint may have read the request.
    pub may_have_arrived: bool,
    cause: BoxError,
}

impl Endpoint {
    pub(crate) fn new(
        url: &str,
        (settings, connect_timeout): (PoolSettings, Duration),
        tls: &TlsFiles,
        clock: &Arc<dyn Clock>,
    ) -> Result<Self, EndpointError> {
        let open = || -> Result<Self, BoxError> {
            let url = Url::parse(url)?;
            if !matches!(url.scheme(), "http" | "https") || url.authority().contains('@') {
                return Err("the address is not an http or https URL without a user".into());
            }
            settings.private_addresses.check_host(&url)?;
            let pool = HttpClientCache::new(settings).pool(
                &url,
                connect_timeout,
                HttpVersion::Negotiated,
                (&tls.read()?, clock),
            )?;
            Ok(Self { uri: url.as_str().parse()?, pool, clock: Arc::clone(clock) })
        };
        open().map_err(|cause| EndpointError { may_have_arrived: false, cause })
    }

    /// Sends a request if `check` holds, and waits for the head of the response.
    ///
    /// # Errors
    /// No response arrived.
    pub async fn send(
        &self,
        method: &Method,
        headers: &HeaderMap,
        body: &Bytes,
        check: Arc<dyn PreSendCheck>,
    ) -> Result<Response<EndpointBody>, EndpointError> {
        let request = || {
            let mut request = Request::new(GuardedBody::new(body.clone(), &[], Arc::clone(&check)));
            (*request.method_mut(), *request.uri_mut()) = (method.clone(), self.uri.clone());
            let all = request.headers_mut();
            all.clone_from(headers);
            all.insert(ACCEPT_ENCODING, const { HeaderValue::from_static("identity") });
            all.entry(USER_AGENT).or_insert(const { HeaderValue::from_static(GATEWAY_AGENT) });
            request
        };
        match self.pool.send(request, self.clock.mono()).await {
            Ok(response) => Ok(response.map(EndpointBody)),
            Err(SendError::Broken(cause)) => {
                Err(EndpointError { may_have_arrived: !was_withheld(&*cause), cause })
            }
            Err(SendError::Connect(cause) | SendError::Unsent(cause) | SendError::Refused(cause)) => {
                Err(EndpointError { may_have_arrived: false, cause })
            }
        }
    }
}

impl EndpointBody {
    /// Returns the next chunk, or `None` after the last. Cancelling the future loses nothing.
    ///
    /// # Errors
    /// The response breaks off.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>, EndpointError> {
        let chunk = poll_fn(|context| self.0.poll_chunk(context)).await;
        chunk.map_err(|cause| EndpointError { may_have_arrived: true, cause })
    }
}
