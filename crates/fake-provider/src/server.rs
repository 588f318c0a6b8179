//! Accepts connections, routes each request to its API, and applies the configured faults.

mod strict_mode;

use crate::apis::anthropic::{self, MessagesRequest};
use crate::apis::bedrock::{self, ConverseRequest};
use crate::apis::cloud_embeddings::Embedder;
use crate::apis::cohere;
use crate::apis::gemini::{self, EmbedRequest, GenerateRequest};
use crate::apis::openai_chat::{self, ChatRequest};
use crate::apis::openai_embeddings::EmbeddingsRequest;
use crate::apis::responses_and_transcripts::{self, ResponsesRequest};
use crate::behaviour_settings::{Behaviour, OnDisconnect};
use crate::billed_token_log::{self, OpenEntry};
use crate::concurrency_stats::InFlight;
use crate::http_reply::{self, Reply};
use crate::planned_tokens_tool_calls_and_usage::Generation;
use crate::realtime::{self, PendingSession};
use crate::shared_state::Shared;
use crate::strict_response_encoding::Accepted;
use crate::{
    control_endpoints, plan_to_http_response, prompt_inspection, seeded_text,
    stored_responses_files_and_batches,
};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::future::{Future, pending};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// A request may carry changes to the behaviour in this header, as JSON.
const BEHAVIOUR_HEADER: &str = "x-fake-behaviour";
/// The pause after a failed accept. If file descriptors have run out, it gives connections time to end.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);

/// The provider. It lives as long as the future that [`FakeProvider::bind`] returns.
#[derive(Debug)]
pub struct FakeProvider;

impl FakeProvider {
    /// Binds `address`, whose port may be 0. Returns the bound address and the future that serves it.
    /// Dropping the future closes every connection.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub async fn bind(
        address: SocketAddr,
        behaviour: Behaviour,
    ) -> io::Result<(SocketAddr, impl Future<Output = ()> + Send + use<>)> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        Ok((address, accept(listener, Arc::new(Shared::new(behaviour)))))
    }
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
    let service =
        service_fn(move |request| async move { Ok::<_, Infallible>(handle(shared, request, session).await) });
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
    if behaviour.accepts_key.as_ref().is_some_and(|key| *key != billed_token_log::bearer(&head.headers)) {
        let (status, message) = (behaviour.other_keys_status, "the fake provider rejects this key");
        return error_for_path(path, simulated_error(&behaviour, status, "invalid_api_key", message));
    }
    let mut call = Call { shared, behaviour, headers: &head.headers, in_flight, accepted: None };
    let rewritten = match call.validate(path, &body) {
        Ok(rewritten) => rewritten,
        Err(rejection) => return *rejection,
    };
    let (path, body) = rewritten.as_ref().map_or((path, body), |(path, body)| (path.as_str(), body.clone()));
    if let Some((embedder, model)) = Embedder::parse_path(path) {
        return call.embed_in_cloud(embedder, &model, &body).await.unwrap_or_else(|error| *error);
    }
    if let Some((model, method)) = gemini::parse_path(path) {
        return call.gemini(model, method, &body).await.unwrap_or_else(|error| *error);
    }
    if let Some((model, is_stream)) = bedrock::parse_path(path) {
        return call.bedrock(&model, is_stream, &body).await.unwrap_or_else(|error| *error);
    }
    match (head.method.as_str(), path) {
        ("POST", "/v1/chat" | "/v1/embed" | "/v1/rerank") => {
            call.cohere(path, &body).await.unwrap_or_else(|error| cohere::convert_error(&error))
        }
        ("POST", "/v1/chat/completions") => call.chat(&body).await.unwrap_or_else(|error| *error),
        ("POST", "/v1/messages") => {
            call.messages(&body).await.unwrap_or_else(|error| anthropic::convert_error(&error))
        }
        ("POST", "/v1/messages/count_tokens") => {
            call.count_tokens(&body).unwrap_or_else(|error| anthropic::convert_error(&error))
        }
        ("POST", "/v1/embeddings") => call.embeddings(&body).await.unwrap_or_else(|error| *error),
        ("GET", "/v1/models") => models(&call.behaviour),
        ("GET", "/v1/realtime") => match call.admit(&realtime::model(&head.uri), &[]) {
            Ok(_) => realtime::begin(&head, upgrade, call.in_flight, session),
            Err(error) => *error,
        },
        ("POST", "/v1/responses") => call.respond(&body).await.unwrap_or_else(|error| *error),
        ("POST", "/v1/audio/transcriptions" | "/v1/audio/translations") => {
            call.transcribe(&body).await.unwrap_or_else(|error| *error)
        }
        ("POST", "/v1/images/edits" | "/v1/images/variations") => {
            let image = json!({"created": 1, "data": [{"b64_json": "aGk="}]});
            http_reply::json(StatusCode::OK, &image)
        }
        ("POST", "/v1/files") => call.store_file(&body),
        ("POST", "/v1/batches") => call.batch(&body).await.unwrap_or_else(|error| *error),
        (method, path) => stored_object(shared, method, path, head.uri.query().unwrap_or_default()),
    }
}

