//! Pre-rendered responses for benchmarks. They skip parsing and faults, and keep totals instead of a bill.

use crate::billed_token_log::Totals;
use crate::http_reply::{self, Reply};
use crate::seeded_text;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::StatusCode;
use hyper::body::Frame;
use memchr::memmem;
use serde_json::json;
use std::sync::atomic::{AtomicU64, Ordering};

const PROMPT_TOKENS: u64 = 75;
const COMPLETION_TOKENS: u64 = 30;
/// The same number of chunks as in the published benchmarks of other gateways.
const CHUNKS: u64 = 30;

/// The pre-rendered responses and the number of requests served.
#[derive(Debug)]
pub(crate) struct BenchmarkResponses {
    buffered: Bytes,
    events: Vec<Bytes>,
    requests: AtomicU64,
}

impl BenchmarkResponses {
    /// Renders the responses.
    pub(crate) fn new(seed: u64) -> Self {
        Self { buffered: buffered_body(seed), events: events(seed), requests: AtomicU64::new(0) }
    }

    /// Responds to a chat request, with a stream if its bytes ask for one.
    pub(crate) fn respond(&self, request: &[u8]) -> Reply {
        self.requests.fetch_add(1, Ordering::Relaxed);
        if !wants_stream(request) {
            return http_reply::reply(
                StatusCode::OK,
                "application/json",
                http_reply::full_body(self.buffered.clone()),
            );
        }
        // Yielding gives each event its own write, as at a real provider. hyper merges frames that are ready
        // together.
        let frames = stream::iter(self.events.clone()).then(|event| async {
            tokio::task::yield_now().await;
            Ok(Frame::data(event))
        });
        http_reply::reply(StatusCode::OK, "text/event-stream", StreamBody::new(frames).boxed_unsync())
    }

    /// Returns the totals of all responses so far.
    pub(crate) fn totals(&self) -> Totals {
        let requests = self.requests.load(Ordering::Relaxed);
        Totals {
            requests,
            prompt_tokens: requests * PROMPT_TOKENS,
            completion_tokens: requests * COMPLETION_TOKENS,
        }
    }
}

fn wants_stream(request: &[u8]) -> bool {
    memmem::find(request, b"\"stream\":true").is_some()
        || memmem::find(request, b"\"stream\": true").is_some()
}

fn usage() -> serde_json::Value {
    let total = PROMPT_TOKENS + COMPLETION_TOKENS;
    json!({"prompt_tokens": PROMPT_TOKENS, "completion_tokens": COMPLETION_TOKENS, "total_tokens": total})
}

fn buffered_body(seed: u64) -> Bytes {
    let message = json!({"role": "assistant", "content": seeded_text::words(seed, 0, COMPLETION_TOKENS)});
    let response = json!({
        "id": "chatcmpl-instant", "object": "chat.completion", "created": 0, "model": "instant",
        "choices": [{"index": 0, "message": message, "logprobs": null, "finish_reason": "stop"}],
        "usage": usage(),
    });
    Bytes::from(response.to_string())
}

fn events(seed: u64) -> Vec<Bytes> {
    let event = |choices: serde_json::Value, usage: serde_json::Value| {
        let chunk = json!({
            "id": "chatcmpl-instant", "object": "chat.completion.chunk", "created": 0, "model": "instant",
            "choices": choices, "usage": usage,
        });
        Bytes::from(format!("data: {chunk}\n\n"))
    };
    let words = |position| json!({"content": seeded_text::words(seed, position, COMPLETION_TOKENS / CHUNKS)});
    let delta = |position| json!([{"index": 0, "delta": words(position), "finish_reason": null}]);
    let mut events: Vec<Bytes> = (0..CHUNKS).map(|position| event(delta(position), json!(null))).collect();
    events.push(event(json!([]), usage()));
    events.push(Bytes::from_static(b"data: [DONE]\n\n"));
    events
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_has_thirty_chunks_its_usage_and_an_end() {
        assert_eq!(events(1).len(), 32);
        assert!(wants_stream(b"{\"stream\": true}") && !wants_stream(b"{\"stream\":false}"));
    }
}
