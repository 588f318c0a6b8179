//! Sends chat requests and tool calls, and classifies their outcomes as `ok`, `fail` or `info`.

use super::Client;
use crate::history::Kind;
use crate::history::event_payload_types::{DENIALS, Request, Response};
use crate::http_client::{Reply, SendError, request};
use crate::prices::{self, TOOL, format_dollars, parse_dollars};
use crate::set_up_test_cluster::Environment;
use anyhow::Result;
use hyper::Method;
use hyper::header::HeaderValue;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The route that all workloads use.
const ROUTE: &str = "chat";
const MCP_REVISION: &str = "2026-07-28";
/// The tokens that a model's default `prompt_overhead` adds for one message.
const OVERHEAD: usize = 16;
/// The client's timeout. It is longer than a node's wait for budgets and for a healthy provider.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The longest duration of an attempt.
pub(crate) const ATTEMPT_MAX_MS: u64 = 10_000;
/// The time for which a repeated request waits for the first one with its idempotency key.
const JOIN_MS: u64 = 3_000;
/// The gateway errors that mean that nothing was sent to a provider, unless an earlier attempt was.
const UNSENT_CODES: [&str; 5] =
    ["not_fresh", "not_ready", "quota_unavailable", "idempotency_unavailable", "idempotency_full"];

/// An API key that a workload created.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) name: String,
    pub(crate) id: u64,
    pub(crate) secret: String,
}

/// The size and timing of a chat request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestShape {
    pub(crate) prompt_bytes: usize,
    pub(crate) output_tokens_max: usize,
    /// The latency that the provider is asked to add.
    pub(crate) takes_ms: u64,
    /// The time after which the client hangs up.
    pub(crate) timeout: Duration,
    /// Whether the response is streamed.
    pub(crate) streams: bool,
    /// Whether the prompt goes to the MCP tool instead of the model.
    pub(crate) calls_tool: bool,
}

impl Default for RequestShape {
    fn default() -> Self {
        Self {
            prompt_bytes: 40,
            output_tokens_max: 50,
            takes_ms: 0,
            timeout: TIMEOUT,
            streams: false,
            calls_tool: false,
        }
    }
}

impl RequestShape {
    fn body(self) -> Value {
        let slow = json!({"latency_ms": self.takes_ms});
        let slow = if self.takes_ms > 0 { format!("[[fake {slow}]]") } else { String::new() };
        let prompt = slow + &"x".repeat(self.prompt_bytes);
        if self.calls_tool {
            let meta = json!({
                "io.modelcontextprotocol/protocolVersion": MCP_REVISION,
                "io.modelcontextprotocol/clientCapabilities": {},
            });
            let params = json!({"name": TOOL, "arguments": {"text": prompt}, "_meta": meta});
            return json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
        }
        let messages = json!([{"role": "user", "content": prompt}]);
        json!({"model": ROUTE, "messages": messages, "max_tokens": self.output_tokens_max, "stream": self.streams})
    }

    /// Returns exactly the number of tokens that a node reserves, assuming at most one prompt token per byte.
    /// Any usage that the provider reports beyond this is overrun.
    pub(crate) fn tokens(self) -> u64 {
        (self.body().to_string().len() + OVERHEAD + self.output_tokens_max) as u64
    }

    /// Returns exactly the money that a node reserves.
    pub(crate) fn nano_usd(self) -> u64 {
        let output = self.output_tokens_max as u64;
        if self.calls_tool { prices::TOOL_CALL } else { prices::of_tokens(self.tokens() - output, output) }
    }
}

/// A chat request, and the facts about it that the checkers need.
#[derive(Debug)]
pub(crate) struct ChatRequest<'a> {
    pub(crate) key: &'a Key,
    pub(crate) shape: RequestShape,
    /// The amount that the request reserves from each of its budgets.
    pub(crate) needs: Vec<(String, u64)>,
    pub(crate) end_user: Option<&'a str>,
    pub(crate) idempotency: Option<String>,
    /// Whether a grant on the node certainly covers the request.
    pub(crate) covered: bool,
}

impl<'a> ChatRequest<'a> {
    /// Returns a request of the default shape that has no idempotency key and is not marked as covered.
    pub(crate) fn new(key: &'a Key, needs: Vec<(String, u64)>) -> Self {
        Self { key, shape: RequestShape::default(), needs, end_user: None, idempotency: None, covered: false }
    }
}

