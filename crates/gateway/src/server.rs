//! The HTTP server: accepts connections, serves them, and shuts down gracefully.

mod cors;
mod normalise_url;
mod read_proxy_headers;
mod short_reads;
mod tls;

pub use cors::{CorsOrigins, InvalidOrigin};
pub use read_proxy_headers::Forwarding;
pub use tls::{Tls, TlsFiles};

use axum::Router;
use axum::response::Response;
use cors::Cors;
use futures_util::future::{BoxFuture, Either, TryFutureExt, ready};
use hyper::Request;
use hyper::body::Incoming;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use quorate_gateway_admin::Peer;
use short_reads::ShortReads;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;
use tokio_util::either::Either::{Left as Plain, Right as Secure};
use tokio_util::sync::CancellationToken;

/// The timeout for the TLS handshake and the head of the first request.
const FIRST_HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for the head of each later request, including idle time. It exceeds the minute for which load
/// balancers keep idle connections, so that they never send a request on a connection that is closing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// The default limit on a port's connections. Each holds a file descriptor and about 16 KiB of buffers.
pub const CONNECTIONS_MAX: usize = 16_384;
/// The largest buffer of an HTTP/1 connection, and so the largest request head. It needs no key.
const BUFFER_BYTES_MAX: usize = 64 << 10;
/// The connections that may wait to be accepted. The kernel lowers it to `net.core.somaxconn`. A burst overflows
/// Tokio's default of 128, and its clients then see timeouts and resets instead of a response.
const BACKLOG: u32 = 65_535;
/// The delay after `accept` fails, for example for lack of file descriptors. It prevents a busy loop.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// The least time between two warnings that a port is full.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// A port, with or without TLS.
#[derive(Debug)]
pub struct Listener {
    /// The socket.
    pub tcp: TcpListener,
    /// Its certificate.
    pub tls: Option<Arc<Tls>>,
    /// The most open connections. Further ones wait in the kernel's queue.
    pub connections_max: usize,
    /// What it believes of the headers that proxies add.
    pub forwarding: Forwarding,
}

impl From<TcpListener> for Listener {
    fn from(tcp: TcpListener) -> Self {
        Self { tcp, tls: None, connections_max: CONNECTIONS_MAX, forwarding: Forwarding::default() }
    }
}

/// Binds a listener, with an error that names the address.
///
/// # Errors
/// The address is in use, is not local, or needs privileges that the process lacks.
pub async fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let listen = || {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(BACKLOG)
    };
    listen().map_err(|cause| {
        let hint = if cause.kind() == io::ErrorKind::AddrInUse {
            "; another process is listening on it: stop that process or choose another port"
        } else if cause.kind() == io::ErrorKind::PermissionDenied {
            "; ports below 1024 need elevated privileges"
        } else {
            ""
        };
        io::Error::new(cause.kind(), format!("cannot listen on {address}: {cause}{hint}"))
    })
}

/// Serves connections until `stop` is cancelled, then gives requests in flight up to `grace` to finish.
///
/// Returns the number of connections that were aborted.
pub async fn serve(
    listener: impl Into<Listener>,
    router: Router,
    stop: CancellationToken,
    grace: Duration,
) -> usize {
    serve_port(listener.into(), router, Port::Admin, stop, grace).await
}

/// Serves the client port like [`serve`]. Also handles CORS, paths without `/v1`, and keys in the query.
pub async fn serve_clients(
    listener: impl Into<Listener>,
    router: Router,
    origins: CorsOrigins,
    stop: CancellationToken,
    grace: Duration,
) -> usize {
    serve_port(listener.into(), router, Port::Client(origins), stop, grace).await
}

/// What a server does with a request before routing it. Both ports share one instance of hyper's generic code.
#[derive(Clone)]
enum Port {
    Admin,
    Client(CorsOrigins),
}

#[inline(never)]
fn serve_port(
    listener: Listener,
    router: Router,
    port: Port,
    stop: CancellationToken,
    grace: Duration,
) -> BoxFuture<'static, usize> {
    let router = TowerToHyperService::new(router);
    let handle = move |mut request: Request<Incoming>, peer| {
        let mut allowed = None;
        match &port {
            Port::Admin => _ = request.extensions_mut().insert(peer),
            Port::Client(origins) => {
                match origins.check(&request) {
                    Some(Cors::Preflight(response)) => return Either::Left(ready(Ok(response))),
                    Some(Cors::Actual(origin)) => allowed = Some(origin),
                    None => {}
                }
                normalise_url::normalise(&mut request);
            }
        }
        Either::Right(router.call(request).map_ok(|mut response| {
            if let Some(allowed) = allowed {
                cors::add_headers(response.headers_mut(), allowed);
            }
            response
        }))
    };
    Box::pin(serve_with(listener, handle, stop, grace))
}

