//! Accepts connections, routes each request to its API, and applies the configured faults.

mod job_creation;
mod job_line_planning;
mod strict_mode;
mod tool_calls;

use crate::apis::anthropic::{self, MessagesRequest};
use crate::apis::bedrock::{self, ConverseRequest};
use crate::apis::cloud_embeddings::Embedder;
use crate::apis::cohere;
use crate::apis::gemini::{self, EmbedRequest, GenerateRequest};
use crate::apis::openai_chat::ChatRequest;
use crate::apis::openai_embeddings::EmbeddingsRequest;
use crate::apis::responses_and_transcripts::{self, ResponsesRequest};
use crate::behaviour_settings::{Behaviour, OnDisconnect};
use crate::billed_token_log::{self, OpenEntry};
use crate::concurrency_stats::InFlight;
use crate::http_reply::{self, Reply, Withheld};
use crate::jobs::request::JobRequest;
use crate::planned_tokens_tool_calls_and_usage::Generation;
use crate::realtime::{self, PendingSession};
use crate::shared_state::Shared;
use crate::strict_response_encoding::Accepted;
use crate::{control_endpoints, multipart_form, plan_to_http_response, prompt_inspection, seeded_text};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::future::{Future, pending};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;

/// A request may carry changes to the behaviour in this header, as JSON.
const BEHAVIOUR_HEADER: &str = "x-fake-behaviour";
/// The pause after a failed accept. If file descriptors have run out, it gives connections time to end.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);
/// A flooded gateway opens thousands of connections at once, which overflows Tokio's default of 128.
const BACKLOG: u32 = 65_535;

/// The provider. It lives as long as the future that [`FakeProvider::bind`] returns.
#[derive(Debug)]
pub struct FakeProvider;

impl FakeProvider {
    /// Binds `address`, whose port may be 0. Returns the bound address and the future that serves it.
    /// Dropping the future closes every connection.
    ///
    /// # Errors
    /// The address cannot be bound.
    #[expect(clippy::unused_async, reason = "the signature is released")]
    pub async fn bind(
        address: SocketAddr,
        behaviour: Behaviour,
    ) -> io::Result<(SocketAddr, impl Future<Output = ()> + Send + use<>)> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let listener = socket.listen(BACKLOG)?;
        let address = listener.local_addr()?;
        Ok((address, boxed_run(listener, Arc::new(Shared::new(behaviour)))))
    }
}

#[inline(never)]
fn boxed_run(listener: TcpListener, shared: Arc<Shared>) -> BoxFuture<'static, ()> {
    let jobs = shared.jobs.clone();
    Box::pin(async move {
        tokio::join!(accept(listener, shared), jobs.finish_when_due());
    })
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((socket, _)) => {
                connections.spawn(serve(socket, Arc::clone(&shared)));
            }
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

async fn serve(socket: TcpStream, shared: Arc<Shared>) {
    // Otherwise Nagle's algorithm would hold a chunk until the previous one is acknowledged.
    let _ = socket.set_nodelay(true);
    let (shared, session) = (&*shared, &Mutex::default());
    let service = service_fn(move |request| async move {
        let reply = handle(shared, request, session).await;
        match reply.extensions().get::<Withheld>() {
            Some(Withheld) => Err(io::Error::other("simulated disconnect")),
            None => Ok(reply),
        }
    });
    // A broken connection needs no handling here, because the bill has recorded it.
    let _ = http1::Builder::new().serve_connection(TokioIo::new(socket), service).with_upgrades().await;
    let pending_session: Option<PendingSession> = session.lock().take();
    if let Some(session) = pending_session {
        session.run(shared).await;
    }
}

