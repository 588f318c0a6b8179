//! A request to a model, and what is certain of its outcome.

use super::Client;
use crate::history::Kind;
use crate::history::event_values::{Request, Response};
use crate::http_client::{Reply, SendError, request};
use crate::run_environment::Environment;
use anyhow::Result;
use hyper::Method;
use hyper::header::HeaderValue;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The route that all workloads ask for.
const ROUTE: &str = "chat";
/// What a model's `prompt_overhead` adds for one message, if nobody says otherwise.
const OVERHEAD: usize = 16;
/// Longer than a node lets requests wait for budgets and for a provider that is well.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long an attempt lasts at most.
pub(crate) const ATTEMPT_MAX_MS: u64 = 10_000;
/// How long a repeat waits for the end of the first request with its idempotency key.
const JOIN_MS: u64 = 3_000;
/// Errors of the gateway that say that nothing was sent to a provider, unless another attempt was before.
const UNSENT_CODES: [&str; 5] =
    ["not_fresh", "not_ready", "quota_unavailable", "idempotency_unavailable", "idempotency_full"];

/// An API key of the workload.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) name: String,
    pub(crate) id: u64,
    pub(crate) secret: String,
}

/// What a request asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestShape {
    pub(crate) prompt_bytes: usize,
    pub(crate) output_tokens_max: usize,
    /// How long the provider shall take.
    pub(crate) takes_ms: u64,
    /// How long the client waits before it hangs up.
    pub(crate) timeout: Duration,
    /// Whether the answer comes in pieces.
    pub(crate) streams: bool,
}

impl Default for RequestShape {
    fn default() -> Self {
        Self { prompt_bytes: 40, output_tokens_max: 50, takes_ms: 0, timeout: TIMEOUT, streams: false }
    }
}

impl RequestShape {
    fn body(self) -> Value {
        let slow = json!({"latency_ms": self.takes_ms});
        let slow = if self.takes_ms > 0 { format!("[[fake {slow}]]") } else { String::new() };
        let prompt = slow + &"x".repeat(self.prompt_bytes);
        let messages = json!([{"role": "user", "content": prompt}]);
        json!({"model": ROUTE, "messages": messages, "max_tokens": self.output_tokens_max, "stream": self.streams})
    }

    /// The tokens that a node reserves for it, exactly: what a provider tells beyond them is overrun. A prompt has no more than bytes.
    pub(crate) fn tokens(self) -> u64 {
        (self.body().to_string().len() + OVERHEAD + self.output_tokens_max) as u64
    }
}

/// One request.
#[derive(Debug)]
pub(crate) struct ChatRequest<'a> {
    pub(crate) key: &'a Key,
    pub(crate) shape: RequestShape,
    /// What it needs of each budget of its path.
    pub(crate) needs: Vec<(String, u64)>,
    pub(crate) idempotency: Option<String>,
    /// Whether a grant at that node covers it for certain.
    pub(crate) covered: bool,
}

impl<'a> ChatRequest<'a> {
    /// Returns a request of the default shape that has no idempotency key and is not marked as covered.
    pub(crate) fn new(key: &'a Key, needs: Vec<(String, u64)>) -> Self {
        Self { key, shape: RequestShape::default(), needs, idempotency: None, covered: false }
    }
}

/// Makes the route, with the provider of the stage behind it.
///
/// # Errors
/// Says why not.
pub(crate) async fn create_route(env: &Environment) -> Result<()> {
    let timeouts =
        json!({"connect_ms": 1_000, "first_byte_ms": 5_000, "idle_ms": 5_000, "total_ms": ATTEMPT_MAX_MS});
    let url = format!("{}/v1", env.provider.url);
    let price = json!({"input": "1", "output": "2"});
    let objects = json!({
        "providers": [{"name": "fake", "base_url": url, "timeouts": timeouts}],
        "models": [{
            "name": "fake/chat", "provider": "fake", "upstream_model": ROUTE,
            "price": price, "context_tokens": 128_000, "output_tokens_max": 4_096,
        }],
        "routes": [{"name": ROUTE, "targets": [{"model": "fake/chat"}]}],
    });
    env.admin.create("/apply", &objects).await?;
    Ok(())
}

