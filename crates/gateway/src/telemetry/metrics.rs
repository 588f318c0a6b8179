//! The metrics of the request path, with their names, units and help texts.
//!
//! The registry adds the prefix `quorate_` to each name.

mod content;
mod indexed_family;
mod labels;
mod unknown_usage;

pub(crate) use labels::{Idempotent, RequestResult};

use super::overhead_stopwatch::{Phase, Stopwatch};
use content::ContentMetrics;
use indexed_family::IndexedFamily;
use labels::{
    AttemptFault, AttemptFaultLabel, IdempotentLabel, KeyFault, KeyFaultLabel, MissingRateLabel, PhaseLabel,
    RefusalLabel, RefusalReason, ResultLabel, UsageFault, UsageFaultLabel,
};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use quorate_catalog::{AuthenticationFailure, MissingRate};
use quorate_dialect::chat::ReportedUsage;
use quorate_domain::Amount;
use quorate_gateway_funds::{Cause as BudgetCause, Refusal};
use quorate_routing::Cause as AttemptCause;
use quorate_wallet::Cost;
use std::time::Duration;
use unknown_usage::UnknownUsage;

/// Buckets from 10 µs, which a request covered by local grants should stay below, to the 100 ms of a slow
/// election.
const OVERHEAD_BUCKETS_S: [f64; 12] =
    [0.00001, 0.00002, 0.00005, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.05, 0.1];
/// Buckets from 1 µs, the resolution of the node's clock, because most phases take only a few microseconds.
const PHASE_BUCKETS_S: [f64; 12] =
    [0.000001, 0.000002, 0.000005, 0.00001, 0.00002, 0.00005, 0.0001, 0.0005, 0.001, 0.01, 0.1, 1.0];
/// Buckets from 5 ms to the ten minutes that the slowest models take.
const DURATION_BUCKETS_S: [f64; 14] =
    [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0, 30.0, 60.0, 120.0, 600.0];

/// The metrics of the request path.
#[derive(Debug)]
pub struct Metrics {
    requests: IndexedFamily<ResultLabel, Counter>,
    request_duration: Histogram,
    request_overhead: Histogram,
    overhead: IndexedFamily<PhaseLabel, Histogram>,
    budget_wait: Histogram,
    budget_refusals: IndexedFamily<RefusalLabel, Counter>,
    authentication_failures: IndexedFamily<KeyFaultLabel, Counter>,
    attempt_failures: IndexedFamily<AttemptFaultLabel, Counter>,
    hedges: Counter,
    cooldowns_received: Counter,
    streams_open: Gauge,
    background_waiting: Gauge,
    streams_cut: Counter,
    overloaded: Counter,
    prompts_counted: Counter,
    provider_counts: Counter,
    provider_counts_failed: Counter,
    last_turn_bounds: Counter,
    overheads_raised: Counter,
    allowances: Counter,
    outputs_limited: Counter,
    answers_cut: Counter,
    overspending: Counter,
    outage_waits: Counter,
    limits_ignored: Counter,
    usage_missing: IndexedFamily<UsageFaultLabel, Counter>,
    usage_unpriced: IndexedFamily<MissingRateLabel, Counter>,
    other_tier: Counter,
    estimated_requests: Counter,
    estimated_tokens: Counter,
    estimates_exceeded: Counter,
    estimates_exceeded_tokens: Counter,
    charged_tokens: Counter,
    charged_nano_usd: Counter,
    assumed_tokens: Counter,
    assumed_nano_usd: Counter,
    idempotent: IndexedFamily<IdempotentLabel, Counter>,
    records_ended_late: Counter,
    pub(crate) content: ContentMetrics,
    pub(crate) unknown_usage: UnknownUsage,
}

