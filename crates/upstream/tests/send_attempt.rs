//! Attempts against a local provider that responds, rejects, stalls, disconnects or stays silent.

use crate::default_settings;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::post;
use futures_util::{StreamExt, stream};
use quorate_dialect::{Dialect, Wording};
use quorate_domain::{Clock, LogTime, MonoTime, Name, Revision, Secret};
use quorate_upstream::{
    Attempt, AttemptError, Credentials, PoolSettings, PreSendCheck, PrivateAddresses, Provider,
    ProviderSettings, ProviderUnusable, ResponseKind, Sent, Upstream, UpstreamResponse,
};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::task::JoinSet;

const LONG: Duration = Duration::from_secs(20);
/// Long enough for a local connection, short enough to wait for.
const SHORT: Duration = Duration::from_millis(300);

/// A clock that stands still: only the timers of the runtime move.
struct Stopped;

impl Clock for Stopped {
    fn mono(&self) -> MonoTime {
        MonoTime::from_micros(1_000_000)
    }

    fn wall(&self) -> LogTime {
        LogTime::default()
    }
}

/// A provider at its own port, whose server ends with the test.
struct Fixture {
    _server: JoinSet<()>,
    upstream: Upstream,
    settings: ProviderSettings,
}

impl Fixture {
    async fn serve(router: Router) -> Self {
        let (listener, url) = listen().await;
        let mut server = JoinSet::new();
        server.spawn(async move {
            axum::serve(listener, router).await.expect("the test server runs until it is dropped");
        });
        Self::at(&format!("{url}/v1/"), server)
    }

    fn at(base_url: &str, server: JoinSet<()>) -> Self {
        let credentials = Credentials::new(|name| (name == "KEY").then(|| "sk-ours".to_owned()));
        let settings = ProviderSettings {
            credentials: vec![Secret::new("${env:KEY}".to_owned())],
            headers: vec![("X-Team".to_owned(), Secret::new("blue".to_owned()))],
            ..default_settings::settings(base_url.to_owned(), LONG)
        };
        let upstream = Upstream::new(PoolSettings::default(), credentials, Arc::new(Stopped));
        Self { _server: server, upstream, settings }
    }

    fn prepare(&self, revision: u64) -> Result<Arc<Provider>, ProviderUnusable> {
        let name = Name::parse("acme").expect("letters make a name");
        self.upstream.provider(&name, Revision::new(revision), || self.settings.clone())
    }

    async fn send(&self) -> Result<UpstreamResponse, AttemptError> {
        self.prepare(1).expect("the settings are good").send(attempt()).await
    }
}

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
    let url = format!("http://{}", listener.local_addr().expect("a bound listener has an address"));
    (listener, url)
}

fn attempt() -> Attempt {
    let mut headers = HeaderMap::new();
    headers.insert("openai-beta", "v2".parse().expect("a word is a header value"));
    headers.insert("x-team", "red".parse().expect("a word is a header value"));
    let body = Wording::internal(Bytes::from_static(b"{ \"model\":\"m\" }"));
    Attempt { headers, ..default_settings::attempt(body) }
}

fn at_chat<H, T>(handler: H) -> Router
where
    H: axum::handler::Handler<T, ()>,
    T: 'static,
{
    Router::new().route("/v1/chat/completions", post(handler))
}

fn copy(error: &io::Error) -> io::Error {
    error.kind().into()
}

/// Returns a response that streams `chunks`, and then fails with `end` if that is set.
fn body(chunks: &'static [&'static str], end: Option<io::Error>) -> Response {
    let chunks = stream::iter(chunks.iter().map(|chunk| Ok(Bytes::from_static(chunk.as_bytes()))));
    // The server flushes its buffer when the stream yields.
    let end = stream::once(tokio::task::yield_now())
        .flat_map(move |()| stream::iter(end.as_ref().map(copy).map(Err)));
    Body::from_stream(chunks.chain(end)).into_response()
}

