//! The state that follows a request through every stage: its identity, timing, attempts and charges.

use super::charged_amount::Charged;
use super::id_and_log_label::{Label, RequestId};
use crate::node_context::NodeContext;
use crate::telemetry::{Phase, Stopwatch};
use http::HeaderMap;
use quorate_catalog::{ApiKey, Claim, Model};
use quorate_dialect::chat::Usage;
use quorate_dialect::{ClientApi, Operation};
use quorate_domain::{Clock, CredentialId, MonoTime, Span};
use quorate_routing::Cause;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The kind of work that an endpoint does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A routed and billed call to a model.
    Inference(Operation),
    TokenCount,
    Realtime,
    /// A call to one provider without routing: stored objects and passthrough.
    Direct,
    /// A response that involves no provider: model lists, 404 and 405. A closed node still serves these, and
    /// request metrics leave them out.
    Local,
}

/// One attempt that was sent to a provider.
#[derive(Clone, Debug)]
pub(crate) struct AttemptSummary {
    pub(crate) model: Arc<Model>,
    /// The time until the first content of a stream, the end of a buffered response, or the failure.
    pub(crate) latency: Duration,
    /// Why the target failed, if it did.
    pub(crate) failure: Option<Cause>,
}

/// Everything that is known about a request so far. The `finish` stage reports it.
#[derive(Clone)]
pub(crate) struct Exchange {
    pub(crate) label: Label,
    /// The request's number in this process. It also seeds the choice among targets.
    pub(crate) number: u64,
    pub(crate) kind: Kind,
    pub(crate) api: ClientApi,
    /// Whether this is a hedge or a shadow. Its cost is counted, but it is not counted as a request.
    pub(crate) is_child: bool,
    pub(crate) key: Option<Arc<ApiKey>>,
    /// The route, tags and end user that the request is charged to.
    pub(crate) attribution: Option<Claim>,
    pub(crate) attempts: Vec<AttemptSummary>,
    /// The provider credentials that were chosen for its attempts.
    pub(crate) credentials: Vec<CredentialId>,
    /// The usage that the provider reported with the response.
    pub(crate) usage: Option<Usage>,
    /// The charges of all attempts.
    pub(crate) charged: Charged,
    pub(crate) deadline: MonoTime,
    pub(crate) stopwatch: Stopwatch,
    started: MonoTime,
    clock: Arc<dyn Clock>,
}

impl Exchange {
    /// Starts the exchange of a request that has just arrived.
    pub(crate) fn start(node: &NodeContext, kind: Kind, api: ClientApi, headers: &HeaderMap) -> Self {
        let (number, started) = (node.next_request_number(), node.now());
        Self {
            label: Label { id: RequestId::new(headers, node.replica.boot(), number), key: None, route: None },
            number,
            kind,
            api,
            is_child: false,
            key: None,
            attribution: None,
            attempts: Vec::new(),
            credentials: Vec::new(),
            usage: None,
            charged: Charged::NOTHING,
            deadline: MonoTime::NEVER,
            stopwatch: Stopwatch::start(started),
            started,
            clock: Arc::clone(&node.clock),
        }
    }

    /// Starts the exchange of a hedge or a shadow. It shares this request's id, start time and deadline.
    pub(crate) fn child(&self, node: &NodeContext) -> Self {
        Self {
            number: node.next_request_number(),
            is_child: true,
            attempts: Vec::new(),
            credentials: Vec::new(),
            usage: None,
            charged: Charged::NOTHING,
            stopwatch: Stopwatch::start(node.now()),
            ..self.clone()
        }
    }

    pub(crate) fn set_key(&mut self, key: &Arc<ApiKey>) {
        (self.label.key, self.key) = (Some(key.id), Some(Arc::clone(key)));
    }

    pub(crate) fn set_attribution(&mut self, attribution: &Claim) {
        (self.label.route, self.attribution) = (Some(attribution.route.clone()), Some(attribution.clone()));
    }

    /// Sets the deadline to `timeout` after the start. `None` sets no deadline.
    pub(crate) fn set_timeout(&mut self, timeout: Option<Duration>) {
        self.deadline = timeout.map_or(MonoTime::NEVER, |timeout| self.started.plus(Span::of(timeout)));
    }

    /// Moves the start to now, with a new timeout.
    pub(crate) fn restart(&mut self, timeout: Option<Duration>) {
        self.started = self.clock.mono();
        self.set_timeout(timeout);
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.clock.mono().since(self.started)
    }

    /// Returns the time until the deadline, which is zero once that has passed.
    pub(crate) fn time_left(&self) -> Duration {
        self.deadline.since(self.clock.mono())
    }

    pub(crate) fn add_charge(&mut self, charged: Charged) {
        self.charged = self.charged.plus(charged);
    }

    /// Ends a phase of the gateway's own work.
    pub(crate) fn end_phase(&mut self, phase: Phase) {
        self.stopwatch.end(phase, self.clock.mono());
    }

    /// Excludes the time since the last phase from the gateway's overhead.
    pub(crate) fn skip_wait(&mut self) {
        self.stopwatch.skip(self.clock.mono());
    }
}

impl fmt::Display for AttemptSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let model = &self.model.spec;
        write!(f, "{} at {}: {} ms", model.name, model.provider, self.latency.as_millis())?;
        self.failure.map_or(Ok(()), |cause| write!(f, ", failed with {cause:?}"))
    }
}
