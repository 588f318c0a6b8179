//! Counts the tokens of prompts whose bound by bytes no local grant covers (docs/adr/0014-exact-prompts.md).
//!
//! A megabyte of prompt takes tens of milliseconds. Long prompts are therefore counted on blocking threads, with a
//! concurrency limit that leaves cores free to serve requests.

use crate::request::Inference;
use crate::telemetry::Metrics;
use quorate_catalog::{Model, Tokenizer};
use quorate_domain::Tokens;
use quorate_tokenizer::Encoding;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OnceCell, Semaphore};
use tokio_util::sync::CancellationToken;

/// The most long prompts that are counted concurrently.
const CONCURRENT_MAX: usize = 2;
/// The largest body that is counted: a million tokens of prose. The worst case takes about 60 ms per MiB.
const BODY_BYTES_MAX: usize = 4 << 20;
/// The longest wait for a permit. After it, a long prompt queues with its bound by bytes.
const PERMIT_TIMEOUT: Duration = Duration::from_millis(500);

/// The largest body that is counted on the request's own thread, without a permit. It takes about 0.2 ms.
const INLINE_BYTES_MAX: usize = 4 << 10;

/// The limit on waiting for a count. Counting and queueing for budget share one timeout.
pub(crate) struct CountTimeout<'a> {
    /// The remaining time.
    pub(crate) timeout: Duration,
    /// Cancelled when the node rejects its queued requests.
    pub(crate) stop_waiting: &'a CancellationToken,
}

/// The node's tokenizers, behind a concurrency limit.
pub(crate) struct TokenCounter {
    permits: Arc<Semaphore>,
    o200k_base: OnceCell<()>,
    cl100k_base: OnceCell<()>,
}

impl TokenCounter {
    pub(crate) fn new() -> Self {
        Self {
            permits: Arc::new(Semaphore::new(CONCURRENT_MAX)),
            o200k_base: OnceCell::new(),
            cl100k_base: OnceCell::new(),
        }
    }

    /// Returns the prompt's bound with its text tokenized.
    ///
    /// Returns `None` if the bound by bytes must be used: the model names no tokenizer, the body is too
    /// large, the request has no bound, or the count times out.
    pub(crate) async fn count(
        &self,
        inference: &Inference,
        model: &Arc<Model>,
        limit: &CountTimeout<'_>,
        metrics: &Metrics,
    ) -> Option<Tokens> {
        let encoding = encoding(model.spec.tokenizer?);
        if inference.client_len() > BODY_BYTES_MAX {
            return None;
        }
        let is_short = inference.client_len() <= INLINE_BYTES_MAX;
        let count = async {
            self.load(encoding).await;
            if is_short {
                inference.prompt_counted(&model.spec, encoding).ok()
            } else {
                self.count_blocking(inference, model, encoding).await
            }
        };
        let counted = if is_short && self.loaded(encoding).initialized() {
            count.await
        } else if limit.timeout.is_zero() {
            None
        } else {
            limit.wait_for(count).await
        };
        counted.inspect(|_| metrics.prompt_counted())
    }

    async fn count_blocking(
        &self,
        inference: &Inference,
        model: &Arc<Model>,
        encoding: Encoding,
    ) -> Option<Tokens> {
        let (inference, model) = (inference.clone(), Arc::clone(model));
        let permit = tokio::time::timeout(PERMIT_TIMEOUT, Arc::clone(&self.permits).acquire_owned())
            .await
            .ok()?
            .ok()?;
        let counting = tokio::task::spawn_blocking(move || {
            // Held until the count finishes, even if the request is cancelled.
            let _permit = permit;
            inference.prompt_counted(&model.spec, encoding)
        });
        counting.await.ok()?.ok()
    }

    /// Waits until an encoding is loaded. That happens once per process, and is not part of
    /// [`PERMIT_TIMEOUT`].
    async fn load(&self, encoding: Encoding) {
        let load = async || drop(tokio::task::spawn_blocking(move || encoding.load()).await);
        self.loaded(encoding).get_or_init(load).await;
    }

    const fn loaded(&self, encoding: Encoding) -> &OnceCell<()> {
        match encoding {
            Encoding::O200kBase => &self.o200k_base,
            Encoding::Cl100kBase => &self.cl100k_base,
        }
    }
}

impl CountTimeout<'_> {
    pub(crate) async fn wait_for(&self, counted: impl Future<Output = Option<Tokens>>) -> Option<Tokens> {
        tokio::select! {
            biased;
            () = self.stop_waiting.cancelled() => None,
            counted = tokio::time::timeout(self.timeout, counted) => counted.ok()?,
        }
    }
}

