//! Prometheus metrics, and the stopwatch that times the gateway's own work on a request.

mod budget_gauges;
mod metrics;
mod overhead_stopwatch;

pub(crate) use budget_gauges::Gauges;
pub use metrics::Metrics;
pub(crate) use metrics::{Idempotent, RequestResult};
pub(crate) use overhead_stopwatch::{Phase, Stopwatch};
