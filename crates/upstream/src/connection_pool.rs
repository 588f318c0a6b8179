//! The connections to one origin: as many as its requests need, each used for a limited time.
//!
//! No request waits for another to end. It takes an idle HTTP/1.1 connection or a free HTTP/2 stream, or else opens a
//! connection.

mod connector;
mod http1;
mod http2;
mod response_body;

pub(crate) use connector::{Connector, OUR_USER_AGENT};
pub(crate) use response_body::ResponseBody;

use crate::PoolSettings;
use crate::error::BoxError;
use crate::send_guard::Guarded;
use connector::Negotiated;
use http::header::{HOST, PROXY_AUTHORIZATION};
use http::{HeaderValue, Request, Response, Uri};
use http2::Phase;
use parking_lot::Mutex;
use quorate_domain::{Clock, MonoTime};
use std::sync::{Arc, Once, Weak};
use std::time::Duration;

/// A connection older than this gets no new requests, so that the provider's name is resolved again.
const AGE_MAX: Duration = Duration::from_secs(300);
/// How often a request is sent again that the provider has read nothing of.
const RESENDS_MAX: usize = 2;
/// How often connections are closed that have been idle too long, or that the provider has closed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The connections to one origin.
pub(crate) struct Pool {
    connector: Arc<Connector>,
    host: HeaderValue,
    settings: PoolSettings,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    sweeper: Once,
}

struct State {
    /// Each with the time of its last use, the latest last.
    idle: Vec<(Box<http1::Connection>, MonoTime)>,
    shared: Vec<(Arc<http2::Connection>, MonoTime)>,
    /// Whether a new connection is expected to use HTTP/2.
    expects_http2: bool,
    /// The stream limit that a new connection is expected to have.
    expected_streams: usize,
}

/// What the pool has for a request.
enum Offer {
    Idle(Box<http1::Connection>),
    Stream { slot: http2::Slot, is_established: bool },
    Nothing,
}

/// Why a request got no response.
pub(crate) enum SendError {
    /// No connection could be opened.
    Connect(BoxError),
    /// The connection had ended before the request was written, or another request could not open it.
    Unsent(BoxError),
    /// The provider declared that it has not read the request.
    Refused(BoxError),
    /// The provider may have the request.
    Broken(BoxError),
}

impl Pool {
    /// Creates a pool without connections.
    pub(crate) fn new(connector: Connector, settings: PoolSettings, clock: Arc<dyn Clock>) -> Self {
        let host = connector.origin.authority().map_or("", |authority| authority.as_str());
        let state = State {
            idle: Vec::new(),
            shared: Vec::new(),
            expects_http2: connector.offers_http2(),
            expected_streams: http2::STREAMS_MAX,
        };
        Self {
            host: HeaderValue::from_str(host).expect("an authority is legal in a header"),
            connector: Arc::new(connector),
            settings,
            clock,
            state: Mutex::new(state),
            sweeper: Once::new(),
        }
    }

    /// Sends a request with an absolute URI, and waits for the head of its response. `request` is called for each try.
    pub(crate) async fn send(
        self: &Arc<Self>,
        request: impl Fn() -> Request<Guarded>,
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
                // That connection is gone now, and the pool has only so many.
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
        request: &impl Fn() -> Request<Guarded>,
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
        let Some(connection) = connection else { return Ok(None) };
        Ok(Some(connection.send(self.for_http1(request()), self).await?.map(ResponseBody::Http1)))
    }

    fn offer(self: &Arc<Self>, now: MonoTime) -> Offer {
        let mut state = self.state.lock();
        let State { idle, shared, expects_http2, expected_streams } = &mut *state;
        while let Some((connection, used_at)) = idle.pop() {
            if self.is_fresh(connection.created_at, used_at, now) {
                return Offer::Idle(connection);
            }
        }
        if !*expects_http2 {
            return Offer::Nothing;
        }
        // Responses that are under way keep their connection after the pool has dropped it.
        shared.retain(|(it, _)| {
            !it.has_ended() && now.since(it.created_at) < AGE_MAX && it.streams_max() != Some(0)
        });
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

    fn is_fresh(&self, created_at: MonoTime, used_at: MonoTime, now: MonoTime) -> bool {
        now.since(created_at) < AGE_MAX && now.since(used_at) < self.settings.idle_connection_time
    }

    async fn open_http1(&self) -> Result<Option<Box<http1::Connection>>, BoxError> {
        match self.connector.connect().await? {
            Negotiated::Http1(socket) => http1::Connection::open(socket, self.clock.mono()).await.map(Some),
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
                        pool.put_back(http1::Connection::open(socket, pool.clock.mono()).await?);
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
    fn for_http1(&self, mut request: Request<Guarded>) -> Request<Guarded> {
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

    fn put_back(&self, mut connection: Box<http1::Connection>) {
        if connection.is_reusable() {
            let (now, mut state) = (self.clock.mono(), self.state.lock());
            if state.idle.len() < self.settings.idle_connections_max {
                state.idle.push((connection, now));
            }
        }
    }

    async fn sweep_while_alive(pool: Weak<Self>) {
        while pool.upgrade().map(|pool| pool.sweep()).is_some() {
            tokio::time::sleep(SWEEP_INTERVAL).await;
        }
    }

    fn sweep(&self) {
        let (now, mut state) = (self.clock.mono(), self.state.lock());
        state
            .idle
            .retain_mut(|(it, used_at)| self.is_fresh(it.created_at, *used_at, now) && it.is_reusable());
        state.shared.retain_mut(|(it, used_at)| {
            *used_at = if it.n_requests() > 0 { now } else { *used_at };
            self.is_fresh(it.created_at, *used_at, now)
        });
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "each of these tasks ends when its pool or connection is dropped"
)]
fn spawn(task: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(task);
}