impl Metrics {
    /// Creates the metrics and registers them.
    #[must_use]
    pub fn new(registry: &mut Registry) -> Self {
        let metrics = Self {
            requests: IndexedFamily::new(
                RequestResult::ALL.map(|result| ResultLabel { result }),
                Counter::default,
            ),
            request_duration: Histogram::new(DURATION_BUCKETS_S),
            request_overhead: Histogram::new(OVERHEAD_BUCKETS_S),
            overhead: IndexedFamily::new(Phase::ALL.map(|phase| PhaseLabel { phase }), || {
                Histogram::new(PHASE_BUCKETS_S)
            }),
            budget_wait: Histogram::new(OVERHEAD_BUCKETS_S),
            budget_refusals: IndexedFamily::new(
                RefusalReason::ALL.map(|reason| RefusalLabel { reason }),
                Counter::default,
            ),
            authentication_failures: IndexedFamily::new(
                KeyFault::ALL.map(|reason| KeyFaultLabel { reason }),
                Counter::default,
            ),
            attempt_failures: IndexedFamily::new(
                AttemptFault::ALL.map(|reason| AttemptFaultLabel { reason }),
                Counter::default,
            ),
            hedges: Counter::default(),
            cooldowns_received: Counter::default(),
            streams_open: Gauge::default(),
            background_waiting: Gauge::default(),
            streams_cut: Counter::default(),
            overloaded: Counter::default(),
            prompts_counted: Counter::default(),
            provider_counts: Counter::default(),
            provider_counts_failed: Counter::default(),
            last_turn_bounds: Counter::default(),
            overheads_raised: Counter::default(),
            allowances: Counter::default(),
            outputs_limited: Counter::default(),
            answers_cut: Counter::default(),
            overspending: Counter::default(),
            outage_waits: Counter::default(),
            limits_ignored: Counter::default(),
            usage_missing: IndexedFamily::new(
                UsageFault::ALL.map(|reason| UsageFaultLabel { reason }),
                Counter::default,
            ),
            usage_unpriced: IndexedFamily::new(
                MissingRate::ALL.map(|rate| MissingRateLabel { rate: rate.name() }),
                Counter::default,
            ),
            other_tier: Counter::default(),
            estimated_requests: Counter::default(),
            estimated_tokens: Counter::default(),
            estimates_exceeded: Counter::default(),
            estimates_exceeded_tokens: Counter::default(),
            charged_tokens: Counter::default(),
            charged_nano_usd: Counter::default(),
            assumed_tokens: Counter::default(),
            assumed_nano_usd: Counter::default(),
            idempotent: IndexedFamily::new(
                Idempotent::ALL.map(|result| IdempotentLabel { result }),
                Counter::default,
            ),
            records_ended_late: Counter::default(),
            content: ContentMetrics::default(),
            unknown_usage: UnknownUsage::default(),
        };
        metrics.register(registry);
        metrics
    }