async fn serve_with<F: Future<Output = Result<Response, Infallible>> + Send + 'static>(
    listener: Listener,
    handle: impl Fn(Request<Incoming>, Peer) -> F + Clone + Send + 'static,
    stop: CancellationToken,
    grace: Duration,
) -> usize {
    let (shutdown, forwarding) = (CancellationToken::new(), Arc::new(listener.forwarding.clone()));
    let permits = Arc::new(Semaphore::new(listener.connections_max.min(Semaphore::MAX_PERMITS)));
    let mut connections = JoinSet::new();
    let mut warnings = tokio::time::interval(WARNING_INTERVAL);
    warnings.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let accepted = tokio::select! {
            accepted = accept(&listener.tcp, &permits) => accepted,
            _ = warnings.tick(), if permits.available_permits() == 0 => {
                let connections_max = listener.connections_max;
                tracing::warn!(connections_max, "the connection limit is reached: new connections wait");
                continue;
            }
            () = stop.cancelled() => break,
        };
        let Ok((stream, address, permit)) = accepted else {
            tokio::time::sleep(ACCEPT_BACKOFF).await;
            continue;
        };
        let has_request = Arc::new(AtomicBool::new(false));
        let request_seen = Arc::clone(&has_request);
        let (handle, tls) = (handle.clone(), listener.tls.as_deref().map(Tls::acceptor));
        let peer = Peer { address: address.ip(), is_tls: tls.is_some() };
        let forwarding = Arc::clone(&forwarding);
        let service = service_fn(move |mut request: Request<Incoming>| {
            request_seen.store(true, Ordering::Release);
            forwarding.apply(peer.address, &mut request);
            handle(request, peer)
        });
        // It is polled for every chunk, and a shared token has one lock.
        let shutdown = shutdown.child_token();
        connections.spawn(async move {
            let served = async {
                let stream = match tls {
                    None => Plain(stream),
                    Some(tls) => Secure(Box::new(Box::pin(tls.accept(stream)).await?)),
                };
                let (socket, upload) = ShortReads::new(stream);
                let mut connection = pin!(
                    builder().serve_connection_with_upgrades(TokioIo::new(socket), service).into_owned()
                );
                tokio::select! {
                    biased;
                    ended = upload.drive(connection.as_mut()) => return ended,
                    () = shutdown.cancelled() => connection.as_mut().graceful_shutdown(),
                }
                connection.await
            };
            // Connection errors need no handling: each request's own task settles it.
            drop(with_first_head_timeout(pin!(served), &has_request).await);
            drop(permit);
        });
        while connections.try_join_next().is_some() {}
    }
    drop(listener);
    let finished = async {
        shutdown.cancel();
        while connections.join_next().await.is_some() {}
    };
    match tokio::time::timeout(grace, finished).await {
        Ok(()) => 0,
        Err(_elapsed) => connections.len(),
    }
}

/// Drives a connection to completion, or drops it if its first request does not arrive in time.
async fn with_first_head_timeout<C: Future>(connection: C, has_request: &AtomicBool) -> Option<C::Output> {
    tokio::pin!(connection);
    if let Ok(ended) = tokio::time::timeout(FIRST_HEAD_TIMEOUT, &mut connection).await {
        return Some(ended);
    }
    if has_request.load(Ordering::Acquire) { Some(connection.await) } else { None }
}

type Accepted = (TcpStream, SocketAddr, tokio::sync::OwnedSemaphorePermit);

async fn accept(listener: &TcpListener, permits: &Arc<Semaphore>) -> io::Result<Accepted> {
    let permit = Arc::clone(permits).acquire_owned().await.map_err(io::Error::other)?;
    let (stream, address) = listener.accept().await?;
    stream.set_nodelay(true)?;
    Ok((stream, address, permit))
}

fn builder() -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT).max_buf_size(BUFFER_BYTES_MAX);
    builder.http2().timer(TokioTimer::new());
    builder
}
