//! The last stage of every request: reports it in metrics, the log and its record, exactly once.

mod build_record;
mod denial;
mod explain_failure;
mod pending_record;

pub(crate) use build_record::job_record;
pub(super) use pending_record::OpenRecord;

use crate::error::ErrorCode;
use crate::error::RequestError;
use crate::memory_budget::MemoryClaim;
use crate::node_context::NodeContext;
use crate::request::{AttemptSummary, CUT_BY_BUDGET, Ending, Exchange, Kind, Outcome};
use crate::telemetry::{Metrics, RequestResult};
use axum::response::Response;
use build_record::FinishedRequest;
use http::StatusCode;
use quorate_dialect::ClientApi;
use quorate_dialect::wire::JsonBody;
use quorate_domain::KeyId;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use tokio::sync::oneshot;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// An exchange that counts as in flight until it is passed to [`finish`].
///
/// Dropping it reports a request whose client disconnected, since that cancels the handler.
pub(crate) struct ExchangeGuard {
    /// Boxed, because the guard moves through several futures.
    exchange: Box<Exchange>,
    node: Arc<NodeContext>,
    is_reported: bool,
    /// Takes the record, if the connection's task still has work to do on the response.
    record_to: Option<oneshot::Sender<OpenRecord>>,
    /// Set once the key is known.
    pub(super) memory: Option<MemoryClaim>,
    _in_flight: TaskTrackerToken,
}

impl ExchangeGuard {
    pub(crate) fn new(node: &Arc<NodeContext>, exchange: Exchange) -> Self {
        Self {
            exchange: Box::new(exchange),
            node: Arc::clone(node),
            is_reported: false,
            record_to: None,
            memory: None,
            _in_flight: node.drain.track(),
        }
    }

    /// Starts the exchange of one of this batch's lines, which is never reported.
    pub(crate) fn for_line(&self, api: ClientApi, key: KeyId) -> Self {
        let mut line = Self::new(&self.node, self.child(&self.node));
        (line.is_reported, line.api, line.content) = (true, api, None);
        line.restart(None);
        line.claim_memory(key);
        line
    }

    /// Claims the memory for a body of this size.
    pub(crate) fn cover(&mut self, bytes: usize) -> Result<(), RequestError> {
        self.memory.as_mut().map_or(Ok(()), |memory| memory.cover(bytes))
    }

    /// Starts to count the request's memory against a key.
    pub(super) fn claim_memory(&mut self, key: KeyId) -> &mut MemoryClaim {
        self.memory.insert(self.node.memory.claim(key))
    }

    /// Claims the memory for decoding a body.
    pub(crate) fn cover_json(&mut self, json: &JsonBody) -> Result<(), RequestError> {
        self.memory.as_mut().map_or(Ok(()), |memory| memory.cover_json(json))
    }

    /// Lets the requests of other keys go first, if this key is busy.
    pub(super) async fn wait_for_turn(&self, key: KeyId) {
        if self.memory.as_ref().is_some_and(|memory| memory.is_key_busy) {
            self.node.turns.wait(key).await;
        }
    }

    /// Keeps the record open after [`finish`], for the holder of the receiver.
    pub(super) fn keep_record_open(&mut self) -> oneshot::Receiver<OpenRecord> {
        let (sender, receiver) = oneshot::channel();
        self.exchange.notes();
        self.record_to = Some(sender);
        receiver
    }