    #[rustfmt::skip]
    fn register(&self, registry: &mut Registry) {
        registry.register("requests", "Finished requests. TooMany is a budget or a rate limit. Model lists, feedback, unknown URLs and unsupported methods are not counted", self.requests.family());
        registry.register_with_unit("request_duration", "Time from the first byte received to the last byte sent", Unit::Seconds, self.request_duration.clone());
        registry.register_with_unit("request_overhead", "Time that the gateway adds to a request: all phases except ReadBody", Unit::Seconds, self.request_overhead.clone());
        registry.register_with_unit("overhead", "Time that the gateway spends on a request, by phase", Unit::Seconds, self.overhead.family());
        registry.register_with_unit("budget_wait", "Time that requests were queued for a grant", Unit::Seconds, self.budget_wait.clone());
        registry.register("budget_refusals", "Requests rejected by a budget or rate limit, by reason", self.budget_refusals.family());
        registry.register("authentication_failures", "Rejected API keys. The reason Token stands for a JWT", self.authentication_failures.family());
        registry.register("attempt_failures", "Failed attempts, by reason", self.attempt_failures.family());
        registry.register("hedges", "Hedged requests. The losing attempt is charged like a request whose client disconnected", self.hedges.clone());
        registry.register("notices_heard", "Provider cooldowns that this node received from other nodes", self.cooldowns_received.clone());
        registry.register("background_waiting", "Requests of background keys that wait for a provider's capacity", self.background_waiting.clone());
        registry.register("streams_open", "Streams being sent to clients", self.streams_open.clone());
        registry.register("requests_overloaded", "Requests that were refused because their key had no share of memory left", self.overloaded.clone());
        registry.register("streams_cut", "Streams that broke, ended with an error, or were ended by key revocation after their first content", self.streams_cut.clone());
        registry.register("prompts_counted", "Prompts that were tokenized because local grants did not cover their bound by bytes", self.prompts_counted.clone());
        registry.register("provider_counts", "Calls to providers' token counting endpoints, made before limiting or rejecting a request", self.provider_counts.clone());
        registry.register("provider_counts_failed", "Token counting calls that failed or timed out, so that the prompt kept its bound by bytes", self.provider_counts_failed.clone());
        registry.register("prompts_bounded_by_last_turn", "Prompts that were bounded by the usage of an earlier turn of their conversation", self.last_turn_bounds.clone());
        registry.register("prompt_overheads_raised", "Times that a model's prompt overhead was raised because the billed prompt exceeded its bound", self.overheads_raised.clone());
        registry.register("requests_by_allowance", "Attempts that reserved an allowance instead of a bound: their key's, or the catalogue's in estimate mode", self.allowances.clone());
        registry.register("answers_cut_short", "Responses whose output limit was lowered to fit a budget", self.outputs_limited.clone());
        registry.register("answers_cut_by_budget", "Responses that ended at an output limit which a budget had lowered", self.answers_cut.clone());
        registry.register("requests_overspending", "Requests that spent without a grant because the quorum was lost and their key allows it", self.overspending.clone());
        registry.register("outage_waits", "Times that a request began to wait for a lease, a session or a new end user's budgets", self.outage_waits.clone());
        registry.register("limits_ignored", "Streams that were ended because the provider ignored the output limit", self.limits_ignored.clone());
        registry.register("usage_missing", "Responses without valid usage, whose cost was assumed, by reason", self.usage_missing.family());
        registry.register("usage_unpriced", "Responses charged at an assumed rate, by the rate that their model lacks", self.usage_unpriced.family());
        registry.register("other_tier", "Responses served at a service tier without configured prices", self.other_tier.clone());
        registry.register("estimated_requests", "Attempts that reserved an estimate instead of their bound", self.estimated_requests.clone());
        registry.register("estimated_tokens", "Tokens reserved as estimates", self.estimated_tokens.clone());
        registry.register("estimates_exceeded", "Attempts that were charged more than their estimate", self.estimates_exceeded.clone());
        registry.register("estimates_exceeded_tokens", "Tokens charged beyond estimates", self.estimates_exceeded_tokens.clone());
        registry.register("charged_tokens", "Tokens charged by reported usage", self.charged_tokens.clone());
        registry.register("charged_nano_usd", "Billionths of a US dollar charged by reported usage", self.charged_nano_usd.clone());
        registry.register("charged_assumed_tokens", "Tokens assumed because the provider's usage is unknown; not included in charged_tokens", self.assumed_tokens.clone());
        registry.register("charged_assumed_nano_usd", "Billionths of a US dollar assumed because the provider's usage is unknown; not included in charged_nano_usd", self.assumed_nano_usd.clone());
        registry.register("idempotent_requests", "Requests with an Idempotency-Key, by result", self.idempotent.family());
        registry.register("idempotent_records_ended_late", "Idempotency records that could not be completed before the response was sent", self.records_ended_late.clone());
        self.content.register(registry);
        self.unknown_usage.register(registry);
    }

    pub(crate) fn request_ended(&self, result: RequestResult, elapsed: Duration) {
        self.requests.at(result as usize).inc();
        self.request_duration.observe(elapsed.as_secs_f64());
    }

    pub(crate) fn overhead(&self, watch: &Stopwatch) {
        for (phase, elapsed) in watch.phases() {
            self.overhead.at(phase as usize).observe(elapsed.as_secs_f64());
        }
        self.request_overhead.observe(watch.overhead().as_secs_f64());
    }

    pub(crate) fn budget_wait(&self, elapsed: Duration) {
        self.budget_wait.observe(elapsed.as_secs_f64());
    }

