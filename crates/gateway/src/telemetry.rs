//! Prometheus metrics, and the stopwatch that times the gateway's own work on a request.

mod gauges;
mod metrics;
mod stopwatch;

pub(crate) use gauges::Gauges;
pub use metrics::Metrics;
pub(crate) use metrics::{Idempotent, RequestResult};
pub(crate) use stopwatch::{Phase, Stopwatch};