    fn report(&mut self, outcome: &Outcome) {
        self.is_reported = true;
        let status = outcome.response.status().as_u16();
        count(&self.node.metrics, &self.exchange, status, outcome.ending);
        let cut = self.exchange.has_reached_lowered_limit().then_some(CUT_BY_BUDGET);
        let error = outcome.error_code().or(self.exchange.stream_error).or(cut);
        if error == Some(ErrorCode::Overloaded.as_str()) {
            self.node.metrics.request_overloaded();
        }
        if error == Some(CUT_BY_BUDGET)
            && !self.exchange.is_child
            && let Some(key) = &self.exchange.key
        {
            self.node.metrics.answer_cut();
            self.node.cut_answers.record(key.id, self.node.now());
        }
        log(&self.exchange, status, outcome.ending, error);
        let failure = error
            .filter(|_| self.node.recording.get().is_some())
            .map(|code| explain_failure::explain(&self.node, &self.exchange, outcome, code));
        if self.exchange.content.is_some() {
            let record = OpenRecord::new(&self.node, &mut self.exchange, status, error, failure);
            // A record that nobody takes is dropped, which writes it.
            if let Some(sender) = self.record_to.take() {
                drop(sender.send(record));
            }
            return;
        }
        // A model list that succeeds costs nothing, and tools poll for it.
        if let Some(recording) = self.node.recording.get()
            && (self.exchange.kind != Kind::Local || error.is_some())
        {
            let finished = FinishedRequest::take(&self.node, &mut self.exchange, status, error, failure);
            recording.store.record_with(|| finished.into_record());
        }
    }
}

/// Reports a request, and returns the response for its client.
pub(crate) fn finish(mut exchange: ExchangeGuard, mut outcome: Outcome) -> Response {
    if outcome.response.status() == StatusCode::TOO_MANY_REQUESTS && exchange.kind != Kind::Mcp {
        denial::add_details(&exchange.node, &mut outcome.response);
    }
    exchange.report(&outcome);
    outcome.response
}

fn count(metrics: &Metrics, exchange: &Exchange, status: u16, ending: Ending) {
    if exchange.kind == Kind::Local {
        return;
    }
    if !exchange.is_child {
        metrics.request_ended(RequestResult::of(status), exchange.elapsed());
    }
    if !matches!(ending, Ending::Rejected(_)) {
        metrics.overhead(&exchange.stopwatch);
    }
    // A realtime session can last for hours, so it counts each turn as it is settled.
    if exchange.kind != Kind::Realtime {
        metrics.charged(&exchange.charged.reported, exchange.charged.assumed.as_ref());
    }
}

fn log(exchange: &Exchange, status: u16, ending: Ending, code: Option<&'static str>) {
    let Exchange { label, charged, usage, .. } = exchange;
    let problem = match ending {
        Ending::Rejected(_) => Some("refused"),
        Ending::Completed if status >= 400 && !exchange.is_child => Some("failed"),
        Ending::Completed | Ending::ClientGone => None,
    };
    if let Some(problem) = problem.filter(|_| exchange.kind != Kind::Local) {
        let last = exchange.attempts.last();
        tracing::info!(
            request = label.request(),
            key = label.key(),
            route = label.route(),
            provider = last.map(|last| last.provider.spec.name.as_str()),
            model = last.and_then(|last| Some(last.model.as_ref()?.spec.name.as_str())),
            status,
            code,
            "request {problem}"
        );
        if ending != Ending::Completed {
            return;
        }
    }
    tracing::debug!(
        request = label.request(),
        key = label.key(),
        route = label.route(),
        status,
        code,
        endpoint = ?exchange.kind,
        api = ?exchange.api,
        owner = exchange.key.as_ref().map(|key| tracing::field::debug(&key.spec.owner)),
        tags = exchange.attribution.as_ref().map(|attribution| tracing::field::debug(&attribution.tags)),
        attempts = exchange.attempts.iter().map(AttemptSummary::to_string).collect::<Vec<_>>().join("; "),
        prompt_tokens = usage.as_ref().map(|usage| usage.prompt.get()),
        tokens = charged.total().tokens.get(),
        nano_usd = charged.total().money.get(),
        assumed_tokens = charged.assumed.map(|assumed| assumed.tokens.get()),
        took_us = u64::try_from(exchange.elapsed().as_micros()).unwrap_or(u64::MAX),
        "request answered"
    );
}

impl Drop for ExchangeGuard {
    fn drop(&mut self) {
        if !self.is_reported {
            self.report(&Outcome::client_gone());
        }
    }
}

impl Deref for ExchangeGuard {
    type Target = Exchange;

    fn deref(&self) -> &Exchange {
        &self.exchange
    }
}

impl DerefMut for ExchangeGuard {
    fn deref_mut(&mut self) -> &mut Exchange {
        &mut self.exchange
    }
}