/// Makes an API key, whose requests spend the budgets of its owner.
///
/// # Errors
/// Says why not.
pub(crate) async fn create_key(env: &Environment, name: &str, mut fields: Value) -> Result<Key> {
    fields["label"] = json!(name);
    let created = env.admin.create("/keys", &fields).await?;
    let secret = created["secret"].as_str().unwrap_or_default().to_owned();
    Ok(Key { name: name.to_owned(), id: created["id"].as_u64().unwrap_or_default(), secret })
}

impl Client {
    /// Asks the model with a key that nothing limits, to see whether the node serves.
    ///
    /// # Errors
    /// The history cannot be written.
    pub(crate) async fn probe(&mut self, node: usize, key: &Key) -> Result<()> {
        self.chat(node, ChatRequest::new(key, Vec::new())).await.map(drop)
    }

    /// Sends a chat request to a random node.
    ///
    /// # Errors
    /// Fails if the history cannot be written.
    pub(crate) async fn chat_anywhere(&mut self, chat: ChatRequest<'_>) -> Result<()> {
        let node = self.any_node();
        self.chat(node, chat).await.map(drop)
    }

    /// Asks the model at a node.
    ///
    /// # Errors
    /// The history cannot be written.
    pub(crate) async fn chat(&mut self, node: usize, chat: ChatRequest<'_>) -> Result<Kind> {
        let id = self.fresh_name();
        let url = format!("{}/v1/chat/completions", self.env.nodes[node].client_url);
        let mut request = request(Method::POST, &url, &chat.key.secret, Some(&chat.shape.body()))?;
        let headers = request.headers_mut();
        headers.insert("x-request-id", HeaderValue::from_str(&id)?);
        // As many as it may have at all: such an answer is never cut.
        headers.insert("x-quorate-min-tokens", HeaderValue::from(chat.shape.output_tokens_max));
        if let Some(name) = &chat.idempotency {
            headers.insert("idempotency-key", HeaderValue::from_str(name)?);
            headers.insert("x-quorate-max-wait-ms", HeaderValue::from(JOIN_MS));
        }
        let input = Request {
            id: id.clone(),
            key: chat.key.name.clone(),
            needs: BTreeMap::from_iter(chat.needs),
            idempotency: chat.idempotency,
            covered: chat.covered,
            leaves: chat.shape.timeout < TIMEOUT,
        };
        let (env, timeout, leaves) = (Arc::clone(&self.env), chat.shape.timeout, input.leaves);
        self.perform("request", node, input, async move {
            let reply = env.http.send(request, timeout).await;
            let (kind, response) = (outcome(&reply), parse_response(id, &reply));
            // Who is told that nobody knows the key has not learnt whether a provider would be asked.
            if !leaves && !response.is_unknown_key() {
                let serves = kind == Kind::Ok || kind == Kind::Fail && response.is_expected_rejection();
                env.nodes[node].serves.store(serves, Ordering::Relaxed);
            }
            (kind, response)
        })
        .await
    }
}

/// What is certain.
fn outcome(reply: &Result<Reply, SendError>) -> Kind {
    let reply = match reply {
        Ok(reply) => reply,
        Err(SendError::Unsent) => return Kind::Fail,
        Err(SendError::Unknown) => return Kind::Info,
    };
    // An attempt that may be billed came before the refusal. (A budget that is spent says the same of itself.)
    let is_charged = reply.headers.get("x-should-retry").is_some_and(|header| header == "false");
    match (reply.status.as_u16(), reply.code()) {
        (200, _) if is_complete(reply) => Kind::Ok,
        // 409: whatever became of the first request with its idempotency key, nothing was sent for this one.
        (401 | 403 | 409 | 429, _) => Kind::Fail,
        (503, Some(code)) if UNSENT_CODES.contains(&code.as_str()) && !is_charged => Kind::Fail,
        _ => Kind::Info,
    }
}

