//! The request path: what happens to a client's request between the listener and the provider.
//!
//! accept → [`admit`](admit) → for each target of the route: bound the cost, [`reserve`], [`attempt`], answer or
//! [`stream`], settle. A request is one task that owns its reservation to the end: a client that hangs up does not
//! end it once it was sent, because the provider goes on billing.

mod admit;
mod alive;
mod attempt;
mod bound;
mod capacity;
mod charge;
mod claim;
mod classify;
mod completion;
mod content_encoding;
mod count;
mod counting;
mod deposits;
mod described;
mod details;
mod door;
mod encrypted_reasoning;
mod estimates;
mod gemini;
mod health_checks;
mod idempotency;
mod inference;
mod meeting;
mod models;
mod native_call;
mod needs;
mod notices;
mod overheads;
mod pass;
mod passthrough;
mod permits;
mod preferences;
mod provider_count;
mod race;
mod rate_headers;
mod realtime;
mod reply;
mod request;
mod reserve;
mod settings;
mod shadow;
mod share;
mod sizing;
mod sound;
mod stay;
mod stream;
mod targets;
mod wishes;

pub use idempotency::IdempotencyLimits;
pub use realtime::RealtimeLimits;

use crate::error::RequestError;
use crate::gauges::Gauges;
use crate::metrics::Metrics;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, post};
use http::header::CONNECTION;
use http::{HeaderValue, Version};
use parking_lot::Mutex;
use quorate_dialect::{Operation, Surface};
use quorate_domain::{Clock, Tokens};
use quorate_gateway_funds::Funds;
use quorate_gateway_replica::Replica;
use quorate_upstream::Upstream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// How long requests that are cut off have to be settled, and to tell their clients.
pub const CUT_LIMIT: Duration = Duration::from_secs(2);

/// So many files of batches are read back at once: a call of a few bytes makes this node hold one whole.
const BATCH_FILES_MAX: usize = 8;

/// Bounds on requests, set by the operator.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The largest request body, in bytes.
    pub body_bytes_max: usize,
    /// How long a request may wait for budget that others hold.
    pub budget_wait: Duration,
    /// The shortest answer that is worth sending when a budget has no more left, in tokens; a client may say otherwise.
    pub output_tokens_min: Tokens,
    /// After so long a silence a client that waits for a stream hears that somebody is there; `None`: never.
    pub keep_alive: Option<Duration>,
    /// How long a request may take with all its attempts; a client may say less. `None`: as long as they take.
    pub request_time: Option<Duration>,
    /// How often a request is sent for one route at most.
    pub attempts_max: u8,
    /// A request that fails later than this after it came is not sent again; `None`: however late.
    pub retry_within: Option<Duration>,
    /// How long a realtime session may last.
    pub realtime: RealtimeLimits,
    /// What is kept of requests with an `Idempotency-Key`.
    pub idempotency: IdempotencyLimits,
}

/// What the request path is made of.
pub struct Parts {
    /// Configuration and budgets, as this node sees them.
    pub replica: Arc<dyn Replica>,
    /// The node's money.
    pub funds: Funds,
    /// Connections to providers.
    pub upstream: Upstream,
    /// The time.
    pub clock: Arc<dyn Clock>,
    /// Bounds on requests.
    pub limits: Limits,
    /// What is counted.
    pub metrics: Arc<Metrics>,
    /// Whether answers say in headers how they came about.
    pub answer_details: bool,
}

/// The request path of a node.
pub struct Proxy {
    parts: Parts,
    targets: targets::Targets,
    completed: completion::CompletedModels,
    counting: counting::Counting,
    estimates: estimates::Estimates,
    too_many: meeting::TooMany,
    reasoning_origins: Arc<encrypted_reasoning::Origins>,
    batch_files: Semaphore,
    requests: TaskTracker,
    is_draining: AtomicBool,
    /// Whether new requests are turned away.
    is_closed: AtomicBool,
    /// Cancelled when nobody may wait for budget here any longer. Another one for each time the node serves.
    closing: Mutex<CancellationToken>,
    /// Cancelled when what still runs is cut off. Another one for each time the node serves, too.
    cutting: Mutex<CancellationToken>,
    /// Numbers requests, and seeds the choice among targets.
    n_requests: AtomicU64,
}

impl Proxy {
    /// A request path that takes requests at once.
    #[must_use]
    pub fn new(parts: Parts) -> Arc<Self> {
        Arc::new(Self {
            parts,
            targets: targets::Targets::default(),
            completed: completion::CompletedModels::default(),
            counting: counting::Counting::new(),
            estimates: estimates::Estimates::default(),
            too_many: meeting::TooMany::default(),
            reasoning_origins: Arc::default(),
            batch_files: Semaphore::new(BATCH_FILES_MAX),
            requests: TaskTracker::new(),
            is_draining: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            closing: Mutex::default(),
            cutting: Mutex::default(),
            n_requests: AtomicU64::new(0),
        })
    }

