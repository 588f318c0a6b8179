//! The connection pool of one origin. It opens as many connections as its requests need, and uses each for a
//! limited time.
//!
//! No request waits for another to end. It takes an idle HTTP/1.1 connection or a free HTTP/2 stream, or else
//! opens a connection.

mod connector;
mod hide_empty_frames;
mod http1_connection_in_request_task;
mod http1_or_http2_response_body;
mod http2;
mod send_error;
mod server_keep_alive;
mod state;

pub(crate) use connector::{Connector, GATEWAY_AGENT};
pub(crate) use http1_or_http2_response_body::ResponseBody;
pub(crate) use send_error::SendError;
pub(crate) use state::Pool;
pub use state::PoolSettings;

use crate::error_chain::BoxError;
use crate::pre_send_check::GuardedBody;
use connector::Negotiated;
use http::header::{HOST, PROXY_AUTHORIZATION};
use http::{Request, Response, Uri};
use http1_or_http2_response_body::Http1Body;
use http2::Phase;
use quorate_domain::MonoTime;
use state::{AGE_MAX, State};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The most resends of a request that the provider has not read.
const RESENDS_MAX: usize = 2;
/// The interval at which the pool drops connections that are idle for too long, or closed by the provider.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The connection or stream that the pool assigns to a request.
enum Offer {
    Idle(Box<http1_connection_in_request_task::Connection>),
    Stream { slot: http2::Slot, is_established: bool },
    Nothing,
}

impl Pool {
    /// Sends a request with an absolute URI, and waits for the head of its response. `request` is called for
    /// each try.
    pub(crate) async fn send(
        self: &Arc<Self>,
        request: impl Fn() -> Request<GuardedBody>,
        mut now: MonoTime,
    ) -> Result<Response<ResponseBody>, SendError> {
        self.sweeper.call_once(|| spawn(Self::sweep_while_alive(Arc::downgrade(self))));
        let (mut resends, mut connect_timeout) = (0, self.connector.timeout);
        loop {
            let offer = self.offer(now);
            let is_reused = matches!(offer, Offer::Idle(_) | Offer::Stream { is_established: true, .. });
            let (started, result) = (now, self.send_once(offer, &request, connect_timeout).await);
            let error = match result {
                Ok(Some(response)) => return Ok(response),
                Ok(None) => None,
                Err(error) => Some(error),
            };
            now = self.clock.mono();
            match error {
                None => {}
                // This retry is not counted: it has used up one of the pool's finitely many connections.
                Some(SendError::Unsent(_)) if is_reused => {}
                Some(SendError::Unsent(_)) if resends < RESENDS_MAX => {
                    connect_timeout = connect_timeout.saturating_sub(now.since(started));
                    resends += 1;
                }
                Some(SendError::Refused(_)) if resends < RESENDS_MAX => resends += 1,
                Some(error) => return Err(error),
            }
        }
    }

    /// Returns `None` if a new connection turned out to have another protocol or stream limit than expected.
    async fn send_once(
        self: &Arc<Self>,
        offer: Offer,
        request: &impl Fn() -> Request<GuardedBody>,
        connect_timeout: Duration,
    ) -> Result<Option<Response<ResponseBody>>, SendError> {
        // The futures that not every request needs are boxed.
        let connection = match offer {
            Offer::Idle(connection) => Some(connection),
            Offer::Nothing => Box::pin(self.open_http1()).await.map_err(SendError::Connect)?,
            Offer::Stream { mut slot, .. } => {
                let sending = async move {
                    let waited = tokio::time::timeout(connect_timeout, slot.wait()).await;
                    if !waited.map_err(|elapsed| SendError::Connect(elapsed.into()))?? {
                        return Ok(None);
                    }
                    Ok(Some(slot.send(request()).await?.map(ResponseBody::Http2)))
                };
                return Box::pin(sending).await;
            }
        };
        let Some(mut connection) = connection else { return Ok(None) };
        let response = connection.send(self.for_http1(request())).await?;
        let pooled = |body| Http1Body { open: Some((body, connection)), pool: Arc::clone(self) };
        Ok(Some(response.map(pooled).map(ResponseBody::Http1)))
    }