    pub(crate) fn budget_refused(&self, refusal: &Refusal) {
        let reason = match refusal {
            Refusal::Unavailable => RefusalReason::Unavailable,
            Refusal::Denied { cause: BudgetCause::Spent, .. } => RefusalReason::Spent,
            Refusal::Denied { cause: BudgetCause::Held, .. } => RefusalReason::Held,
            Refusal::Denied { cause: BudgetCause::InDoubt, .. } => RefusalReason::InDoubt,
            Refusal::Denied { cause: BudgetCause::TooBig, .. } => RefusalReason::TooBig,
        };
        self.budget_refusals.at(reason as usize).inc();
    }

    pub(crate) fn authentication_failed(&self, failure: AuthenticationFailure) {
        let reason = match failure {
            AuthenticationFailure::Malformed => KeyFault::Malformed,
            AuthenticationFailure::Unknown => KeyFault::Unknown,
            AuthenticationFailure::WrongSecret => KeyFault::WrongSecret,
            AuthenticationFailure::Revoked => KeyFault::Revoked,
            AuthenticationFailure::Expired => KeyFault::Expired,
            AuthenticationFailure::Disabled => KeyFault::Disabled,
        };
        self.authentication_failures.at(reason as usize).inc();
    }

    pub(crate) fn token_refused(&self) {
        self.authentication_failures.at(KeyFault::Token as usize).inc();
    }

    pub(crate) fn attempt_failed(&self, cause: AttemptCause) {
        let reason = match cause {
            AttemptCause::Unusable
            | AttemptCause::Unsuited
            | AttemptCause::Unproven
            | AttemptCause::OverBudget => AttemptFault::Unusable,
            AttemptCause::Connect => AttemptFault::Connect,
            AttemptCause::Timeout => AttemptFault::Timeout,
            AttemptCause::Broken | AttemptCause::BrokenOff | AttemptCause::AfterContent => {
                AttemptFault::Broken
            }
            AttemptCause::Status(429) => AttemptFault::RateLimited,
            AttemptCause::Status(500..) => AttemptFault::ServerError,
            AttemptCause::Status(_)
            | AttemptCause::Ruled(_)
            | AttemptCause::TooLong
            | AttemptCause::OtherAccount
            | AttemptCause::Forbidden => AttemptFault::ClientError,
            AttemptCause::CredentialsRefused | AttemptCause::NotPermitted => AttemptFault::Credentials,
            AttemptCause::ErrorInside(_) => AttemptFault::ErrorInside,
            AttemptCause::OutOfTime => AttemptFault::OutOfTime,
        };
        self.attempt_failures.at(reason as usize).inc();
    }

    /// Counts an attempt that was not made, because its target is cooling down.
    pub(crate) fn attempt_held_back(&self) {
        self.attempt_failures.at(AttemptFault::CoolingDown as usize).inc();
    }

    /// Counts a hedged request.
    pub(crate) fn hedged(&self) {
        self.hedges.inc();
    }

    /// Counts a provider cooldown received from another node.
    pub(crate) fn pause_received(&self) {
        self.cooldowns_received.inc();
    }

    /// Counts a stream as open until the returned guard is dropped.
    pub(crate) fn stream_open(&self) -> GaugeGuard {
        self.streams_open.inc();
        GaugeGuard(self.streams_open.clone())
    }

    /// Counts a background request as waiting until the result is dropped.
    pub(crate) fn background_waiting(&self) -> GaugeGuard {
        self.background_waiting.inc();
        GaugeGuard(self.background_waiting.clone())
    }

    pub(crate) fn prompt_counted(&self) {
        self.prompts_counted.inc();
    }

    /// Counts a request to a provider's counting endpoint.
    pub(crate) fn provider_counted(&self, succeeded: bool) {
        self.provider_counts.inc();
        self.provider_counts_failed.inc_by((!succeeded).into());
    }

    pub(crate) fn bounded_by_last_turn(&self) {
        self.last_turn_bounds.inc();
    }

    pub(crate) fn overhead_raised(&self) {
        self.overheads_raised.inc();
    }

    pub(crate) fn admitted_by_allowance(&self) {
        self.allowances.inc();
    }