/// Creates the route, with the fake provider as its target.
///
/// # Errors
/// Fails if the cluster rejects the configuration.
pub(crate) async fn create_route(env: &Environment) -> Result<()> {
    let timeouts =
        json!({"connect_ms": 1_000, "first_byte_ms": 5_000, "idle_ms": 5_000, "total_ms": ATTEMPT_MAX_MS});
    let url = format!("{}/v1", env.provider.url);
    let [input, output] =
        [prices::INPUT_TOKEN, prices::OUTPUT_TOKEN].map(|it| format_dollars(it * 1_000_000));
    let price = json!({"input": input, "output": output});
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

/// Makes the fake provider an MCP server, and returns a key that may use it.
///
/// # Errors
/// Fails if the cluster rejects the server or the key.
pub(crate) async fn create_mcp_server(env: &Environment) -> Result<Key> {
    let server = json!({
        "name": "fake", "url": format!("{}/mcp", env.provider.url), "price": format_dollars(prices::TOOL_CALL),
        "timeouts": {"connect_ms": 1_000, "total_ms": ATTEMPT_MAX_MS},
    });
    env.admin.create("/apply", &json!({"mcp_servers": [server]})).await?;
    create_key(env, "agent", json!({"mcp": ["fake"]})).await
}

/// Creates an API key. Its requests also spend the budgets of the owner in `fields`, if there is one.
///
/// # Errors
/// Fails if the cluster rejects the key.
pub(crate) async fn create_key(env: &Environment, name: &str, mut fields: Value) -> Result<Key> {
    fields["label"] = json!(name);
    let created = env.admin.create("/keys", &fields).await?;
    let secret = created["secret"].as_str().unwrap_or_default().to_owned();
    Ok(Key { name: name.to_owned(), id: created["id"].as_u64().unwrap_or_default(), secret })
}

impl Client {
    /// Sends a chat request with a key that has no budget, to see whether the node serves.
    ///
    /// # Errors
    /// Fails if the history cannot be written.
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

    /// Sends a chat request to `node` and records it.
    ///
    /// # Errors
    /// Fails if the request cannot be built or the history cannot be written.
    pub(crate) async fn chat(&mut self, node: usize, chat: ChatRequest<'_>) -> Result<Kind> {
        let id = self.fresh_name();
        let path = if chat.shape.calls_tool { "/mcp/fake" } else { "/v1/chat/completions" };
        let url = format!("{}{path}", self.env.nodes[node].client_url);
        let mut request = request(Method::POST, &url, &chat.key.secret, Some(&chat.shape.body()))?;
        let headers = request.headers_mut();
        headers.insert("x-request-id", HeaderValue::from_bytes(id.as_bytes())?);
        // Set the minimum to the maximum, so that the node never shortens the response to fit a budget.
        headers.insert("x-quorate-min-tokens", HeaderValue::from(chat.shape.output_tokens_max));
        if chat.shape.calls_tool {
            headers.insert("mcp-protocol-version", HeaderValue::from_static(MCP_REVISION));
            headers.insert("mcp-method", HeaderValue::from_static("tools/call"));
            headers.insert("mcp-name", HeaderValue::from_static(TOOL));
        }
        if let Some(user) = chat.end_user {
            headers.insert("x-quorate-end-user", HeaderValue::from_bytes(user.as_bytes())?);
        }
        if let Some(name) = &chat.idempotency {
            headers.insert("idempotency-key", HeaderValue::from_bytes(name.as_bytes())?);
            headers.insert("x-quorate-max-wait-ms", HeaderValue::from(JOIN_MS));
        }
        let input = Request {
            id: id.clone(),
            key: chat.key.name.clone(),
            needs: BTreeMap::from_iter(chat.needs),
            end_user: chat.end_user.map(str::to_owned),
            idempotency: chat.idempotency,
            covered: chat.covered,
            leaves: chat.shape.timeout < TIMEOUT,
            calls_tool: chat.shape.calls_tool,
        };
        let (env, timeout, leaves) = (Arc::clone(&self.env), chat.shape.timeout, input.leaves);
        self.perform("request", node, input, async move {
            let reply = env.http.send(request, timeout).await;
            let (kind, response) = (outcome(&reply), parse_response(id, &reply));
            // A rejected key does not show whether the node would have served the request.
            if !leaves && !response.is_unknown_key() {
                let serves = kind == Kind::Ok || kind == Kind::Fail && response.is_expected_rejection();
                env.nodes[node].serves.store(serves, Ordering::Relaxed);
            }
            (kind, response)
        })
        .await
    }
}

/// Classifies a reply. Only a rejection or a failed connection counts as `fail`.
fn outcome(reply: &Result<Reply, SendError>) -> Kind {
    let reply = match reply {
        Ok(reply) => reply,
        Err(SendError::Unsent) => return Kind::Fail,
        Err(SendError::Unknown) => return Kind::Info,
    };
    // On a 503, this header means that an earlier attempt may have been billed. A 429 for an exhausted budget
    // sets it too.
    let is_charged = reply.headers.get("x-should-retry").is_some_and(|header| header == "false");
    match (reply.status.as_u16(), reply.code()) {
        (200, None) if is_complete(reply) => Kind::Ok,
        // A refused tool call has the status 200.
        (200, Some(code)) if DENIALS.contains(&code.as_str()) => Kind::Fail,
        // After a 409, nothing was sent for this request, regardless of the first one with its idempotency
        // key.
        (401 | 403 | 409 | 429, _) => Kind::Fail,
        (503, Some(code)) if UNSENT_CODES.contains(&code.as_str()) && !is_charged => Kind::Fail,
        _ => Kind::Info,
    }
}

/// Returns whether the response is complete. A stream must end with `[DONE]`.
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

/// Parses the amount that a denial's message attributes to dead or unresponsive nodes.
fn in_doubt(body: &Value) -> u64 {
    let message = body.pointer("/error/message").or_else(|| body.pointer("/result/content/0/text"));
    let message = message.and_then(Value::as_str).unwrap_or_default();
    // The second text is the previous release's wording.
    let texts = [" are held by dead or unresponsive nodes", " are with nodes that died"];
    let Some((before, _)) = texts.into_iter().find_map(|text| message.split_once(text)) else { return 0 };
    let amount = before.rsplit(' ').next().unwrap_or_default();
    amount.strip_prefix('$').map_or_else(|| amount.parse().ok(), parse_dollars).unwrap_or_default()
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
        let code = (status != 200).then_some(code);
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
    fn a_refused_tool_call_is_no_success() {
        let refused = |code: &str| {
            let content = json!([{"text": "too little; $0.0015 are held by dead or unresponsive nodes"}]);
            let body = json!({"result": {"content": content, "_meta": {"quorate/error": {"code": code}}}});
            reply(200, "", None).map(|reply| Reply { body: body.to_string().into(), ..reply })
        };
        assert_eq!(outcome(&refused("budget_held")), Kind::Fail);
        assert_eq!(outcome(&refused("mcp_server_failed")), Kind::Info);
        assert_eq!(parse_response("a".into(), &refused("budget_held")).in_doubt, 1_500_000);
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