    fn offer(self: &Arc<Self>, now: MonoTime) -> Offer {
        // Declared first, so that they are dropped after the lock is released. Both can wait for a system call.
        let (mut stale, mut retired) = (Vec::new(), Vec::new());
        let mut state = self.state.lock();
        let State { idle, shared, expects_http2, expected_streams } = &mut *state;
        while let Some((connection, used_at)) = idle.pop() {
            if self.is_fresh_http1(&connection, used_at, now) {
                return Offer::Idle(connection);
            }
            stale.push(connection);
        }
        if !*expects_http2 {
            return Offer::Nothing;
        }
        // Responses that are under way keep their connection after the pool has dropped it.
        retired.extend(shared.extract_if(.., |(it, _)| {
            it.has_ended() || now.since(it.created_at) >= AGE_MAX || it.streams_max() == Some(0)
        }));
        // A connection that is still being opened may never be.
        for is_established in [true, false] {
            for (connection, used_at) in shared.iter_mut() {
                let streams_max = connection.streams_max();
                *expected_streams = streams_max.map_or(*expected_streams, |it| it.max(1));
                if streams_max.is_some() == is_established && connection.n_requests() < *expected_streams {
                    *used_at = now;
                    return Offer::Stream { slot: connection.take_slot(), is_established };
                }
            }
        }
        let connection = http2::Connection::new(now);
        spawn(Self::run_http2(
            Arc::downgrade(self),
            Arc::clone(&self.connector),
            Arc::downgrade(&connection),
        ));
        let slot = connection.take_slot();
        shared.push((connection, now));
        Offer::Stream { slot, is_established: false }
    }

    async fn open_http1(
        &self,
    ) -> Result<Option<Box<http1_connection_in_request_task::Connection>>, BoxError> {
        match self.connector.connect().await? {
            Negotiated::Http1(socket) => {
                http1_connection_in_request_task::Connection::open(socket, self.clock.mono()).await.map(Some)
            }
            Negotiated::Http2(_) => {
                self.state.lock().expects_http2 = true;
                Ok(None)
            }
        }
    }

    async fn run_http2(pool: Weak<Self>, connector: Arc<Connector>, connection: Weak<http2::Connection>) {
        let run = async {
            match connector.connect().await? {
                Negotiated::Http2(socket) => http2::Connection::run(&connection, socket).await,
                Negotiated::Http1(socket) => {
                    if let Some(pool) = pool.upgrade() {
                        pool.put_back(
                            http1_connection_in_request_task::Connection::open(socket, pool.clock.mono())
                                .await?,
                        );
                        pool.state.lock().expects_http2 = false;
                    }
                    http2::Connection::enter(&connection, Phase::Declined);
                    Ok(())
                }
            }
        };
        if let Err(error) = run.await {
            http2::Connection::enter(&connection, Phase::Failed(error.into()));
        }
    }

    /// Only a forwarding proxy takes an absolute URI.
    fn for_http1(&self, mut request: Request<GuardedBody>) -> Request<GuardedBody> {
        request.headers_mut().entry(HOST).or_insert_with(|| self.host.clone());
        match self.connector.forwarding_proxy() {
            None => {
                *request.uri_mut() =
                    request.uri().path_and_query().cloned().map(Uri::from).unwrap_or_default();
            }
            Some(proxy) => {
                request.headers_mut().extend(proxy.basic_auth().map(|it| (PROXY_AUTHORIZATION, it.clone())));
            }
        }
        request
    }

    async fn sweep_while_alive(pool: Weak<Self>) {
        while pool.upgrade().map(|pool| pool.sweep()).is_some() {
            tokio::time::sleep(SWEEP_INTERVAL).await;
        }
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "each of these tasks ends when its pool or connection is dropped"
)]
fn spawn(task: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(task);
}