/// Handles a request for stored objects, and responds to any other path with a 404.
fn stored_object(shared: &Shared, method: &str, path: &str, query: &str) -> Reply {
    let not_found =
        || http_reply::error(StatusCode::NOT_FOUND, "unknown_url", &format!("no such path: {path}"));
    shared.stored.handle(method, path, query).unwrap_or_else(not_found)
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
        let history = match &request.previous_response_id {
            None => 0,
            Some(id) => self.shared.stored.tokens_of(id).ok_or_else(|| {
                let message = format!("Previous response with id '{id}' not found.");
                bad_request("previous_response_not_found", &message)
            })?,
        };
        let mut generation = request.generation(behaviour, history);
        let entry_id = self.headers.get("x-request-id").and_then(|id| id.to_str().ok()).unwrap_or("0");
        let encoded = self.accepted.as_ref().and_then(|accepted| accepted.encode(&mut generation));
        let response = encoded.map_or_else(
            || responses_and_transcripts::buffered(&generation, entry_id),
            |encoded| encoded.buffered,
        );
        self.shared.stored.store(response.clone(), request.input.to_string().into());
        if request.background {
            let mut entry = self.shared.bill.open(self.headers, &generation.model, generation.prompt_tokens);
            entry.generate(generation.completion_tokens());
            entry.close(billed_token_log::Outcome::Finished);
            let mut queued = response;
            (queued["status"], queued["usage"], queued["output"]) = (json!("queued"), Value::Null, json!([]));
            return Ok(http_reply::json(StatusCode::OK, &queued));
        }
        Ok(self.generate(request.stream, generation).await)
    }

    async fn transcribe(self, body: &Bytes) -> Result<Reply, Box<Reply>> {
        let parts = stored_responses_files_and_batches::parse_form(body);
        let part = |name: &str| {
            parts.iter().find(|part| part.0 == name).map(|part| part.2.clone()).unwrap_or_default()
        };
        let model = String::from_utf8_lossy(&part("model")).into_owned();
        let behaviour = self.admit(&model, &[])?;
        let generation = responses_and_transcripts::transcript(&model, &part("file"), behaviour);
        Ok(self.generate(part("stream") == "true", generation).await)
    }

    fn store_file(&self, body: &Bytes) -> Reply {
        let parts = stored_responses_files_and_batches::parse_form(body);
        let purpose =
            parts.iter().find(|part| part.0 == "purpose").map(|part| String::from_utf8_lossy(&part.2));
        let Some((_, filename, content)) = parts.iter().find(|part| part.0 == "file") else {
            return http_reply::error(StatusCode::BAD_REQUEST, "missing_file", "the request has no file");
        };
        let file = self.shared.stored.store_file(filename, &purpose.unwrap_or_default(), content.clone());
        http_reply::json(StatusCode::OK, &file)
    }

    /// Runs all requests of a batch at once. They are billed before the response, which the behaviour may
    /// delay or withhold.
    async fn batch(&self, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let mut batch: Value = parse(body)?;
        let input = self.shared.stored.content(batch["input_file_id"].as_str().unwrap_or_default());
        let (mut output, behaviour) = (String::new(), self.adjusted(&[])?);
        for line in input.unwrap_or_default().split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let line: Value = parse(line)?;
            let response = json!({"status_code": 200, "body": self.batch_line(&line)?});
            output += &format!(
                "{}\n",
                json!({"custom_id": line["custom_id"], "response": response, "error": null})
            );
        }
        let file = self.shared.stored.store_file("output.jsonl", "batch_output", output.into());
        batch["id"] = json!(file["id"].as_str().unwrap_or_default().replace("file-", "batch_"));
        (batch["object"], batch["status"], batch["output_file_id"]) =
            (json!("batch"), json!("completed"), file["id"].clone());
        batch["created_at"] = json!(1_700_000_000);
        self.shared.stored.store(batch.clone(), Bytes::new());
        wait(&behaviour).await;
        Ok(http_reply::json(StatusCode::OK, &batch))
    }

    /// Bills the request in one line of a batch, and returns its response body.
    fn batch_line(&self, line: &Value) -> Result<Value, Box<Reply>> {
        let body = line["body"].to_string().into_bytes();
        let bill = |model: &str, prompt_tokens, completion_tokens| {
            let mut entry = self.shared.bill.open(self.headers, model, prompt_tokens);
            entry.generate(completion_tokens);
            let id = entry.request_id().to_owned();
            entry.close(billed_token_log::Outcome::Finished);
            id
        };
        let billed = |it: &Generation| bill(&it.model, it.prompt_tokens, it.completion_tokens());
        Ok(match line["url"].as_str() {
            Some("/v1/embeddings") => {
                let request: EmbeddingsRequest = parse(&body)?;
                let behaviour = self.admit(&request.model, &request.texts())?;
                bill(&request.model, request.prompt_tokens(), 0);
                request.response(behaviour.seed)
            }
            Some("/v1/responses") => {
                let request: ResponsesRequest = parse(&body)?;
                let generation = request.generation(self.admit(&request.model, &request.texts())?, 0);
                responses_and_transcripts::buffered(&generation, &billed(&generation))
            }
            _ => {
                let request: ChatRequest = parse(&body)?;
                let generation = request.generation(self.admit(&request.model, &request.texts())?);
                openai_chat::completion(&generation, &billed(&generation))
            }
        })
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
        let behaviour = self.adjusted(texts)?;
        if !behaviour.models.is_empty() && !behaviour.models.iter().any(|known| known == model) {
            let message = format!("The model `{model}` does not exist");
            return Err(Box::new(http_reply::error(StatusCode::NOT_FOUND, "model_not_found", &message)));
        }
        let drawn = seeded_text::draw(behaviour.seed, self.shared.draws.fetch_add(1, Ordering::Relaxed));
        if seeded_text::falls_into(behaviour.error_rate, drawn) || self.fails_first(&behaviour, model, texts)
        {
            Err(Box::new(failure(&behaviour)))
        } else {
            Ok(behaviour)
        }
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