const fn encoding(tokenizer: Tokenizer) -> Encoding {
    match tokenizer {
        Tokenizer::O200kBase => Encoding::O200kBase,
        Tokenizer::Cl100kBase => Encoding::Cl100kBase,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use http::HeaderMap;
    use prometheus_client::registry::Registry;
    use quorate_dialect::{ClientApi, Operation, UrlParams};
    use quorate_domain::{LogTime, Revision};
    use serde_json::json;

    /// Longer than any count.
    const TIMEOUT: Duration = Duration::from_secs(60);

    fn model(tokenizer: Option<&str>) -> Arc<Model> {
        let spec = serde_json::from_value(json!({
            "name": "m", "provider": "p", "upstream_model": "m", "context_tokens": 9, "output_tokens_max": 9,
            "price": {"input": "1", "output": "1"}, "tokenizer": tokenizer,
        }));
        let (spec, now) = (spec.unwrap(), LogTime::from_millis(1));
        Arc::new(Model { spec, revision: Revision::new(1), created_at: now, updated_at: now })
    }

    fn chat_request(text: &str) -> Inference {
        let body = json!({"model": "m", "messages": [{"role": "user", "content": text}]});
        {
            let parts = (
                &HeaderMap::new(),
                &quorate_dialect::wire::JsonBody::new(Bytes::from(body.to_string())),
                &UrlParams::default(),
            );
            Inference::decode(ClientApi::OpenAi, Operation::Chat, parts).unwrap().0
        }
    }

    fn metrics() -> Metrics {
        Metrics::new(&mut Registry::default())
    }

    /// Counts with this timeout, on a node that is not draining.
    async fn count_within(counting: &TokenCounter, millis: u64, text: &str) -> Option<u64> {
        let (model, stop_waiting) = (model(Some("o200k_base")), CancellationToken::new());
        let limit = CountTimeout { timeout: Duration::from_millis(millis), stop_waiting: &stop_waiting };
        counting.count(&chat_request(text), &model, &limit, &metrics()).await.map(Tokens::get)
    }

    async fn count(text: &str, tokenizer: Option<&str>) -> Option<u64> {
        let limit = CountTimeout { timeout: TIMEOUT, stop_waiting: &CancellationToken::new() };
        let counted =
            TokenCounter::new().count(&chat_request(text), &model(tokenizer), &limit, &metrics()).await;
        counted.map(Tokens::get)
    }

    /// The overhead is eight tokens for the request and eight for its message.
    #[tokio::test]
    async fn a_prompt_is_counted_in_the_encoding_of_its_model() {
        assert_eq!(count("Grüße aus Köln 你好 🎉", Some("o200k_base")).await, Some(16 + 9));
        assert_eq!(count("Grüße aus Köln 你好 🎉", Some("cl100k_base")).await, Some(16 + 12));
    }

    #[tokio::test]
    async fn nothing_is_counted_without_a_tokenizer_or_for_an_oversized_body() {
        assert_eq!(count("hello", None).await, None);
        assert_eq!(count(&"x".repeat(BODY_BYTES_MAX), Some("o200k_base")).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_a_permit_ends_at_the_shorter_timeout() {
        let counting = TokenCounter::new();
        counting.load(Encoding::O200kBase).await;
        let permits = counting.permits.acquire_many(2).await.unwrap();
        let long = "x".repeat(INLINE_BYTES_MAX);
        for (timeout_ms, waits_ms) in [(2_000, 500), (300, 300), (0, 0)] {
            let limit = Duration::from_millis(waits_ms + 1);
            let counted = tokio::time::timeout(limit, count_within(&counting, timeout_ms, &long)).await;
            assert_eq!(counted, Ok(None), "with a timeout of {timeout_ms} ms");
        }
        drop(permits);
        assert!(count_within(&counting, 2_000, &long).await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_short_prompt_is_counted_even_if_no_permit_becomes_free() {
        let counting = TokenCounter::new();
        let _permits = counting.permits.acquire_many(2).await.unwrap();
        for timeout_ms in [60_000, 300, 0] {
            assert_eq!(count_within(&counting, timeout_ms, "hello").await, Some(17), "{timeout_ms} ms");
        }
    }

    #[tokio::test]
    async fn a_zero_timeout_counts_only_short_prompts_with_a_loaded_encoding() {
        let counting = TokenCounter::new();
        assert_eq!(count_within(&counting, 0, "hello").await, None, "the encoding is not loaded yet");
        counting.load(Encoding::O200kBase).await;
        assert_eq!(count_within(&counting, 0, "hello").await, Some(17));
        assert_eq!(count_within(&counting, 0, &"x".repeat(INLINE_BYTES_MAX)).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_drain_ends_the_wait_for_a_count() {
        let (counting, stop_waiting) = (TokenCounter::new(), CancellationToken::new());
        let _permits = counting.permits.acquire_many(2).await.unwrap();
        stop_waiting.cancel();
        let (prompt, model, metrics) = (chat_request("hello"), model(Some("o200k_base")), metrics());
        let limit = CountTimeout { timeout: TIMEOUT, stop_waiting: &stop_waiting };
        let counted = counting.count(&prompt, &model, &limit, &metrics);
        assert_eq!(tokio::time::timeout(Duration::ZERO, counted).await, Ok(None));
    }
}
