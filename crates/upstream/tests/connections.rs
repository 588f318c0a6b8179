//! Connections to a provider: stream limits, reuse, renewal, resends, and the choice of HTTP/1.1.
//!
//! The provider finishes no response until the test lets it, so nothing here depends on the machine's speed.

mod http1_reuse;
mod http2_flow_control;
mod http2_resends;
mod streamed_bodies;

use crate::default_settings;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::Request;
use futures_util::future::join_all;
use futures_util::stream;
use http::Version;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use quorate_dialect::Wording;
use quorate_domain::{Clock, LogTime, MonoTime, Name, Revision};
use quorate_upstream::{
    AttemptError, Credentials, HttpVersion, PoolSettings, Provider, ProviderSetup, Upstream, UpstreamResponse,
};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::convert::Infallible;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

const LONG: Duration = Duration::from_secs(60);
/// Names the folder with the provider's certificate and key.
const FOLDER: &str = "QUORATE_TEST_TLS";

/// Runs the named test in a child process that trusts a fresh certificate, since trust is configured through
/// the environment. Returns the server's TLS configuration in the child, and `None` in the parent.
fn with_trusted_certificate(test: &str) -> Option<ServerConfig> {
    if let Some(folder) = std::env::var_os(FOLDER) {
        quorate_tls::internal::install_crypto_provider();
        let certificate =
            CertificateDer::from_pem_file(Path::new(&folder).join("cert.pem")).expect("a certificate");
        let key = PrivateKeyDer::from_pem_file(Path::new(&folder).join("key.pem")).expect("a key");
        let config = ServerConfig::builder_with_provider(quorate_tls::internal::crypto_provider().into())
            .with_safe_default_protocol_versions()
            .expect("the provider has the default versions")
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key);
        let mut config = config.expect("the key belongs to the certificate");
        config.alpn_protocols = vec![b"h2".into(), b"http/1.1".into()];
        return Some(config);
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    std::fs::write(folder.path().join("cert.pem"), pem("CERTIFICATE", made.cert.der())).expect("writable");
    std::fs::write(folder.path().join("key.pem"), pem("PRIVATE KEY", &made.signing_key.serialize_der()))
        .expect("writable");
    let child = Command::new(std::env::current_exe().expect("the test binary has a path"))
        .args(["--exact", &format!("connections::{test}")])
        .env(FOLDER, folder.path())
        .env("SSL_CERT_FILE", folder.path().join("cert.pem"))
        .env_remove("SSL_CERT_DIR")
        .output()
        .expect("the test binary starts");
    let output = String::from_utf8_lossy(&child.stdout);
    assert!(child.status.success() && output.contains("1 passed"), "{output}");
    None
}

fn pem(label: &str, der: &[u8]) -> String {
    let encoded = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, der);
    format!("-----BEGIN {label}-----\n{encoded}\n-----END {label}-----\n")
}

/// A clock that the test sets, in seconds.
#[derive(Default)]
struct ManualClock(AtomicU64);

impl Clock for ManualClock {
    fn mono(&self) -> MonoTime {
        MonoTime::from_micros(self.0.load(Ordering::SeqCst) * 1_000_000)
    }

    fn wall(&self) -> LogTime {
        LogTime::default()
    }
}

/// A provider that sends the head of a response once it has read the request, and the body once released.
struct Fixture {
    _server: JoinSet<()>,
    provider: Arc<Provider>,
    clock: Arc<ManualClock>,
    connections: Arc<AtomicUsize>,
    /// The version of each request whose body arrived.
    requests: Arc<Mutex<Vec<Version>>>,
    release: watch::Sender<bool>,
}

impl Fixture {
    async fn start(tls: ServerConfig, streams_max: u32, http: HttpVersion) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
        let base_url = format!("https://{}/v1", listener.local_addr().expect("it is bound"));
        let (connections, requests) = (Arc::<AtomicUsize>::default(), Arc::<Mutex<Vec<_>>>::default());
        let (release, released) = watch::channel(false);
        let seen = Arc::clone(&requests);
        let router = Router::new().fallback(async move |request: Request| {
            let (head, body) = request.into_parts();
            if axum::body::to_bytes(body, 1_024).await.is_ok_and(|body| !body.is_empty()) {
                seen.lock().push(head.version);
            }
            let mut released = released.clone();
            Body::from_stream(stream::once(async move {
                drop(released.wait_for(|is_released| *is_released).await);
                Ok::<_, Infallible>("{}")
            }))
        });
        let mut server = JoinSet::new();
        server.spawn(serve(listener, (tls, streams_max), router, Arc::clone(&connections)));
        Self { connections, requests, release, ..Self::at(base_url, http, server) }
    }

    /// A client of a server that the test runs itself.
    fn at(base_url: String, http: HttpVersion, server: JoinSet<()>) -> Self {
        let mut settings = default_settings::settings(base_url, LONG);
        settings.timeouts.total = 60 * LONG;
        let clock = Arc::<ManualClock>::default();
        let upstream = Upstream::new(PoolSettings::default(), Credentials::new(|_| None), clock.clone());
        let name = Name::parse("acme").expect("letters make a name");
        let provider = upstream.provider(&name, Revision::new(1), || ProviderSetup {
            tls: Default::default(),
            settings,
            http,
        });
        Self {
            _server: server,
            provider: provider.expect("it is usable"),
            clock,
            connections: Arc::default(),
            requests: Arc::default(),
            release: watch::Sender::new(false),
        }
    }

    async fn send(&self) -> UpstreamResponse {
        self.try_send().await.expect("the request gets a stream while the others are open")
    }

    async fn try_send(&self) -> Result<UpstreamResponse, AttemptError> {
        self.send_body(Wording::internal(Bytes::from_static(b"{}"))).await
    }

    async fn send_body(&self, wording: Wording) -> Result<UpstreamResponse, AttemptError> {
        self.provider.send(default_settings::attempt(wording)).await
    }

    async fn finish(&self, responses: Vec<UpstreamResponse>) {
        self.release.send_replace(true);
        for response in responses {
            assert_eq!(response.body.read_to_end(1_024).await.expect("the response is complete"), "{}");
        }
    }

    fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }

    fn versions(&self) -> Vec<Version> {
        self.requests.lock().clone()
    }
}