    /// Everything that clients ask for.
    pub fn router(self: &Arc<Self>) -> Router {
        Operation::ALL
            .into_iter()
            .fold(Router::new(), |router, operation| {
                let answer = async move |State(proxy): State<Arc<Self>>, request| {
                    proxy.answer(operation.surface(), operation, request).await
                };
                router.route(&format!("/v1/{}", operation.path()), post(answer))
            })
            .nest("/v1", deposits::routes())
            .route("/v1/responses", post(responses))
            .route("/v1/responses/compact", post(native_call::compact))
            .route("/v1/responses/input_tokens", post(count::of_responses))
            .route("/v1/messages", post(messages))
            .route("/v1/messages/count_tokens", post(count::of_anthropics))
            .route("/v1beta/models", get(models::list))
            .route("/v1beta/models/{*call}", get(models::show).post(gemini::call))
            .route("/passthrough/{provider}/{*path}", any(passthrough::pass))
            .route("/v1/realtime", get(realtime::open))
            .route("/v1/models", get(models::list))
            .route("/v1/models/{*model}", get(models::show).post(gemini::call))
            .fallback(async || RequestError::UnknownUrl)
            .method_not_allowed_fallback(async || RequestError::MethodNotSupported)
            .with_state(Arc::clone(self))
    }

    /// Whether the node has a session to spend in.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.parts.funds.is_open()
    }

    /// Says that the node is leaving, so that load balancers look elsewhere. Requests are still served.
    pub fn begin_drain(&self) {
        self.is_draining.store(true, Ordering::Release);
    }

    /// Turns away who waits for budget: another node may serve it before this one would have to break it off.
    pub fn clear_the_line(&self) {
        self.closing.lock().cancel();
    }

    /// Turns new requests away, and who waits for budget. What is under way goes on. The listener stays: the node may come back.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        self.clear_the_line();
    }

    /// Takes requests again, after a drain that was taken back.
    pub fn reopen(&self) {
        *self.closing.lock() = CancellationToken::new();
        *self.cutting.lock() = CancellationToken::new();
        self.requests.reopen();
        self.is_closed.store(false, Ordering::SeqCst);
        self.is_draining.store(false, Ordering::Release);
    }

    /// How many requests are under way, those included that are being read.
    #[must_use]
    pub fn under_way(&self) -> usize {
        self.requests.len()
    }

    fn closing(&self) -> CancellationToken {
        self.closing.lock().clone()
    }

    /// One of its own for each attempt: streams look at it with each piece, and would wait for each other.
    fn cutting(&self) -> CancellationToken {
        self.cutting.lock().child_token()
    }

    /// Whether the node is leaving.
    #[must_use]
    pub fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Acquire)
    }

    /// Sets the gauges to how budgets and grants stand now.
    pub(crate) fn observe(&self, gauges: &Gauges) {
        let now = self.parts.clock.mono();
        gauges.read(&*self.parts.replica, &self.parts.funds, now);
        gauges.read_credentials(self.credentials(now));
        gauges.read_providers(self.providers_up());
    }

    /// Waits until every request has ended and is settled. Those that still run after `grace` are cut off: their clients are told so, and
    /// what nobody can tell is charged in full. Says how many.
    pub async fn finish(&self, grace: Duration) -> usize {
        self.requests.close();
        if tokio::time::timeout(grace, self.requests.wait()).await.is_ok() {
            return 0;
        }
        let unfinished = self.under_way();
        self.cutting.lock().cancel();
        drop(tokio::time::timeout(CUT_LIMIT, self.requests.wait()).await);
        unfinished
    }

    async fn answer(self: Arc<Self>, surface: Surface, operation: Operation, request: Request) -> Response {
        // Before the look at the door: who closes it and counts nobody has nobody left inside.
        let inside = self.requests.token();
        let begun = self.parts.clock.mono();
        let mut ticket = request::Ticket::new(&self, request.headers(), begun);
        let is_old = request.version() <= Version::HTTP_11;
        let admitted = if self.is_closed.load(Ordering::SeqCst) {
            Err(RequestError::NotReady)
        } else {
            self.admit((surface, operation), request, &mut ticket).await
        };
        let id = ticket.label.id.clone();
        let (mut response, rhythm) = match admitted {
            Ok(mut admitted) => {
                let has_signs = admitted.inference.is_stream() && alive::has_signs(surface, operation);
                let silence = self.parts.limits.keep_alive.filter(|_| has_signs);
                if let Some(silence) = silence {
                    // That another one is still at work has a status of its own.
                    admitted.wishes.join_wait = admitted.wishes.join_wait.min(silence / 2);
                }
                let (sender, receiver) = oneshot::channel();
                let caller = reply::Caller::new(sender);
                // Tokio copies a task's future several times while spawning it, and this one has many kilobytes.
                self.requests.spawn(Box::pin(Arc::clone(&self).run(Box::new(admitted), ticket, caller)));
                // Its task counts from here on, and it is one request.
                drop(inside);
                match silence {
                    Some(silence) => alive::begin(receiver, silence).await,
                    None => (alive::heard(receiver.await), None),
                }
            }
            Err(error) => {
                ticket.refused(&self, &error);
                (error.into_response(), None)
            }
        };
        if is_old && self.is_draining() {
            // The client's next request finds another node.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        alive::keep(door::told(surface, reply::signed(response, &id)).await, surface, rhythm)
    }
}

async fn responses(State(proxy): State<Arc<Proxy>>, request: Request) -> Response {
    proxy.answer(Surface::Responses, Operation::Chat, request).await
}

async fn messages(State(proxy): State<Arc<Proxy>>, request: Request) -> Response {
    proxy.answer(Surface::Anthropic, Operation::Chat, request).await
}
