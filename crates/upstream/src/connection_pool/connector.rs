//! Opens a socket to one origin: TCP, the operator's proxy if there is one, and TLS.

use crate::address_filter::AddressFilter;
use crate::error_chain::BoxError;
use crate::{Egress, PrivateAddresses};
use futures_util::future::{BoxFuture, FutureExt, TryFutureExt};
use http::header::USER_AGENT;
use http::uri::Scheme;
use http::{HeaderMap, HeaderValue, Uri};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tower::{ServiceExt, service_fn};

pub(crate) const GATEWAY_AGENT: &str = concat!("quorate/", env!("CARGO_PKG_VERSION"));

/// A peer that vanishes is noticed within a minute, and a NAT keeps an idle connection.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
const KEEP_ALIVE_PROBES: u32 = 3;
#[cfg(target_os = "linux")]
const UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) trait Io: AsyncRead + AsyncWrite + Send + Sync + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Io for T {}

/// A connected socket.
pub(super) type Socket = Box<dyn Io>;

/// A socket, by the protocol that the server chose.
pub(super) enum Negotiated {
    Http1(Socket),
    Http2(Socket),
}

/// The settings for opening sockets to one origin.
pub(crate) struct Connector {
    pub(super) origin: Uri,
    pub(super) timeout: Duration,
    tcp: HttpConnector<AddressFilter>,
    tls: Option<Arc<ClientConfig>>,
    proxy: Option<Intercept>,
}

impl Connector {
    /// Creates a connector. It calls `tls` only if the origin or its proxy needs TLS, because a machine may
    /// have no certificate authorities.
    pub(crate) fn new(
        origin: Uri,
        (timeout, private, egress): (Duration, PrivateAddresses, &Egress),
        tls: impl FnOnce() -> Result<ClientConfig, rustls::Error>,
    ) -> Result<Self, rustls::Error> {
        let mut tcp = HttpConnector::new_with_resolver(AddressFilter(private));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        // The connector divides this time between the addresses of a host name.
        tcp.set_connect_timeout(Some(timeout));
        tcp.set_keepalive(Some(KEEP_ALIVE));
        tcp.set_keepalive_interval(Some(KEEP_ALIVE));
        tcp.set_keepalive_retries(Some(KEEP_ALIVE_PROBES));
        #[cfg(target_os = "linux")]
        tcp.set_tcp_user_timeout(Some(UNACKNOWLEDGED_TIMEOUT));
        let proxy = egress.proxy_for(&origin);
        let needs_tls = is_https(&origin) || proxy.as_ref().is_some_and(|proxy| is_https(proxy.uri()));
        let tls = needs_tls.then(tls).transpose()?.map(Arc::new);
        Ok(Self { origin, timeout, tcp, tls, proxy })
    }

    pub(super) fn offers_http2(&self) -> bool {
        let offers = |tls: &Arc<ClientConfig>| tls.alpn_protocols.iter().any(|name| name == b"h2");
        is_https(&self.origin) && self.tls.as_ref().is_some_and(offers)
    }

    /// Returns the proxy if it forwards plain requests. The proxy of an HTTPS origin only carries a tunnel.
    pub(super) fn forwarding_proxy(&self) -> Option<&Intercept> {
        self.proxy.as_ref().filter(|_| !is_https(&self.origin))
    }

    pub(super) async fn connect(self: &Arc<Self>) -> Result<Negotiated, BoxError> {
        tracing::trace!(origin = %self.origin, is_proxied = self.proxy.is_some(), "connecting to a provider");
        tokio::time::timeout(self.timeout, self.connect_without_timeout()).await?
    }

    async fn connect_without_timeout(self: &Arc<Self>) -> Result<Negotiated, BoxError> {
        let socket = match (&self.proxy, is_https(&self.origin)) {
            (None, _) => self.open_tcp(self.origin.clone()).await?,
            (Some(proxy), false) => self.open_proxy(proxy.uri().clone()).await?,
            (Some(proxy), true) => self.open_tunnel(proxy).await?,
        };
        let Some(tls) = self.tls.clone().filter(|_| is_https(&self.origin)) else {
            return Ok(Negotiated::Http1(socket));
        };
        let socket = Box::new(handshake(tls, &self.origin, socket).await?);
        let is_http2 = socket.get_ref().1.alpn_protocol() == Some(b"h2");
        Ok(if is_http2 { Negotiated::Http2(socket) } else { Negotiated::Http1(socket) })
    }

    fn open_tcp(&self, host: Uri) -> BoxFuture<'static, Result<Socket, BoxError>> {
        self.tcp.clone().oneshot(host).map_ok(|tcp| Box::new(tcp.into_inner()) as Socket).err_into().boxed()
    }

    async fn open_proxy(&self, proxy: Uri) -> Result<Socket, BoxError> {
        let socket = self.open_tcp(proxy.clone()).await?;
        let Some(tls) = self.tls.as_deref().filter(|_| is_https(&proxy)) else { return Ok(socket) };
        let mut tls = tls.clone();
        tls.alpn_protocols.clear();
        Ok(Box::new(handshake(Arc::new(tls), &proxy, socket).await?))
    }

    fn open_tunnel(self: &Arc<Self>, proxy: &Intercept) -> BoxFuture<'static, Result<Socket, BoxError>> {
        let this = Arc::clone(self);
        let open = service_fn(move |proxy: Uri| {
            let this = Arc::clone(&this);
            async move { this.open_proxy(proxy).await.map(TokioIo::new) }.boxed()
        });
        let mut tunnel = Tunnel::new(proxy.uri().clone(), open);
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        let headers = HeaderMap::from_iter([(USER_AGENT, HeaderValue::from_static(GATEWAY_AGENT))]);
        tunnel
            .with_headers(headers)
            .oneshot(self.origin.clone())
            .map_ok(TokioIo::into_inner)
            .err_into()
            .boxed()
    }
}

async fn handshake(
    tls: Arc<ClientConfig>,
    host: &Uri,
    socket: Socket,
) -> Result<TlsStream<Socket>, BoxError> {
    let name = ServerName::try_from(host.host().unwrap_or_default().trim_matches(['[', ']']).to_owned())?;
    TlsConnector::from(tls).connect(name, socket).await.map_err(with_advice)
}

/// Names the setting that makes a certificate trusted. For the system, a self-signed one is `Other`.
fn with_advice(error: io::Error) -> BoxError {
    use CertificateError::{BadSignature, Other, UnknownIssuer};
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    if matches!(cause, Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature | Other(_)))) {
        return format!("{error}; to trust it, name the certificate or its authority in tls.ca_file").into();
    }
    error.into()
}

fn is_https(uri: &Uri) -> bool {
    uri.scheme() == Some(&Scheme::HTTPS)
}
