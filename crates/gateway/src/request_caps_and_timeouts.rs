//! The limits that an operator sets on requests.

use quorate_domain::{Span, Tokens};
use std::time::Duration;

/// The limits of every request.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The largest request body, in bytes.
    pub body_bytes_max: usize,
    /// How long a request may queue for budget that other requests hold.
    pub budget_wait: Duration,
    /// The lowest output limit worth sending when a budget is nearly spent. A client may choose another.
    pub output_tokens_min: Tokens,
    /// The idle time after which a streaming client gets a keep-alive comment. `None` sends none.
    pub keep_alive: Option<Duration>,
    /// The timeout of a request with all its attempts. A client may lower it. `None` sets no timeout.
    pub request_time: Option<Duration>,
    /// The most attempts of a request on one route.
    pub attempts_max: u8,
    /// A request that fails later than this after its arrival is not retried. `None` always retries.
    pub retry_within: Option<Duration>,
    /// The timeouts of realtime sessions.
    pub realtime: RealtimeLimits,
    /// The limits of requests with an `Idempotency-Key`.
    pub idempotency: IdempotencyLimits,
}

impl Limits {
    /// The default of how long a request waits for a lease, a leader or the journal.
    pub const OUTAGE_WAIT: Duration = Duration::from_secs(10);
}

/// The timeouts of a realtime session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RealtimeLimits {
    /// The longest time without an event in either direction.
    pub idle: Duration,
    /// The longest session.
    pub total: Duration,
}

/// The limits of idempotency records.
///
/// They should be equal on all nodes. Otherwise the limits of the node that wrote last apply.
#[derive(Clone, Copy, Debug)]
pub struct IdempotencyLimits {
    /// How long a record is kept.
    pub kept: Span,
    /// How long a duplicate waits for the original request to end.
    pub wait: Duration,
    /// The largest response that is stored, in bytes.
    pub response_bytes_max: usize,
    /// The total size of all stored responses, in bytes.
    pub bytes_max: u64,
    /// The most records.
    pub records_max: u64,
}

/// The timing of batches and background responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobLimits {
    /// The interval at which a young job is polled.
    pub poll: Duration,
    /// How long a job may hold budget before it is charged its whole hold.
    pub deadline: Span,
}

impl Default for JobLimits {
    fn default() -> Self {
        Self { poll: Duration::from_secs(30), deadline: Span::from_millis(30 * 24 * 3_600_000) }
    }
}
