//! The record of a request with content features, which stays open while its response is screened and cached.

use super::build_record::FinishedRequest;
use super::explain_failure;
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::{ContentNotes, Exchange};
use quorate_guardrails::Effect;
use quorate_guardrails::service::Direction;
use quorate_records::{Failure, GuardrailResult, RequestRecord, Text};
use std::sync::Arc;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// A finished request. Dropping it counts its notes and writes its record.
pub(in crate::pipeline) struct OpenRecord {
    pub(in crate::pipeline) notes: Box<ContentNotes>,
    /// Whether the response is the whole one that any client of the route would have got.
    is_complete: bool,
    pub(in crate::pipeline) cost_nano_usd: u64,
    node: Arc<NodeContext>,
    request: Option<FinishedRequest>,
    /// The error that took the response's place, and whether that is a stream, which keeps its status.
    replaced_by: Option<(Box<RequestError>, bool)>,
    _in_flight: TaskTrackerToken,
}

impl OpenRecord {
    pub(super) fn new(
        node: &Arc<NodeContext>,
        exchange: &mut Exchange,
        status: u16,
        error: Option<&'static str>,
        failure: Option<Box<Failure>>,
    ) -> Self {
        let last_charge = exchange.attempts.last().map_or(exchange.charged, |attempt| attempt.charged);
        let is_recorded = node.recording.get().is_some();
        let request = is_recorded.then(|| FinishedRequest::take(node, exchange, status, error, failure));
        // A child has a copy of its parent's notes.
        let notes = exchange.content.take().filter(|_| !exchange.is_child).unwrap_or_default();
        Self {
            is_complete: status == 200
                && error.is_none()
                && !notes.is_substitute
                && !exchange.is_cut_by_budget(),
            cost_nano_usd: last_charge.reported.money.get(),
            notes,
            node: Arc::clone(node),
            request,
            replaced_by: None,
            _in_flight: node.drain.track(),
        }
    }

    /// A hit is not screened again, so a response that a guardrail let pass only by failing open is not stored.
    pub(in crate::pipeline) fn is_cacheable(&self) -> bool {
        self.is_complete
            && self.notes.output_findings.0.iter().all(|finding| finding.effect != Effect::Failed)
    }

    /// Records that the client got this error in place of the response, or of the rest of its stream.
    pub(in crate::pipeline) fn replace_response(&mut self, error: &RequestError, is_stream: bool) {
        self.replaced_by = Some((Box::new(error.clone()), is_stream));
    }

    fn findings(&self) -> impl Iterator<Item = (Direction, &quorate_guardrails::Finding)> {
        let input = self.notes.input_findings.0.iter().map(|finding| (Direction::Input, finding));
        input.chain(self.notes.output_findings.0.iter().map(|finding| (Direction::Output, finding)))
    }

    fn add_to(&self, mut record: RequestRecord) -> RequestRecord {
        let notes = &self.notes;
        record.cache = notes.cache.map(|status| status.name().into());
        (record.cache_check, record.saved_nano_usd) =
            (notes.cache_check.map(Text::from), notes.saved_nano_usd);
        record.cache_cost_nano_usd = Some(notes.cache_cost_nano_usd).filter(|cost| *cost > 0);
        (record.prompt, record.prompt_version) =
            notes.prompt.as_ref().map(|(name, version)| (Text::from(name), u64::from(*version))).unzip();
        let result = |(direction, finding): (Direction, &quorate_guardrails::Finding)| GuardrailResult {
            name: (&finding.guardrail).into(),
            stage: direction.name().into(),
            result: finding.effect.name().into(),
            found: Text::copy(&finding.labels.iter().map(String::as_str).collect::<Vec<_>>().join(",")),
        };
        record.guardrails = self.findings().map(result).collect();
        if let Some((error, is_stream)) = &self.replaced_by {
            let (status, _, code, ..) = error.classify();
            record.status = if *is_stream { record.status } else { status.as_u16().into() };
            record.error = Some(code.as_str().into());
            record.failure = explain_failure::of_error(&self.node, error);
        }
        record
    }
}

impl Drop for OpenRecord {
    fn drop(&mut self) {
        let metrics = &self.node.metrics.content;
        if let Some(status) = self.notes.cache {
            metrics.cache_request(status.name(), self.notes.saved_nano_usd.unwrap_or(0));
        }
        self.notes.cache_check.into_iter().for_each(|result| metrics.cache_check(result));
        self.findings().for_each(|(direction, finding)| metrics.guardrail_result(direction, finding));
        if let Some((request, recording)) = self.request.take().zip(self.node.recording.get()) {
            let record = self.add_to(request.into_record());
            recording.store.record_with(|| record);
        }
    }
}