#[tokio::test]
async fn a_request_arrives_unchanged_and_the_response_comes_back() {
    let echo = |headers: HeaderMap, body: Bytes| async move {
        let value = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or("?")).unwrap_or("-");
        let seen = ["authorization", "content-type", "openai-beta", "x-team"].map(value).join("|");
        ([("x-seen", seen), ("x-ratelimit-limit-requests", "9".to_owned())], body)
    };
    let fixture = Fixture::serve(at_chat(echo)).await;
    let response = fixture.send().await.unwrap();
    assert_eq!((response.status, response.kind()), (StatusCode::OK, ResponseKind::Answer));
    assert_eq!(response.headers["x-seen"], "Bearer sk-ours|application/json|v2|blue");
    assert!(!response.headers.contains_key("x-ratelimit-limit-requests"));
    assert_eq!(response.body.read_to_end(1_000).await.unwrap(), "{ \"model\":\"m\" }");
}

#[tokio::test]
async fn an_edited_body_arrives_whole_and_its_copy_is_freed_before_it_is_sent() {
    let fixture = Fixture::serve(at_chat(|body: Bytes| async { body })).await;
    let (provider, text) = (fixture.prepare(1).unwrap(), format!("{:?}", Vec::from_iter(0..20_000)));
    let body = |model, limit| Bytes::from(format!(r#"{{"model":"{model}","input":{text},"n":{limit}}}"#));
    for edited in [body("upstream-m", 100), body("m", 7), body("upstream-m", 7)] {
        let attempt = Attempt { wording: Wording::internal(edited.clone()), ..attempt() };
        let sending = provider.prepare_sharing(attempt, None, Some(&body("m", 100))).unwrap();
        assert!(edited.is_unique());
        assert_eq!(sending.await.unwrap().body.read_to_end(1 << 20).await.unwrap(), edited);
    }
}

#[tokio::test]
async fn chunks_are_returned_as_they_arrive() {
    let fixture = Fixture::serve(at_chat(|| async { body(&["data: a\n\n", "data: b\n\n"], None) })).await;
    let mut received = fixture.send().await.unwrap().body;
    let mut all = Vec::new();
    while let Some(chunk) = received.next_chunk().await.unwrap() {
        all.extend_from_slice(&chunk);
    }
    assert_eq!(all, b"data: a\n\ndata: b\n\n");
}

#[tokio::test]
async fn a_refused_connection_cost_nothing() {
    let (listener, url) = listen().await;
    drop(listener);
    let error = Fixture::at(&url, JoinSet::new()).send().await.unwrap_err();
    assert!(matches!(error, AttemptError::Connect { .. }), "{error:?}");
    assert!(!error.may_have_been_charged() && error.is_worth_another_target());
}

#[tokio::test]
async fn a_silent_provider_may_have_charged() {
    let mut fixture = Fixture::serve(at_chat(std::future::pending::<()>)).await;
    fixture.settings.timeouts.first_byte = SHORT;
    let error = fixture.send().await.unwrap_err();
    assert!(matches!(error, AttemptError::FirstByteTimeout { after: SHORT, .. }), "{error:?}");
    assert!(error.may_have_been_charged() && error.is_worth_another_target());
    let unsent = error.unsent();
    assert!(!unsent.may_have_been_charged() && unsent.is_worth_another_target(), "{unsent:?}");
}

#[tokio::test]
async fn a_connection_that_breaks_before_the_response_may_have_charged() {
    let (listener, url) = listen().await;
    let mut server = JoinSet::new();
    server.spawn(async move {
        while let Ok((mut connection, _)) = listener.accept().await {
            let _ = connection.read(&mut [0; 64]).await;
        }
    });
    let error = Fixture::at(&url, server).send().await.unwrap_err();
    assert!(matches!(error, AttemptError::Broken { .. }), "{error:?}");
    assert_eq!(error.sent(), Sent::Request);
    assert_eq!(error.unsent().sent(), Sent::Nothing);
}

#[tokio::test]
async fn a_truncated_response_is_an_error() {
    let cut = || async { body(&["data: a\n\n"], Some(io::Error::other("cut"))) };
    let fixture = Fixture::serve(at_chat(cut)).await;
    let mut received = fixture.send().await.unwrap().body;
    let error = loop {
        match received.next_chunk().await {
            Ok(Some(_)) => {}
            Ok(None) => panic!("a truncated response must fail"),
            Err(error) => break error,
        }
    };
    assert!(matches!(error, AttemptError::Cut { .. }), "{error:?}");
    assert_eq!(error.sent(), Sent::Answering);
}

#[tokio::test]
async fn a_stalled_response_times_out() {
    let stalled = || async {
        let first = stream::iter([Ok::<_, io::Error>(Bytes::from_static(b"data: a\n\n"))]);
        Body::from_stream(first.chain(stream::pending()))
    };
    let mut fixture = Fixture::serve(at_chat(stalled)).await;
    fixture.settings.timeouts.idle = SHORT;
    let mut received = fixture.send().await.unwrap().body;
    assert_eq!(received.next_chunk().await.unwrap().unwrap(), "data: a\n\n");
    let error = received.next_chunk().await.unwrap_err();
    assert!(matches!(error, AttemptError::IdleTimeout { after: SHORT, .. }), "{error:?}");
}

#[tokio::test]
async fn a_body_can_be_read_after_its_deadlines_are_lifted() {
    let resume = Arc::new(Notify::new());
    let resumed = Arc::clone(&resume);
    let halting = move || async move {
        let first = stream::iter([Ok::<_, io::Error>(Bytes::from_static(b"data: a\n\n"))]);
        let rest = stream::once(async move {
            resumed.notified().await;
            Ok(Bytes::from_static(b"data: b\n\n"))
        });
        Body::from_stream(first.chain(rest))
    };
    let mut fixture = Fixture::serve(at_chat(halting)).await;
    fixture.settings.timeouts.total = SHORT;
    let mut received = fixture.send().await.unwrap().body;
    assert_eq!(received.next_chunk().await.unwrap().unwrap(), "data: a\n\n");
    let (left, late) = received.time_left();
    assert_eq!(left, SHORT, "the clock stands still");
    assert!(matches!(late, AttemptError::TotalTimeout { sent: Sent::Answering, .. }), "{late:?}");
    assert!(matches!(received.next_chunk().await, Err(AttemptError::TotalTimeout { .. })));
    received.lift_deadlines();
    assert!(received.time_left().0 > LONG);
    resume.notify_one();
    assert_eq!(received.next_chunk().await.unwrap().unwrap(), "data: b\n\n");
}

#[tokio::test]
async fn the_request_deadline_and_the_total_timeout_end_an_attempt() {
    let mut fixture = Fixture::serve(at_chat(std::future::pending::<()>)).await;
    fixture.settings.timeouts.total = SHORT;
    let provider = fixture.prepare(1).unwrap();
    let over = Attempt { deadline: MonoTime::from_micros(999_999), ..attempt() };
    let error = provider.send(over).await.unwrap_err();
    assert!(matches!(error, AttemptError::OutOfTime { sent: Sent::Nothing, .. }), "{error:?}");
    assert!(!error.may_have_been_charged());
    // The clock stands still, so that only the runtime's timer can end this one.
    let error = provider.send(attempt()).await.unwrap_err();
    assert!(matches!(error, AttemptError::TotalTimeout { after: SHORT, .. }), "{error:?}");
    assert!(error.may_have_been_charged() && error.is_worth_another_target());
}

/// A check that passes only the first time.
#[derive(Debug, Default)]
struct PassesOnce(AtomicU64);

impl PreSendCheck for PassesOnce {
    fn holds(&self) -> bool {
        self.0.fetch_add(1, Ordering::AcqRel) == 0
    }
}

#[tokio::test]
async fn a_failed_pre_send_check_leaves_nothing_on_the_wire() {
    let (listener, url) = listen().await;
    let mut server = JoinSet::new();
    server.spawn(async move {
        for response in ["HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n", ""] {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = [0; 64 << 10];
            let n_read = stream.read(&mut head).await.unwrap();
            assert_eq!(n_read == 0, response.is_empty(), "{:?}", String::from_utf8_lossy(&head[..n_read]));
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    let fixture = Fixture::at(&url, JoinSet::new());
    let provider = fixture.prepare(1).unwrap();
    let permit: Arc<dyn PreSendCheck> = Arc::new(PassesOnce::default());
    let guarded = || Attempt { permit: Arc::clone(&permit), ..attempt() };
    provider.send(guarded()).await.unwrap();
    let error = provider.send(guarded()).await.unwrap_err();
    assert!(matches!(error, AttemptError::Withheld { .. }), "{error:?}");
    assert!(!error.may_have_been_charged() && !error.is_worth_another_target());
    server.join_next().await.unwrap().unwrap();
}

#[tokio::test]
async fn a_response_over_the_size_limit_is_an_error() {
    let fixture = Fixture::serve(at_chat(|| async { body(&["0123456789", "0123456789"], None) })).await;
    let error = fixture.send().await.unwrap().body.read_to_end(15).await.unwrap_err();
    assert!(matches!(error, AttemptError::TooLong { bytes_max: 15, .. }), "{error:?}");
}

#[tokio::test]
async fn a_response_is_classified_by_its_status() {
    for (status, kind) in [
        (StatusCode::UNAUTHORIZED, ResponseKind::CredentialsRefused),
        (StatusCode::FORBIDDEN, ResponseKind::CredentialsRefused),
        (StatusCode::BAD_REQUEST, ResponseKind::Refused),
        (StatusCode::TOO_MANY_REQUESTS, ResponseKind::Refused),
        (StatusCode::BAD_GATEWAY, ResponseKind::Refused),
    ] {
        let handler = move || async move { (status, [(header::RETRY_AFTER, "7")]) };
        let response = Fixture::serve(at_chat(handler)).await.send().await.unwrap();
        assert_eq!((response.status, response.kind()), (status, kind));
        assert_eq!(response.retry_after, Some(Duration::from_secs(7)));
    }
}

#[tokio::test]
async fn an_error_body_can_report_rejected_credentials_and_a_retry_delay() {
    const BODY: &str = r#"{"error":{"code":400,"message":"Who?","status":"INVALID_ARGUMENT","details":[{"reason":"API_KEY_INVALID"},{"retryDelay":"7s"}]}}"#;
    let refuse = post(|| async { (StatusCode::BAD_REQUEST, BODY) });
    let mut fixture = Fixture::serve(Router::new().route("/v1/models/m:generateContent", refuse)).await;
    fixture.settings.dialect = Dialect::Gemini;
    let response = fixture.send().await.unwrap();
    assert_eq!(response.kind(), ResponseKind::Refused, "by its status");
    let error = response.read_error(1_000).await;
    assert_eq!((error.reply, error.status), (ResponseKind::CredentialsRefused, StatusCode::BAD_REQUEST));
    assert_eq!(error.retry_after, Some(Duration::from_secs(7)));
    assert!(error.body.starts_with(br#"{"error":{"message":"Who?""#), "{:?}", error.body);
}

#[tokio::test]
async fn a_redirect_is_not_followed() {
    let router = at_chat(|| async { Redirect::temporary("/elsewhere") })
        .route("/elsewhere", post(|| async { "our key would go anywhere" }));
    let response = Fixture::serve(router).await.send().await.unwrap();
    assert_eq!(response.kind(), ResponseKind::Unexpected);
}

#[tokio::test]
async fn a_provider_is_prepared_once_per_revision() {
    let echo = |headers: HeaderMap| async move { ([("x-seen", headers["authorization"].clone())], "") };
    let mut fixture = Fixture::serve(at_chat(echo)).await;
    let first = fixture.prepare(1).unwrap();
    fixture.settings.credentials = vec![Secret::new("sk-new".to_owned())];
    assert!(Arc::ptr_eq(&first, &fixture.prepare(1).unwrap()));
    let response = fixture.prepare(2).unwrap().send(attempt()).await.unwrap();
    assert_eq!(response.headers["x-seen"], "Bearer sk-new");
}

#[tokio::test]
async fn credentials_are_selected_by_index_and_unresolved_ones_are_skipped() {
    let echo = |headers: HeaderMap| async move { ([("x-seen", headers["authorization"].clone())], "") };
    let mut fixture = Fixture::serve(at_chat(echo)).await;
    let configured = ["${env:NOPE}", "sk-b", "sk-c"];
    fixture.settings.credentials = configured.map(|text| Secret::new(text.to_owned())).to_vec();
    let provider = fixture.prepare(1).unwrap();
    for (credential, seen, label) in [(0, "Bearer sk-b", "2 of 3"), (1, "Bearer sk-c", "3 of 3")] {
        let response = provider.send(Attempt { credential, ..attempt() }).await.unwrap();
        assert_eq!(
            (response.headers["x-seen"].to_str().unwrap(), &*provider.credential_label(credential)),
            (seen, label)
        );
    }
    assert_eq!((provider.credentials().len(), provider.main_credential().len()), (2, 0));
    fixture.settings.credentials.swap(0, 1);
    let swapped = fixture.prepare(2).unwrap();
    assert_eq!(swapped.credentials(), provider.credentials(), "ids do not depend on the position");
    assert_eq!(swapped.main_credential(), &provider.credentials()[..1]);
}

#[tokio::test]
async fn a_provider_that_cannot_be_used_here_is_refused_before_anything_is_sent() {
    let mut fixture = Fixture::at("http://127.0.0.1:9", JoinSet::new());
    for url in ["ftp://a", "a", "", "http://", "http://u:hunter2@a", "http://a?b", "http://a#b"] {
        url.clone_into(&mut fixture.settings.base_url);
        let error = fixture.prepare(1).unwrap_err();
        assert!(matches!(error, ProviderUnusable::BaseUrl { .. }), "{url}: {error:?}");
        assert!(!format!("{error} {error:?}").contains("hunter2"));
    }
    "http://127.0.0.1:9".clone_into(&mut fixture.settings.base_url);
    fixture.settings.credentials = vec![Secret::new("${env:NOPE}".to_owned())];
    assert_eq!(
        fixture.prepare(1).unwrap_err().to_string(),
        "provider acme: the environment variable NOPE is not set on this node"
    );
    fixture.settings.credentials = vec![Secret::new("sk\nsplit: yes".to_owned())];
    assert!(matches!(fixture.prepare(1), Err(ProviderUnusable::Credential { .. })));
}

#[tokio::test]
async fn a_vendor_that_only_newer_releases_know_is_not_guessed_at() {
    let mut fixture = Fixture::at("http://127.0.0.1:1", JoinSet::new());
    fixture.settings.vendor = Some(Name::parse("azure").expect("letters make a name"));
    assert!(fixture.prepare(1).is_ok());
    fixture.settings.vendor = Some(Name::parse("tomorrow").expect("letters make a name"));
    let error = fixture.prepare(2).unwrap_err();
    assert_eq!(error.to_string(), "provider acme: this release does not support vendor tomorrow");
}

#[tokio::test]
async fn no_secret_is_printed() {
    let fixture = Fixture::at("http://127.0.0.1:1", JoinSet::new());
    let provider = fixture.prepare(1).unwrap();
    let error = provider.send(attempt()).await.unwrap_err();
    let printed = format!("{:?} {provider:?} {error:?} {error} {:?}", fixture.upstream, fixture.settings);
    assert!(!printed.contains("sk-ours") && !printed.contains("127.0.0.1:1/"), "{printed}");
}

#[tokio::test]
async fn a_provider_at_a_forbidden_address_is_rejected() {
    let refused = |base_url: &str| Fixture::at(base_url, JoinSet::new()).prepare(1).unwrap_err().to_string();
    assert_eq!(
        refused("http://169.254.169.254/latest"),
        "provider acme: a provider may not use the address 169.254.169.254, which belongs to a cloud metadata service"
    );

    let mut fixture = Fixture::serve(at_chat(|| async { "{}" })).await;
    fixture.settings.base_url = fixture.settings.base_url.replace("127.0.0.1", "localhost");
    fixture.send().await.unwrap();
    let pool = PoolSettings { private_addresses: PrivateAddresses::Refused, ..PoolSettings::default() };
    fixture.upstream = Upstream::new(pool, Credentials::new(|_| Some("sk".to_owned())), Arc::new(Stopped));
    let error = fixture.send().await.unwrap_err();
    assert!(matches!(error, AttemptError::Misled { .. }), "{error:?}");
    assert!(error.to_string().contains("`node.private_providers`"), "{error}");
    assert!(!error.may_have_been_charged() && error.is_worth_another_target());
}