/// Handles a request. A WebSocket handshake leaves its session in `session`, to be run after the upgrade.
async fn handle(
    shared: &Shared,
    mut request: Request<Incoming>,
    session: &Mutex<Option<PendingSession>>,
) -> Reply {
    let upgrade = hyper::upgrade::on(&mut request);
    let (head, body) = request.into_parts();
    let Ok(body) = body.collect().await.map(http_body_util::Collected::to_bytes) else {
        return http_reply::error(StatusCode::BAD_REQUEST, "incomplete_body", "the body ended too early");
    };
    let path = head.uri.path();
    if path.starts_with("/_") {
        return control_endpoints::handle(shared, &head.method, path, &body);
    }
    let in_flight = shared.stats.enter();
    let behaviour = shared.behaviour();
    if behaviour.instant {
        return shared.instant.respond(&body);
    }
    *shared.last_request.lock() = (head.headers.clone(), body.clone());
    let job_request = JobRequest::parse(&head, &body, behaviour.job_read_fault);
    if let Some(rejection) = reject_key(&behaviour, &head, job_request.as_ref()) {
        return rejection;
    }
    let mut call = Call { shared, behaviour, headers: &head.headers, in_flight, accepted: None };
    if let Some(request) = &job_request
        && let Some(reply) = call.job(request).await
    {
        return reply;
    }
    let rewritten = match call.validate(path, &body) {
        Ok(rewritten) => rewritten,
        Err(rejection) => return *rejection,
    };
    let (path, body) = rewritten.as_ref().map_or((path, body), |(path, body)| (path.as_str(), body.clone()));
    route(call, &head, (path, &body), upgrade, session).await
}

/// Passes a request to its API's handler. The path and body are those that strict mode may have rewritten.
async fn route(
    call: Call<'_>,
    head: &Parts,
    (path, body): (&str, &Bytes),
    upgrade: OnUpgrade,
    session: &Mutex<Option<PendingSession>>,
) -> Reply {
    if let Some((embedder, model)) = Embedder::parse_path(path) {
        return call.embed_in_cloud(embedder, &model, body).await.unwrap_or_else(|error| *error);
    }
    if let Some((model, method)) = gemini::parse_path(path) {
        return call.gemini(model, method, body).await.unwrap_or_else(|error| *error);
    }
    if let Some((model, is_stream)) = bedrock::parse_path(path) {
        return call.bedrock(&model, is_stream, body).await.unwrap_or_else(|error| *error);
    }
    match (head.method.as_str(), path) {
        ("POST", "/v1/chat" | "/v1/embed" | "/v1/rerank") => {
            call.cohere(path, body).await.unwrap_or_else(|error| cohere::convert_error(&error))
        }
        ("POST", "/v1/chat/completions") => call.chat(body).await.unwrap_or_else(|error| *error),
        ("POST", "/v1/messages") => {
            call.messages(body).await.unwrap_or_else(|error| anthropic::convert_error(&error))
        }
        ("POST", "/v1/messages/count_tokens") => {
            call.count_tokens(body).unwrap_or_else(|error| anthropic::convert_error(&error))
        }
        ("POST", "/v1/embeddings") => call.embeddings(body).await.unwrap_or_else(|error| *error),
        ("POST", "/mcp") => call.call_tool(body).await.unwrap_or_else(|error| *error),
        ("GET", "/v1/models") => models(&call.behaviour),
        ("GET", "/v1/realtime") => match call.admit(&realtime::model(&head.uri), &[]) {
            Ok(_) => realtime::begin(head, upgrade, call.in_flight, session),
            Err(error) => *error,
        },
        ("POST", "/v1/responses") => call.respond(body).await.unwrap_or_else(|error| *error),
        ("POST", "/v1/audio/transcriptions" | "/v1/audio/translations") => {
            call.transcribe(body).await.unwrap_or_else(|error| *error)
        }
        ("POST", "/v1/images/edits" | "/v1/images/variations") => {
            let image = json!({"created": 1, "data": [{"b64_json": "aGk="}]});
            http_reply::json(StatusCode::OK, &image)
        }
        (method, path) => call.shared.stored.handle(method, path).unwrap_or_else(|| {
            http_reply::error(StatusCode::NOT_FOUND, "unknown_url", &format!("no such path: {path}"))
        }),
    }
}

/// Returns the rejection of a request whose key is not the accepted one.
fn reject_key(behaviour: &Behaviour, head: &Parts, job_request: Option<&JobRequest<'_>>) -> Option<Reply> {
    let accepted = behaviour.accepts_key.as_ref()?;
    if *accepted == billed_token_log::bearer(&head.headers)
        || job_request.is_some_and(JobRequest::continues_upload)
    {
        return None;
    }
    let (status, message) = (behaviour.other_keys_status, "the fake provider rejects this key");
    let error = simulated_error(behaviour, status, "invalid_api_key", message);
    Some(match job_request {
        Some(request) => request.api.convert_error(error),
        None => error_for_path(head.uri.path(), error),
    })
}