async fn serve(
    listener: TcpListener,
    (tls, streams_max): (ServerConfig, u32),
    router: Router,
    count: Arc<AtomicUsize>,
) {
    let (acceptor, mut connections) = (TlsAcceptor::from(Arc::new(tls)), JoinSet::new());
    while let Ok((socket, _)) = listener.accept().await {
        count.fetch_add(1, Ordering::SeqCst);
        let (acceptor, service) = (acceptor.clone(), TowerToHyperService::new(router.clone()));
        connections.spawn(async move {
            let Ok(socket) = acceptor.accept(socket).await else { return };
            let mut builder = auto::Builder::new(TokioExecutor::new());
            builder.http2().max_concurrent_streams(streams_max);
            drop(builder.serve_connection(TokioIo::new(socket), service).await);
        });
    }
}

#[tokio::test]
async fn requests_beyond_a_low_stream_limit_are_each_sent_once_without_waiting() {
    let test = "requests_beyond_a_low_stream_limit_are_each_sent_once_without_waiting";
    let Some(tls) = with_trusted_certificate(test) else { return };
    let fixture = Fixture::start(tls, 2, HttpVersion::Negotiated).await;
    let responses = join_all((0..12).map(|_| fixture.send())).await;
    fixture.finish(responses).await;
    assert_eq!(fixture.versions(), [Version::HTTP_2; 12]);
}

#[tokio::test]
async fn a_connection_is_filled_before_the_next_is_opened_and_is_then_reused() {
    let test = "a_connection_is_filled_before_the_next_is_opened_and_is_then_reused";
    let Some(tls) = with_trusted_certificate(test) else { return };
    let fixture = Fixture::start(tls, 100, HttpVersion::Negotiated).await;
    let mut responses = Vec::new();
    for _ in 0..101 {
        responses.push(fixture.send().await);
    }
    assert_eq!(fixture.connections(), 2);
    fixture.finish(responses).await;
    for _ in 0..101 {
        fixture.finish(vec![fixture.send().await]).await;
    }
    assert_eq!(fixture.connections(), 2);
}

/// The server closes a connection at its 101st empty frame that follows another.
#[tokio::test]
async fn empty_chunks_of_a_body_are_not_sent() {
    let Some(tls) = with_trusted_certificate("empty_chunks_of_a_body_are_not_sent") else { return };
    let fixture = Fixture::start(tls, 100, HttpVersion::Negotiated).await;
    let mut body = Wording::internal(Bytes::new());
    body.rest = ["{", "", "", "", "}", ""].map(Bytes::from).into();
    for _ in 0..101 {
        fixture.finish(vec![fixture.send_body(body.clone()).await.unwrap()]).await;
    }
    assert_eq!((fixture.versions(), fixture.connections()), (vec![Version::HTTP_2; 101], 1));
}

#[tokio::test]
async fn an_old_connection_is_replaced_and_finishes_its_responses() {
    let test = "an_old_connection_is_replaced_and_finishes_its_responses";
    let Some(tls) = with_trusted_certificate(test) else { return };
    let fixture = Fixture::start(tls, 100, HttpVersion::Negotiated).await;
    let mut responses = Vec::new();
    for (seconds, connections) in [(0, 1), (299, 1), (300, 2), (301, 2)] {
        fixture.clock.0.store(seconds, Ordering::SeqCst);
        responses.push(fixture.send().await);
        assert_eq!(fixture.connections(), connections, "after {seconds} s");
    }
    fixture.finish(responses).await;
}

#[tokio::test]
async fn a_provider_set_to_http1_never_gets_http2() {
    let Some(tls) = with_trusted_certificate("a_provider_set_to_http1_never_gets_http2") else { return };
    let fixture = Fixture::start(tls, 100, HttpVersion::Http1).await;
    let responses = join_all((0..3).map(|_| fixture.send())).await;
    fixture.finish(responses).await;
    assert_eq!(fixture.versions(), [Version::HTTP_11; 3]);
}

#[tokio::test]
async fn a_provider_without_http2_gets_a_connection_for_each_request() {
    let test = "a_provider_without_http2_gets_a_connection_for_each_request";
    let Some(mut tls) = with_trusted_certificate(test) else { return };
    tls.alpn_protocols = vec![b"http/1.1".into()];
    let fixture = Fixture::start(tls, 100, HttpVersion::Negotiated).await;
    for _ in 0..2 {
        fixture.release.send_replace(false);
        let responses = join_all((0..5).map(|_| fixture.send())).await;
        fixture.finish(responses).await;
    }
    assert_eq!((fixture.versions(), fixture.connections()), (vec![Version::HTTP_11; 10], 5));
}
