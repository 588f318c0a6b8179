//! A node with a configurable environment, and a mock server that plays its provider and identity services.

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode};
use parking_lot::Mutex;
use quorate_dialect::{Dialect, Operation, Wording};
use quorate_domain::{Clock, LogTime, MonoTime, Name, Revision, Secret};
use quorate_upstream::{
    Attempt, AttemptError, Auth, Credentials, Naming, PoolSettings, ProviderSettings, Timeouts,
    Unconditional, Upstream,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::task::JoinSet;

const LONG: Duration = Duration::from_secs(20);

/// A clock that only the test advances. It starts at noon on 1 January 2027.
#[derive(Default)]
pub(super) struct Hands(AtomicU64);

impl Hands {
    pub(super) fn move_on(&self, seconds: u64) {
        self.0.fetch_add(seconds * 1_000, Ordering::AcqRel);
    }
}

impl Clock for Hands {
    fn mono(&self) -> MonoTime {
        MonoTime::from_micros(1_000_000 + self.0.load(Ordering::Acquire) * 1_000)
    }

    fn wall(&self) -> LogTime {
        LogTime::from_millis(1_798_804_800_000 + self.0.load(Ordering::Acquire))
    }
}

/// A request that the mock server received.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    /// The method and target, such as `GET /path?query`.
    pub(super) line: String,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: String,
}

/// The mock server's scripted responses and recorded requests.
#[derive(Default)]
pub(super) struct World {
    answers: Mutex<BTreeMap<String, (u16, String)>>,
    asked: Mutex<Vec<Asked>>,
    was_asked: Notify,
}

/// The node under test and its mock server, which stops when this is dropped.
pub(super) struct Machine {
    pub(super) address: String,
    pub(super) clock: Arc<Hands>,
    world: Arc<World>,
    environment: BTreeMap<String, String>,
    auth: Auth,
    credential: Option<String>,
    upstream: Mutex<Option<Arc<Upstream>>>,
    _server: JoinSet<()>,
}

async fn answer(State(world): State<Arc<World>>, request: Request) -> (StatusCode, String) {
    let line = format!("{} {}", request.method(), request.uri());
    let headers = request.headers().iter();
    let headers = headers.map(|(name, value)| (name.to_string(), value.to_str().unwrap().to_owned()));
    let headers = headers.collect();
    let body = axum::body::to_bytes(request.into_body(), 1 << 20).await.unwrap();
    let body = String::from_utf8(body.to_vec()).unwrap();
    let path = line.split('?').next().unwrap_or_default().to_owned();
    world.asked.lock().push(Asked { line, headers, body });
    world.was_asked.notify_waiters();
    let answers = world.answers.lock();
    let (status, body) = answers.get(&path).cloned().unwrap_or((404, String::new()));
    (StatusCode::from_u16(status).unwrap(), body)
}

impl Machine {
    pub(super) async fn new(auth: Auth) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let world = Arc::new(World::default());
        let router = Router::new().fallback(answer).with_state(Arc::clone(&world));
        let mut server = JoinSet::new();
        server.spawn(async move { axum::serve(listener, router).await.unwrap() });
        let (clock, environment) = (Arc::default(), BTreeMap::new());
        let (credential, upstream) = (None, Mutex::default());
        let machine =
            Self { address, clock, world, environment, auth, credential, upstream, _server: server };
        machine.answers("POST /v1/chat/completions", "{}");
        machine
    }

    pub(super) fn with_variable(mut self, name: &str, value: &str) -> Self {
        self.environment.insert(name.to_owned(), value.replace("ADDRESS", &self.address));
        self
    }

    pub(super) fn with_credential(mut self, credential: &str) -> Self {
        self.credential = Some(credential.replace("ADDRESS", &self.address));
        self
    }

    /// Sets the response to a method and path.
    pub(super) fn answers(&self, line: &str, body: impl ToString) {
        self.world.answers.lock().insert(line.to_owned(), (200, body.to_string()));
    }

    pub(super) fn refuses(&self, line: &str, status: u16, body: impl ToString) {
        self.world.answers.lock().insert(line.to_owned(), (status, body.to_string()));
    }

    /// Sends a request to the provider, and returns it as the provider received it.
    pub(super) async fn send(&self) -> Result<Asked, AttemptError> {
        let upstream = Arc::clone(self.upstream.lock().get_or_insert_with(|| Arc::new(self.upstream())));
        let settings = || ProviderSettings {
            vendor: None,
            dialect: Dialect::OpenAi,
            base_url: format!("{}/v1", self.address),
            credentials: self.credential.clone().map(Secret::new).into_iter().collect(),
            naming: Naming { key: Secret::new([7; 16]), node: 1 },
            auth: Some(self.auth.clone()),
            headers: Vec::new(),
            timeouts: Timeouts { connect: LONG, first_byte: LONG, idle: LONG, total: LONG },
        };
        let name = Name::parse("acme/eu").unwrap();
        let provider = upstream.provider(&name, Revision::new(1), settings).unwrap();
        let attempt = Attempt {
            method: http::Method::POST,
            operation: Operation::Chat,
            credential: 0,
            headers: HeaderMap::new(),
            wording: Wording::internal(Bytes::from_static(b"{}")),
            deadline: MonoTime::NEVER,
            permit: Arc::new(Unconditional),
            seal: None,
        };
        provider.send(attempt).await?;
        Ok(self.asked("POST /v1/chat/completions").pop().unwrap())
    }

    /// Invalidates the provider, as the gateway does when its credentials are rejected.
    pub(super) fn note_refusal(&self) {
        self.upstream.lock().as_ref().unwrap().forget(&Name::parse("acme/eu").unwrap());
    }

    fn upstream(&self) -> Upstream {
        let environment = self.environment.clone();
        let credentials = Credentials::new(move |name| environment.get(name).cloned());
        let clock: Arc<dyn Clock> = self.clock.clone();
        Upstream::new(PoolSettings::default(), credentials, clock)
    }

    /// Returns the requests received for a method and path.
    pub(super) fn asked(&self, line: &str) -> Vec<Asked> {
        let asked = self.world.asked.lock();
        asked.iter().filter(|asked| asked.line.split('?').next() == Some(line)).cloned().collect()
    }

    /// Waits until a method and path have been requested `times` times.
    pub(super) async fn was_asked(&self, line: &str, times: usize) {
        let enough = async {
            loop {
                let asked = self.world.was_asked.notified();
                tokio::pin!(asked);
                asked.as_mut().enable();
                if self.asked(line).len() >= times {
                    return;
                }
                asked.await;
            }
        };
        tokio::time::timeout(LONG, enough).await.unwrap();
    }
}

pub(super) fn bearer(asked: &Asked) -> &str {
    asked.headers["authorization"].strip_prefix("Bearer ").unwrap()
}