/// Converts an error response to Cohere's, Gemini's or Bedrock's format if the path is one of theirs.
fn error_for_path(path: &str, error: Reply) -> Reply {
    match path {
        "/v1/chat" | "/v1/embed" | "/v1/rerank" => cohere::convert_error(&error),
        path if gemini::parse_path(path).is_some() => gemini::convert_error(&error),
        path if bedrock::parse_path(path).is_some() => bedrock::convert_error(&error),
        _ => error,
    }
}

/// One request to an API path.
struct Call<'a> {
    shared: &'a Shared,
    behaviour: Arc<Behaviour>,
    headers: &'a HeaderMap,
    in_flight: InFlight,
    /// The request, if strict mode has accepted it.
    accepted: Option<Accepted>,
}

impl Call<'_> {
    async fn chat(self, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let request: ChatRequest = parse(body)?;
        let behaviour = self.admit(&request.model, &request.texts())?;
        reject_if(self.lenient(request.pairing_error()))?;
        Ok(self.generate(request.stream, request.generation(behaviour)).await)
    }

    async fn messages(self, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let request: MessagesRequest = parse(body)?;
        if request.max_tokens.is_none() {
            let message = "max_tokens: Field required";
            return Err(bad_request("invalid_request", message));
        }
        let behaviour = self.admit(&request.model, &request.texts())?;
        reject_if(self.lenient(request.pairing_error()))?;
        Ok(self.generate(request.stream, request.generation(behaviour)).await)
    }

    fn count_tokens(self, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let request: MessagesRequest = parse(body)?;
        let behaviour = self.admit(&request.model, &request.texts())?;
        let tokens = request.generation(behaviour).prompt_tokens;
        Ok(http_reply::json(StatusCode::OK, &serde_json::json!({ "input_tokens": tokens })))
    }

    async fn gemini(self, model: &str, method: &str, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let convert = |error: Box<Reply>| Box::new(gemini::convert_error(&error));
        if method == "batchEmbedContents" {
            let request: EmbedRequest = parse(body).map_err(convert)?;
            let request = request
                .embeddings(model)
                .map_err(|error| Box::new(gemini::bad_request(&error.to_string())))?;
            let (_, response) = self.embed(&request).await.map_err(convert)?;
            return Ok(http_reply::json(StatusCode::OK, &gemini::embed_response(&response)));
        }
        let request: GenerateRequest = parse(body).map_err(convert)?;
        let behaviour = self.admit(model, &request.texts()).map_err(convert)?;
        if let Some(problem) = self.lenient(request.pairing_error()) {
            return Err(Box::new(gemini::bad_request(problem)));
        }
        if method == "countTokens" {
            let tokens = request.generation(model, behaviour).prompt_tokens;
            return Ok(http_reply::json(StatusCode::OK, &serde_json::json!({ "totalTokens": tokens })));
        }
        Ok(self.generate(method == "streamGenerateContent", request.generation(model, behaviour)).await)
    }

    async fn bedrock(self, model: &str, is_stream: bool, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let convert = |error: Box<Reply>| Box::new(bedrock::convert_error(&error));
        let request: ConverseRequest = parse(body).map_err(convert)?;
        let behaviour = self.admit(model, &request.texts()).map_err(convert)?;
        if let Some(problem) = self.lenient(request.pairing_error()) {
            return Err(Box::new(bedrock::bad_request(problem)));
        }
        Ok(self.generate(is_stream, request.generation(model, behaviour)).await)
    }

    async fn cohere(self, path: &str, body: &[u8]) -> Result<Reply, Box<Reply>> {
        match path {
            "/v1/embed" => {
                let request: cohere::EmbedRequest = parse(body)?;
                let request = request.embeddings().map_err(|error| invalid_json(&error))?;
                let (_, response) = self.embed(&request).await?;
                Ok(http_reply::json(StatusCode::OK, &cohere::embed_response(&response)))
            }
            "/v1/rerank" => {
                let request: cohere::RerankRequest = parse(body)?;
                self.admit(&request.model, &[])?;
                self.shared
                    .bill
                    .open(self.headers, &request.model, 0)
                    .close(billed_token_log::Outcome::Finished);
                Ok(http_reply::json(StatusCode::OK, &request.response()))
            }
            _ => {
                let request: cohere::ChatRequest = parse(body)?;
                let behaviour = self.admit(&request.model, &request.texts())?;
                reject_if(self.lenient(request.pairing_error()))?;
                Ok(self.generate(request.stream, request.generation(behaviour)).await)
            }
        }
    }

    async fn generate(self, is_stream: bool, mut generation: Generation) -> Reply {
        let encoded = self.accepted.as_ref().and_then(|accepted| accepted.encode(&mut generation));
        let mut entry = self.shared.bill.open(self.headers, &generation.model, generation.prompt_tokens);
        let stops = is_stream && generation.behaviour.on_disconnect == OnDisconnect::Stop;
        entry.owe_on_disconnect(if stops { 0 } else { generation.completion_tokens() });
        wait(&generation.behaviour).await;
        plan_to_http_response::build(is_stream, generation, encoded, entry, self.in_flight)
    }

    async fn respond(self, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let request: ResponsesRequest = parse(body)?;
        let behaviour = self.admit(&request.model, &request.texts())?;
        let mut generation = request.generation(behaviour, self.history_tokens(&request)?);
        if request.background {
            return self.create_background_response(&request, &parse(body)?, generation).await;
        }
        let entry_id = self.headers.get("x-request-id").and_then(|id| id.to_str().ok()).unwrap_or("0");
        let encoded = self.accepted.as_ref().and_then(|accepted| accepted.encode(&mut generation));
        let response = encoded.map_or_else(
            || responses_and_transcripts::buffered(&generation, entry_id),
            |encoded| encoded.buffered,
        );
        self.shared.stored.store(response, &request.input);
        Ok(self.generate(request.stream, generation).await)
    }

    /// Returns the tokens of the response that a request continues.
    fn history_tokens(&self, request: &ResponsesRequest) -> Result<u64, Box<Reply>> {
        let Some(id) = &request.previous_response_id else { return Ok(0) };
        self.shared.stored.tokens_of(id).ok_or_else(|| {
            let message = format!("Previous response with id '{id}' not found.");
            bad_request("previous_response_not_found", &message)
        })
    }

    async fn transcribe(self, body: &Bytes) -> Result<Reply, Box<Reply>> {
        let parts = multipart_form::parse_form(body);
        let part = |name: &str| {
            parts.iter().find(|part| part.0 == name).map(|part| part.2.clone()).unwrap_or_default()
        };
        let model = String::from_utf8_lossy(&part("model")).into_owned();
        let behaviour = self.admit(&model, &[])?;
        let generation = responses_and_transcripts::transcript(&model, &part("file"), behaviour);
        Ok(self.generate(part("stream") == "true", generation).await)
    }

    async fn embeddings(self, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let (request_id, response) = self.embed(&parse(body)?).await?;
        Ok(http_reply::with_header(http_reply::json(StatusCode::OK, &response), "x-request-id", &request_id))
    }

    async fn embed_in_cloud(self, embedder: Embedder, model: &str, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let request = embedder.request(model, &parse(body)?).map_err(|error| invalid_json(&error))?;
        let (_, response) = self.embed(&request).await?;
        Ok(embedder.reply(&request, &response))
    }

    /// Bills an embeddings request, and returns its request id and response body.
    async fn embed(self, request: &EmbeddingsRequest) -> Result<(String, Value), Box<Reply>> {
        let behaviour = self.admit(&request.model, &request.texts())?;
        let entry: OpenEntry = self.shared.bill.open(self.headers, &request.model, request.prompt_tokens());
        wait(&behaviour).await;
        let request_id = entry.request_id().to_owned();
        entry.close(billed_token_log::Outcome::Finished);
        Ok((request_id, request.response(behaviour.seed)))
    }

    /// Returns the behaviour for this request. Fails if the model does not exist or a simulated failure is
    /// due.
    fn admit(&self, model: &str, texts: &[String]) -> Result<Behaviour, Box<Reply>> {
        let behaviour = self.adjusted_for_model(model, texts)?;
        self.fail_if_due(&behaviour, model, texts)?;
        Ok(behaviour)
    }

    /// Returns the behaviour for this request. Fails if the model does not exist.
    fn adjusted_for_model(&self, model: &str, texts: &[String]) -> Result<Behaviour, Box<Reply>> {
        let behaviour = self.adjusted(texts)?;
        if !behaviour.models.is_empty() && !behaviour.models.iter().any(|known| known == model) {
            let message = format!("The model `{model}` does not exist");
            return Err(Box::new(http_reply::error(StatusCode::NOT_FOUND, "model_not_found", &message)));
        }
        Ok(behaviour)
    }

    /// Fails if a simulated failure is due.
    fn fail_if_due(&self, behaviour: &Behaviour, model: &str, texts: &[String]) -> Result<(), Box<Reply>> {
        let drawn = seeded_text::draw(behaviour.seed, self.shared.draws.fetch_add(1, Ordering::Relaxed));
        if seeded_text::falls_into(behaviour.error_rate, drawn) || self.fails_first(behaviour, model, texts) {
            return Err(Box::new(failure(behaviour)));
        }
        Ok(())
    }

    fn fails_first(&self, behaviour: &Behaviour, model: &str, texts: &[String]) -> bool {
        if behaviour.fails_first == 0 {
            return false;
        }
        let mut failed = self.shared.failed.lock();
        let n_failed = failed.entry((model.to_owned(), texts.to_vec())).or_default();
        *n_failed += 1;
        *n_failed <= behaviour.fails_first
    }

    /// Returns the behaviour with the header's changes applied, and then the prompt's.
    fn adjusted(&self, texts: &[String]) -> Result<Behaviour, Box<Reply>> {
        let header = self
            .headers
            .get(BEHAVIOUR_HEADER)
            .and_then(|value| serde_json::from_slice(value.as_bytes()).ok());
        let changes: Vec<Value> = header.into_iter().chain(prompt_inspection::directive(texts)).collect();
        changes
            .iter()
            .try_fold((*self.behaviour).clone(), |behaviour, changes| behaviour.with(changes))
            .map_err(|error| bad_request("bad_behaviour", &error.to_string()))
    }
}