    /// Counts an attempt that reserved an estimate of `tokens`.
    pub(crate) fn estimated(&self, tokens: Amount) {
        self.estimated_requests.inc();
        self.estimated_tokens.inc_by(tokens.get());
    }

    /// Counts an attempt that was charged `debt` tokens more than its estimate.
    pub(crate) fn estimate_exceeded(&self, debt: Amount) {
        self.estimates_exceeded.inc();
        self.estimates_exceeded_tokens.inc_by(debt.get());
    }

    pub(crate) fn output_limited(&self) {
        self.outputs_limited.inc();
    }

    pub(crate) fn answer_cut(&self) {
        self.answers_cut.inc();
    }

    pub(crate) fn outage_wait(&self) {
        self.outage_waits.inc();
    }

    pub(crate) fn overspends(&self) {
        self.overspending.inc();
    }

    pub(crate) fn limit_ignored(&self) {
        self.limits_ignored.inc();
    }

    pub(crate) fn stream_cut(&self) {
        self.streams_cut.inc();
    }

    pub(crate) fn request_overloaded(&self) {
        self.overloaded.inc();
    }

    /// Counts a response without valid usage. Does nothing for one with usage.
    pub(crate) fn usage_missing(&self, usage: ReportedUsage) {
        let reason = match usage {
            ReportedUsage::Found(_) => return,
            ReportedUsage::Absent => UsageFault::Absent,
            ReportedUsage::Unreadable => UsageFault::Unreadable,
            ReportedUsage::Impossible => UsageFault::Impossible,
        };
        self.usage_missing.at(reason as usize).inc();
    }

    pub(crate) fn usage_unpriced(&self, rate: MissingRate) {
        self.usage_unpriced.at(rate as usize).inc();
    }

    pub(crate) fn served_at_other_tier(&self) {
        self.other_tier.inc();
    }

    pub(crate) fn idempotent(&self, result: Idempotent) {
        self.idempotent.at(result as usize).inc();
    }

    pub(crate) fn record_ended_late(&self) {
        self.records_ended_late.inc();
    }

    /// Counts a request's charges: those by reported usage, and those assumed because the usage is unknown.
    pub(crate) fn charged(&self, reported: &Cost, assumed: Option<&Cost>) {
        self.charged_tokens.inc_by(reported.tokens.get());
        self.charged_nano_usd.inc_by(reported.money.get());
        if let Some(assumed) = assumed {
            self.assumed_tokens.inc_by(assumed.tokens.get());
            self.assumed_nano_usd.inc_by(assumed.money.get());
        }
    }
}

/// A guard that counts in a gauge until it is dropped.
pub(crate) struct GaugeGuard(Gauge);

impl Drop for GaugeGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::encoding::text::encode;

    #[test]
    fn every_label_value_has_a_series_from_the_start() {
        let mut registry = Registry::default();
        let metrics = Metrics::new(&mut registry);
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        let series =
            |name: &str| text.lines().filter(|line| line.starts_with(&format!("{name}_total{{"))).count();
        let names = [
            "budget_refusals",
            "authentication_failures",
            "attempt_failures",
            "usage_missing",
            "idempotent_requests",
        ];
        assert_eq!(names.map(series), [5, 7, 11, 3, 9]);

        metrics.authentication_failed(AuthenticationFailure::Expired);
        metrics.budget_refused(&Refusal::Unavailable);
        metrics.attempt_failed(AttemptCause::OutOfTime);
        metrics.usage_missing(ReportedUsage::Impossible);
        metrics.idempotent(Idempotent::Unavailable);
        text.clear();
        encode(&mut text, &registry).unwrap();
        for counted in [
            "authentication_failures_total{reason=\"Expired\"} 1",
            "budget_refusals_total{reason=\"Unavailable\"} 1",
            "attempt_failures_total{reason=\"OutOfTime\"} 1",
            "usage_missing_total{reason=\"Impossible\"} 1",
            "idempotent_requests_total{result=\"Unavailable\"} 1",
        ] {
            assert!(text.contains(counted), "{counted} is not in {text}");
        }
    }
}