/// A stream says so when it is at its end.
fn is_complete(reply: &Reply) -> bool {
    let kind = reply.headers.get("content-type").map(HeaderValue::as_bytes).unwrap_or_default();
    !kind.starts_with(b"text/event-stream") || reply.body.trim_ascii_end().ends_with(b"data: [DONE]")
}

fn parse_response(id: String, reply: &Result<Reply, SendError>) -> Response {
    let Ok(reply) = reply else { return Response { id, ..Response::default() } };
    let code = reply.code();
    let in_doubt = if code.is_some() { in_doubt(&reply.json()) } else { 0 };
    let mut digest = DefaultHasher::new();
    reply.body.hash(&mut digest);
    let digest = Some(format!("{:016x}", digest.finish()));
    Response { id, status: Some(reply.status.as_u16()), code, in_doubt, digest }
}

/// What the message of a denial says that dead nodes hold.
fn in_doubt(body: &Value) -> u64 {
    let message = body.pointer("/error/message").and_then(Value::as_str).unwrap_or_default();
    // The second text is the previous release's wording.
    let texts = [" are held by dead or unresponsive nodes", " are with nodes that died"];
    let Some((before, _)) = texts.into_iter().find_map(|text| message.split_once(text)) else { return 0 };
    before.rsplit(' ').next().and_then(|amount| amount.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use hyper::{HeaderMap, StatusCode};

    fn reply(status: u16, code: &str, retry: Option<&'static str>) -> Result<Reply, SendError> {
        let mut headers = HeaderMap::new();
        if let Some(header) = retry {
            headers.insert("x-should-retry", HeaderValue::from_static(header));
        }
        let body = json!({"error": {"code": code, "message": "too little; 12 are held by dead or unresponsive nodes"}});
        let status = StatusCode::from_u16(status).expect("a status");
        Ok(Reply { status, headers, body: Bytes::from(body.to_string()) })
    }

    #[test]
    fn a_request_that_may_have_been_billed_is_indeterminate() {
        assert_eq!(outcome(&reply(200, "", None)), Kind::Ok);
        assert_eq!(outcome(&reply(429, "credit_balance_exhausted", Some("false"))), Kind::Fail);
        assert_eq!(outcome(&reply(503, "not_fresh", Some("true"))), Kind::Fail);
        assert_eq!(outcome(&reply(503, "not_fresh", Some("false"))), Kind::Info);
        assert_eq!(outcome(&reply(503, "cut_off", Some("true"))), Kind::Info);
        assert_eq!(outcome(&reply(502, "provider_unreachable", None)), Kind::Info);
        assert_eq!(outcome(&Err(SendError::Unsent)), Kind::Fail);
        assert_eq!(outcome(&Err(SendError::Unknown)), Kind::Info);
    }

    #[test]
    fn a_truncated_stream_is_indeterminate() {
        let streamed = |body: &'static str| {
            let mut reply = reply(200, "", None).expect("a reply");
            reply.headers.insert("content-type", HeaderValue::from_static("text/event-stream"));
            outcome(&Ok(Reply { body: Bytes::from_static(body.as_bytes()), ..reply }))
        };
        assert_eq!(streamed("data: {}\n\ndata: [DONE]\n\n"), Kind::Ok);
        assert_eq!(streamed("data: {}\n\n"), Kind::Info);
    }

    #[test]
    fn the_amount_in_doubt_is_parsed_from_a_denial() {
        assert_eq!(parse_response("a".into(), &reply(429, "budget_held", None)).in_doubt, 12);
        assert_eq!(parse_response("a".into(), &Err(SendError::Unknown)).in_doubt, 0);
    }
}