fn parse<'a, T: serde::Deserialize<'a>>(body: &'a [u8]) -> Result<T, Box<Reply>> {
    serde_json::from_slice(body).map_err(|error| invalid_json(&error))
}

fn bad_request(code: &str, message: &str) -> Box<Reply> {
    Box::new(http_reply::error(StatusCode::BAD_REQUEST, code, message))
}

fn invalid_json(error: &serde_json::Error) -> Box<Reply> {
    bad_request("invalid_request", &error.to_string())
}

/// Turns a conversation's error, if there is one, into a 400.
fn reject_if(problem: Option<&str>) -> Result<(), Box<Reply>> {
    let convert = |problem| bad_request("invalid_request", problem);
    problem.map(convert).map_or(Ok(()), Err)
}

async fn wait(behaviour: &Behaviour) {
    if behaviour.hang {
        pending::<()>().await;
    }
    if behaviour.latency_ms > 0 {
        tokio::time::sleep(Duration::from_millis(behaviour.latency_ms)).await;
    }
}

fn failure(behaviour: &Behaviour) -> Reply {
    let message = "simulated failure of the fake provider";
    simulated_error(behaviour, behaviour.error_status, &behaviour.error_code, message)
}

fn simulated_error(behaviour: &Behaviour, status: u16, code: &str, message: &str) -> Reply {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let reply = http_reply::error(status, code, message);
    match behaviour.retry_after_s {
        Some(seconds) => http_reply::with_header(reply, "retry-after", &seconds.to_string()),
        None => reply,
    }
}

fn models(behaviour: &Behaviour) -> Reply {
    let model =
        |id: &String| json!({"id": id, "object": "model", "created": 1_700_000_000, "owned_by": "fake"});
    let models: Vec<Value> = behaviour.models.iter().map(model).collect();
    http_reply::json(StatusCode::OK, &json!({"object": "list", "data": models}))
}
